/** The memory of a key besides its bytes, and of each client that has read it. */
const KEY_BYTES = 250;
const READER_BYTES = 40;

/** Above this, as above `tracking-table-max-keys`, the oldest keys are given up. */
const MAX_BYTES = 512 << 20;

/** Which clients may have which keys in their caches. As in Redis, a key is the same in all databases. */
export class TrackedKeys {
  /** `tracking-table-max-keys`; 0 for any number. */
  maxKeys = 1_000_000;
  /** The number of pairs of a key and a client. */
  items = 0;
  /** The ids of clients, by the key in latin1. Those of clients that have gone stay until the key does. */
  readonly #readers = new Map<string, Set<number>>();
  /** Kept, because a new one would pass over all keys that were deleted before. */
  #oldest: Iterator<string> | undefined;
  #keyBytes = 0;

  get size(): number {
    return this.#readers.size;
  }

  add(name: string, id: number): void {
    let readers = this.#readers.get(name);
    if (readers === undefined) {
      readers = new Set();
      this.#readers.set(name, readers);
      this.#keyBytes += KEY_BYTES + name.length;
    }
    if (!readers.has(id)) this.items++;
    readers.add(id);
  }

  /** Forgets the key. @returns the clients that had read it. */
  take(name: string): Iterable<number> {
    const readers = this.#readers.get(name);
    if (readers === undefined) return [];
    this.#readers.delete(name);
    this.#keyBytes -= KEY_BYTES + name.length;
    this.items -= readers.size;
    return readers;
  }

  /** The oldest key, if there are too many. Take it before the next call. */
  surplus(): string | undefined {
    const isOver = this.maxKeys > 0 && this.size > this.maxKeys;
    if (!isOver && this.#keyBytes + READER_BYTES * this.items <= MAX_BYTES) return undefined;
    this.#oldest ??= this.#readers.keys();
    return this.#oldest.next().value;
  }

  /** Call this often: an iterator that rests keeps every table alive that the map has had since. */
  dropIterator(): void {
    this.#oldest = undefined;
  }

  clear(): void {
    this.#readers.clear();
    this.dropIterator();
    this.#keyBytes = 0;
    this.items = 0;
  }
}
