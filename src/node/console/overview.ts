import type { Topology } from '../../cluster/topology/topology.ts';
import { regionOf } from '../../lib/region.ts';
import { maxKnown, remoteRegionsOf } from '../../lib/remote-regions.ts';
import { sum } from '../../lib/sum.ts';
import type { HttpUser } from '../admin/http-auth.ts';
import { type GroupReport, REPORT_LIMITS, type Report } from '../messages/report-messages.ts';
import type { Node } from '../node.ts';
import { escapeBytes } from '../reporting/escape-bytes.ts';
import type {
  ClusterView,
  GroupView,
  Overview,
  RegionsView,
  RingView,
  SlowView,
  VoterView,
} from '../reporting/views.ts';
import { diagnose } from './diagnosis/diagnose.ts';
import { keyspaceViewOf } from './keyspace-view.ts';
import { type Member, membersOf } from './member-view.ts';
import { redisCliOf } from './shell-commands.ts';

export interface Reader extends Pick<HttpUser, 'name' | 'hasLoggedIn'> {
  readonly maySeeSlowCommands: boolean;
}

/** Everything that the page shows, from local state. Sends no requests: call `Reports.refresh` first. */
export function overviewOf(node: Node, reader: Reader): Overview {
  const members = membersOf(node);
  const cluster = clusterViewOf(node, members);
  return {
    cluster,
    diagnosis: diagnose(cluster, ({ client }) => redisCliOf(client, reader, node.server)),
    slow: reader.maySeeSlowCommands ? slowCommandsOf(members) : undefined,
    slowerThanMicros: node.clients.slowLog.slowerThanMicros,
  };
}

function clusterViewOf(node: Node, members: readonly Member[]): ClusterView {
  const { server, cluster } = node;
  const known = { self: server.membership.self.name, outside: outsideOf(node), nodes: members.map(({ view }) => view) };
  if (cluster === undefined || known.outside !== undefined)
    return { ...known, keyspaces: [], groups: [], ring: undefined };
  const keyspaces = server.keyspaces();
  const groups = [
    ...server
      .groups()
      .map(group => groupViewOf(group, keyspaces.find(({ db }) => db === group.db)!.durability !== 'none', members)),
    groupViewOf({ db: undefined }, server.disk !== undefined, members),
  ].filter(group => group !== undefined);
  const groupsOf = (db: number) => groups.filter(group => group.db === db);
  const regions = regionsViewOf(node, members);
  return {
    ...known,
    ...(regions && { regions }),
    keyspaces: keyspaces.map(keyspace => keyspaceViewOf(node, keyspace, members, groupsOf(keyspace.db))),
    groups,
    ring: ringViewOf(node, cluster.topology, members),
  };
}

function outsideOf({ member, server }: Node): ClusterView['outside'] {
  const { isLoading, cluster, unavailableReason } = member;
  if (isLoading) return { state: 'loading', reason: 'it is reading its disk' };
  if (cluster === undefined) return { state: 'unfounded', reason: server.membership.bootstrapStatus };
  return unavailableReason === undefined ? undefined : { state: 'out', reason: unavailableReason };
}

function ringViewOf({ server }: Node, { epoch, change, departing }: Topology, members: readonly Member[]): RingView {
  const moves = members.flatMap(({ view: { name } }) => {
    const left = server.movesOf(name);
    return left === undefined || left.slotsToMerge + left.slotsToHandOver === 0 ? [] : [{ ...left, node: name }];
  });
  if (change !== undefined) return { epoch, phase: change.phase === 'merge' ? 'transfer' : 'cutover', moves };
  return { epoch, phase: departing.length > 0 ? 'handover' : 'settled', moves };
}

function slowCommandsOf(members: readonly Member[]): readonly SlowView[] {
  return members
    .flatMap(({ view, last }) =>
      (last?.slow ?? []).map(slow => ({ ...slow, node: view.name, agoMs: slow.agoMs + view.reportAgeMs! })),
    )
    .toSorted((a, b) => a.agoMs - b.agoMs)
    .slice(0, REPORT_LIMITS.slowCommands)
    .map(slow => ({ ...slow, call: escapeBytes(slow.call) }));
}

/**
 * A Raft group according to its most up-to-date member: the leader of the latest term, if it reports.
 *
 * @param isOnDisk whether the voters persist their logs.
 * @returns undefined if no report mentions the group.
 */
function groupViewOf(
  { db, shard }: Pick<GroupView, 'db' | 'shard'>,
  isOnDisk: boolean,
  members: readonly Member[],
): GroupView | undefined {
  const groupIn = (report: Report | undefined): GroupReport | undefined =>
    report?.groups.find(each => each.db === db && (each.shard ?? 0) === (shard ?? 0));
  const [best] = members
    .flatMap(({ view, last, current }) => {
      const group = groupIn(last);
      if (group === undefined) return [];
      return [{ group, isCurrent: current !== undefined && group.term > 0, leads: group.leader === view.name }];
    })
    .toSorted((a, b) => +b.isCurrent - +a.isCurrent || b.group.term - a.group.term || +b.leads - +a.leads);
  if (best === undefined) return undefined;
  const { term, commit, leader } = best.group;

  const voters = best.group.voters.toSorted().map((node): VoterView => {
    const member = members.find(({ view }) => view.name === node);
    if (member === undefined) return { node, state: 'lost', behind: undefined };
    if (member.view.contact === 'down') return { node, state: 'down', behind: undefined };
    const { current } = member;
    if (current === undefined) return { node, state: 'votes', behind: undefined };
    const own = groupIn(current);
    if (own === undefined || own.term === 0) return { node, state: 'lost', behind: undefined };
    if (own.failedIndex !== undefined) return { node, state: 'failed', behind: undefined };
    const isRefusing = isOnDisk && current.health.refusal !== undefined;
    return { node, state: isRefusing ? 'refusing' : 'votes', behind: Math.max(0, commit - own.commit) };
  });
  const voting = voters.filter(({ state }) => state === 'votes');
  const hasMajority = 2 * voting.length > voters.length;
  const leads = hasMajority && voting.some(({ node }) => node === leader);
  return { db, ...(shard !== undefined && { shard }), term, leader: leads ? leader : undefined, voters, hasMajority };
}

/** Replication from this node's region to each other one. Undefined if there is no other. */
function regionsViewOf({ server }: Node, members: readonly Member[]): RegionsView | undefined {
  const own = regionOf(server.membership.self);
  const reports = members.filter(({ view }) => regionOf(view) === own).flatMap(({ current }) => current?.regions ?? []);
  const others = remoteRegionsOf(server.remoteMembers()).map(region => {
    const reported = reports.filter(({ name }) => name === region.name);
    return {
      ...region,
      lagMs: maxKnown(reported.map(({ lagMs }) => lagMs)),
      hints: sum(reported.map(({ hints }) => hints)),
      tombstones: sum(reported.map(({ tombstones }) => tombstones)),
      tombstoneBytes: sum(reported.map(({ tombstoneBytes }) => tombstoneBytes)),
    };
  });
  return others.length === 0 ? undefined : { own, others };
}
