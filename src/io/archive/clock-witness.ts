import type { Interruption } from '../disk/wal/timestamp.ts';

/** A restore may lack the last second before its moment, so a shorter interruption does no harm. */
const TOLERANCE_MS = 1_000;

/** Notices the times for which a node cannot vouch: its clock has stepped over them, or it has not known the time. */
export class ClockWitness {
  /** The last reading with a time. */
  #last: { readonly ms: number; readonly monotonicMs: number } | undefined;
  /** Monotonic: the first reading since then that had changes, but no time for them. */
  #doubtedMs: number | undefined;
  /** Whether that is longer ago than the tolerance. */
  #isInDoubt = false;

  /**
   * Call this instead of `read` while the node does not know the time, and has changes without a timestamp.
   *
   * @returns whether that has just become an interruption.
   */
  doubt(monotonicMs: number): boolean {
    this.#doubtedMs ??= monotonicMs;
    if (this.#isInDoubt) return false;
    this.#isInDoubt = monotonicMs - this.#doubtedMs > TOLERANCE_MS;
    return this.#isInDoubt;
  }

  /** A process that only pauses acknowledges nothing, so that is no interruption. @param ms Unix milliseconds. */
  read(ms: number, monotonicMs: number): Interruption | undefined {
    const [last, unknownMs] = [this.#last, this.#isInDoubt ? Math.ceil(monotonicMs - this.#doubtedMs!) : 0];
    this.#last = { ms, monotonicMs };
    this.#doubtedMs = undefined;
    this.#isInDoubt = false;
    if (last === undefined) return { unknownMs, isRestart: true };
    const stepMs = ms - last.ms - (monotonicMs - last.monotonicMs);
    if (stepMs > TOLERANCE_MS) return { unknownMs: Math.ceil(ms - last.ms) - 1, isRestart: false };
    return unknownMs > 0 ? { unknownMs, isRestart: false } : undefined;
  }
}
