import type { Steps } from '../lib/steps.ts';

const STEP_NS = 200_000;

/** About 3 ms. */
export const STEPS_PER_SLICE = 16;

/** A time slice also ends by the clock, because a step on a large value takes many times as long as others. */
export const MAX_SLICE_MS = 10;

/** The estimated time to find an element of a B+ tree. */
export const LOOKUP_NS = 500;

/** Divides work into `Steps` of about 0.2 ms. It adds up estimates instead of reading a clock, so simulations repeat. */
export class Pace {
  #ns = 0;

  /** For code that cannot yield. */
  add(estimatedNs: number): void {
    this.#ns += estimatedNs;
  }

  /** @returns whether the caller should yield. */
  spend(estimatedNs: number): boolean {
    this.#ns += estimatedNs;
    if (this.#ns < STEP_NS) return false;
    // A large item cannot be divided. The next ones make up for it, so that the time slice ends soon.
    this.#ns = Math.min(this.#ns - STEP_NS, STEPS_PER_SLICE * STEP_NS);
    return true;
  }

  /** Calls `run` with consecutive parts of the range [from, to). */
  *inBlocks(from: number, to: number, nsEach: number, run: (from: number, to: number) => void): Steps<void> {
    const length = Math.ceil(STEP_NS / nsEach);
    for (let start = from; start < to; start += length) {
      const end = Math.min(start + length, to);
      run(start, end);
      if (this.spend(nsEach * (end - start))) yield;
    }
  }
}

/** For a stream in which undefined marks the end of a step. */
export function pausing<T>(steps: Steps<T>): Generator<undefined, T, void> {
  return steps as Generator<undefined, T, void>;
}
