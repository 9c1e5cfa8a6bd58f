import { performance } from 'node:perf_hooks';
import { Histogram } from '../../lib/histogram.ts';
import type { CertificateInfo, DiskSpace, Vitals } from '../../node/options/vitals.ts';
import { diskSpaceOf } from '../disk/disk-space.ts';
import { usableMemoryBytes } from './memory-limit.ts';

const DISK_INTERVAL_MS = 2_000;

/** The health of this process and its machine. */
export class SystemVitals implements Vitals {
  readonly eventLoopDelay = new Histogram();
  readonly certificates: () => readonly CertificateInfo[];
  disk: DiskSpace | undefined;
  readonly #dataDir: string | undefined;
  #nextPollMs = 0;

  constructor(dataDir: string | undefined, certificates: Vitals['certificates']) {
    this.#dataDir = dataDir;
    this.certificates = certificates;
  }

  get memoryLimitBytes(): number {
    return usableMemoryBytes();
  }

  busySeconds(): number {
    return performance.eventLoopUtilization().active / 1000;
  }

  /** @param lagMs how late this tick is. */
  tick(nowMs: number, lagMs: number): void {
    this.eventLoopDelay.add(Math.max(0, lagMs));
    if (this.#dataDir !== undefined && nowMs >= this.#nextPollMs) void this.#pollDisk(this.#dataDir);
  }

  /** Asynchronous, with one call in flight, because a disk may hang. */
  async #pollDisk(path: string): Promise<void> {
    this.#nextPollMs = Number.POSITIVE_INFINITY;
    this.disk = await diskSpaceOf(path).catch(() => undefined);
    this.#nextPollMs = performance.now() + DISK_INTERVAL_MS;
  }
}
