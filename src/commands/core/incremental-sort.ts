import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';

/** A time-sliced merge sort of the indexes [0, count). It is stable, so slice boundaries do not affect the result. */
export function sortInSlices(
  keys: Pick<DatasetKeys, 'inSlices' | 'memory'>,
  count: number,
  compare: (a: number, b: number) => number,
  done: (sorted: Uint32Array) => void,
): void {
  keys.memory.hold(2 * Uint32Array.BYTES_PER_ELEMENT * count);
  let [source, target] = [new Uint32Array(count), new Uint32Array(count)];

  /** Merges adjacent pairs of the sorted runs that end at these offsets. */
  const merge = (ends: readonly number[]): void => {
    if (ends.length <= 1) return done(source);
    const merged: number[] = [];
    let [left, leftEnd, right, rightEnd] = [0, 0, 0, 0];
    const mergeSlice = (from: number, to: number): void => {
      for (let i = from; i < to; i++) {
        if (left === leftEnd && right === rightEnd) {
          left = rightEnd;
          leftEnd = ends[2 * merged.length]!;
          right = leftEnd;
          rightEnd = ends[2 * merged.length + 1] ?? leftEnd;
          merged.push(rightEnd);
        }
        const isLeft = right === rightEnd || (left < leftEnd && compare(source[left]!, source[right]!) <= 0);
        target[i] = isLeft ? source[left++]! : source[right++]!;
      }
    };
    keys.inSlices(count, mergeSlice, () => {
      [source, target] = [target, source];
      merge(merged);
    });
  };

  const ends: number[] = [];
  const sortSlice = (from: number, to: number): void => {
    for (let i = from; i < to; i++) source[i] = i;
    source.subarray(from, to).sort(compare);
    ends.push(to);
  };
  keys.inSlices(count, sortSlice, () => merge(ends));
}
