import type { ClassicLevel } from 'classic-level';
import type { KeyRange } from '../../ports/disk.ts';
import type { LevelBatch } from './level-batch.ts';
import type { RangeTombstones } from './range-tombstones.ts';

type Bytes = Uint8Array;

/** The most that one step reads, and so the work that a write may have to wait for. */
const STEP_ENTRIES = 5_000;
const STEP_BYTES = 4 << 20;
/** A compaction also rewrites the tables at its ends, so it waits until this much has been deleted. */
const COMPACT_AFTER_BYTES = 64 << 20;

/**
 * One pass over the ranges of some tombstones, which deletes the entries that they hide. LevelDB frees their space only
 * in a compaction, and starts none for a range that is no longer written, so the sweep requests them.
 */
export class RangeSweep {
  readonly tombstones: RangeTombstones;
  readonly #db: ClassicLevel<Bytes, Bytes>;
  /** What is left to read, from the last range to the next. */
  readonly #ranges: KeyRange[];
  /** The bounds of what was deleted since the last compaction. */
  #deleted: [first: Bytes, last: Bytes] | undefined;
  #deletedBytes = 0;
  /** No compaction spans two ranges, because any amount of live data may lie between them. */
  #isBetweenRanges = false;

  constructor(db: ClassicLevel<Bytes, Bytes>, tombstones: RangeTombstones) {
    this.#db = db;
    this.tombstones = tombstones;
    this.#ranges = [...tombstones.union()].reverse();
  }

  get isComplete(): boolean {
    return this.#ranges.length === 0;
  }

  /** Adds the next deletions to the batch. Nothing else may be written before that is. */
  async step(batch: LevelBatch): Promise<void> {
    const [gte, lt] = this.#ranges.pop()!;
    const iterator = this.#db.iterator({ gte, lt, fillCache: false, highWaterMarkBytes: STEP_BYTES } as object);
    const entries = await iterator.nextv(STEP_ENTRIES).finally(() => iterator.close());
    for (const [key, stored] of entries) {
      if (!this.tombstones.hides(key, stored)) continue;
      batch.delete(key);
      this.#deleted = [this.#deleted?.[0] ?? gte, key];
      this.#deletedBytes += key.length + stored.length;
    }
    const last = entries.at(-1)?.[0];
    // The successor of a key is the key followed by a zero byte.
    if (last !== undefined) this.#ranges.push([Buffer.concat([last], last.length + 1), lt]);
    this.#isBetweenRanges = last === undefined;
  }

  /** Call this after each step. Writes may go on meanwhile. */
  async compact(): Promise<void> {
    const [deleted, bytes] = [this.#deleted, this.#deletedBytes];
    if (bytes < COMPACT_AFTER_BYTES && !this.#isBetweenRanges) return;
    this.#deleted = undefined;
    this.#deletedBytes = 0;
    if (bytes >= STEP_BYTES) await this.#db.compactRange(...deleted!);
  }
}
