import { readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { ownCopy } from '../../lib/own-bytes.ts';
import type { KeyRange } from '../../ports/disk.ts';
import { type DeletedRange, DeletedRanges } from './deleted-ranges.ts';
import { decodeValue } from './stored-value.ts';

type Bytes = Uint8Array;

/**
 * Deleted ranges whose keys are still in LevelDB, which has no range deletion (decision 0053). Each batch that adds
 * some begins an epoch. A tombstone hides the values of earlier epochs, so a value that is written under one carries
 * its epoch (`stored-value.ts`). Epochs are never reused, because such a value outlives the tombstone.
 *
 * Immutable, so that a scan keeps the tombstones of its snapshot. Stored as
 *
 *     latest epoch u32 · for each range: epoch u32 · from as bytes · to as bytes
 */
export class RangeTombstones {
  readonly epoch: number;
  /** `at` is the epoch. */
  readonly #ranges: readonly DeletedRange[];
  readonly #index: DeletedRanges;

  constructor(epoch = 0, ranges: readonly DeletedRange[] = []) {
    this.epoch = epoch;
    this.#ranges = ranges;
    this.#index = new DeletedRanges(ranges);
  }

  static decode(bytes: Bytes): RangeTombstones {
    const input = readerOf(ownCopy(bytes));
    const epoch = input.u32();
    const ranges: DeletedRange[] = [];
    while (input.remaining > 0) ranges.push({ at: input.u32(), from: input.bytes(), to: input.bytes() });
    return new RangeTombstones(epoch, ranges);
  }

  encode(): Bytes {
    const out = new ByteWriter();
    out.u32(this.epoch);
    for (const { at, from, to } of this.#ranges) {
      out.u32(at);
      out.bytes(from);
      out.bytes(to);
    }
    return out.view();
  }

  get isEmpty(): boolean {
    return this.#ranges.length === 0;
  }

  /** Adds copies of the ranges, in a new epoch. */
  with(ranges: readonly KeyRange[]): RangeTombstones {
    const at = this.epoch + 1;
    const added = ranges.map(([from, to]) => ({ at, from: ownCopy(from), to: ownCopy(to) }));
    return new RangeTombstones(at, [...this.#ranges, ...added]);
  }

  /** Only the tombstones of later epochs. */
  after(epoch: number): RangeTombstones {
    const later = this.#ranges.filter(({ at }) => at > epoch);
    return new RangeTombstones(this.epoch, later);
  }

  union(): Iterable<KeyRange> {
    return this.#index.union();
  }

  /** The epoch of the latest tombstone over the key; 0 if there is none. */
  epochOver(key: Bytes): number {
    return Math.max(0, this.#index.lastCovering(key));
  }

  hides(key: Bytes, stored: Bytes): boolean {
    const epoch = this.epochOver(key);
    return epoch > 0 && decodeValue(key, stored, epoch) === undefined;
  }

  /** Decodes an entry of LevelDB. @returns undefined if it is deleted. A damaged one has no known epoch, so it stays. */
  visibleValue(key: Bytes, stored: Bytes): Bytes | 'damaged' | undefined {
    return decodeValue(key, stored, this.epochOver(key));
  }
}
