import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../lib/assert.ts';
import { Histogram } from '../../lib/histogram.ts';
import { expectFrees } from '../../lib/own-bytes.ts';
import type {
  Disk,
  DiskDone,
  DiskFailure,
  DiskReader,
  KeyRange,
  ReadProgress,
  StagedChanges,
} from '../../lib/ports/disk.ts';
import { type Batch, BatchWriter } from './batch-writer.ts';
import { failureOf } from './disk-failure.ts';
import { DiskThread } from './disk-thread.ts';
import { FileSync } from './file-sync.ts';
import type { OnProgress } from './lsm/lsm-tree.ts';
import { ScratchDirectory } from './scratch-directory.ts';
import { DiskAccount } from './space/disk-account.ts';
import { PREALLOCATED_BYTES, preallocatedSegmentsIn } from './space/preallocated-segments.ts';
import { releaseReserve } from './space/reserve.ts';
import { availableBytesOf, SLACK_BYTES } from './space/store-space.ts';
import { addTimestamp, type Interruption } from './wal/timestamp.ts';
import type { LogPart } from './wal/unapplied-log.ts';
import { readWalEnd, WalEndWriter } from './wal/wal-end.ts';
import { CHECKPOINT_BYTES } from './wal/wal-reader.ts';
import { RECORD_HEADER_BYTES } from './wal/wal-segment.ts';
import { SEGMENT_BYTES, WalWriter } from './wal/wal-writer.ts';

/** A block that grew beyond this for one large batch is not reused. */
const MAX_SPARE_BYTES = 4 << 20;
/** The open batch is flushed automatically at this size: writing a larger one at once would block the main thread. */
const EARLY_BYTES = 1 << 20;
/**
 * A larger batch takes longer than an event-loop iteration to flush, so the main thread neither waits for it nor delays
 * it for more changes.
 */
const MAX_AWAITED_BYTES = 128 << 10;
/** Flushes pause while the disk thread lags this far behind: 128 MiB, or 1 GiB if large values fill the segments. */
const MAX_SEGMENTS_BEHIND = 32;
const MAX_BYTES_BEHIND = 1 << 30;
/** A group commit waits at most this many event-loop iterations for more changes. */
const MAX_GROUP_COMMIT_ITERATIONS = 10;
/** A shorter segment is not worth sealing for its space: the next one begins with preallocated zeros. */
const MIN_RECLAIMED_SEGMENT_BYTES = 512 << 10;
/** Of the last preallocated segment, this much is kept for what is never refused, such as votes. */
const KEPT_PREALLOCATED_BYTES = 64 << 10;
/** A checkpoint follows a flush after this time at the latest, so that deletions free space on a quiet disk too. */
const CHECKPOINT_DELAY_MS = 15_000;

/**
 * The real disk: a WAL, and an LSM tree that applies it in a worker thread (`LoggedStore`). A change costs the main thread
 * one memory copy; a flush is one record of the WAL and one `fdatasync` (`FileSync`). The main thread writes the record
 * only if clients wait for it.
 * Flushes requested in the same event-loop iteration, or during another flush, are merged (group commit). See decision
 * 0019 for reasons and figures.
 */
export class FileDisk implements Disk {
  readonly #thread: DiskThread;
  readonly #log: WalWriter;
  readonly #walEnd: WalEndWriter;
  readonly #sync: FileSync;
  readonly #directory: number;
  readonly #open = new BatchWriter();
  /** The batch that is being flushed, or whose flush has failed. */
  #batch: Batch | undefined;
  #batchCount = 0;
  /** How often the batch has not fitted during this flush. */
  #shortages = 0;
  #hasUsedPreallocated = false;
  /** Whether damage has been found since the current segment began. It may be in that segment. */
  #mustSeal = false;
  /** The changes of all batches but the open one. */
  #takenCount = 0;
  /** Bytes of a large batch that are already on disk. */
  #progressBytes = 0;
  #openBatch = 0;
  #spare: Uint8Array<ArrayBuffer> | undefined;
  #isBusy = false;
  /** After `close`, the log's descriptor may belong to another file, so nothing is flushed any more. */
  #isClosed = false;
  #isScheduled = false;
  /** Callbacks of the batch that is being flushed, and of the open one. */
  #served: DiskDone[] = [];
  #waiting: DiskDone[] = [];
  /** Whether clients are waiting for the next flush. */
  #isAwaited = false;
  #failure: DiskFailure | undefined;
  /** The last failure, while its batch is being retried. It is reported until that batch is durable. */
  #retried: DiskFailure | undefined;
  #bytesBehind = 0;
  #segmentsBehind = 0;
  #maxSegmentsBehind = MAX_SEGMENTS_BEHIND;
  /** `#bytesBehind`, weighted by `lagOf`. */
  #lagBytes = 0;
  #checkpointTimer: NodeJS.Timeout | undefined;
  /** Whether the damage found at open is resolved: there was none, or a batch has been flushed since. */
  #isDamageAcknowledged: boolean;
  readonly lost: string | undefined;
  readonly torn: string | undefined;
  readonly isCopy: boolean;
  damage: string | undefined;
  readonly flushTimes = new Histogram();
  readonly space: DiskAccount;
  readonly scratch: ScratchDirectory;
  readonly path: string;
  /** Called when the WAL has begun a new segment. */
  onSegment: (() => void) | undefined;

