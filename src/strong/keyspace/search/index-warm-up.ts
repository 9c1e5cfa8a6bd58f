import type { IndexSet } from '../../../search/index/index-set.ts';
import type { LiveIndex } from '../../../search/index/live-index.ts';
import { FEW_VECTORS } from '../../../search/vector/vector-index.ts';
import type { KeyspaceMemory } from '../../shard/evictor.ts';
import type { Shard } from '../../shard/shard.ts';

/** For each index that is not warm yet, the number of `changes` at which it will be, at the latest. */
type Targets = Map<LiveIndex, number>;

/**
 * Tells a rolling restart whether a voter is still rebuilding the indexes that it had when it first caught up, after a
 * start or a snapshot. That always ends: later indexes do not count, nor do vectors that arrive after an index's scan.
 */
export class IndexWarmUp {
  readonly #memory: KeyspaceMemory;
  readonly #targets = new WeakMap<IndexSet, Targets>();

  constructor(memory: KeyspaceMemory) {
    this.#memory = memory;
  }

  /** Call this also at each tick. @returns whether the shard is warming up. */
  check(shard: Shard): boolean {
    const { indexes } = shard.group.machine;
    if (this.#targets.get(indexes)?.size === 0) return false;
    if (!shard.hasMember || shard.group.applier.failedIndex !== undefined) return false;
    const targets = this.#targets.get(indexes) ?? targetsOf(indexes);
    if (targets === undefined) return shard.group.machine.shard.catalog.length > 0;
    if (!isCatchingUp(shard)) this.#targets.set(indexes, targets);
    for (const index of targets.keys()) {
      // Waiting does not help a build that is paused for lack of memory.
      if (index.isBuilding) return this.#memory.hasRoomForIndexes;
      if (!hasGraphs(index, targets)) return true;
      targets.delete(index);
    }
    return false;
  }
}

/** Whether this node's member may lack keys or indexes that its group has. */
export function isCatchingUp({ lags, hasMember, group }: Shard): boolean {
  return lags || group.hasDiscardedKeys || (hasMember && !group.isVoter);
}

function targetsOf({ all }: IndexSet): Targets | undefined {
  return all && new Map(Array.from(all, index => [index, Number.POSITIVE_INFINITY]));
}

function hasGraphs(index: LiveIndex, targets: Targets): boolean {
  const { content } = index;
  const [backlog, changes] = [content.sumOfVectors('backlog'), content.sumOfVectors('changes')];
  if (backlog <= FEW_VECTORS) return true;
  // A restore lowers the backlog without any change.
  const target = Math.min(targets.get(index)!, changes + backlog);
  targets.set(index, target);
  return changes >= target;
}
