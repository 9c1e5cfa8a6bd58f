import type { Shard } from '../shard.ts';
import type { ShardId } from './shard-map.ts';
import type { ShardSet } from './shard-set.ts';

/**
 * How far the Unix time of the shard `to` is ahead of that of `from`. Every node follows the clocks of all shards through
 * their leaders' polls, so this does not depend on how long a request takes.
 */
export function clockLeadMs(shards: ShardSet, from: ShardId, to: ShardId): number {
  const [source, target] = [shards.get(from), shards.get(to)];
  return source && target ? Math.round(unixMsOf(target) - unixMsOf(source)) : 0;
}

/** The polls of a leader in another region arrive half a round trip late. */
function unixMsOf({ group, view }: Shard): number {
  return group.clock.unixMs() + (view.leaderPeer?.roundTripMs ?? 0) / 2;
}
