import type { KeyOperation } from '../../commands/core/key-operation.ts';

/** Starts the operations of a run in order, but each only once those before it on its slot are done. */
export class SlotOrder {
  readonly #operations: readonly KeyOperation[];
  readonly #start: (index: number, hasWaited: boolean) => void;
  /** For each operation that `startAll` has reached. A run is so short that searching it costs less than a `Map`. */
  readonly #isDone: boolean[] = [];

  constructor(operations: readonly KeyOperation[], start: (index: number, hasWaited: boolean) => void) {
    this.#operations = operations;
    this.#start = start;
  }

  startAll(): void {
    for (let index = 0; index < this.#operations.length; index++) {
      this.#isDone.push(false);
      if (!this.#mustWait(index)) this.#start(index, false);
    }
  }

  /** Starts the next operation on the same slot, if one is waiting. */
  done(index: number): void {
    const { slot } = this.#operations[index]!;
    this.#isDone[index] = true;
    for (let next = index + 1; next < this.#isDone.length; next++)
      if (this.#operations[next]!.slot === slot) return this.#start(next, true);
  }

  #mustWait(index: number): boolean {
    const { slot } = this.#operations[index]!;
    for (let earlier = index - 1; earlier >= 0; earlier--)
      if (!this.#isDone[earlier] && this.#operations[earlier]!.slot === slot) return true;
    return false;
  }
}
