import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { ScoredMembers } from './scored-members.ts';
import type { Aggregate, SetQuery, WeightedSet } from './weighted-sets.ts';

/** `ScoredMembers` with a chained hash table outside the heap. A link is an index plus 1, or 0 at the end of a chain. */
class DistinctMembers {
  readonly members: ScoredMembers;
  readonly #keys: DatasetKeys;
  readonly #buckets: Uint32Array;
  readonly #next: Uint32Array;
  readonly #hashes: Uint32Array;

  /** @throws WorkingMemoryError */
  constructor(keys: DatasetKeys, capacity: number) {
    const buckets = Math.floor(capacity / 2) + 1;
    keys.memory.hold(Uint32Array.BYTES_PER_ELEMENT * (buckets + 2 * capacity));
    this.members = new ScoredMembers(keys.memory, capacity);
    this.#keys = keys;
    this.#buckets = new Uint32Array(buckets);
    this.#next = new Uint32Array(capacity);
    this.#hashes = new Uint32Array(capacity);
  }

  has(member: Buffer): boolean {
    return this.#find(member, this.#keys.hashOf(member) >>> 0) !== undefined;
  }

  /** Adds a member if it is new. @returns its index if it is not. */
  add(member: Buffer, score: number): number | undefined {
    const hash = this.#keys.hashOf(member) >>> 0;
    const found = this.#find(member, hash);
    if (found !== undefined) return found;
    const index = this.members.size;
    const bucket = hash % this.#buckets.length;
    this.members.add(member, score);
    this.#hashes[index] = hash;
    this.#next[index] = this.#buckets[bucket]!;
    this.#buckets[bucket] = index + 1;
    return undefined;
  }

