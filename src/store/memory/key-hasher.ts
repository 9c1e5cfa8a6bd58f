import { type HashKey, halfSipHash } from '../../lib/half-sip-hash.ts';
import { MAX_EXPECTED } from './key-index.ts';

/**
 * Hashes the keys of a store. The keys of a pipeline are hashed early, to prefetch their records. Their commands then
 * pass the same objects in the same order, and get the cached hashes.
 */
export class KeyHasher {
  readonly #hashKey: HashKey;
  /** Entries from `#next` up to `#end` were hashed early and not yet requested. The others are undefined. */
  readonly #keys = new Array<Uint8Array | undefined>(MAX_EXPECTED + 1).fill(undefined);
  readonly #hashes = new Uint32Array(MAX_EXPECTED);
  #next = 0;
  #end = 0;

  constructor(hashKey: HashKey) {
    this.#hashKey = hashKey;
  }

  hashOf(key: Uint8Array): number {
    if (key !== this.#keys[this.#next]) return halfSipHash(key, this.#hashKey);
    // A key is a view that would keep its whole request in memory.
    this.#keys[this.#next] = undefined;
    return this.#hashes[this.#next++]!;
  }

  /** Like `hashOf`, but caches the hash for an upcoming call. The key's bytes must not change until then. */
  hashAhead(key: Uint8Array): number {
    const hash = halfSipHash(key, this.#hashKey);
    if (this.#end < MAX_EXPECTED) {
      this.#keys[this.#end] = key;
      this.#hashes[this.#end++] = hash;
    }
    return hash;
  }

  /** Discards the cached hashes. */
  clear(): void {
    while (this.#next < this.#end) this.#keys[this.#next++] = undefined;
    this.#next = 0;
    this.#end = 0;
  }
}
