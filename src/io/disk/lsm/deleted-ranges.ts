import { bisect } from '../../../lib/bisect.ts';

type Bytes = Uint8Array;

/** A deletion of the keys in [`from`, `to`). It applies to what precedes `at`: an offset in a batch, or a table's number. */
export interface DeletedRange {
  readonly at: number;
  readonly from: Bytes;
  readonly to: Bytes;
}

/**
 * Range deletions, reduced to the latest one over each key:
 *
 *     0: a–e, 1: c–g     becomes     0: a–c, 1: c–g
 */
export class DeletedRanges {
  /** Disjoint, and in key order. */
  readonly all: readonly DeletedRange[];

  constructor(ranges: readonly DeletedRange[] = []) {
    const sorted = ranges.flatMap(({ from, to }) => [from, to]).sort(Buffer.compare);
    const ends = sorted.filter((end, i) => i === 0 || Buffer.compare(sorted[i - 1]!, end) !== 0);
    const latest = latestDeletions(ends, ranges);
    const all: DeletedRange[] = [];
    for (let i = 0; i < ends.length; i++) {
      const [at, from] = [latest[i]!, ends[i]!];
      if (at < 0) continue;
      while (latest[i + 1] === at) i++;
      all.push({ at, from, to: ends[i + 1]! });
    }
    this.all = all;
  }

  /** Without the ranges that only apply to what precedes this position. */
  after(position: number): DeletedRanges {
    const later = this.all.filter(({ at }) => at > position);
    return later.length === this.all.length ? this : new DeletedRanges(later);
  }

  /** The index of the first range that contains or follows the key. */
  indexFrom(key: Bytes): number {
    return bisect(this.all.length, i => Buffer.compare(key, this.all[i]!.to) < 0);
  }

  /** `at` of the latest deletion of the key, or -1. */
  lastCovering(key: Bytes): number {
    const range = this.all[this.indexFrom(key)];
    return range !== undefined && Buffer.compare(range.from, key) <= 0 ? range.at : -1;
  }
}

/** For the interval from each end to the next: `at` of the latest range that covers it, or -1. */
function latestDeletions(ends: readonly Bytes[], ranges: readonly DeletedRange[]): Float64Array {
  const latest = new Float64Array(ends.length).fill(-1);
  const indexOf = (end: Bytes): number => bisect(ends.length, i => Buffer.compare(end, ends[i]!) <= 0);
  // Ranges are visited from the last to the first, so each interval is assigned once. `next` skips the assigned ones
  // (union-find).
  const next = Int32Array.from({ length: ends.length + 1 }, (_, i) => i);
  const unassignedFrom = (i: number): number => {
    while (next[i] !== i) {
      next[i] = next[next[i]!]!;
      i = next[i]!;
    }
    return i;
  };
  for (const { at, from, to } of ranges.toSorted((a, b) => b.at - a.at)) {
    const end = indexOf(to);
    for (let i = unassignedFrom(indexOf(from)); i < end; i = unassignedFrom(i)) {
      latest[i] = at;
      next[i] = i + 1;
    }
  }
  return latest;
}
