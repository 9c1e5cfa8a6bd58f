import { randomFillSync } from 'node:crypto';
import { machine, release, totalmem, type } from 'node:os';
import { performance } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Random } from '../../lib/ports/random.ts';
import type { ProcessFacts } from '../../node/options/node-options.ts';
import { usableMemoryBytes } from './memory-limit.ts';
import { residentBytes } from './resident-memory.ts';

/** The machine's clocks. */
export const SYSTEM_CLOCK: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
};

/** The system's random source, read in blocks of 1 KiB. */
export class SystemRandom implements Random {
  readonly #block = new Uint32Array(256);
  #next = this.#block.length;

  uint32(): number {
    if (this.#next === this.#block.length) {
      randomFillSync(this.#block);
      this.#next = 0;
    }
    return this.#block[this.#next++]!;
  }
}

export const SYSTEM_PROCESS: ProcessFacts = {
  id: process.pid,
  executable: process.argv[1] ?? process.execPath,
  machine: { os: `${type()} ${release()} ${machine()}`, memoryBytes: totalmem() },
  get limits() {
    return { residentBytes: usableMemoryBytes(), heapBytes: getHeapStatistics().heap_size_limit };
  },
  memory: () => ({ residentBytes: residentBytes(), heapUsedBytes: getHeapStatistics().used_heap_size }),
  cpuSeconds: () => {
    const { system, user } = process.cpuUsage();
    return { system: system / 1e6, user: user / 1e6 };
  },
};
