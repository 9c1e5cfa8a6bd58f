import type { Clock } from '../../lib/ports/clock.ts';
import type { Disk, DiskFailure, KeyRange } from '../../lib/ports/disk.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { Rewrite, RewriteBudget } from '../../lib/rewrite.ts';
import { COST, SLICE_NS } from '../../lib/time-slices.ts';
import type { NodeDisk } from './node-disk.ts';

/** The pause before a failed rewrite starts over. */
const RETRY_MS = 10_000;
const SPACE_CHECK_MS = 1_000;
/** The space that is requested at a time for small entries. */
const GRANT_BYTES = 256 << 10;
/** About what an entry takes on disk besides its key and value. */
const ENTRY_BYTES = 64;

interface RepairPorts {
  readonly clock: Clock;
  readonly log: Log;
  later(action: () => void): void;
  /** Rewrites all of the node's data. */
  rewrite(budget: RewriteBudget): Rewrite;
}

interface Attempt {
  readonly damage: string;
  /** Undefined once everything has been put. */
  steps: Rewrite | undefined;
  /** Monotonic. Infinite unless the attempt has failed. */
  retryAtMs: number;
}

/**
 * Repairs a store that is found damaged while the node runs (`Disk.damage`). Memory has all of the data, perhaps the only
 * good copy, so the node keeps serving and writes it all again. Damage that is found meanwhile may have hit what is
 * already rewritten, so the work then starts over.
 */
export class StoreRepair implements RewriteBudget {
  readonly #disk: Disk;
  readonly #pace: Pick<NodeDisk, 'isBehind' | 'hasBacklog' | 'isFailing'>;
  readonly #ports: RepairPorts;
  #attempt: Attempt | undefined;
  #startedMs = 0;
  #sliceNs = 0;
  #grantedBytes = 0;
  /** Monotonic. Undefined unless the disk has lacked space during this repair. */
  #pausedUntilMs: number | undefined;
  /** Whether the last request for space was denied. */
  #lacksSpace = false;
  #isInSlice = false;
  #isScheduled = false;
  #isStopped = false;

  constructor(disk: Disk, pace: NodeDisk, ports: RepairPorts) {
    this.#disk = disk;
    this.#pace = pace;
    this.#ports = ports;
  }

  /** Whether there is damage, and its repair will end without the operator's help. */
  get isAdvancing(): boolean {
    const hasFailed = (this.#attempt?.retryAtMs ?? Number.POSITIVE_INFINITY) !== Number.POSITIVE_INFINITY;
    const lacksSpace = this.#lacksSpace && !this.#disk.space.isReclaiming;
    return this.#disk.damage !== undefined && !hasFailed && !lacksSpace && !this.#pace.isFailing;
  }

  tick(nowMs: number): void {
    const { damage } = this.#disk;
    if (damage === undefined || this.#isStopped) return;
    const last = this.#attempt;
    if (last === undefined) {
      this.#startedMs = nowMs;
      this.#pausedUntilMs = undefined;
      this.#ports.log.error('the data directory is damaged: writing it again from memory. Check the disk', {
        reason: damage,
      });
    }
    if (damage !== last?.damage || nowMs >= last.retryAtMs)
      this.#attempt = { damage, steps: this.#ports.rewrite(this), retryAtMs: Number.POSITIVE_INFINITY };
    if (nowMs >= (this.#pausedUntilMs ?? 0)) this.resume();
  }

  /** Call this before the disk is closed. */
  stop(): void {
    this.#isStopped = true;
    this.#attempt = undefined;
  }

  take(bytes: number): boolean {
    if (this.#sliceNs >= SLICE_NS) return false;
    const needed = ENTRY_BYTES + bytes;
    if (needed > this.#grantedBytes) {
      const requested = Math.max(needed, GRANT_BYTES);
      this.#lacksSpace = !this.#disk.space.fits(requested);
      if (this.#lacksSpace) return this.#waitForSpace();
      this.#grantedBytes = requested;
    }
    this.#grantedBytes -= needed;
    this.#sliceNs += COST.record * (1 + (bytes >>> 10));
    return true;
  }

  #waitForSpace(): false {
    const { clock, log } = this.#ports;
    if (this.#pausedUntilMs === undefined) log.warn('the repair of the data directory waits for free disk space', {});
    this.#pausedUntilMs = clock.monotonicMs() + SPACE_CHECK_MS;
    return false;
  }

  /** It has a slice in each tick in which clients may write, and further ones while the disk has no backlog. */
  readonly resume = (): void => {
    const attempt = this.#attempt;
    if (attempt?.steps === undefined || this.#isInSlice || this.#pace.isBehind || this.#pace.isFailing) return;
    this.#sliceNs = this.#grantedBytes = 0;
    this.#isInSlice = true;
    const step = attempt.steps.next();
    this.#isInSlice = false;
    if (step.done) this.#finish(attempt, step.value);
    else if (this.#sliceNs >= SLICE_NS) this.#resumeLater();
  };

  #resumeLater(): void {
    if (this.#isScheduled || this.#pace.hasBacklog) return;
    this.#isScheduled = true;
    this.#ports.later(() => {
      this.#isScheduled = false;
      this.resume();
    });
  }

  #finish(attempt: Attempt, ranges: readonly KeyRange[]): void {
    attempt.steps = undefined;
    this.#disk.flush(failure => {
      // Later damage has an attempt of its own, at the latest from the next tick on.
      if (attempt !== this.#attempt || attempt.damage !== this.#disk.damage) return;
      if (failure !== undefined) return this.#ended(attempt, failure);
      this.#disk.endRewrite(ranges, failure => attempt === this.#attempt && this.#ended(attempt, failure));
    });
  }

  #ended(attempt: Attempt, failure: DiskFailure | undefined): void {
    const { clock, log } = this.#ports;
    if (failure === undefined) {
      this.#attempt = undefined;
      return log.info('repaired the data directory', { ms: Math.round(clock.monotonicMs() - this.#startedMs) });
    }
    attempt.retryAtMs = clock.monotonicMs() + RETRY_MS;
    log.warn('the repair of the data directory has failed, and will start over', { reason: failure.message });
  }
}
