import { Reservation, type WorkingMemory } from '../../lib/working-memory.ts';

/** The memory overhead per key, and per client that has read it. */
const KEY_BYTES = 250;
const READER_BYTES = 40;

/** Above this share of the working heap or this size, as above `tracking-table-max-keys`, the oldest keys are evicted. */
const HEAP_SHARE = 1 / 3;
const MAX_BYTES = 512 << 20;

/** The tracking table: which clients may have cached which keys. As in Redis, it ignores database numbers. */
export class TrackedKeys {
  /** `tracking-table-max-keys`; 0 means unlimited. */
  maxKeys = 1_000_000;
  /** The number of (key, client) pairs. */
  items = 0;
  /** Client ids by key, in latin1. Ids of disconnected clients stay until the key is removed. */
  readonly #readers = new Map<string, Set<number>>();
  /** Reused, because a new iterator would have to skip all previously deleted keys. */
  #oldest: Iterator<string> | undefined;
  readonly #memory: WorkingMemory;
  readonly #held: Reservation;

  constructor(memory: WorkingMemory) {
    this.#memory = memory;
    this.#held = new Reservation(memory, 'heap');
  }

  get size(): number {
    return this.#readers.size;
  }

  add(name: string, id: number): void {
    let readers = this.#readers.get(name);
    if (readers === undefined) {
      readers = new Set();
      this.#readers.set(name, readers);
      this.#held.resize(this.#held.bytes + KEY_BYTES + name.length);
    }
    if (readers.has(id)) return;
    this.items++;
    this.#held.resize(this.#held.bytes + READER_BYTES);
    readers.add(id);
  }

  /** Removes the key. @returns the clients that had read it. */
  take(name: string): Iterable<number> {
    const readers = this.#readers.get(name);
    if (readers === undefined) return [];
    this.#readers.delete(name);
    this.#held.resize(this.#held.bytes - KEY_BYTES - name.length - READER_BYTES * readers.size);
    this.items -= readers.size;
    return readers;
  }

  /** The oldest key, if the table is over its limit. Remove it with `take` before the next call. */
  surplus(): string | undefined {
    const isOverLimit = this.maxKeys > 0 && this.size > this.maxKeys;
    if (!isOverLimit && this.#held.bytes <= Math.min(MAX_BYTES, HEAP_SHARE * this.#memory.limitOf('heap')))
      return undefined;
    this.#oldest ??= this.#readers.keys();
    return this.#oldest.next().value;
  }

  /** Call this often: an idle iterator retains every hash table that the map has had since its creation. */
  dropIterator(): void {
    this.#oldest = undefined;
  }

  clear(): void {
    this.#readers.clear();
    this.dropIterator();
    this.#held.release();
    this.items = 0;
  }
}
