/**
 * A node has one thread, so long work must yield to the event loop. It adds up estimated nanoseconds (`COST`) instead of
 * reading a clock, so that simulations repeat and tests can count work. A loop over uniform items takes its length
 * from `PER_SLICE` or `PER_TASK`. Other work spends from a `Pace`.
 *
 * Replicas yield at different points, so no command's result may depend on anything here, and all of it can be tuned.
 * Counts that decide a result belong to the log version instead: a script's steps, `SLICE_SIZE`, `Meter` and
 * `EntryBudget`.
 */

import type { Steps } from './steps.ts';

/** Estimated nanoseconds. Code takes several times as long while V8 recompiles it. */
export const COST = {
  luaStep: 10,
  element: 200, // The next item of a sequence: visiting an element, parsing an argument, freeing a page.
  lookup: 500, // A random access: to a hash table, a B+ tree, a record or a page.
  record: 2_000, // Finding a key for a command; writing or moving a record, a page or a KiB.
  command: 5_000, // A short command, or the like, from start to end.
} as const;

/** What a command, a log entry or a load runs in one event-loop iteration. */
export const SLICE_NS = 5_000_000;
/** What a background task runs at a time. Several of them share a tick. */
const TASK_NS = 1_000_000;
/** Searches yield this often, so that their caller can also end a slice by the clock, after `MAX_SLICE_MS`. */
const STEP_NS = 200_000;
export const STEPS_PER_SLICE = 16;
export const MAX_SLICE_MS = 4;

/** How many items of each kind fit. */
export const PER_SLICE = itemsIn(SLICE_NS);
export const PER_TASK = itemsIn(TASK_NS);
export const PER_STEP = itemsIn(STEP_NS);

/** Bytes copied into freshly allocated memory; bytes of records encoded. */
export const COPIED_PER_SLICE = 4 << 20;
export const ENCODED_PER_SLICE = 256 << 10;
/** For work on all slots, whose number it divides. */
export const SLOTS_PER_TASK = 512;

/**
 * This process's work so far, in units of `COST.lookup`. The store counts it, for callers that cannot tell what their
 * items cost. Only differences are meaningful.
 */
export const workMeter = { units: 0 };

/** A client's share of an event-loop iteration: its work, the arguments in 64 KiB, or the bytes that a socket delivers. */
export const PER_CLIENT = { units: 2 * PER_SLICE.lookups, arguments: 10_000, bytes: 2 << 20 } as const;

/** Divides work into intervals of equal estimated length: steps, by default. */
export class Pace {
  readonly #intervalNs: number;
  protected ns = 0;
  #earlierNs = 0;

  constructor(intervalNs = STEP_NS) {
    this.#intervalNs = intervalNs;
  }

  get totalNs(): number {
    return this.#earlierNs + this.ns;
  }

  get isSpent(): boolean {
    return this.ns >= this.#intervalNs;
  }

  /** For code that cannot yield. */
  add(ns: number): void {
    this.ns += ns;
  }

  /** Begins the next interval. @param carriedNs the part of the work so far that counts towards it. */
  renew(carriedNs = 0): void {
    this.#earlierNs += this.ns - carriedNs;
    this.ns = carriedNs;
  }

  /** @returns whether the caller should yield. If so, the next interval has begun. */
  spend(ns: number): boolean {
    this.ns += ns;
    if (this.ns < this.#intervalNs) return false;
    // A large item cannot be divided. The next ones make up for it, so that the time slice ends soon.
    this.renew(Math.min(this.ns - this.#intervalNs, STEPS_PER_SLICE * STEP_NS));
    return true;
  }

  /** Calls `run` with consecutive parts of the range [from, to). */
  *inBlocks(from: number, to: number, nsEach: number, run: (from: number, to: number) => void): Steps<void> {
    const length = Math.ceil(this.#intervalNs / nsEach);
    for (let start = from; start < to; start += length) {
      const end = Math.min(start + length, to);
      run(start, end);
      if (this.spend(nsEach * (end - start))) yield;
    }
  }
}

/** A time slice that several tasks share. It ends after a number of steps, or earlier by the clock if they are slow. */
export class Slice {
  /** How many have run. */
  steps = 0;
  isSpent = false;
  readonly #monotonicMs: () => number;
  readonly #maxSteps: number;
  readonly #untilMs: number;

  constructor(monotonicMs: () => number = () => 0, maxSteps = STEPS_PER_SLICE) {
    this.#monotonicMs = monotonicMs;
    this.#maxSteps = maxSteps;
    this.#untilMs = monotonicMs() + MAX_SLICE_MS;
  }

  /** Runs one step, and further ones until they or the slice end. @returns the last step's result. */
  run<T>(steps: Steps<T>): IteratorResult<void, T> {
    for (;;) {
      const step = steps.next();
      this.isSpent = ++this.steps >= this.#maxSteps || this.#monotonicMs() > this.#untilMs;
      if (step.done || this.isSpent) return step;
    }
  }
}

function itemsIn(ns: number): Readonly<Record<'elements' | 'lookups' | 'records' | 'commands', number>> {
  const fit = (cost: number): number => Math.ceil(ns / cost);
  return {
    elements: fit(COST.element),
    lookups: fit(COST.lookup),
    records: fit(COST.record),
    commands: fit(COST.command),
  };
}
