import type { Span } from './collections.ts';
import type { DatasetKeys } from './context.ts';

/** Calls `each` for every index in [0, count), time-sliced. */
export function eachInSlices(keys: DatasetKeys, count: number, each: (index: number) => void, done = () => {}): void {
  const slice = (from: number, to: number): void => {
    for (let index = from; index < to; index++) each(index);
  };
  keys.inSlices(count, slice, done);
}

/** Calls `each` for every item of an iterator, time-sliced. */
export function takeInSlices<T>(
  keys: DatasetKeys,
  items: Iterator<T, void>,
  each: (item: T) => void = () => {},
  done = () => {},
): void {
  const isEnd = (from: number, to: number): boolean => {
    for (let left = to - from; left > 0; left--) {
      const next = items.next();
      if (next.done) return true;
      each(next.value);
    }
    return false;
  };
  keys.searchInSlices(Number.POSITIVE_INFINITY, isEnd, done);
}

/** A list or a sorted set. */
interface Positioned {
  readonly size: number;
  remove(position: number, count: number): void;
}

/**
 * Removes a contiguous range of elements, time-sliced. If it covers the whole collection, the key is deleted in one
 * step, so call this before any other change to the collection.
 */
export function removePositions(
  keys: DatasetKeys,
  key: Buffer,
  elements: Positioned,
  range: Span,
  done: () => void,
): void {
  const count = range.to - range.from;
  if (count > 0 && count < elements.size)
    return keys.inSlices(count, (from, to) => elements.remove(range.from, to - from), done);
  if (count > 0) keys.remove(key);
  done();
}
