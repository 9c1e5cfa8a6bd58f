// Holds a stopping pod until the cluster can spare its node.
//
// With `podManagementPolicy: Parallel`, a rolling update deletes a pod even while one with a lower ordinal is down, and
// before Kubernetes 1.34 it ignores `minReadySeconds`. It does not consult the disruption budget either. But a pod keeps
// running, and voting, until its preStop hook returns.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Endpoint } from '../../tools/redis-client/endpoint.ts';
import {
  endpointOf,
  listNodes,
  type NodeEntry,
  placementFaultOf,
  statusOf,
} from '../../tools/redis-client/node-list.ts';
import { type GroupEntry, listGroups } from './group-list.ts';

const TIMEOUT_MS = 5_000;
const POLL_MS = 1_000;
/** A member that has just returned needs a moment to report that it lacks data. */
const HEALTHY_POLLS = 3;
/** A node that fails this many consecutive requests is of no use to its cluster. */
const FAILED_POLLS = 5;

/**
 * Resolves once every other member is alive and has its data and indexes, or this node is no working member itself.
 *
 * @param isClusterStopping whether all nodes are meant to stop, so that none will return.
 * @param report called with each new reason to wait.
 */
export async function waitUntilRedundant(
  address: Endpoint,
  isClusterStopping: () => Promise<boolean>,
  report: (reason: string) => void,
): Promise<void> {
  /** By group, the commit index that the other voters must reach. It is fixed, since they always lag under load. */
  const targets = new Map<string, number>();
  let [healthy, failed, reported] = [0, 0, ''];
  for (; healthy < HEALTHY_POLLS && failed < FAILED_POLLS; await sleep(POLL_MS)) {
    const view = await Promise.all([listNodes(address, TIMEOUT_MS), listGroups(address)]).catch(() => undefined);
    failed = view === undefined ? failed + 1 : 0;
    if (view === undefined) continue;
    const [nodes, groups] = view;
    const self = nodes.find(node => node.get('myself') === 'yes');
    if ((self?.get('ring') ?? 'none') === 'none') return;
    const absent = faultsOfMembers(self!, nodes);
    for (const { db, commit } of groups) if (absent.length > 0 || !targets.has(db)) targets.set(db, commit);
    const faults = absent.length > 0 ? absent : groups.flatMap(group => faultsOfVoters(self!, group, targets));
    // Waiting does not help a placement group that has lost its majority.
    if (faults.length === 0 && self!.get('placement') === 'short-of-voters') faults.push(placementFaultOf(nodes)!);
    if (faults.length === 0) faults.push(...(await faultsOfIndexes(self!, nodes, address)));
    healthy = faults.length === 0 ? healthy + 1 : 0;
    if (faults.length === 0) continue;
    if (await isClusterStopping()) return;
    if (faults.join(', ') !== reported) report(faults.join(', '));
    reported = faults.join(', ');
  }
}

/** Two nodes that both lack data must not wait for each other. */
function faultsOfMembers(self: NodeEntry, nodes: readonly NodeEntry[]): string[] {
  return nodes.flatMap(node => {
    if (node === self || node.get('ring') === 'none') return [];
    if (statusOf(node) !== 'alive') return `${node.get('name')} is ${statusOf(node)}`;
    const isNeeded = node.get('refilling') === 'yes' && self.get('refilling') === 'no';
    return isNeeded ? `${node.get('name')} does not have all its data yet` : [];
  });
}

/** Only a member itself knows. One that cannot be queried delays no restart, since no data is at stake. */
async function faultsOfIndexes(self: NodeEntry, nodes: readonly NodeEntry[], entry: Endpoint): Promise<string[]> {
  const others = nodes.filter(
    node => node !== self && node.get('ring') !== 'none' && node.get('region') === self.get('region'),
  );
  const groups = await Promise.all(others.map(node => listGroups(endpointOf(node, entry)).catch(() => [])));
  return others
    .filter((_, i) => groups[i]!.some(({ isIndexing }) => isIndexing))
    .map(node => `${node.get('name')} is rebuilding its search indexes`);
}

function faultsOfVoters(self: NodeEntry, { db, members }: GroupEntry, targets: ReadonlyMap<string, number>): string[] {
  if (!members.some(({ node, isVoter }) => isVoter && node === self.get('name'))) return [];
  return members
    .filter(({ node, isVoter, applied }) => node !== self.get('name') && (!isVoter || applied < targets.get(db)!))
    .map(({ node }) => `${node} is catching up in database ${db}`);
}
