/** Something that waits, and since when (monotonic milliseconds). */
interface Waiting {
  readonly startedMs: number;
}

const FIRST_CAPACITY = 64;

/**
 * Operations waiting for other nodes, by number, oldest first. None is of interest to a tick until it has waited a
 * while, the same for all, so a tick looks only at the head.
 *
 * They are in a ring: the operation with the number n at n modulo the ring's length. A few that wait much longer than the
 * others move to a `Map`, so that the ring need not grow for them. A `Map` for all would cost a fifth of the time of a
 * quorum read: whenever V8 gives it a new table, the former one stays until the next full garbage collection, together
 * with all operations that waited then.
 */
export class DeadlineQueue<T extends Waiting> {
  #ring: (T | undefined)[] = emptyRing(FIRST_CAPACITY);
  /** The ring has the numbers from `#oldest` to before `#next`, less the first one: small integers are no objects. */
  #oldest = 0;
  #next = 0;
  /** How many in the ring are waiting. */
  #inRing = 0;
  readonly #stragglers = new Map<number, T>();
  readonly #firstId: number;

  /** @param firstId above 0; see `firstOperationId`. */
  constructor(firstId: number) {
    this.#firstId = firstId;
  }

  get size(): number {
    return this.#inRing + this.#stragglers.size;
  }

  /** Adds an operation and returns its number: `firstId` and on, and never one twice. */
  add(operation: T): number {
    if (this.#next - this.#oldest === this.#ring.length) this.#makeRoom();
    const offset = this.#next++;
    this.#ring[offset % this.#ring.length] = operation;
    this.#inRing++;
    return offset + this.#firstId;
  }

  /** A number for an operation that does not wait here. */
  takeId(): number {
    if (this.#next - this.#oldest === this.#ring.length) this.#makeRoom();
    if (this.#oldest === this.#next) this.#oldest++;
    return this.#next++ + this.#firstId;
  }

  get(id: number): T | undefined {
    return this.#at(id - this.#firstId);
  }

  remove(id: number): void {
    const offset = id - this.#firstId;
    if (offset < this.#oldest) return void this.#stragglers.delete(offset);
    if (this.#at(offset) === undefined) return;
    this.#ring[offset % this.#ring.length] = undefined;
    this.#inRing--;
    while (this.#oldest < this.#next && this.#at(this.#oldest) === undefined) this.#oldest++;
  }

  /** Every operation, oldest first. */
  *values(): Iterable<T> {
    yield* this.#stragglers.values();
    for (let offset = this.#oldest; offset < this.#next; offset++) {
      const operation = this.#at(offset);
      if (operation !== undefined) yield operation;
    }
  }

  /** Every operation that has waited at least `waitMs`, oldest first; the visitor may remove the one it is shown. */
  forEachOlderThan(nowMs: number, waitMs: number, visit: (operation: T, id: number) => void): void {
    // What becomes a straggler while these are visited comes behind them.
    for (const [offset, operation] of this.#stragglers) {
      if (nowMs - operation.startedMs < waitMs) return;
      visit(operation, offset + this.#firstId);
    }
    for (let offset = this.#oldest; offset < this.#next; offset++) {
      const operation = this.#at(offset);
      if (operation === undefined) continue;
      if (nowMs - operation.startedMs < waitMs) return;
      visit(operation, offset + this.#firstId);
    }
  }

  #at(offset: number): T | undefined {
    if (offset < this.#oldest) return this.#stragglers.get(offset);
    return offset < this.#next ? this.#ring[offset % this.#ring.length] : undefined;
  }

  /** The ring is full. If most of it has ended, the few that still wait in its older half become stragglers. */
  #makeRoom(): void {
    const { length } = this.#ring;
    if (this.#inRing > length / 4) {
      const ring: (T | undefined)[] = emptyRing(2 * length);
      for (let offset = this.#oldest; offset < this.#next; offset++) ring[offset % ring.length] = this.#at(offset);
      this.#ring = ring;
      return;
    }
    for (const end = this.#oldest + length / 2; this.#oldest < end; this.#oldest++) {
      const operation = this.#ring[this.#oldest % length];
      if (operation === undefined) continue;
      this.#stragglers.set(this.#oldest, operation);
      this.#ring[this.#oldest % length] = undefined;
      this.#inRing--;
    }
  }
}

function emptyRing(length: number): undefined[] {
  return new Array<undefined>(length).fill(undefined);
}
