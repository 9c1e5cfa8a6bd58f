import type { Database } from '../../engine/database.ts';
import type { FlushPort } from '../../engine-host/durability.ts';
import { Fifo } from '../../lib/fifo.ts';
import type { Disk, DiskFailure, ReadProgress } from '../../lib/ports/disk.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { SpaceAccount } from '../../lib/ports/space-account.ts';
import { DiskBackpressure, LOW_WATER_BYTES } from './disk-backpressure.ts';
import { DiskWatchdog } from './disk-watchdog.ts';

export interface NodeDiskOptions {
  /**
   * A change is durable within this time, even without an explicit flush. The flush starts after half of it, which
   * leaves the other half for the flush itself.
   */
  readonly flushIntervalMs: number;
  /** The limit on bytes queued for the disk. Above it, writes are rejected. */
  readonly maxPendingBytes: number;
  /** Whether an old copy of a store is used, and on a cluster's only member what is readable of a damaged one. */
  readonly salvages?: boolean;
}

/** The limit on callbacks waiting for a flush. Above it, writes are rejected. */
const MAX_WAITING = 262_144;

/** A flush fails after this time. No new flush starts while the disk has been unresponsive for this long. */
const FLUSH_TIMEOUT_MS = 6_000;

/** A hung disk reports no failure itself. */
const HUNG = { kind: 'silent', message: 'the disk does not answer' } as const;
type DiskProblem = DiskFailure | typeof HUNG;

/** The retry interval of a failed disk. */
const RETRY_MS = 1_000;

/** A full disk has room again with this much. With less, each of the next writes could fill it again. */
const HEADROOM_BYTES = 1 << 20;

/** What a key may take on disk beyond its size in memory: its versions name their actors. */
const EXTRA_KEY_BYTES = 64;

type FlushDone = (isDurable: boolean) => void;

/** Callers that requested the same flush between the same two ticks. They share one disk request. */
interface FlushWaiters {
  /** `Disk.openBatch` at the time of the request. */
  readonly batch: number;
  /** Measured by `DiskWatchdog.waitedMs`. */
  readonly sinceMs: number;
  readonly isAwaited: boolean;
  /** Undefined once called. A hung disk retains this object, but not the callbacks. */
  done: FlushDone[] | undefined;
}

/** Decides when the node flushes its disk, and what happens if a flush fails. */
export class NodeDisk implements FlushPort {
  /** Whether clients should wait for the disk until the next tick. */
  isBehind = false;
  /** Whether the disk has had no room at a tick, and has not had `HEADROOM_BYTES` since. */
  isFull = false;
  /** When the last flush succeeded, or when the disk was opened. Unix milliseconds. */
  lastFlushWallMs: number;
  /** The duration and the result of the last `saveInBackground`. */
  lastSaveMs: number | undefined;
  lastSave: 'ok' | 'err' = 'ok';
  readonly #disk: Disk;
  readonly #options: NodeDiskOptions;
  readonly #log: Log;
  /** The monotonic deadline for flushing the pending changes. */
  #flushAtMs = Number.POSITIVE_INFINITY;
  #retryAtMs = 0;
  #isRetrying = false;
  readonly #backpressure = new DiskBackpressure();
  /** In request order. Completed entries stay until they reach the head. */
  readonly #waiting = new Fifo<FlushWaiters>();
  #lastWaiters: FlushWaiters | undefined;
  #waitingCount = 0;
  /** Callbacks whose flush was never started. They get false at the next tick. */
  #declined: FlushDone[] = [];
  readonly #watchdog = new DiskWatchdog(FLUSH_TIMEOUT_MS);
  #loggedProblem: DiskProblem | undefined;
  #savingSinceWallMs: number | undefined;
  readonly #wallMs: () => number;