  /** @param onFailure receives what closes each opened file. @throws the system error */
  private constructor(path: string, thread: DiskThread, onFailure: (() => void)[]) {
    const { found, segment, nextRecord, space } = thread.opened;
    this.path = path;
    this.lost = found.lost;
    this.torn = found.torn;
    this.isCopy = found.isCopy;
    this.#isDamageAcknowledged = found.lost === undefined && found.torn === undefined;
    this.#thread = thread;
    this.#log = new WalWriter(path, segment, nextRecord);
    onFailure.push(() => this.#log.close());
    this.#walEnd = new WalEndWriter(path);
    onFailure.push(() => this.#walEnd.close());
    // This allocates the file's space. An earlier position stays, because its segment may not be applied yet.
    if (readWalEnd(path) === undefined) this.#walEnd.set(segment.number, 0);
    this.#directory = openSync(path, 'r');
    this.#sync = new FileSync(failure => this.#threadExited(failure));
    this.space = new DiskAccount(this, space, () => performance.now());
    this.scratch = new ScratchDirectory(join(path, 'scratch'), this.space);
    thread.serve({
      followed: (bytes, isNearlyFull) => {
        // The WAL must not take the space that a merge needs to free some.
        this.#maxSegmentsBehind = isNearlyFull ? 1 : MAX_SEGMENTS_BEHIND;
        this.#bytesBehind -= bytes;
        this.#lagBytes -= lagOf(bytes);
        this.#segmentsBehind--;
        if (this.#hasMore) this.#scheduleFlush();
      },
      measured: (space, damage) => {
        this.#mustSeal ||= damage !== undefined && damage !== this.damage;
        this.damage = damage;
        // If this fails, the next flush tries again.
        if (this.#mustSeal && this.#isIdle) this.#seal();
        this.space.measured(space);
      },
      failed: failure => this.#fail(failure),
      exited: failure => this.#threadExited(failure),
    });
  }

  /** Opens the store in the directory `path`, or creates it. */
  static async open(path: string, onChecked?: OnProgress): Promise<FileDisk | DiskFailure> {
    expectFrees();
    const thread = await DiskThread.open(path, onChecked);
    if (!(thread instanceof DiskThread)) return thread;
    const onFailure: (() => void)[] = [];
    try {
      return new FileDisk(path, thread, onFailure);
    } catch (error) {
      for (const close of onFailure) close();
      await new Promise<void>(resolve => thread.close(resolve));
      return failureOf(error, `open ${path}`);
    }
  }

  get failure(): DiskFailure | undefined {
    return this.#failure ?? this.#retried;
  }

  get pendingBytes(): number {
    return this.#open.byteLength + (this.#batch?.byteLength ?? 0);
  }

  get backlogBytes(): number {
    // The next checkpoint's segments are written during the current one.
    return this.pendingBytes - this.#progressBytes + Math.max(0, this.#lagBytes - CHECKPOINT_BYTES);
  }

  get pendingChanges(): number {
    return this.#open.count + this.#batchCount;
  }

  get loadProgress(): ReadProgress {
    return this.#thread.loadProgress;
  }

  get openBatch(): number {
    return this.#openBatch;
  }

  /** The number of changes since the disk was opened. */
  get changeCount(): number {
    return this.#takenCount + this.#open.count;
  }

  /** What is durable of the WAL's current segment. */
  get walEnd(): LogPart {
    const { segment, durableEnd, nextRecord } = this.#log;
    return { segment, end: durableEnd, nextRecord, isSealed: false };
  }

  addTimestamp(ms: number, interruption?: Interruption): void {
    addTimestamp(this.#open, ms, interruption);
  }

  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    this.space.putting(value.length + (tail?.length ?? 0));
    this.#open.put(key, value, tail);
    this.#flushIfLarge();
  }

  delete(key: Uint8Array): void {
    this.#open.delete(key);
    this.#flushIfLarge();
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    this.#open.deleteRange(from, to);
  }

  stage(): StagedChanges {
    const staged = new BatchWriter();
    const commit = (): void => {
      this.space.putting(staged.byteLength);
      this.#open.moveFrom(staged);
      this.#flushIfLarge();
    };
    return Object.assign(staged, { commit });
  }

  #flushIfLarge(): void {
    if (this.#isLarge) this.#scheduleFlush();
  }

  /** On a drained volume, a batch must stay well below the size of a preallocated segment. */
  get #isLarge(): boolean {
    const { byteLength } = this.#open;
    return byteLength >= EARLY_BYTES || (byteLength >= PREALLOCATED_BYTES / 8 && this.space.isDrained);
  }

  flush(done: DiskDone, isAwaited = false): void {
    const sinceMs = performance.now();
    this.#waiting.push(failure => {
      if (failure === undefined) this.flushTimes.add(performance.now() - sinceMs);
      done(failure);
    });
    if (isAwaited) this.#isAwaited = true;
    this.#scheduleFlush();
  }

  retry(done: DiskDone): void {
    // If a flush or another retry is in progress, wait for its outcome.
    if (this.#failure === undefined || this.#isBusy) return this.flush(done);
    this.#isBusy = true;
    this.#thread.retry(failure => {
      this.#isBusy = false;
      const remaining = failure ?? this.#startNewSegment();
      if (remaining === undefined) return this.#flushAgain(done);
      this.#failure = remaining;
      done(remaining);
      this.#fail(remaining);
    });
  }

