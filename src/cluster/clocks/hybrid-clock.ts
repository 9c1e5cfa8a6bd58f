/**
 * A hybrid logical clock (HLC) timestamp, packed into one safe integer: `(ms since 2025-01-01) × 4096 + logical`. It
 * compares with `<` and fits 53 bits until 2094. The logical part overflows into the next millisecond (S. Kulkarni et
 * al., "Logical Physical Clocks", 2014, §3, packed as in §6.2).
 */
export type Stamp = number;

/** 2025-01-01T00:00:00Z in Unix milliseconds. */
export const STAMP_EPOCH_MS = 1_735_689_600_000;
export const TICKS_PER_MS = 4096;

/** Lower than the timestamp of any write. */
export const NO_STAMP: Stamp = 0;

/** Later timestamps (after May 2094) are rejected: the clock could not advance past them. */
export const MAX_STAMP: Stamp = Number.MAX_SAFE_INTEGER - 2 ** 45;

/** The first timestamp of the millisecond `wallMs` (Unix time). */
export function stampAt(wallMs: number): Stamp {
  return Math.max(0, Math.floor(wallMs - STAMP_EPOCH_MS)) * TICKS_PER_MS;
}

/** The physical time of a timestamp, in Unix milliseconds. */
export function wallMsOf(stamp: Stamp): number {
  return Math.floor(stamp / TICKS_PER_MS) + STAMP_EPOCH_MS;
}

/**
 * A hybrid logical clock. Its timestamps exceed the wall clock and every timestamp that it has issued or observed, so a
 * write has a higher timestamp than the writes that it has seen (invariant 2).
 */
export class HybridClock {
  #last: Stamp;

  constructor(last: Stamp = NO_STAMP) {
    this.#last = last;
  }

  /** The highest timestamp issued or observed. */
  get last(): Stamp {
    return this.#last;
  }

  /** Issues the next timestamp. A wall clock beyond `MAX_STAMP` is ignored. */
  next(wallMs: number): Stamp {
    const now = stampAt(wallMs);
    this.#last = now > this.#last && now <= MAX_STAMP ? now : this.#last + 1;
    return this.#last;
  }

  /** Advances the clock to a timestamp that another node issued. */
  observe(stamp: Stamp): void {
    if (stamp > this.#last) this.#last = stamp;
  }
}
