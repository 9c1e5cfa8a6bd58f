/**
 * LevelDB batches that do not depend on the garbage collector. classic-level frees a chained batch only when it is
 * collected, and V8 does not know its size, so with one per WAL segment dozens would accumulate.
 */
import type { BatchOperation, ClassicLevel } from 'classic-level';

type Bytes = Uint8Array;
type Level = ClassicLevel<Bytes, Bytes>;

/** Changes that LevelDB applies atomically. Keys and values must not be modified until they are written. */
export interface LevelBatch {
  /** The number of changes. */
  readonly length: number;
  put(key: Bytes, value: Bytes): void;
  delete(key: Bytes): void;
  /** Makes the changes durable and empties the batch. After a failure it must not be used again. @throws an Error */
  write(): Promise<void>;
}

/**
 * abstract-level's interface for implementors. Unlike the public one it leaves the batch open after a write, and does
 * not build an object with encodings and hooks for each change.
 */
interface ChainedBatch {
  _put(key: Bytes, value: Bytes): void;
  _del(key: Bytes): void;
  _write(options: { sync: boolean }): Promise<void>;
  _clear(): void;
}

/** One chained batch, reused for many writes. It retains the memory of the largest until the store is closed. */
export class ReusedBatch implements LevelBatch {
  length = 0;
  readonly #db: Level;
  readonly #batch: ChainedBatch;

  constructor(db: Level) {
    this.#db = db;
    this.#batch = db.batch() as unknown as ChainedBatch;
  }

  put(key: Bytes, value: Bytes): void {
    this.#batch._put(key, value);
    this.length++;
  }

  delete(key: Bytes): void {
    this.#batch._del(key);
    this.length++;
  }

  async write(): Promise<void> {
    // The addon would crash.
    if (this.#db.status !== 'open') throw new Error('LevelDB is not open');
    await this.#batch._write({ sync: true });
    this.#batch._clear();
    this.length = 0;
  }
}

/** An array of changes. LevelDB's copy is freed right after the write, but each change takes longer. */
export class ArrayBatch implements LevelBatch {
  readonly #db: Level;
  readonly #changes: BatchOperation<Level, Bytes, Bytes>[] = [];

  constructor(db: Level) {
    this.#db = db;
  }

  get length(): number {
    return this.#changes.length;
  }

  put(key: Bytes, value: Bytes): void {
    this.#changes.push({ type: 'put', key, value });
  }

  delete(key: Bytes): void {
    this.#changes.push({ type: 'del', key });
  }

  write(): Promise<void> {
    return this.#db.batch(this.#changes.splice(0), { sync: true });
  }
}
