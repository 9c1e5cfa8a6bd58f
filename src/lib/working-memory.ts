/** Limits on working memory, in bytes. */
export interface WorkingLimits {
  /** For everything: heap objects, buffers and WebAssembly memory. */
  readonly totalBytes: number;
  /** For the part on the JavaScript heap. At most `totalBytes`. */
  readonly heapBytes: number;
}

export const NO_WORKING_LIMITS: WorkingLimits = {
  totalBytes: Number.POSITIVE_INFINITY,
  heapBytes: Number.POSITIVE_INFINITY,
};

/** Objects and strings are on the `heap`. The contents of Buffers and typed arrays are `external`. */
export type MemoryKind = 'heap' | 'external';

/**
 * A node's one budget for the memory that work needs beside the data: requests, replies, queries, cursors, scripts and
 * transfers. Each holds a `Reservation`, and waits or fails if that cannot grow.
 *
 * The usage differs between nodes, so the effect of a log entry must never depend on it.
 */
export class WorkingMemory {
  /** The node lowers them as its data grows, possibly below the usage. */
  limits: WorkingLimits;
  #usedBytes = 0;
  #heapBytes = 0;

  constructor(limits = NO_WORKING_LIMITS) {
    this.limits = limits;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** The most that one reservation could hold if there were no others. Waiting for more is futile. */
  limitOf(kind: MemoryKind): number {
    return kind === 'heap' ? this.limits.heapBytes : this.limits.totalBytes;
  }

  /** Negative while the budget is exceeded. */
  freeBytesOf(kind: MemoryKind): number {
    const free = this.limits.totalBytes - this.#usedBytes;
    return kind === 'heap' ? Math.min(free, this.limits.heapBytes - this.#heapBytes) : free;
  }

  /** For `Reservation`. @param bytes negative to give memory back. */
  count(kind: MemoryKind, bytes: number): void {
    this.#usedBytes += bytes;
    if (kind === 'heap') this.#heapBytes += bytes;
  }
}

/** The part of the working memory that one piece of work holds. Its owner must `release` it. */
export class Reservation {
  readonly #memory: WorkingMemory;
  readonly #kind: MemoryKind;
  #bytes = 0;

  constructor(memory: WorkingMemory, kind: MemoryKind) {
    this.#memory = memory;
    this.#kind = kind;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** @returns false, without a change, if that many bytes are not free. */
  tryGrow(bytes: number): boolean {
    if (bytes > 0 && bytes > this.#memory.freeBytesOf(this.#kind)) return false;
    this.resize(this.#bytes + bytes);
    return true;
  }

  /** Ignores the limits: for memory that is already allocated, or for work that cannot be refused. */
  resize(bytes: number): void {
    this.#memory.count(this.#kind, bytes - this.#bytes);
    this.#bytes = bytes;
  }

  release(): void {
    if (this.#bytes !== 0) this.resize(0);
  }
}

/** For work that holds both kinds of memory. A subclass decides when they may grow. */
export class Reservations {
  protected readonly memory: WorkingMemory;
  protected readonly heap: Reservation;
  protected readonly external: Reservation;

  constructor(memory: WorkingMemory) {
    this.memory = memory;
    this.heap = new Reservation(memory, 'heap');
    this.external = new Reservation(memory, 'external');
  }

  get totalBytes(): number {
    return this.heap.bytes + this.external.bytes;
  }

  release(): void {
    this.heap.release();
    this.external.release();
  }
}
