import type { Steps } from '../../lib/steps.ts';
import { PER_STEP } from '../../lib/time-slices.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { DistanceHeap } from './distance-heap.ts';

export interface Neighbor {
  readonly id: number;
  /** Never NaN. */
  readonly distance: number;
}

/** Empties a heap. @returns its entries by ascending distance and id. */
export function* drainAscending(heap: DistanceHeap): Steps<Neighbor[]> {
  const neighbors: Neighbor[] = [];
  for (; heap.size > 0; heap.pop()) {
    neighbors.push({ id: heap.topId, distance: heap.topDistance });
    if (neighbors.length % PER_STEP.elements === 0) yield;
  }
  return neighbors.reverse();
}

/** The `limit` nearest ids within a radius. */
export class Ranking {
  readonly #heap: DistanceHeap;
  readonly #limit: number;
  readonly #radius: number;

  constructor(limit: number, radius: number, memory: MemoryAccount | undefined) {
    this.#heap = new DistanceHeap(memory);
    this.#limit = limit;
    this.#radius = radius;
  }

  get isFull(): boolean {
    return this.#heap.size >= this.#limit;
  }

  /** The greatest distance that can still enter. */
  get bound(): number {
    return this.isFull ? this.#heap.topDistance : this.#radius;
  }

  /** @param distance at most `bound`. */
  add(id: number, distance: number): void {
    this.#heap.push(id, distance);
    if (this.#heap.size > this.#limit) this.#heap.pop();
  }

  drain(): Steps<Neighbor[]> {
    return drainAscending(this.#heap);
  }
}
