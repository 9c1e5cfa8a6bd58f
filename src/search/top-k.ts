import type { Steps } from '../lib/steps.ts';
import { COST, type Pace } from '../lib/time-slices.ts';

/** Keeps the first `k` items of an order, in a binary heap whose root is the last of them. */
export class TopK<T> {
  readonly #heap: T[] = [];
  readonly #k: number;
  readonly #compare: (a: T, b: T) => number;

  constructor(k: number, compare: (a: T, b: T) => number) {
    this.#k = k;
    this.#compare = compare;
  }

  /** @returns the item that is dropped, which may be this one. */
  add(item: T): T | undefined {
    const heap = this.#heap;
    if (heap.length < this.#k) return void this.#siftUp(item);
    const last = heap[0];
    if (last === undefined || this.#compare(item, last) >= 0) return item;
    this.#siftDown(item, heap.length);
    return last;
  }

  /** Ends the selection. */
  *sorted(pace: Pace): Steps<readonly T[]> {
    const heap = this.#heap;
    for (let end = heap.length - 1; end > 0; end--) {
      const item = heap[end]!;
      heap[end] = heap[0]!;
      this.#siftDown(item, end);
      if (pace.spend(2 * COST.lookup)) yield;
    }
    return heap;
  }

  #siftUp(item: T): void {
    const heap = this.#heap;
    let at = heap.length;
    for (; at > 0 && this.#compare(heap[(at - 1) >> 1]!, item) < 0; at = (at - 1) >> 1) heap[at] = heap[(at - 1) >> 1]!;
    heap[at] = item;
  }

  /** Replaces the root of the heap's first `size` items. */
  #siftDown(item: T, size: number): void {
    const heap = this.#heap;
    let at = 0;
    for (let child = 1; child < size; at = child, child = 2 * at + 1) {
      if (child + 1 < size && this.#compare(heap[child + 1]!, heap[child]!) > 0) child++;
      if (this.#compare(heap[child]!, item) <= 0) break;
      heap[at] = heap[child]!;
    }
    heap[at] = item;
  }
}
