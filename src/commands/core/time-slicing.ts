import type { Steps } from '../../lib/steps.ts';
import type { Span } from '../../types/collections/interfaces.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import type { DatasetContext } from './context.ts';

/** A command processes this many keys or elements per time slice. Scripts pay by slices, so the log version fixes it. */
export const SLICE_SIZE = 1_000;

/** What a command does for each of its elements. It captures nothing, so that a short command allocates nothing. */
export interface ElementLoop<Target> {
  /** Must not write a reply. @returns whether the element counts. */
  each(target: Target, args: readonly Buffer[], index: number): boolean;
  /** By default the count is the reply. */
  done?(context: DatasetContext, target: Target): void;
}

/** Runs the loop for every index in [0, count), in time slices if it needs more than one. */
export function runLoop<Target>(
  context: DatasetContext,
  loop: ElementLoop<Target>,
  target: Target,
  count: number,
): void {
  if (count > SLICE_SIZE) return runLongLoop(context, loop, target, count);
  let counted = 0;
  for (let index = 0; index < count; index++) if (loop.each(target, context.args, index)) counted++;
  endLoop(context, loop, target, counted);
}

function runLongLoop<Target>(context: DatasetContext, loop: ElementLoop<Target>, target: Target, count: number): void {
  let counted = 0;
  const each = (index: number): void => {
    if (loop.each(target, context.args, index)) counted++;
  };
  eachInSlices(context.keys, count, each, () => endLoop(context, loop, target, counted));
}

function endLoop<Target>(context: DatasetContext, loop: ElementLoop<Target>, target: Target, counted: number): void {
  if (loop.done === undefined) context.reply.integer(counted);
  else loop.done(context, target);
}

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

/** Runs a computation whose steps each take about as long as one element, time-sliced. */
export function stepInSlices<T>(keys: DatasetKeys, steps: Steps<T>, done: (result: T) => void = () => {}): void {
  let result: T;
  function* run(): Steps<void> {
    result = yield* steps;
  }
  takeInSlices(keys, run(), undefined, () => done(result));
}
