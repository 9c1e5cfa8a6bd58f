import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import type { ArchiveStatus } from '../../commands/ports/storage.ts';
import type { DiskDone } from '../../lib/ports/disk.ts';
import type { Log } from '../../lib/ports/log.ts';
import { CACHES_KEY } from '../../node/persistence/node-table.ts';
import type { FileDisk } from '../disk/file-disk.ts';
import { UNKNOWN_TIME } from '../disk/wal/timestamp.ts';
import type { ArchiveOptions } from './archive-directory.ts';
import type { Membership } from './archive-file.ts';
import type { StepReport, StepRequest } from './archive-writer.ts';
import type { NodeState } from './chain-writer.ts';
import { ClockWitness } from './clock-witness.ts';
import { Spool } from './spool.ts';

/** An idle node writes a timestamp this often, which shows that nothing has changed. */
export const HEARTBEAT_MS = 10_000;
const SPOOL_CHECK_MS = 1_000;
/** The WAL can take this much within that time. With less to spare, the spool is also checked after each segment. */
const TIGHT_BYTES = 512 << 20;
const MAX_BACKOFF_MS = 30_000;

/** Uses this module's extension: `.ts` in the sources, `.js` when built. */
const WORKER = new URL(`./archive-worker${import.meta.url.slice(-3)}`, import.meta.url);

export interface ArchivedNode {
  /** The cluster's time in Unix milliseconds; undefined while the node does not know it, or its disk lags behind it. */
  nowMs(): number | undefined;
  /** Only called once `nowMs` has been defined. */
  describe(): Pick<NodeState, keyof Membership | 'caches'>;
}

/**
 * The main thread's part of the archive (decision 0056). It writes timestamps into the WAL, fills and bounds the spool,
 * and has the archive's thread take one step at a time. No write waits for any of this.
 */
