import { assert } from '../../lib/assert.ts';

/**
 * A reference to a record that a peer has missed, packed into one number: keyspace, slot and key hash. Keys of one slot
 * with the same hash share a hint and are handed off together.
 */
export type Hint = number;

const HASHES = 2 ** 32;
const SLOTS = 2 ** 14;

export function toHint(db: number, slot: number, hash: number): Hint {
  return (db * SLOTS + slot) * HASHES + hash;
}

export function dbOf(hint: Hint): number {
  return Math.floor(hint / HASHES / SLOTS);
}

export function slotOfHint(hint: Hint): number {
  return Math.floor(hint / HASHES) % SLOTS;
}

export function hashOfHint(hint: Hint): number {
  return hint % HASHES;
}

/** Hints in one block of a queue. */
const BLOCK_HINTS = 8192;

/** Entries of the table of recent hints: a power of two, twice `BLOCK_HINTS` to keep collisions rare. */
const RECENT_SIZE = 2 * BLOCK_HINTS;

/** A hint takes 8 bytes, and its time 4. */
const BLOCK_BYTES = BLOCK_HINTS * (8 + 4);

/** The maximum growth in bytes from adding one hint: a new queue with its first block. */
export const MAX_GROWTH_BYTES = BLOCK_BYTES + RECENT_SIZE * 2;

interface Block {
  readonly hints: Float64Array;
  /** The creation time of each hint, in whole seconds. */
  readonly seconds: Uint32Array;
  /** The queue contains the block's hints [from, to). */
  from: number;
  to: number;
  /** A lower bound for the times of its hints. */
  oldestSecond: number;
  /** Whether the block's hints have been revalidated since the last ring change. */
  isChecked: boolean;
}

/**
 * A FIFO queue of the hints for one peer, in off-heap blocks.
 *
 * A key that is written repeatedly while the peer is down must not fill the queue. So a small hash table deduplicates
 * hints within the newest block. Older blocks are not searched: a hot key costs at most one hint per block, and a
 * duplicate hint is harmless.
 *
 * A ring change may invalidate any hint. There may be millions, so they are revalidated block by block, and no hint is
 * taken from an unchecked block.
 */
