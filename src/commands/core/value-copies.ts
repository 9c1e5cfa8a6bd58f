import { assert } from '../../lib/assert.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { CommandMemory } from '../../types/dataset/command-memory.ts';
import { MAX_REPLY_BYTES, replyTooLong } from '../syntax/errors.ts';

/** Values share blocks of at most this size. A longer value has a block of its own. */
const BLOCK_BYTES = 1 << 20;
/** The growth factor of blocks. They start small, because most commands copy little. */
const GROWTH = 4;
const FIRST_BLOCK_BYTES = 1 << 12;

/** The overhead per value. */
const VALUE_BYTES = 16;

/** The length that marks a missing value. */
const MISSING = 2 ** 32 - 1;

/** Most values differ within this many bytes. Only for the rest is the native `Buffer.compare` worth its overhead. */
const INLINE_COMPARE_BYTES = 16;

/**
 * An arena for copies of values that a time-sliced command retains. There may be millions, so they are not separate
 * objects. By default their total size has the same limit as a reply.
 */
export class ValueCopies {
  size = 0;
  byteLength = 0;
  readonly #lengths: Uint32Array;
  /** For each value: block index × BLOCK_BYTES + offset in the block. */
  readonly #locations: Float64Array;
  readonly #blocks: Buffer[] = [];
  readonly #memory: CommandMemory;
  readonly #maxBytes: number;
  /** The first free offset in the last block. */
  #end = 0;

  /** @throws CommandError if the capacity exceeds the size limit. */
  constructor(memory: CommandMemory, capacity: number, maxBytes = MAX_REPLY_BYTES) {
    this.#memory = memory;
    this.#maxBytes = maxBytes;
    refuseAbove(maxBytes, capacity * VALUE_BYTES);
    memory.hold(capacity * VALUE_BYTES);
    this.#lengths = new Uint32Array(capacity);
    this.#locations = new Float64Array(capacity);
  }

  /** @throws CommandError if the size limit is exceeded. */
  add(value: Uint8Array | undefined): void {
    const index = this.size++;
    assert(index < this.#lengths.length, 'Cannot copy another value: there are as many as announced');
    if (value === undefined) {
      this.#lengths[index] = MISSING;
      return;
    }
    const { length } = value;
    this.byteLength += length;
    refuseAbove(this.#maxBytes, this.byteLength + this.#lengths.length * VALUE_BYTES);
    const last = this.#blocks.at(-1);
    // Even an empty value must start inside its block.
    if (last === undefined || this.#end + length >= last.length) {
      const shared = Math.min(BLOCK_BYTES, last === undefined ? FIRST_BLOCK_BYTES : GROWTH * last.length);
      this.#memory.hold(Math.max(length, shared));
      this.#blocks.push(Buffer.allocUnsafeSlow(Math.max(length, shared)));
      this.#end = 0;
    }
    const block = this.#blocks.length - 1;
    this.#blocks[block]!.set(value, this.#end);
    this.#lengths[index] = length;
    this.#locations[index] = block * BLOCK_BYTES + this.#end;
    this.#end += length;
  }

  /** Undefined for a missing value. */
  at(index: number): Buffer | undefined {
    const length = this.#lengths[index]!;
    if (length === MISSING) return undefined;
    const location = this.#locations[index]!;
    const start = location % BLOCK_BYTES;
    return this.#blocks[Math.floor(location / BLOCK_BYTES)]!.subarray(start, start + length);
  }

  /** Compares two values bytewise. A missing value sorts first. */
  compare(a: number, b: number): number {
    const [lengthA, lengthB] = [this.#lengths[a]!, this.#lengths[b]!];
    if (lengthA === MISSING || lengthB === MISSING)
      return (lengthA === MISSING ? 0 : 1) - (lengthB === MISSING ? 0 : 1);
    const [locationA, locationB] = [this.#locations[a]!, this.#locations[b]!];
    const blockA = this.#blocks[Math.floor(locationA / BLOCK_BYTES)]!;
    const blockB = this.#blocks[Math.floor(locationB / BLOCK_BYTES)]!;
    const [startA, startB] = [locationA % BLOCK_BYTES, locationB % BLOCK_BYTES];
    const common = Math.min(lengthA, lengthB);
    for (let i = 0; i < common && i < INLINE_COMPARE_BYTES; i++) {
      const difference = blockA[startA + i]! - blockB[startB + i]!;
      if (difference !== 0) return difference;
    }
    if (common <= INLINE_COMPARE_BYTES) return lengthA - lengthB;
    return blockA.compare(blockB, startB, startB + lengthB, startA, startA + lengthA);
  }
}

function refuseAbove(max: number, bytes: number): void {
  if (bytes > max) throw new CommandError(replyTooLong(max, bytes));
}
