import type { Interruption } from '../disk/wal/timestamp.ts';

/** A restore may lack the last second before its moment, so a shorter interruption does no harm. */
const TOLERANCE_MS = 1_000;

/** Notices the times for which a node cannot vouch: its clock has stepped over them, or it has not known the time. */
export class ClockWitness {
  /** The last reading with a time. */
  #last: { readonly ms: number; readonly monotonicMs: number } | undefined;
  /** Monotonic: the first reading since then that had changes, but no time for them. */
  #doubtedMs: number | undefined;

  /**
   * A process that only pauses acknowledges nothing, so that is no interruption.
   *
   * @param ms Unix milliseconds; undefined while the node does not know the time.
   * @param hasChanges whether the store has changed since the last timestamp.
   */
  read(ms: number | undefined, monotonicMs: number, hasChanges: boolean): Interruption | undefined {
    if (ms === undefined) {
      if (hasChanges) this.#doubtedMs ??= monotonicMs;
      return undefined;
    }
    const [last, doubtMs] = [this.#last, monotonicMs - (this.#doubtedMs ?? monotonicMs)];
    this.#last = { ms, monotonicMs };
    this.#doubtedMs = undefined;
    const unknownMs = doubtMs > TOLERANCE_MS ? Math.ceil(doubtMs) : 0;
    if (last === undefined) return { unknownMs, isRestart: true };
    const stepMs = ms - last.ms - (monotonicMs - last.monotonicMs);
    if (stepMs > TOLERANCE_MS) return { unknownMs: Math.ceil(ms - last.ms) - 1, isRestart: false };
    return unknownMs > 0 ? { unknownMs, isRestart: false } : undefined;
  }
}
