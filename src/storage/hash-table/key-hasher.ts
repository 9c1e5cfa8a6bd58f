import { type HashKey, halfSipHash } from '../../lib/half-sip-hash.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { MAX_EXPECTED } from './key-index.ts';
import type { RecordCursor } from './record-cursor.ts';

/**
 * Hashes the keys of a store. The keys of a pipeline are hashed early, to prefetch their records. Their commands then
 * pass the same objects in the same order, and get the cached hashes.
 */
export class KeyHasher {
  readonly #hashKey: HashKey;
  /** Entries from `#next` up to `#end` were hashed early and not yet requested. The others are undefined. */
  readonly #keys = new Array<Uint8Array | undefined>(MAX_EXPECTED).fill(undefined);
  readonly #hashes = new Uint32Array(MAX_EXPECTED);
  readonly #slots = new Uint16Array(MAX_EXPECTED);
  #next = 0;
  #end = 0;

  constructor(hashKey: HashKey) {
    this.#hashKey = hashKey;
  }

  hashOf(key: Uint8Array): number {
    const at = this.#take(key);
    return at < 0 ? halfSipHash(key, this.#hashKey) : this.#hashes[at]!;
  }

  /** Cached for the keys that were hashed early, until their hashes are requested. */
  slotOf(key: Uint8Array): number {
    for (let at = this.#next; at < this.#end; at++) if (this.#keys[at] === key) return this.#slots[at]!;
    return slotOf(key);
  }

  /** Sets the cursor's key, slot and hash. */
  position(cursor: RecordCursor, key: Uint8Array): void {
    const at = this.#take(key);
    cursor.key = key;
    cursor.slot = at < 0 ? slotOf(key) : this.#slots[at]!;
    cursor.hash = at < 0 ? halfSipHash(key, this.#hashKey) : this.#hashes[at]!;
  }

  /** Consumes the key's entry, and those of skipped commands before it. @returns its index, or -1. */
  #take(key: Uint8Array): number {
    const keys = this.#keys;
    let at = this.#next;
    while (at < this.#end && keys[at] !== key) at++;
    if (at === this.#end) return -1;
    // A key is a view that would keep its whole request in memory.
    while (this.#next <= at) keys[this.#next++] = undefined;
    return at;
  }

  /** Like `hashOf`, but caches the hash for an upcoming call. The key's bytes must not change until then. */
  hashAhead(key: Uint8Array, slot = slotOf(key), hash = halfSipHash(key, this.#hashKey)): number {
    if (this.#end < MAX_EXPECTED) {
      this.#keys[this.#end] = key;
      this.#slots[this.#end] = slot;
      this.#hashes[this.#end++] = hash;
    }
    return hash;
  }

  /** Replaces the cached hashes by those of a hasher with the same hash key, and has the index expect them. */
  adopt(other: KeyHasher, index: { expect(slot: number, hash: number): void }): void {
    this.clear();
    for (let at = other.#next; at < other.#end; at++)
      index.expect(other.#slots[at]!, this.hashAhead(other.#keys[at]!, other.#slots[at], other.#hashes[at]));
  }

  /** Discards the cached hashes. */
  clear(): void {
    while (this.#next < this.#end) this.#keys[this.#next++] = undefined;
    this.#next = 0;
    this.#end = 0;
  }
}
