import { CommandError } from '../../protocol/resp/command-error.ts';
import { MAX_INT64, MAX_INTEGER_BYTES, parseExactInt64 } from '../../protocol/resp/int64.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../syntax/errors.ts';
import { eachInSlices } from './time-slicing.ts';

/** The limit on the elements of a reply with repetitions. Redis has none, and would run out of memory. */
const MAX_REPEATED = 10_000_000;

/** With values or scores, Redis halves the allowed range of the count. */
const MAX_PAIRS = MAX_INT64 / 2n;

/** Up to this many samples, a `Set` takes less memory than a byte for each number. */
const FEW_SAMPLES = 1_000;

/** Parses the count of `SRANDMEMBER`. A negative count allows repetitions. @throws CommandError */
export function parseRandomCount(argument: Buffer): number {
  return Number(parseExactCount(argument));
}

/** Parses `count [WITHVALUES]` of `HRANDFIELD` and `count [WITHSCORES]` of `ZRANDMEMBER`. @throws CommandError */
export function parseRandomPairs(
  [argument, option, ...rest]: readonly Buffer[],
  keyword: 'withvalues' | 'withscores',
): { readonly count: number; readonly hasPairs: boolean } {
  const count = parseExactCount(argument!);
  const hasPairs = option !== undefined;
  if (rest.length > 0 || (hasPairs && !isKeyword(option, keyword))) throw new CommandError(SYNTAX_ERROR);
  if (hasPairs && (count > MAX_PAIRS || count < -MAX_PAIRS)) throw new CommandError('ERR value is out of range');
  return { count: Number(count), hasPairs };
}

function parseExactCount(argument: Buffer): bigint {
  const count = parseExactInt64(argument.toString('latin1', 0, MAX_INTEGER_BYTES + 1));
  if (count === undefined) throw new CommandError(NOT_AN_INTEGER);
  if (count >= -MAX_INT64) return count;
  throw new CommandError(`ERR value is out of range, value must between ${-MAX_INT64} and ${MAX_INT64}`);
}

/**
 * Visits `count` random elements of a collection, or all of them in order if `count` is at least the size.
 *
 * @param count negative to allow repetitions.
 * @param begin receives the number of elements before the first visit.
 * @throws CommandError if the reply would be too large.
 */
export function visitRandom(
  keys: DatasetKeys,
  size: number,
  count: number,
  begin: (count: number) => void,
  visit: (from: number, count: number) => void,
): void {
  if (size > 0 && -count > MAX_REPEATED)
    throw new CommandError(`ERR value is out of range, value must be at least -${MAX_REPEATED}`);
  const visited = size === 0 ? 0 : count < 0 ? -count : Math.min(count, size);
  begin(visited);
  if (count >= size) return keys.inSlices(size, (from, to) => visit(from, to - from));
  if (count > FEW_SAMPLES) keys.memory.hold(size);
  const random = (bound: number): number => keys.random(bound);
  const nextPosition = count < 0 ? () => random(size) : sampleDistinct(size, visited, random);
  eachInSlices(keys, visited, () => visit(nextPosition(), 1));
}

/**
 * Sampling without replacement: returns a function that yields `count` distinct integers below `bound`, one per call.
 * Each set is equally likely, but not each order (R. W. Floyd, in J. Bentley, "A Sample of Brilliance", Communications
 * of the ACM 30(9), 1987).
 *
 * @param random returns a random integer below its argument.
 */
function sampleDistinct(bound: number, count: number, random: (bound: number) => number): () => number {
  const drawn = count <= FEW_SAMPLES ? new Set<number>() : new Marks(bound);
  let next = bound - count;
  return () => {
    const draw = random(next + 1);
    // All earlier samples are below `next`.
    const chosen = drawn.has(draw) ? next : draw;
    drawn.add(chosen);
    next++;
    return chosen;
  };
}

/** A set of integers below a bound. */
class Marks {
  readonly #marks: Uint8Array;

  constructor(bound: number) {
    this.#marks = new Uint8Array(bound);
  }

  has(number: number): boolean {
    return this.#marks[number] === 1;
  }

  add(number: number): void {
    this.#marks[number] = 1;
  }
}
