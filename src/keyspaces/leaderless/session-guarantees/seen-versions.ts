import type { ActorIndex } from '../../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../../cluster/clocks/hybrid-clock.ts';
import type { SeenFields, SeenVersion } from '../../../storage/records/seen-version.ts';
import type { SeenKey } from '../../wire/seen-codec.ts';

/** Each entry has three numbers: its key, a timestamp, and a payload (actor and tombstone bit, or the expiry time). */
const NUMBERS = 3;
const LEAST_CAPACITY = 8;
/** An entry's key is the slot (14 bits) combined with the key hash (32 bits). */
const SLOTS = 2 ** 14;
/** Added to the key of the second entry of an expiring key, which holds the expiry's timestamp and time. */
const EXPIRY = 2 ** 46;

/**
 * The newest version that a session has seen of each tracked key: an open-addressing hash table in one typed array.
 * Most connections track few versions, so it starts at 200 bytes and doubles.
 */
export class SeenVersions {
  #numbers = new Float64Array(LEAST_CAPACITY * NUMBERS);
  #size = 0;
  #hasExpiries = false;
  /** For the entries of collections, by their keys. */
  #fields: Map<number, SeenFields> | undefined;

  get size(): number {
    return this.#size;
  }

  /** The number of entries that fit without growing. */
  get capacity(): number {
    return (this.#numbers.length / NUMBERS) * 0.75;
  }

  get(slot: number, hash: number): SeenVersion | undefined {
    const at = this.#locate(keyOf(slot, hash), hash);
    return this.#numbers[at + 1] === NO_STAMP ? undefined : this.#versionAt(at);
  }

  /** Remembers this version instead of the one before. */
  set(slot: number, hash: number, { stamp, actor, expiryStamp, absentAtMs, fields }: SeenVersion): void {
    const key = keyOf(slot, hash);
    if (fields === undefined) this.#fields?.delete(key);
    else this.#fields = (this.#fields ?? new Map()).set(key, fields);
    const isTombstone = absentAtMs === 0;
    this.#put(key, hash, stamp, actor * 2 + (isTombstone ? 1 : 0));
    if (!isTombstone && (absentAtMs !== Number.POSITIVE_INFINITY || expiryStamp !== stamp)) {
      this.#hasExpiries = true;
      this.#put(key + EXPIRY, hash, expiryStamp, absentAtMs);
    } else if (this.#hasExpiries) this.#clearVersion(key + EXPIRY, hash);
  }

  /** As `set`, for a value without an expiry. */
  setValue(slot: number, hash: number, stamp: Stamp, actor: ActorIndex): void {
    const key = keyOf(slot, hash);
    this.#put(key, hash, stamp, actor * 2);
    this.#fields?.delete(key);
    if (this.#hasExpiries) this.#clearVersion(key + EXPIRY, hash);
  }

  /** Clears a key's version. The entry remains, and is satisfied by every version. */
  clearVersion(slot: number, hash: number): void {
    this.#clearVersion(keyOf(slot, hash), hash);
  }

  clear(): void {
    this.#numbers.fill(0);
    this.#size = 0;
    this.#hasExpiries = false;
    this.#fields = undefined;
  }

  *entries(): IterableIterator<SeenKey> {
    const numbers = this.#numbers;
    for (let at = 0; at < numbers.length; at += NUMBERS) {
      const key = numbers[at]! - 1;
      if (key < 0 || key >= EXPIRY || numbers[at + 1] === NO_STAMP) continue;
      yield { slot: key % SLOTS, hash: Math.floor(key / SLOTS), version: this.#versionAt(at) };
    }
  }

  /** Keeps only the versions for which `keeps` returns true. */
  retain(keeps: (version: SeenVersion, slot: number) => boolean): void {
    const kept = [...this.entries()].filter(({ version, slot }) => keeps(version, slot));
    this.clear();
    for (const { slot, hash, version } of kept) this.set(slot, hash, version);
  }

  #versionAt(at: number): SeenVersion {
    const stamp = this.#numbers[at + 1]!;
    const rest = this.#numbers[at + 2]!;
    const actor = Math.floor(rest / 2);
    if (rest % 2 === 1) return { stamp, actor, expiryStamp: stamp, absentAtMs: 0 };
    const key = this.#numbers[at]! - 1;
    const fields = this.#fields?.get(key);
    if (fields !== undefined) return { stamp, actor, expiryStamp: stamp, absentAtMs: Number.POSITIVE_INFINITY, fields };
    const expiry = this.#hasExpiries ? this.#locate(key + EXPIRY, Math.floor(key / SLOTS)) : -1;
    const expiryStamp = this.#numbers[expiry + 1]!;
    if (expiry < 0 || expiryStamp === NO_STAMP)
      return { stamp, actor, expiryStamp: stamp, absentAtMs: Number.POSITIVE_INFINITY };
    return { stamp, actor, expiryStamp, absentAtMs: this.#numbers[expiry + 2]! };
  }

  #clearVersion(key: number, hash: number): void {
    const at = this.#locate(key, hash);
    if (this.#numbers[at] !== 0) this.#numbers[at + 1] = NO_STAMP;
  }

  #put(key: number, hash: number, stamp: Stamp, rest: number): void {
    let at = this.#locate(key, hash);
    if (this.#numbers[at] === 0) {
      if (this.#size >= this.capacity) {
        this.#grow();
        at = this.#locate(key, hash);
      }
      this.#size++;
      this.#numbers[at] = key + 1;
    }
    this.#numbers[at + 1] = stamp;
    this.#numbers[at + 2] = rest;
  }

  /** The index of the key's entry, or of the free one where it belongs. */
  #locate(key: number, hash: number): number {
    const numbers = this.#numbers;
    const mask = numbers.length / NUMBERS - 1;
    let at = (hash & mask) * NUMBERS;
    while (numbers[at] !== 0 && numbers[at] !== key + 1) {
      at += NUMBERS;
      if (at === numbers.length) at = 0;
    }
    return at;
  }

  #grow(): void {
    const before = this.#numbers;
    this.#numbers = new Float64Array(before.length * 2);
    for (let from = 0; from < before.length; from += NUMBERS) {
      const key = before[from]! - 1;
      if (key < 0) continue;
      const at = this.#locate(key, Math.floor((key % EXPIRY) / SLOTS));
      for (let i = 0; i < NUMBERS; i++) this.#numbers[at + i] = before[from + i]!;
    }
  }
}

function keyOf(slot: number, hash: number): number {
  return hash * SLOTS + slot;
}
