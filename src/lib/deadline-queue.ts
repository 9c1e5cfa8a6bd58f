/** A pending operation and its start time, in monotonic milliseconds. */
interface Waiting {
  readonly startedMs: number;
}

/** A power of two. An id is too large to be a small integer in V8, so `%` would be a slow floating-point operation. */
const FIRST_CAPACITY = 64;

/**
 * Operations waiting for other nodes, by id, oldest first. All share a minimum timeout, so a tick inspects only the
 * head.
 *
 * They are stored in a ring buffer, indexed by id modulo its length. The few that wait much longer than the rest move
 * to a `Map`, so that the ring need not grow for them. A `Map` for all would cost a fifth of the time of a quorum read:
 * whenever V8 rehashes it, the old table stays until the next full garbage collection, and retains its operations.
 */
export class DeadlineQueue<T extends Waiting> {
  #ring: (T | undefined)[] = emptyRing(FIRST_CAPACITY);
  /**
   * The ring holds [`#oldest`, `#next`). These are offsets from the first id, because V8 does not box small integers.
   */
  #oldest = 0;
  #next = 0;
  /** The number of pending operations in the ring. */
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

  /** Adds an operation. @returns its id: ids ascend from `firstId` and are never reused. */
  add(operation: T): number {
    if (this.#next - this.#oldest === this.#ring.length) this.#grow();
    const offset = this.#next++;
    this.#ring[offset & (this.#ring.length - 1)] = operation;
    this.#inRing++;
    return offset + this.#firstId;
  }

  /** Allocates an id for an operation that is not tracked here. */
  takeId(): number {
    if (this.#next - this.#oldest === this.#ring.length) this.#grow();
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
    this.#ring[offset & (this.#ring.length - 1)] = undefined;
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

  /** Visits every operation, oldest first. The visitor may remove the current one. */
  forEachPending(visit: (operation: T, id: number) => void): void {
    this.forEachOlderThan(Number.POSITIVE_INFINITY, 0, visit);
  }

  /** Visits every operation that has waited at least `waitMs`, oldest first. The visitor may remove the current one. */
  forEachOlderThan(nowMs: number, waitMs: number, visit: (operation: T, id: number) => void): void {
    // Operations that become stragglers during this loop are appended, and so are visited too.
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
    return offset < this.#next ? this.#ring[offset & (this.#ring.length - 1)] : undefined;
  }

  /**
   * Grows a full ring or, if most of it has completed, moves the pending operations of its older half to the
   * stragglers.
   */
  #grow(): void {
    const { length } = this.#ring;
    if (this.#inRing > length / 4) {
      const ring: (T | undefined)[] = emptyRing(2 * length);
      for (let at = this.#oldest; at < this.#next; at++) ring[at & (ring.length - 1)] = this.#at(at);
      this.#ring = ring;
      return;
    }
    for (const end = this.#oldest + length / 2; this.#oldest < end; this.#oldest++) {
      const operation = this.#ring[this.#oldest & (length - 1)];
      if (operation === undefined) continue;
      this.#stragglers.set(this.#oldest, operation);
      this.#ring[this.#oldest & (length - 1)] = undefined;
      this.#inRing--;
    }
  }
}

function emptyRing(length: number): undefined[] {
  return new Array<undefined>(length).fill(undefined);
}