  constructor(disk: Disk, options: NodeDiskOptions, ports: { readonly log: Log; wallMs(): number }) {
    this.#disk = disk;
    this.#options = options;
    this.#log = ports.log;
    this.#wallMs = ports.wallMs;
    this.lastFlushWallMs = ports.wallMs();
  }

  get refusal(): string | undefined {
    const problem = this.#problem;
    if (problem !== undefined) return `MISCONF Errors writing to the data directory: ${problem.message}`;
    if (!this.hasBufferSpace)
      return `UNAVAILABLE ${this.#disk.pendingBytes} bytes wait for the disk, more than disk-queue-limit allows`;
    return this.#waitingCount > MAX_WAITING ? `UNAVAILABLE ${this.#waitingCount} replies wait for the disk` : undefined;
  }

  /** Why changes cannot become durable now; undefined if they can. */
  get #problem(): DiskProblem | undefined {
    return this.#disk.failure ?? (this.#watchdog.isHung ? HUNG : undefined);
  }

  get space(): SpaceAccount {
    return this.#disk.space;
  }

  get roomBytes(): number | undefined {
    const { roomBytes } = this.#disk.space;
    return Number.isFinite(roomBytes) ? Math.max(0, Math.floor(roomBytes)) : undefined;
  }

  get hasBufferSpace(): boolean {
    return this.#disk.pendingBytes <= this.#options.maxPendingBytes;
  }

  get loadProgress(): ReadProgress | undefined {
    return this.#disk.loadProgress;
  }

  get hasBacklog(): boolean {
    return this.#disk.backlogBytes > LOW_WATER_BYTES;
  }

  get isClean(): boolean {
    return this.#disk.pendingBytes === 0;
  }

  /** Whether the disk has failed or is unresponsive. */
  get isFailing(): boolean {
    return this.#problem !== undefined;
  }

  get pendingBytes(): number {
    return this.#disk.pendingBytes;
  }

  get pendingChanges(): number {
    return this.#disk.pendingChanges;
  }

  /** Whether a flush by `saveInBackground` is in progress. */
  get isSaving(): boolean {
    return this.#savingSinceWallMs !== undefined;
  }

  get savingForMs(): number | undefined {
    return this.#savingSinceWallMs === undefined ? undefined : this.#wallMs() - this.#savingSinceWallMs;
  }

  flush(done: FlushDone, isAwaited = false): void {
    if (this.#watchdog.isHung || this.#waitingCount > MAX_WAITING) return void this.#declined.push(done);
    this.#waitingCount++;
    const batch = this.#disk.openBatch;
    const sinceMs = this.#watchdog.waitedMs;
    const last = this.#lastWaiters;
    if (last?.done !== undefined && last.batch === batch && last.sinceMs === sinceMs && last.isAwaited === isAwaited) {
      last.done.push(done);
      return;
    }
    this.#startFlush({ batch, sinceMs, isAwaited, done: [done] });
  }

  #startFlush(waiters: FlushWaiters): void {
    this.#lastWaiters = waiters;
    this.#waiting.put(waiters);
    this.#watchdog.onRequest();
    this.#disk.flush(failure => {
      this.#watchdog.onResponse();
      this.#flushed(failure);
      this.#callBack(waiters, failure === undefined);
    }, waiters.isAwaited);
  }

  /** Calls back at most once. The disk may still respond after the flush has timed out. */
  #callBack(waiters: FlushWaiters, isDurable: boolean): void {
    const { done } = waiters;
    if (done === undefined) return;
    waiters.done = undefined;
    this.#waitingCount -= done.length;
    while (!this.#waiting.isEmpty && this.#waiting.peek()!.done === undefined) this.#waiting.drop();
    for (const call of done) call(isDurable);
  }

  /** Fails the declined flushes and those that have timed out. */
  #failLateFlushes(): void {
    const declined = this.#declined;
    this.#declined = [];
    for (const done of declined) done(false);
    for (let first = this.#waiting.peek(); first !== undefined; first = this.#waiting.peek()) {
      if (this.#watchdog.waitedMs - first.sinceMs < FLUSH_TIMEOUT_MS) break;
      this.#callBack(first, false);
    }
  }

  /** `done` gets an error for clients if the flush failed. */
  save(done: (error: string | undefined) => void): void {
    this.flush(isDurable => done(isDurable ? undefined : (this.refusal ?? 'ERR the disk does not answer')));
  }

  saveInBackground(): void {
    const sinceWallMs = this.#wallMs();
    this.#savingSinceWallMs = sinceWallMs;
    this.flush(isDurable => {
      this.#savingSinceWallMs = undefined;
      this.lastSaveMs = this.#wallMs() - sinceWallMs;
      this.lastSave = isDurable ? 'ok' : 'err';
    });
  }

  /** Starts due flushes, times out slow ones, and retries a failed disk. */
  tick(nowMs: number): void {
    this.#watchdog.observe(nowMs, this.#disk.backlogBytes);
    this.#failLateFlushes();
    this.#checkRoom();
    const { failure, pendingBytes, backlogBytes } = this.#disk;
    this.isBehind = this.#backpressure.observe(backlogBytes) && this.#problem === undefined;
    if (failure !== undefined) return this.#retry(nowMs, failure);
    if (this.#watchdog.isHung) return this.#logProblem(HUNG);
    if (pendingBytes === 0) this.#flushAtMs = Number.POSITIVE_INFINITY;
    else if (this.#flushAtMs === Number.POSITIVE_INFINITY) this.#flushAtMs = nowMs + this.#options.flushIntervalMs / 2;
    else if (nowMs >= this.#flushAtMs) {
      this.#flushAtMs = Number.POSITIVE_INFINITY;
      this.flush(() => {});
    }
  }

  /**
   * Tells the account how much of the store is live, by the size of the data in memory.
   *
   * @param workingBytes includes the logs that have grown long.
   */
  countLiveData(databases: ReadonlyMap<number, Database>, workingBytes: number): void {
    const { space } = this.#disk;
    if (space.spareBytes === Number.POSITIVE_INFINITY) return;
    let bytes = workingBytes;
    for (const database of databases.values()) {
      if (!database.durability.isOnDisk) continue;
      const { usedBytes, keys } = database.size;
      bytes += usedBytes + EXTRA_KEY_BYTES * keys;
    }
    space.setLiveBytes(bytes);
  }

  #checkRoom(): void {
    const { roomBytes } = this.#disk.space;
    const isFull = this.isFull ? roomBytes < HEADROOM_BYTES : roomBytes <= 0;
    if (isFull === this.isFull) return;
    this.isFull = isFull;
    if (isFull)
      this.#log.error('the data directory is full, so this node stores no more: delete keys or enlarge its volume');
    else this.#log.info('the data directory has room again', { roomBytes });
  }

  #retry(nowMs: number, failure: DiskFailure): void {
    this.#logProblem(failure);
    if (this.#isRetrying || nowMs < this.#retryAtMs || failure.kind === 'io') return;
    this.#isRetrying = true;
    this.#disk.retry(again => {
      this.#isRetrying = false;
      this.#retryAtMs = nowMs + RETRY_MS;
      this.#flushed(again);
    });
  }

  #flushed(failure: DiskFailure | undefined): void {
    if (failure !== undefined) return this.#logProblem(failure);
    this.lastFlushWallMs = this.#wallMs();
    if (this.#loggedProblem === undefined || this.#disk.failure !== undefined) return;
    this.#loggedProblem = undefined;
    this.#log.info('the data directory accepts writes again');
  }

  #logProblem(problem: DiskProblem): void {
    if (this.#loggedProblem?.kind === problem.kind) return;
    this.#loggedProblem = problem;
    this.#log.error('cannot write to the data directory: writes are rejected until it recovers', {
      reason: problem.message,
    });
  }
}
