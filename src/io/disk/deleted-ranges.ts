type Bytes = Uint8Array;

/** The half-open key range [`from`, `to`). `at` is the position of the deletion in its batch. */
export interface DeletedRange {
  readonly at: number;
  readonly from: Bytes;
  readonly to: Bytes;
}

/**
 * The ranges that one batch deletes, indexed for lookups by key. The sorted ends of all ranges split the keys into
 * intervals, and each interval has the position of the last range that covers it:
 *
 *     0: a–e, 1: c–g     ends a c e g     last a–c 0, c–e 1, e–g 1
 */
export class DeletedRanges {
  readonly #ends: readonly Bytes[];
  /** For the interval that begins at the same index of `#ends`; -1 when no range covers it. */
  readonly #last: Float64Array;

  constructor(ranges: readonly DeletedRange[]) {
    const sorted = ranges.flatMap(({ from, to }) => [from, to]).sort(Buffer.compare);
    this.#ends = sorted.filter((end, i) => i === 0 || Buffer.compare(sorted[i - 1]!, end) !== 0);
    this.#last = new Float64Array(this.#ends.length).fill(-1);
    // Ranges are visited from the last to the first, so each interval is assigned once. `next` skips the assigned ones
    // (union-find).
    const next = Int32Array.from({ length: this.#ends.length + 1 }, (_, i) => i);
    const open = (i: number): number => {
      while (next[i] !== i) {
        next[i] = next[next[i]!]!;
        i = next[i]!;
      }
      return i;
    };
    for (const { at, from, to } of ranges.toSorted((a, b) => b.at - a.at)) {
      const end = this.#intervalOf(to);
      for (let i = open(this.#intervalOf(from)); i < end; i = open(i)) {
        this.#last[i] = at;
        next[i] = i + 1;
      }
    }
  }

  /** The position of the last deletion in the batch that covers the key, or -1. */
  lastCovering(key: Bytes): number {
    const interval = this.#intervalOf(key);
    return interval < 0 ? -1 : this.#last[interval]!;
  }

  /** The union of all ranges, in order, as the fewest possible ranges. */
  *union(): Generator<readonly [from: Bytes, to: Bytes]> {
    for (let i = 0; i < this.#ends.length; i++) {
      if (this.#last[i] === -1) continue;
      const from = this.#ends[i]!;
      while (this.#last[i + 1] !== -1) i++;
      yield [from, this.#ends[++i]!];
    }
  }

  /** The index of the last end that is not greater than the key, or -1. */
  #intervalOf(key: Bytes): number {
    let [low, high] = [0, this.#ends.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (Buffer.compare(this.#ends[middle]!, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}
