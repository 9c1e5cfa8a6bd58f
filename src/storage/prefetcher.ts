import { slotOf } from '../protocol/redis/slots.ts';
import type { KeyHasher } from './hash-table/key-hasher.ts';
import type { KeyIndex } from './hash-table/key-index.ts';

/** Loads the records of upcoming commands into the CPU cache together, so that their cache misses overlap. */
export class Prefetcher {
  readonly #hasher: KeyHasher;
  readonly #index: KeyIndex;

  constructor(hasher: KeyHasher, index: KeyIndex) {
    this.#hasher = hasher;
    this.#index = index;
  }

  /**
   * Queues a key for prefetching into the CPU cache. Call `load` after at most `MAX_EXPECTED` keys, and before the
   * store changes.
   */
  expect(slot: number, hash: number): void {
    this.#index.expect(slot, hash);
  }

  load(): void {
    this.#index.load();
  }

  /** `slotOf`, which costs nothing for the next key of `lookAhead`. */
  slotOf(key: Uint8Array): number {
    return this.#hasher.slotOf(key);
  }

  /** Prefetches these keys, whose bytes must not change afterwards. */
  lookAhead(keys: readonly (Uint8Array | undefined)[]): void {
    this.#hasher.clear();
    for (const key of keys) {
      if (key === undefined) continue;
      const slot = slotOf(key);
      this.#index.expect(slot, this.#hasher.hashAhead(key, slot));
    }
    this.#index.load();
  }
}
