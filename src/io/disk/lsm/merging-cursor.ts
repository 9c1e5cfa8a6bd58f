import type { DeletedRanges } from './deleted-ranges.ts';
import type { Run } from './manifest.ts';
import { RunCursor } from './run-cursor.ts';

/** Reads the newest version of each key in some runs, which may be a deletion. Call `seek` first. */
export class MergingCursor {
  readonly #cursors: readonly RunCursor[];
  /** A binary min-heap of indexes into `#cursors`, by key and then from new to old. Exhausted cursors sort last. */
  readonly #heap: number[];

  /** @param runs from old to new. */
  constructor(runs: readonly Run[], deleted: DeletedRanges) {
    this.#cursors = runs.map(run => new RunCursor(run, deleted));
    this.#heap = [...runs.keys()];
  }

  /** The cursor that has the current entry; undefined at the end. */
  get current(): RunCursor | undefined {
    const cursor = this.#cursors[this.#heap[0] ?? 0];
    return cursor?.head && cursor;
  }

  /** What remains of the runs, from the current key on. */
  get rest(): readonly Run[] {
    return this.#cursors.flatMap(cursor => cursor.rest ?? []);
  }

  seek(key: Uint8Array): void {
    for (const cursor of this.#cursors) cursor.seek(key);
    for (let place = this.#heap.length - 1; place >= 0; place--) this.#siftDown(place);
  }

  next(): void {
    const heap = this.#heap;
    // Older versions of the key surface directly below the root.
    for (let child = 1; child <= 2 && child < heap.length; child++)
      while (this.#compareKeys(heap[0]!, heap[child]!) === 0) this.#advance(child);
    this.#advance(0);
  }

  close(): void {
    for (const cursor of this.#cursors) cursor.close();
  }

  #advance(place: number): void {
    this.#cursors[this.#heap[place]!]!.next();
    this.#siftDown(place);
  }

  #siftDown(place: number): void {
    const heap = this.#heap;
    const moved = heap[place]!;
    for (let child = 2 * place + 1; child < heap.length; child = 2 * place + 1) {
      if (child + 1 < heap.length && this.#precedes(heap[child + 1]!, heap[child]!)) child++;
      if (this.#precedes(moved, heap[child]!)) break;
      heap[place] = heap[child]!;
      place = child;
    }
    heap[place] = moved;
  }

  #precedes(a: number, b: number): boolean {
    return (this.#compareKeys(a, b) || b - a) < 0;
  }

  #compareKeys(a: number, b: number): number {
    const first = this.#cursors[a]!.head;
    const second = this.#cursors[b]!.head;
    if (second === undefined) return -1;
    return first === undefined ? 1 : first.compareKey(second.bytes, second.keyAt, second.valueAt);
  }
}
