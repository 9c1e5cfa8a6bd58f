import type { Config } from '../../config/config.ts';
import type { Log } from '../../lib/ports/log.ts';
import { archiveBytesOf, type ProcessLimits } from '../../node/options/memory-plan.ts';
import { detectMemoryLimit, memoryLimitBytes } from '../process/memory-limit.ts';
import { SYSTEM_PROCESS } from '../process/system-ports.ts';
import { warnOfMemoryLimit } from './memory-warning.ts';

const INTERVAL_MS = 5_000;
const MIB = 2 ** 20;

/** Follows the memory limit of the container, which Kubernetes and `docker update` change while it runs. */
export class LimitWatcher {
  /** The input of the node's memory plan. */
  limits: ProcessLimits;
  readonly #config: () => Config;
  readonly #log: Log;
  #limitBytes = memoryLimitBytes();
  #nextMs = 0;

  constructor(config: () => Config, log: Log) {
    this.#config = config;
    this.#log = log;
    const limits = SYSTEM_PROCESS.limits!;
    // The archive's thread keeps the sizes with which it has started.
    const archiveBytes = config()['archive-dir'] === undefined ? 0 : archiveBytesOf(limits.residentBytes);
    this.limits = { ...limits, archiveBytes };
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + INTERVAL_MS;
    detectMemoryLimit();
    if (memoryLimitBytes() === this.#limitBytes) return;
    this.#limitBytes = memoryLimitBytes();
    const fromMib = Math.floor(this.limits.residentBytes / MIB);
    this.limits = { ...this.limits, ...SYSTEM_PROCESS.limits };
    this.#log.info('the memory limit has changed', { fromMib, toMib: Math.floor(this.limits.residentBytes / MIB) });
    warnOfMemoryLimit(this.#config(), this.#limitBytes, this.#log);
  }
}