export class HintQueue {
  readonly #blocks: Block[] = [];
  /** By the hash's low bits: 1 + index in the newest block. */
  readonly #recent = new Uint16Array(RECENT_SIZE);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get byteLength(): number {
    return this.#blocks.length * BLOCK_BYTES + this.#recent.byteLength;
  }

  /** Whether the next new hint needs another block. */
  get isFull(): boolean {
    const newest = this.#blocks.at(-1);
    return newest === undefined || newest.to === BLOCK_HINTS || !newest.isChecked;
  }

  /** The creation time of the first hint, in seconds. */
  get firstSecond(): number {
    const block = this.#blocks[0];
    assert(block !== undefined, 'Cannot read the first hint: the queue is empty');
    return block.seconds[block.from]!;
  }

  /**
   * The creation time of the oldest hint, in seconds; +Infinity if there is none. After a requeue it is not the first.
   */
  get oldestSecond(): number {
    let oldest = Number.POSITIVE_INFINITY;
    for (const { seconds, from, to, oldestSecond } of this.#blocks) {
      // The bound of a block is exact until hints are taken out of it.
      if (from === 0) oldest = Math.min(oldest, oldestSecond);
      else for (let i = from; i < to; i++) oldest = Math.min(oldest, seconds[i]!);
    }
    return oldest;
  }

  /** Whether the hint is in the newest block, so that it need not be added again. False negatives are possible. */
  hasRecent(hint: Hint): boolean {
    const newest = this.#blocks.at(-1);
    const index = this.#recent[bucketOf(hint)]! - 1;
    return newest !== undefined && index >= newest.from && newest.hints[index] === hint;
  }

  /** Whether the hint is in the queue. Searches all blocks. */
  has(hint: Hint): boolean {
    return this.#blocks.some(({ hints, from, to }) => hints.subarray(from, to).includes(hint));
  }

  /** Yields a view of each block's hints, which is valid until the queue changes. */
  *inBlocks(): Generator<Float64Array> {
    for (const block of [...this.#blocks]) yield block.hints.subarray(block.from, block.to);
  }

  add(hint: Hint, second: number): void {
    if (this.isFull) this.#addBlock();
    const newest = this.#blocks.at(-1)!;
    newest.hints[newest.to] = hint;
    newest.seconds[newest.to] = second;
    newest.oldestSecond = Math.min(newest.oldestSecond, second);
    newest.to++;
    this.#recent[bucketOf(hint)] = newest.to;
    this.#size++;
  }

  /** Dequeues the first hint. */
  take(): Hint {
    const block = this.#blocks[0];
    assert(block !== undefined, 'Cannot take a hint: the queue is empty');
    const hint = block.hints[block.from++]!;
    if (block.from === block.to) this.#blocks.shift();
    this.#size--;
    return hint;
  }

  /** Whether the first block has been checked since the ring last changed. */
  get isFirstChecked(): boolean {
    return this.#blocks[0]?.isChecked ?? true;
  }

  /** Called when the ring changes: any hint may be invalid until `checkBlock` has seen it. */
  uncheckAll(): void {
    for (const block of this.#blocks) block.isChecked = false;
    this.#recent.fill(0);
  }

  /** Drops the unwanted hints of the next unchecked block. @returns false if there was no such block. */
  checkBlock(isWanted: (hint: Hint) => boolean): boolean {
    const at = this.#blocks.findIndex(block => !block.isChecked);
    const block = this.#blocks[at];
    if (block === undefined) return false;
    block.isChecked = true;
    this.#retain(block, isWanted);
    this.#mergeIntoPrevious(at);
    return true;
  }

  /** Drops the hints of one checked block that were created before `second`. @returns false if there were none. */
  dropOlderThan(second: number, dropped: (hint: Hint) => void): boolean {
    const at = this.#blocks.findIndex(block => block.isChecked && block.oldestSecond < second);
    const block = this.#blocks[at];
    if (block === undefined) return false;
    const old: Hint[] = [];
    this.#retain(block, (hint, recordedAt) => {
      if (recordedAt < second) old.push(hint);
      return recordedAt >= second;
    });
    if (block === this.#blocks.at(-1)) this.#recent.fill(0);
    if (block.from === block.to) this.#blocks.splice(at, 1);
    for (const hint of old) dropped(hint);
    return true;
  }

  /** Moves the wanted hints to the start of the block, in their order. */
  #retain(block: Block, isWanted: (hint: Hint, second: number) => boolean): void {
    const { hints, seconds, from, to } = block;
    block.from = 0;
    block.to = 0;
    block.oldestSecond = Number.POSITIVE_INFINITY;
    for (let i = from; i < to; i++) {
      if (isWanted(hints[i]!, seconds[i]!)) copyHint(block, i, block);
      else this.#size--;
    }
  }

  /** Moves the rest of a block into the previous one if it fits. */
  #mergeIntoPrevious(at: number): void {
    const block = this.#blocks[at]!;
    const previous = this.#blocks[at - 1];
    if (previous !== undefined && block.to <= BLOCK_HINTS - previous.to)
      while (block.from < block.to) copyHint(block, block.from++, previous);
    if (block.from === block.to) this.#blocks.splice(at, 1);
  }

  #addBlock(): void {
    const hints = new Float64Array(BLOCK_HINTS);
    const seconds = new Uint32Array(BLOCK_HINTS);
    this.#blocks.push({ hints, seconds, from: 0, to: 0, oldestSecond: Number.POSITIVE_INFINITY, isChecked: true });
    this.#recent.fill(0);
  }
}

function copyHint(source: Block, index: number, target: Block): void {
  const second = source.seconds[index]!;
  target.hints[target.to] = source.hints[index]!;
  target.seconds[target.to] = second;
  target.oldestSecond = Math.min(target.oldestSecond, second);
  target.to++;
}

/** The hash is keyed, so its low bits are as good as random. */
function bucketOf(hint: Hint): number {
  return hashOfHint(hint) & (RECENT_SIZE - 1);
}
