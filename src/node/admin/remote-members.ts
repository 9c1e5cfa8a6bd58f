import type { AntiEntropyAge, HintBacklog } from '../../engine-host/engine-stats.ts';
import type { RemoteMember } from '../../lib/remote-regions.ts';
import type { Cluster } from '../cluster/cluster.ts';

/** The state of replication from this node to each member of another region. */
export function remoteMembersOf(cluster: Cluster | undefined): readonly RemoteMember[] {
  const remote = cluster?.peers.filter(({ isRemote }) => isRemote) ?? [];
  if (cluster === undefined || remote.length === 0) return [];
  const lags = cluster.engines.flatMap(engine => engine.repair?.lag() ?? []);
  const backlogs = new Map(lags.flatMap(({ hints }) => hints ?? []).map(backlog => [backlog.peer, backlog]));
  const ages = Map.groupBy(
    lags.flatMap(({ antiEntropy }) => antiEntropy ?? []),
    ({ peer }) => peer,
  );
  const keyspaces = [...new Set(cluster.databases.values())].map(database => database.describe());
  const total = (field: 'tombstones' | 'tombstoneBytes'): number =>
    keyspaces.reduce((sum, each) => sum + each[field], 0);
  return remote.map(({ name, region, reachable, linked, alive, roundTripMs }) => {
    // Garbage collection needs a response from every member.
    const blocksCollection = !linked || !alive;
    return {
      name,
      region,
      isReachable: reachable,
      roundTripMs: reachable && roundTripMs > 0 ? Math.round(roundTripMs) : undefined,
      lagMs: lagOf(backlogs.get(name), ages.get(name)),
      hints: backlogs.get(name)?.hints ?? 0,
      tombstones: blocksCollection ? total('tombstones') : 0,
      tombstoneBytes: blocksCollection ? total('tombstoneBytes') : 0,
    };
  });
}

/**
 * How far back a member may lack this node's writes, not counting those in flight on a working link.
 *
 * The age of the oldest hint alone would be too low: writes that were in flight when a link broke have no hints, and
 * hints may be dropped. The age of the last anti-entropy round alone would never be 0. So that age counts from a
 * possible loss until a round that began after it has completed. It overstates the lag by up to one interval between
 * rounds. Both ages start at 0 when this node restarts.
 */
function lagOf(backlog: HintBacklog | undefined, ages: readonly AntiEntropyAge[] | undefined): number | undefined {
  if (ages === undefined) return undefined;
  const unrepaired = ages.filter(({ mayHaveMissed }) => mayHaveMissed).map(({ ageMs }) => Math.ceil(ageMs));
  return Math.max(1000 * (backlog?.ageSeconds ?? 0), ...unrepaired);
}
