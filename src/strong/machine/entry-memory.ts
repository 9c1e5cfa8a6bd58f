import { Reservations, type WorkingMemory } from '../../lib/working-memory.ts';

/** An entry that holds less than this share of the node's working memory never waits. */
const SMALL_SHARE = 1 / 64;

/** For each node, the one entry that goes on while its working memory is exhausted. */
const OVERDRAWING = new WeakMap<WorkingMemory, EntryMemory>();

/**
 * What a log entry holds of its node's working memory between time slices, so that other work backs off. An entry cannot
 * be refused for that reason. But each shard may have one that needs the whole budget, so these take turns.
 */
export class EntryMemory extends Reservations {
  resize(totalBytes: number, heapBytes: number): void {
    this.heap.resize(heapBytes);
    this.external.resize(totalBytes - heapBytes);
  }

  /** @returns whether the entry may run its next time slice. */
  takeTurn(): boolean {
    const { memory } = this;
    const isSmall = this.totalBytes < SMALL_SHARE * memory.limitOf('external');
    if (isSmall || memory.freeBytesOf('heap') >= 0) return true;
    return OVERDRAWING.getOrInsert(memory, this) === this;
  }

  override release(): void {
    super.release();
    if (OVERDRAWING.get(this.memory) === this) OVERDRAWING.delete(this.memory);
  }
}
