import { type HashKey, halfSipHash } from '../lib/half-sip-hash.ts';
import { MAX_EXPECTED } from './key-index.ts';

/**
 * Hashes the keys of a store. The keys of a pipeline are hashed ahead, to load their records. Their commands then ask
 * for the same objects in the same order, and get the hashes without computing them again.
 */
export class KeyHasher {
  readonly #hashKey: HashKey;
  /** Those from `#next` up to `#end` have been hashed ahead and not asked for. The others are undefined. */
  readonly #keys = new Array<Uint8Array | undefined>(MAX_EXPECTED + 1).fill(undefined);
  readonly #hashes = new Uint32Array(MAX_EXPECTED);
  #next = 0;
  #end = 0;

  constructor(hashKey: HashKey) {
    this.#hashKey = hashKey;
  }

  hashOf(key: Uint8Array): number {
    if (key !== this.#keys[this.#next]) return halfSipHash(key, this.#hashKey);
    // A key is a view, which keeps its whole request in memory.
    this.#keys[this.#next] = undefined;
    return this.#hashes[this.#next++]!;
  }

  /** As `hashOf`, for a key that will be asked for soon. Its bytes must not change until then. */
  hashAhead(key: Uint8Array): number {
    const hash = halfSipHash(key, this.#hashKey);
    if (this.#end < MAX_EXPECTED) {
      this.#keys[this.#end] = key;
      this.#hashes[this.#end++] = hash;
    }
    return hash;
  }

  /** Forgets the keys that were hashed ahead, which makes room for the next ones. */
  forget(): void {
    while (this.#next < this.#end) this.#keys[this.#next++] = undefined;
    this.#next = 0;
    this.#end = 0;
  }
}
