import { slotOf } from '../protocol/redis/slots.ts';
import type { KeyHasher } from './hash-table/key-hasher.ts';
import { type KeyIndex, MAX_EXPECTED } from './hash-table/key-index.ts';
import type { AccountsReader } from './hash-table/slot-accounts.ts';
import type { SlotDigests } from './merkle/slot-digests.ts';

/** Loads the records of upcoming commands into the CPU cache together, so that their cache misses overlap. */
export class Prefetcher {
  readonly #hasher: KeyHasher;
  readonly #index: KeyIndex;
  readonly #accounts: AccountsReader;
  readonly #digests: SlotDigests | undefined;
  /** The keys of the last `lookAhead`. */
  readonly #slots = new Uint16Array(MAX_EXPECTED);
  readonly #hashes = new Uint32Array(MAX_EXPECTED);
  /** Unused. It keeps the compiler from optimizing away reads. */
  loaded = 0;
  /** Reads what the store's owner keeps by slot, so that `lookAhead` prefetches that too. */
  touchSlot: (slot: number) => number = () => 0;

  constructor(hasher: KeyHasher, index: KeyIndex, accounts: AccountsReader, digests: SlotDigests | undefined) {
    this.#accounts = accounts;
    this.#digests = digests;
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

  /** `slotOf`, which costs nothing for a key of `lookAhead`. */
  slotOf(key: Uint8Array): number {
    return this.#hasher.slotOf(key);
  }

  /** Like `lookAhead`, with the accounts and digests of the keys' slots. */
  lookAheadOfWrites(keys: readonly Uint8Array[]): void {
    this.lookAhead(keys, true);
  }

  /** Repeats the `lookAhead` that a store with the same hash key has just made, without hashing the keys again. */
  follow(other: Prefetcher): void {
    this.#hasher.adopt(other.#hasher, this.#index);
    this.#index.load();
  }

  /**
   * Prefetches up to `MAX_EXPECTED` keys, whose bytes must not change afterwards.
   *
   * @param isNeeded the keys of other slots are only hashed.
   */
  lookAhead(keys: readonly (Uint8Array | undefined)[], areWritten = false, isNeeded?: (slot: number) => boolean): void {
    this.#hasher.clear();
    let count = 0;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i];
      if (key === undefined || count === MAX_EXPECTED) continue;
      const slot = slotOf(key);
      this.#slots[count] = slot;
      this.#hashes[count] = this.#hasher.hashAhead(key, slot);
      if (isNeeded === undefined || isNeeded(slot)) count++;
    }
    // The arrays by slot miss the cache too. The shorter a loop, the more of its misses overlap.
    const slots = this.#slots;
    let sum = 0;
    for (let i = 0; i < count; i++) sum ^= this.#index.touch(slots[i]!);
    for (let i = 0; i < count; i++) sum ^= this.touchSlot(slots[i]!);
    if (areWritten) {
      for (let i = 0; i < count; i++) sum ^= this.#accounts.keysIn(slots[i]!);
      for (let i = 0; i < count; i++) sum ^= this.#digests?.lowWordOf(slots[i]!) ?? 0;
    }
    this.loaded = sum;
    for (let i = 0; i < count; i++) this.#index.expect(this.#slots[i]!, this.#hashes[i]!);
    this.#index.load();
  }
}
