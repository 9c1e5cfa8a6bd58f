import type { MemoryAccount } from '../memory-account.ts';

/** An entry, and the `Neighbor` that it becomes. */
const ENTRY_BYTES = 96;
const ENTRIES_PER_HOLD = 1_024;

/** A binary heap of ids whose top has the greatest distance, and among equal distances the greatest id. */
export class DistanceHeap {
  readonly #ids: number[] = [];
  readonly #distances: number[] = [];
  readonly #memory: MemoryAccount | undefined;
  #nextHoldAt = ENTRIES_PER_HOLD;

  /** @param memory pays for a large heap. */
  constructor(memory: MemoryAccount | undefined) {
    this.#memory = memory;
  }

  get size(): number {
    return this.#ids.length;
  }

  get topId(): number {
    return this.#ids[0]!;
  }

  get topDistance(): number {
    return this.#distances[0]!;
  }

  push(id: number, distance: number): void {
    let at = this.size;
    if (at === this.#nextHoldAt) {
      this.#memory?.hold(ENTRIES_PER_HOLD * ENTRY_BYTES);
      this.#nextHoldAt += ENTRIES_PER_HOLD;
    }
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (this.#exceeds(parent, id, distance)) break;
      this.#put(at, this.#ids[parent]!, this.#distances[parent]!);
      at = parent;
    }
    this.#put(at, id, distance);
  }

  /** Removes the top. The heap must not be empty. */
  pop(): void {
    const id = this.#ids.pop()!;
    const distance = this.#distances.pop()!;
    const { size } = this;
    if (size === 0) return;
    let at = 0;
    for (let child = 1; child < size; child = 2 * at + 1) {
      if (child + 1 < size && this.#exceeds(child + 1, this.#ids[child]!, this.#distances[child]!)) child++;
      if (!this.#exceeds(child, id, distance)) break;
      this.#put(at, this.#ids[child]!, this.#distances[child]!);
      at = child;
    }
    this.#put(at, id, distance);
  }

  #exceeds(at: number, id: number, distance: number): boolean {
    return this.#distances[at]! > distance || (this.#distances[at] === distance && this.#ids[at]! > id);
  }

  #put(at: number, id: number, distance: number): void {
    this.#ids[at] = id;
    this.#distances[at] = distance;
  }
}
