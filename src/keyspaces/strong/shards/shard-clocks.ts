import type { ShardId } from './shard-map.ts';
import type { ShardSet } from './shard-set.ts';

/**
 * How far the Unix time of the shard `to` is ahead of that of `from`. Every node follows the clocks of all shards through
 * their leaders' polls, so this does not depend on how long a request takes.
 */
export function clockLeadMs(shards: ShardSet, from: ShardId, to: ShardId): number {
  const [source, target] = [from, to].map(id => shards.get(id)?.group.clock.now());
  return source && target ? Math.round(target.ms + target.offsetMs - source.ms - source.offsetMs) : 0;
}