  #find(member: Buffer, hash: number): number | undefined {
    for (let link = this.#buckets[hash % this.#buckets.length]!; link !== 0; link = this.#next[link - 1]!)
      if (this.#hashes[link - 1] === hash && this.members.memberAt(link - 1).equals(member)) return link - 1;
    return undefined;
  }
}

/** Passes the result to `done`, possibly in a later event-loop iteration. */
export type SetOperation = (keys: DatasetKeys, query: SetQuery, done: (result: ScoredMembers) => void) => void;

/** A difference from a larger set looks up each member. Scripts are charged by the method, so this is part of the log version. */
const MAX_REMOVED = 2 ** 24;

export const union: SetOperation = (keys, { sets, aggregate }, done) => {
  const distinct = new DistinctMembers(
    keys,
    sets.reduce((sum, { members }) => sum + members.size, 0),
  );
  const result = distinct.members;
  const add = (member: Buffer, score: number): void => {
    const index = distinct.add(member, score);
    if (index !== undefined) result.setScore(index, aggregated(result.scoreAt(index), score, aggregate));
  };
  // The order matters: floating-point addition is not associative.
  visitAll(
    keys,
    bySize(sets),
    (member, score, { weight }) => add(member, weighted(contribution(score, aggregate), weight)),
    () => done(result),
  );
};

export const intersection: SetOperation = (keys, query, done) => {
  const result = new ScoredMembers(keys.memory, bySize(query.sets)[0]!.members.size);
  const add = (member: Buffer, score: number): void => result.add(member, score);
  visitCommon(keys, query, add, () => done(result));
};

/** Counts the members of the intersection, up to the limit. */
export function countCommon(keys: DatasetKeys, query: SetQuery, done: (count: number) => void): void {
  let count = 0;
  const add = (): void => {
    count++;
  };
  visitCommon(
    keys,
    query,
    add,
    () => done(Math.min(count, query.limit)),
    () => count >= query.limit,
  );
}

export const difference: SetOperation = (keys, { sets }, done) => {
  const [first, ...rest] = sets;
  // Largest first: a large set is the most likely to contain a member.
  const others = bySize(rest).reverse();
  const result = new ScoredMembers(keys.memory, first!.members.size);
  const addUnless = (isElsewhere: (member: Buffer) => boolean, cost: number): void => {
    const add = (member: Buffer, score: number): void => {
      if (!isElsewhere(member)) result.add(member, score);
    };
    visitAtCost(keys, first!, cost, add, () => done(result));
  };
  const { size } = first!.members;
  const total = sets.reduce((sum, { members }) => sum + members.size, 0);
  // Redis's heuristic: looking up each member in all sets is slower if there are many small ones.
  if ((size * sets.length) / 2 <= total || size > MAX_REMOVED)
    return addUnless(member => others.some(other => other.members.score(member) !== undefined), sets.length);
  const removed = new DistinctMembers(keys, Math.min(size, total - size));
  const record = (member: Buffer): void => {
    if (first!.members.score(member) !== undefined) removed.add(member, 0);
  };
  visitAll(keys, others, record, () => addUnless(member => removed.has(member), 1));
};

/**
 * Visits the intersection, by looking up the members of the smallest set in the others.
 *
 * @param isEnough is called after each slice.
 */
function visitCommon(
  keys: DatasetKeys,
  { sets, aggregate }: SetQuery,
  each: (member: Buffer, score: number) => void,
  done: () => void,
  isEnough?: () => boolean,
): void {
  const [smallest, ...others] = bySize(sets);
  const visit = (member: Buffer, score: number): void => {
    let total = weighted(contribution(score, aggregate), smallest!.weight);
    for (const { members, weight } of others) {
      const other = members.score(member);
      if (other === undefined) return;
      total = aggregated(total, contribution(other, aggregate) * weight, aggregate);
    }
    each(member, total);
  };
  visitAtCost(keys, smallest!, sets.length, visit, done, isEnough);
}

/** Visits all members of a set, time-sliced, at `cost` steps per member. */
function visitAtCost(
  keys: DatasetKeys,
  { members }: WeightedSet,
  cost: number,
  each: (member: Buffer, score: number) => void,
  done: () => void,
  isEnough: () => boolean = () => false,
): void {
  const slice = (from: number, to: number): boolean => {
    const first = Math.ceil(from / cost);
    members.visit(first, Math.ceil(to / cost) - first, each);
    return isEnough();
  };
  keys.searchInSlices(members.size * cost, slice, done);
}

/** Visits the members of each set in turn, time-sliced. */
function visitAll(
  keys: DatasetKeys,
  sets: readonly WeightedSet[],
  each: (member: Buffer, score: number, set: WeightedSet) => void,
  done: () => void,
): void {
  let current = 0;
  /** The position in the current set. */
  let at = 0;
  const slice = (from: number, to: number): void => {
    for (let left = to - from; left > 0;) {
      const set = sets[current]!;
      const count = Math.min(left, set.members.size - at);
      set.members.visit(at, count, (member, score) => each(member, score, set));
      left -= count;
      at += count;
      if (at < set.members.size) continue;
      current++;
      at = 0;
    }
  };
  const total = sets.reduce((sum, { members }) => sum + members.size, 0);
  keys.inSlices(total, slice, done);
}

function bySize(sets: readonly WeightedSet[]): WeightedSet[] {
  return sets.toSorted((a, b) => a.members.size - b.members.size);
}

/** As in Redis infinity times 0 is 0. */
function weighted(score: number, weight: number): number {
  const product = score * weight;
  return Number.isNaN(product) ? 0 : product;
}

/** `COUNT` sums the weights of the sets that have a member. */
function contribution(score: number, aggregate: Aggregate): number {
  return aggregate === 'count' ? 1 : score;
}

function aggregated(total: number, score: number, aggregate: Aggregate): number {
  if (aggregate === 'min' || aggregate === 'max') {
    const replaces = aggregate === 'min' ? score < total : score > total;
    return replaces ? score : total;
  }
  const sum = total + score;
  // Infinity plus negative infinity is 0, as in Redis.
  return Number.isNaN(sum) ? 0 : sum;
}
