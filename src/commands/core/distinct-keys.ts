import { assert } from '../../lib/assert.ts';
import { areEqual } from '../../lib/byte-range.ts';
import { type HashKey, halfSipHash } from '../../lib/half-sip-hash.ts';

const ANY_KEY: HashKey = [0, 0];

/** A 32-bit hash and a key's index must fit into the 53 bits of a safe integer. */
const MAX_KEYS = 2 ** 21;

/** Up to this many keys, comparing all pairs is faster than sorting. */
const MAX_PAIRWISE_KEYS = 8;

/**
 * Finds the last occurrence of each key in a command; only that one is written. Two concurrent writes of a key could
 * finish in either order: if a replica has a later timestamp, the coordinator restamps the first above the second.
 *
 * Sorts numbers that pack a key's hash and index, which takes a fifth of the time of a comparator sort. Keys with equal
 * hashes are sorted separately by comparison, so deliberate collisions cost no more than that.
 *
 * @param step 1 if every argument is a key, 2 if every other one is.
 * @returns ascending indexes into `args`, so that the caller reads the keys in memory order, which is much faster.
 */
export function lastOccurrences(args: readonly Buffer[], step: 1 | 2): number[] {
  const count = Math.ceil((args.length - 1) / step);
  if (count <= MAX_PAIRWISE_KEYS) return lastByPairs(args, step);
  assert(count <= MAX_KEYS, `Cannot sort ${count} keys: the limit is ${MAX_KEYS}`);
  const entries = new Float64Array(count);
  for (let i = 0; i < count; i++) entries[i] = (halfSipHash(args[1 + i * step]!, ANY_KEY) >>> 0) * MAX_KEYS + i;
  entries.sort();
  const isFound = new Uint8Array(args.length);
  let equal: number[] = [];
  for (let i = 0; i < count; i++) {
    const packed = entries[i]!;
    const index = 1 + (packed % MAX_KEYS) * step;
    const isLastOfHash = i + 1 === count || Math.floor(entries[i + 1]! / MAX_KEYS) !== Math.floor(packed / MAX_KEYS);
    if (isLastOfHash && equal.length === 0) {
      isFound[index] = 1;
      continue;
    }
    equal.push(index);
    if (!isLastOfHash) continue;
    for (const last of lastOfEach(args, equal)) isFound[last] = 1;
    equal = [];
  }
  const found: number[] = [];
  for (let index = 1; index < args.length; index += step) if (isFound[index] === 1) found.push(index);
  return found;
}

/** Like `lastOccurrences`, for a few keys. */
function lastByPairs(args: readonly Buffer[], step: 1 | 2): number[] {
  const found: number[] = [];
  for (let index = 1; index < args.length; index += step) {
    const key = args[index]!;
    let later = index + step;
    while (later < args.length && !areEqual(args[later]!, key)) later += step;
    if (later >= args.length) found.push(index);
  }
  return found;
}

/** Like `lastOccurrences`, for keys with equal hashes. */
function lastOfEach(args: readonly Buffer[], indexes: number[]): number[] {
  const compare = (a: number, b: number): number => Buffer.compare(args[a]!, args[b]!);
  indexes.sort((a, b) => compare(a, b) || a - b);
  return indexes.filter((index, i) => {
    const next = indexes[i + 1];
    return next === undefined || compare(index, next) !== 0;
  });
}