  #flushAgain(done: DiskDone): void {
    this.#retried = this.#failure;
    this.#failure = undefined;
    this.flush(failure => {
      this.#retried = undefined;
      done(failure);
    });
  }

  scan(from: Uint8Array, to: Uint8Array, reader: DiskReader): void {
    this.#checkpoint();
    this.#thread.scan(from, to, reader);
  }

  backup(to: string, done: DiskDone, ranges?: readonly KeyRange[]): void {
    this.#checkpoint();
    this.#thread.backup(to, done, ranges);
  }

  /** Like `backup`, but with hard links. The manifest tells where the WAL continues. */
  linkSnapshot(to: string, done: DiskDone): void {
    this.#checkpoint();
    this.#thread.linkSnapshot(to, done);
  }

  endRewrite(ranges: readonly KeyRange[], done: DiskDone): void {
    this.#checkpoint();
    this.#thread.endRewrite(this.damage, ranges, done);
  }

  /** Brings `space` up to date, which may otherwise be a second old. */
  measure(done: DiskDone): void {
    this.#thread.measure(done);
  }

  /** As `AccountedDisk.preallocatedBytes`. One segment is left for the next process, which cannot continue this one's. */
  preallocatedBytes(): number {
    const hasMore = this.#preallocatedSegments().length > (this.#hasUsedPreallocated ? 1 : 0);
    // A batch must fit into one segment, and may exceed what is admitted.
    return Math.min(
      hasMore ? PREALLOCATED_BYTES : this.#log.unusedBytes - KEPT_PREALLOCATED_BYTES,
      PREALLOCATED_BYTES / 2,
    );
  }

  #preallocatedSegments(): readonly string[] {
    try {
      return preallocatedSegmentsIn(this.path);
    } catch {
      return [];
    }
  }

  availableBytesNow(): number {
    return availableBytesOf(this.path);
  }

  /** As `AccountedDisk.reclaim`. */
  reclaim(done: () => void): void {
    this.flush(() => {
      // Only a sealed segment is deleted. If this fails, the WAL continues in it.
      // The rest of a preallocated one may be all the space that there is.
      const minBytes = this.space.isDrained ? PREALLOCATED_BYTES : MIN_RECLAIMED_SEGMENT_BYTES;
      if (this.#isIdle && this.#log.durableEnd >= minBytes) this.#seal();
      this.#checkpoint();
      this.#thread.reclaim(done);
    });
  }

  close(done: DiskDone): void {
    const scratchClosed = this.scratch.close();
    this.flush(failure => {
      this.#isClosed = true;
      clearTimeout(this.#checkpointTimer);
      this.#thread.close(() => {
        this.#log.close();
        this.#walEnd.close();
        closeSync(this.#directory);
        Promise.all([this.#sync.end(), scratchClosed]).then(() => done(failure));
      });
    });
  }

  get #isIdle(): boolean {
    return this.#batch === undefined && !this.#isClosed;
  }

  get #hasMore(): boolean {
    return this.#waiting.length > 0 || this.#isLarge;
  }

  #scheduleFlush(): void {
    if (this.#isScheduled || this.#isBusy) return;
    this.#isScheduled = true;
    this.#groupCommit(this.#open.count, 0);
  }

  /**
   * Group commit: while clients are waiting, delays the flush as long as each event-loop iteration brings more changes.
   * A flush takes as long for many changes as for a few.
   */
  #groupCommit(changes: number, iterations: number): void {
    setImmediate(() => {
      const { count, byteLength } = this.#open;
      const isGathering = this.#isAwaited && count > changes && byteLength <= MAX_AWAITED_BYTES;
      if (isGathering && iterations < MAX_GROUP_COMMIT_ITERATIONS) return this.#groupCommit(count, iterations + 1);
      this.#isScheduled = false;
      if (!this.#isBusy && !this.#isClosed) this.#flush();
    });
  }

  #flush(): void {
    assert(!this.#isBusy && !this.#isClosed, 'Cannot flush: the disk is busy or closed');
    const isAwaited = this.#isAwaited;
    this.#isAwaited = false;
    if (this.#failure !== undefined) return callAll(this.#takeWaiting(), this.#failure);
    if (this.#batch === undefined) {
      if (this.#open.byteLength === 0) return callAll(this.#takeWaiting(), undefined);
      if (this.#segmentsBehind >= this.#maxSegmentsBehind || this.#bytesBehind >= MAX_BYTES_BEHIND) return;
      this.#batchCount = this.#open.count;
      this.#takenCount += this.#batchCount;
      this.#batch = this.#open.take(this.#spare);
      this.#spare = undefined;
      this.#served = this.#takeWaiting();
    }
    this.#isBusy = true;
    if (this.space.isDrained && this.#batch.byteLength > this.#log.unusedBytes) this.#usePreallocated();
    this.#write(this.#batch, isAwaited);
  }

  #write(batch: Batch, isAwaited: boolean): void {
    if (isAwaited && batch.parts.length === 0) this.#writeInline(batch);
    else void this.#writeInPool(batch);
  }

  #writeInline(batch: Batch): void {
    try {
      this.#log.append(batch);
    } catch (error) {
      return this.#flushed(failureOf(error, 'write to the log'));
    }
    this.#fsync(batch.byteLength <= MAX_AWAITED_BYTES, failure => {
      if (failure === undefined) {
        this.#log.markDurable();
        this.#walEnd.set(this.#log.segment.number, this.#log.durableEnd);
      }
      this.#flushed(failure);
    });
  }

  /** Makes no system call in the main thread that a frozen file system would block. */
  async #writeInPool(batch: Batch): Promise<void> {
    try {
      await this.#log.appendInPool(batch, bytes => {
        this.#progressBytes = bytes;
      });
    } catch (error) {
      return this.#flushed(failureOf(error, 'write to the log'));
    }
    const failure = await new Promise<DiskFailure | undefined>(resolve => this.#fsync(false, resolve));
    if (failure === undefined) {
      this.#log.markDurable();
      await this.#walEnd.setInPool(this.#log.segment.number, this.#log.durableEnd);
      if (this.#log.isFull) await this.#log.createNext();
    }
    this.#flushed(failure);
  }

  #fsync(isAwaited: boolean, done: DiskDone): void {
    this.#sync.run({ file: this.#log.file, directory: this.#log.isNew ? this.#directory : -1 }, isAwaited, done);
  }

  #flushed(failure: DiskFailure | undefined): void {
    if (failure?.kind === 'full' && this.#makeSpace()) return;
    this.#shortages = 0;
    const served = this.#served;
    this.#served = [];
    this.#isBusy = false;
    this.#progressBytes = 0;
    const error = failure ?? this.#batchIsDurable();
    if (error !== undefined) this.#failure = error;
    // These callbacks may request another flush. They run before it starts, so that it includes their changes.
    callAll(served, failure);
    if (error !== undefined) this.#fail(error);
    else if (this.#hasMore) this.#scheduleFlush();
  }

  /** Removes the fragment of a batch that did not fit, and tries the next remedy. @returns false if none is left. */
  #makeSpace(): boolean {
    try {
      this.#log.abandon();
    } catch {
      // `retry` reports it.
      return false;
    }
    const shortages = ++this.#shortages;
    if (shortages > 3) return false;
    if (shortages === 1) this.#writeFromReserve();
    // Another program has been quicker.
    else if (shortages === 2 && this.#usePreallocated()) this.#write(this.#batch!, false);
    // A checkpoint or a merge takes space before it frees more.
    else this.#thread.reclaim(failure => failure ?? this.#writeFromReserve());
    return true;
  }

  #writeFromReserve(): void {
    const batch = this.#batch!;
    try {
      if (batch.byteLength <= this.space.availableBytes) releaseReserve(this.path, batch.byteLength + SLACK_BYTES);
    } catch {
      // The write reports what is wrong.
    }
    this.#write(batch, false);
  }

  /** Continues the WAL in a preallocated segment, if one is left that takes the batch. */
  #usePreallocated(): boolean {
    const [path] =
      this.#batch!.byteLength + RECORD_HEADER_BYTES <= PREALLOCATED_BYTES ? this.#preallocatedSegments() : [];
    if (path === undefined || this.#seal(path) !== undefined) return false;
    this.#hasUsedPreallocated = true;
    return true;
  }

  /** @returns the failure that prevents further flushes, if any. */
  #batchIsDurable(): DiskFailure | undefined {
    const { block, byteLength } = this.#batch!;
    this.space.wrote(byteLength);
    if (block.length <= MAX_SPARE_BYTES) this.#spare = block;
    this.#checkpointTimer ??= setTimeout(() => this.#checkpoint(), CHECKPOINT_DELAY_MS).unref();
    this.#batch = undefined;
    this.#batchCount = 0;
    if (!this.#isDamageAcknowledged) this.#thread.acknowledgeDamage();
    this.#isDamageAcknowledged = true;
    return this.#log.isFull || this.#mustSeal ? this.#seal() : undefined;
  }

  /** Seals the current segment and begins the next one. @param preallocated as for `WalWriter.next`. */
  #seal(preallocated?: string): DiskFailure | undefined {
    const { segment, durableEnd, nextRecord } = this.#log;
    try {
      this.#log.next(preallocated);
    } catch (error) {
      return failureOf(error, 'begin a segment of the log');
    }
    this.#mustSeal = false;
    this.onSegment?.();
    this.#bytesBehind += durableEnd;
    this.#lagBytes += lagOf(durableEnd);
    this.#segmentsBehind++;
    if (!this.#isClosed) this.#sync.leavePool();
    this.#thread.follow({ segment, end: durableEnd, nextRecord, isSealed: true });
    return undefined;
  }

  /** After a failure: has the failed batch begin a segment, which no limit on the size of a file prevents. */
  #startNewSegment(): DiskFailure | undefined {
    try {
      this.#log.abandon();
    } catch (error) {
      return failureOf(error, 'write to the log');
    }
    return this.#log.durableEnd > 0 ? this.#seal() : undefined;
  }

  /** Asks the disk thread to apply the WAL up to its durable end. */
  #checkpoint(): void {
    clearTimeout(this.#checkpointTimer);
    this.#checkpointTimer = undefined;
    this.#thread.follow(this.walEnd);
  }

  #fail(failure: DiskFailure): void {
    this.#failure = failure;
    callAll(this.#takeWaiting(), failure);
  }

  /** A worker thread has exited, so no flush can succeed any more. */
  #threadExited(failure: DiskFailure): void {
    this.#isBusy = false;
    const served = this.#served;
    this.#served = [];
    this.#failure = failure;
    callAll(served, failure);
    this.#fail(failure);
  }

  #takeWaiting(): DiskDone[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#openBatch++;
    return waiting;
  }
}

/**
 * The contribution of an unapplied segment to `backlogBytes`. Bytes beyond the usual segment size count little, so that a
 * single large value causes no backpressure.
 */
function lagOf(segmentBytes: number): number {
  return Math.min(segmentBytes, SEGMENT_BYTES + Math.floor(segmentBytes / 32));
}

function callAll(all: readonly DiskDone[], failure: DiskFailure | undefined): void {
  for (const done of all) done(failure);
}
