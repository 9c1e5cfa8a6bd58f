import type { ClientCounters } from '../connection/client-counters.ts';

/** As in Redis: the average of 16 samples, taken every 100 ms. */
const SAMPLES = 16;
const SAMPLE_MS = 100;

interface Sample {
  readonly atMs: number;
  readonly commands: number;
  readonly inputBytes: number;
  readonly outputBytes: number;
}

/** Recent rates of the client counters, named as in Redis's `INFO`. */
export class ClientRates {
  readonly #counters: ClientCounters;
  /** Oldest first. */
  readonly #samples: Sample[] = [];

  constructor(counters: ClientCounters) {
    this.#counters = counters;
  }

  tick(nowMs: number): void {
    const last = this.#samples.at(-1);
    if (last !== undefined && nowMs < last.atMs + SAMPLE_MS) return;
    const { totalCommandsProcessed, totalNetInputBytes, totalNetOutputBytes } = this.#counters;
    this.#samples.push({
      atMs: nowMs,
      commands: totalCommandsProcessed,
      inputBytes: totalNetInputBytes,
      outputBytes: totalNetOutputBytes,
    });
    if (this.#samples.length > SAMPLES + 1) this.#samples.shift();
  }

  /** Call this when the counters are reset. */
  reset(): void {
    this.#samples.length = 0;
  }

  /** A kilobyte is 1024 bytes. */
  perSecond() {
    const rate = (of: (sample: Sample) => number): number => {
      const [first, last] = [this.#samples[0], this.#samples.at(-1)];
      if (first === undefined || last === undefined || first === last) return 0;
      return ((of(last) - of(first)) / (last.atMs - first.atMs)) * 1000;
    };
    return {
      instantaneousOpsPerSec: Math.round(rate(({ commands }) => commands)),
      instantaneousInputKbps: (rate(({ inputBytes }) => inputBytes) / 1024).toFixed(2),
      instantaneousOutputKbps: (rate(({ outputBytes }) => outputBytes) / 1024).toFixed(2),
    };
  }
}
