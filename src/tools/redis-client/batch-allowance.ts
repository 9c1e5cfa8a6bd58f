import { transferMs } from '../../lib/transfer-ms.ts';

/** The time that a small batch gets. */
const MIN_ALLOWANCE_MS = 3_000;
/** A batch travels to the node, on to its leader or coordinator, and is copied on the way. */
const TRANSFERS = 3;
/** A batch may take this many times as long as expected. */
const MARGIN = 2;
/** A measurement loses half of its weight while this many bytes are answered. */
const HALF_LIFE_BYTES = 32 << 20;
/** The first measurement is made up, and slow: a late batch would have to cross a slow link twice. */
const ASSUMED = { bytes: 50_000, ms: 500 } as const;
/** How long a late batch raises the allowance of all. That is much longer than its retry can take to start. */
const LATE_MEMORY_MS = 600_000;

export interface SentBatch {
  readonly bytes: number;
  readonly sentMs: number;
  readonly allowanceMs: number;
}

/** Decides how long a batch may take, from the measured rate of the link that all connections to a cluster share. */
export class BatchAllowance {
  #bytesInFlight = 0;
  /** The recent maximum of `#bytesInFlight`. The batches that follow one may slow it down as much as earlier ones. */
  #peakBytes = 0;
  #answeredBytes: number = ASSUMED.bytes;
  /** For how long any batch was in flight, up to `#countedMs`. */
  #busyMs: number = ASSUMED.ms;
  #countedMs = 0;
  #afterLate = { allowanceMs: 0, untilMs: 0 };

  /** Call `end` for each result. */
  begin(bytes: number, nowMs: number): SentBatch {
    this.#countBusyTime(nowMs);
    this.#bytesInFlight += bytes;
    this.#peakBytes = Math.max(this.#peakBytes, this.#bytesInFlight);
    const expectedMs = (this.#peakBytes * this.#busyMs) / this.#answeredBytes;
    const usualMs = MIN_ALLOWANCE_MS + Math.max(MARGIN * expectedMs, TRANSFERS * transferMs(bytes));
    return { bytes, sentMs: nowMs, allowanceMs: Math.max(usualMs, this.#leastMs(nowMs)) };
  }

  end({ bytes, sentMs, allowanceMs }: SentBatch, wasLate: boolean, nowMs: number): void {
    this.#countBusyTime(nowMs);
    this.#bytesInFlight -= bytes;
    const weight = 0.5 ** (bytes / HALF_LIFE_BYTES);
    this.#answeredBytes = weight * (this.#answeredBytes + bytes);
    this.#busyMs *= weight;
    this.#peakBytes *= weight;
    if (!wasLate) return;
    const neededMs = MARGIN * Math.max(allowanceMs, nowMs - sentMs);
    this.#afterLate = { allowanceMs: Math.max(neededMs, this.#leastMs(nowMs)), untilMs: nowMs + LATE_MEMORY_MS };
  }

  #leastMs(nowMs: number): number {
    return nowMs < this.#afterLate.untilMs ? this.#afterLate.allowanceMs : 0;
  }

  #countBusyTime(nowMs: number): void {
    if (this.#bytesInFlight > 0) this.#busyMs += nowMs - this.#countedMs;
    this.#countedMs = nowMs;
  }
}
