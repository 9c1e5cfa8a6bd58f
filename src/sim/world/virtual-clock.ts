import { assert } from '../../lib/assert.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { type Action, EventQueue } from './event-queue.ts';

/** The start of virtual wall time: 2026-01-01T00:00:00Z in Unix milliseconds. */
const WALL_START_MS = 1_767_225_600_000;

/** Virtual time, in milliseconds since the start of the simulation. It jumps from one event to the next. */
export class VirtualTime {
  readonly #queue = new EventQueue();
  #nowMs = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The time of a correct wall clock. */
  get wallMs(): number {
    return WALL_START_MS + this.#nowMs;
  }

  at(atMs: number, action: Action): void {
    assert(atMs >= this.#nowMs, 'Cannot schedule an event in the past');
    this.#queue.add(atMs, action);
  }

  in(delayMs: number, action: Action): void {
    this.at(this.#nowMs + delayMs, action);
  }

  /** Runs events until `endMs`, or until `isDone` is true, which is checked after each. */
  run(endMs: number, isDone = (): boolean => false): void {
    const queue = this.#queue;
    while (queue.nextMs <= endMs) {
      this.#nowMs = queue.nextMs;
      queue.take()();
      if (isDone()) return;
    }
    this.#nowMs = endMs;
  }

  pass(ms: number): void {
    this.run(this.#nowMs + ms);
  }

  /** @returns the time until the condition held, which is checked every 10 ms, or undefined after `boundMs`. */
  passUntil(holds: () => boolean, boundMs: number): number | undefined {
    const startMs = this.#nowMs;
    while (!holds()) {
      if (this.#nowMs - startMs >= boundMs) return undefined;
      this.pass(10);
    }
    return this.#nowMs - startMs;
  }
}

/** A machine's clocks. The wall clock has an offset, drifts, and may be set. The monotonic clock is correct by default. */
export class SkewedClock implements Clock {
  readonly #time: VirtualTime;
  /** Drift of the wall clock in milliseconds per millisecond. */
  readonly #drift: number;
  #offsetMs: number;
  /** The rate of the monotonic clock. Set it before any process starts. */
  monotonicRate = 1;

  constructor(time: VirtualTime, offsetMs: number, drift: number) {
    this.#time = time;
    this.#offsetMs = offsetMs;
    this.#drift = drift;
  }

  /** How far the wall clock is ahead. */
  get aheadMs(): number {
    return this.#offsetMs + this.#time.nowMs * this.#drift;
  }

  wallMs(): number {
    return Math.floor(this.#time.wallMs + this.aheadMs);
  }

  monotonicMs(): number {
    return this.#time.nowMs * this.monotonicRate;
  }

  /** Sets the wall clock, so that it is now ahead by `aheadMs`. */
  set(aheadMs: number): void {
    this.#offsetMs += aheadMs - this.aheadMs;
  }
}
