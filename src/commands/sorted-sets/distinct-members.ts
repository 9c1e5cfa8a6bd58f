import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { ScoredMembers } from './scored-members.ts';

/** `ScoredMembers` with a chained hash table outside the heap. A link is an index plus 1, or 0 at the end of a chain. */
export class DistinctMembers {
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
