import type { DiskDone } from '../lib/ports/disk.ts';

/**
 * Adds what must be persisted to the disk's open batch, and returns the action to run once it is durable. Returns
 * undefined if there is nothing to do.
 */
export type Step = () => (() => void) | undefined;

export interface StepDisk {
  /** Whether the batch has changes that are not durable yet. */
  readonly isDirty: boolean;
  /** Calls back when all changes are durable, or with the disk's error. Nothing may be written in the meantime. */
  flush(done: DiskDone): void;
}

/**
 * Runs a member's steps in sequence. Each waits until its writes are durable; without a disk none waits. If a flush
 * fails, the batch is kept for `retry`.
 */
export class DurableSteps {
  readonly #step: Step;
  readonly #disk: StepDisk | undefined;
  /** A step is running or waiting for the disk. */
  #isRunning = false;
  /** The continuation of the current step. */
  #whenDurable: (() => void) | undefined;
  #isFlushing = false;
  #isFailing = false;
  #hasEnded = false;

  constructor(disk: StepDisk | undefined, step: Step) {
    this.#disk = disk;
    this.#step = step;
  }

  /** Whether the last flush failed. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  /** Runs steps until there are none, or until one has to wait for the disk. */
  run(): void {
    if (this.#isRunning || this.#hasEnded) return;
    this.#isRunning = true;
    this.#runUntilFlush();
  }

  retry(): void {
    if (this.#isFailing) this.#flush();
  }

  /** Stops all further steps, including the continuation of one that waits for the disk. */
  end(): void {
    this.#hasEnded = true;
  }

  #runUntilFlush(): void {
    for (let next = this.#step(); next !== undefined; next = this.#step()) {
      if (this.#disk?.isDirty) {
        this.#whenDurable = next;
        return this.#flush();
      }
      next();
      if (this.#hasEnded) return;
    }
    this.#isRunning = false;
  }

  #flush(): void {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    this.#disk!.flush(failure => {
      this.#isFlushing = false;
      this.#isFailing = failure !== undefined;
      if (failure !== undefined || this.#hasEnded) return;
      const next = this.#whenDurable!;
      this.#whenDurable = undefined;
      next();
      if (!this.#hasEnded) this.#runUntilFlush();
    });
  }
}
