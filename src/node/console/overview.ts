import type { Topology } from '../../topology/topology.ts';
import type { HttpUser } from '../admin/http-auth.ts';
import { diagnose } from './diagnosis/diagnose.ts';
import { escapeBytes } from './escape-bytes.ts';
import { groupViewOf } from './group-view.ts';
import { keyspaceViewOf } from './keyspace-view.ts';
import { type Member, membersOf } from './member-view.ts';
import { regionsViewOf } from './regions-view.ts';
import { REPORT_LIMITS } from './report-messages.ts';
import type { ConsoleNode } from './reports.ts';
import { redisCliOf } from './shell-commands.ts';
import type { ClusterView, Overview, RingView, SlowView } from './views.ts';

export interface Reader extends Pick<HttpUser, 'name' | 'hasLoggedIn'> {
  readonly maySeeSlowCommands: boolean;
}

/** Everything that the page shows, from local state. Sends no requests: call `Reports.refresh` first. */
export function overviewOf(node: ConsoleNode, reader: Reader): Overview {
  const members = membersOf(node);
  const cluster = clusterViewOf(node, members);
  return {
    cluster,
    diagnosis: diagnose(cluster, ({ client }) => redisCliOf(client, reader, node.server)),
    slow: reader.maySeeSlowCommands ? slowCommandsOf(members) : undefined,
    slowerThanMicros: node.clients.slowLog.slowerThanMicros,
  };
}

function clusterViewOf(node: ConsoleNode, members: readonly Member[]): ClusterView {
  const { server, cluster } = node;
  const known = { self: server.membership.self.name, outside: outsideOf(node), nodes: members.map(({ view }) => view) };
  if (cluster === undefined || known.outside !== undefined)
    return { ...known, keyspaces: [], groups: [], ring: undefined };
  const keyspaces = server.keyspaces();
  const groups = [
    ...keyspaces
      .filter(({ policy }) => policy === 'strong')
      .map(({ db, durability }) => groupViewOf(db, durability !== 'none', members)),
    groupViewOf(undefined, server.disk !== undefined, members),
  ].filter(group => group !== undefined);
  const groupOf = (db: number) => groups.find(group => group.db === db);
  const regions = regionsViewOf(node, members);
  return {
    ...known,
    ...(regions && { regions }),
    keyspaces: keyspaces.map(keyspace => keyspaceViewOf(node, keyspace, members, groupOf(keyspace.db))),
    groups,
    ring: ringViewOf(node, cluster.topology, members),
  };
}

function outsideOf({ member, server }: ConsoleNode): ClusterView['outside'] {
  const { isLoading, cluster, unavailableReason } = member;
  if (isLoading) return { state: 'loading', reason: 'it is reading its disk' };
  if (cluster === undefined) return { state: 'unfounded', reason: server.membership.bootstrapStatus };
  return unavailableReason === undefined ? undefined : { state: 'out', reason: unavailableReason };
}

function ringViewOf(
  { server }: ConsoleNode,
  { epoch, change, departing }: Topology,
  members: readonly Member[],
): RingView {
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