export class Archiver {
  readonly #disk: FileDisk;
  readonly #node: ArchivedNode;
  readonly #options: ArchiveOptions;
  readonly #intervalMs: number;
  readonly #log: Log;
  readonly #spool: Spool;
  readonly #witness = new ClockWitness();
  readonly #firstSegment: number;
  readonly #startedMs = performance.now();
  readonly #finishing = new AbortController();
  readonly #stopped = new AbortController();
  readonly #running: Promise<void>;
  #worker: Worker | undefined;
  #isInStep = false;
  /** The last segment that was added to the spool. */
  #spooled = 0;
  #spoolCheckAtMs = 0;
  /** The last timestamp, and `FileDisk.changeCount` after it. */
  #stamp = { ms: 0, changeCount: -1 };
  #caches: string | undefined;
  #status: Omit<ArchiveStatus, 'lagMs'> = {
    archivedMs: undefined,
    firstMs: undefined,
    bytes: 0,
    isWritingBase: false,
    failure: undefined,
  };

  constructor(disk: FileDisk, node: ArchivedNode, options: ArchiveOptions, intervalMs: number, log: Log) {
    this.#disk = disk;
    this.#node = node;
    this.#options = options;
    this.#intervalMs = intervalMs;
    this.#log = log;
    this.#spool = new Spool(disk.path);
    this.#firstSegment = disk.walEnd.segment.number;
    disk.onSegment = () => this.#onSegment();
    this.#onSegment();
    this.#running = this.#run(intervalMs);
  }

  get status(): ArchiveStatus {
    const { archivedMs } = this.#status;
    const lagMs =
      archivedMs === undefined ? performance.now() - this.#startedMs : (this.#node.nowMs() ?? Date.now()) - archivedMs;
    return { ...this.#status, lagMs: Math.max(0, Math.round(lagMs)) };
  }

  /** Whether the thread may be waiting for the volume. `stop` cannot interrupt that. */
  get mayBeBlocked(): boolean {
    return this.#isInStep && this.#worker !== undefined;
  }

  /** Call this between the node's tasks, where a flush could begin too. */
  tick(nowMs: number): void {
    this.#addTimestamp(HEARTBEAT_MS);
    if (nowMs >= this.#spoolCheckAtMs) void this.#checkSpool();
  }

  /** Archives the last changes. Those that take longer stay in the spool for the next process. */
  async finish(timeoutMs: number): Promise<void> {
    this.#finishing.abort();
    await Promise.race([this.#running, pause(timeoutMs, this.#stopped.signal)]);
    this.stop();
  }

  /** Call this before the disk is closed. */
  stop(): void {
    this.#finishing.abort();
    this.#stopped.abort();
    void this.#worker?.terminate();
  }

  async #run(intervalMs: number): Promise<void> {
    const { signal } = this.#finishing;
    let needs: StepReport['needs'] = 'nothing';
    for (let failures = 0; !this.#stopped.signal.aborted;) {
      const isLast = signal.aborted;
      try {
        needs = await this.#step(needs === 'snapshot', isLast);
      } catch (error) {
        needs = 'backoff';
        if (!this.#stopped.signal.aborted) this.#setFailure((error as Error).message);
      }
      if (needs === 'nothing' || (needs === 'snapshot' && !isLast)) continue;
      if (isLast) return;
      failures = needs === 'backoff' ? failures + 1 : 0;
      await pause(Math.max(intervalMs, Math.min(intervalMs * 2 ** failures, MAX_BACKOFF_MS)), signal);
    }
  }

  async #step(hasSnapshot: boolean, isLast: boolean): Promise<StepReport['needs']> {
    const nowMs = this.#node.nowMs();
    if (nowMs === undefined) return 'changes';
    const state = this.#node.describe();
    const { damage } = this.#disk;
    // Damage may have taken the entry.
    if (this.#caches !== state.caches.join() || damage !== undefined)
      this.#disk.put(CACHES_KEY, Uint8Array.from(state.caches));
    this.#caches = state.caches.join();
    this.#spoolSegment();
    if (hasSnapshot) await this.#onDisk(done => this.#disk.linkSnapshot(this.#spool.snapshotPath, done));
    // A chain begins at the first timestamp after its snapshot.
    this.#addTimestamp(hasSnapshot || isLast ? 0 : HEARTBEAT_MS);
    await this.#onDisk(done => this.#disk.flush(done));
    const { segment, end } = this.#disk.walEnd;
    const durable = { segment: segment.number, offset: end };
    const [firstSegment, { spareBytes }] = [this.#firstSegment, this.#disk.space];
    const times = { nowMs, intervalMs: this.#intervalMs };
    const report = await this.#request({ ...state, ...times, durable, firstSegment, hasSnapshot, spareBytes });
    this.#record(report);
    return report.needs;
  }

  async #onDisk(call: (done: DiskDone) => void): Promise<void> {
    const failure = await new Promise<Parameters<DiskDone>[0]>(call);
    this.#stopped.signal.throwIfAborted();
    if (failure !== undefined) throw new Error(failure.message);
  }

  async #request(request: StepRequest): Promise<StepReport> {
    const options = { workerData: this.#options, resourceLimits: { maxYoungGenerationSizeMb: 4 } };
    this.#worker ??= new Worker(WORKER, options).on('error', () => {
      this.#worker = undefined;
    });
    this.#isInStep = true;
    this.#worker.postMessage(request);
    const [report] = await once(this.#worker, 'message', { signal: this.#stopped.signal });
    this.#isInStep = false;
    return report as StepReport;
  }

  #record({
    archivedMs = this.#status.archivedMs,
    firstMs = this.#status.firstMs,
    bytes = this.#status.bytes,
    isWritingBase,
    failure,
    gap,
    isShortened,
  }: StepReport): void {
    if (gap !== undefined) this.#log.warn('the archive has a gap until its next base', { reason: gap });
    if (isShortened)
      this.#log.warn(
        'the archive is too large to keep its retention: raise archive-max-size or archive-interval, or enlarge its volume',
        {
          oldest: firstMs && new Date(firstMs).toISOString(),
        },
      );
    if (this.#status.isWritingBase && !isWritingBase && failure === undefined)
      this.#log.info('the archive has a new base', { archiveBytes: bytes });
    this.#setFailure(failure);
    this.#status = { archivedMs, firstMs, bytes, isWritingBase, failure };
  }

  #setFailure(failure: string | undefined): void {
    const wasFailing = this.#status.failure !== undefined;
    if (failure === undefined && wasFailing) this.#log.info('the archive accepts writes again');
    if (failure !== undefined && !wasFailing) this.#log.error('cannot write to the archive', { reason: failure });
    this.#status = { ...this.#status, failure };
  }

  /** @param maxAgeMs of the last timestamp, if nothing has changed since. */
  #addTimestamp(maxAgeMs: number): void {
    const [ms, disk] = [this.#node.nowMs(), this.#disk];
    const hasChanges = disk.changeCount !== this.#stamp.changeCount;
    if (ms === undefined && hasChanges && this.#witness.doubt(performance.now())) disk.addTimestamp(UNKNOWN_TIME);
    if (ms === undefined || ms === this.#stamp.ms) return;
    const interruption = this.#witness.read(ms, performance.now());
    if (!hasChanges && interruption === undefined && Math.abs(ms - this.#stamp.ms) < maxAgeMs) return;
    disk.addTimestamp(ms, interruption);
    this.#stamp = { ms, changeCount: disk.changeCount };
  }

  #onSegment(): void {
    const isChecking = this.#spoolCheckAtMs === Number.POSITIVE_INFINITY;
    if (!isChecking && this.#disk.space.spareBytes < TIGHT_BYTES) this.#spoolCheckAtMs = 0;
    try {
      this.#spoolSegment();
    } catch {
      // The next step tries again, and reports the error.
    }
  }

  #spoolSegment(): void {
    const { segment } = this.#disk.walEnd;
    if (segment.number !== this.#spooled) this.#spool.add(segment);
    this.#spooled = segment.number;
  }

  async #checkSpool(): Promise<void> {
    this.#spoolCheckAtMs = Number.POSITIVE_INFINITY;
    const bytes = await this.#spool.enforceLimit(this.#disk.space.spareBytes).catch(() => 0);
    if (bytes > 0) this.#log.error('the archive is too far behind: dropped its queue to free the data disk', { bytes });
    this.#spoolCheckAtMs = performance.now() + SPOOL_CHECK_MS;
  }
}

function pause(ms: number, signal: AbortSignal): Promise<void> {
  return sleep(ms, undefined, { signal }).catch(() => {});
}
