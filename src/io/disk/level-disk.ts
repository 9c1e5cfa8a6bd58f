import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import type {
  Disk,
  DiskDone,
  DiskFailure,
  DiskReader,
  KeyRange,
  ReadProgress,
  StagedChanges,
} from '../../ports/disk.ts';
import { SPLIT_BATCHES_SCHEMA } from '../../store/disk-tables.ts';
import { type Batch, BatchWriter } from './batch-writer.ts';
import { FileSync } from './file-sync.ts';
import { failureOf } from './level-failure.ts';
import { LevelThread } from './level-thread.ts';
import type { LogPart } from './logged-store.ts';
import { ScratchDirectory } from './scratch-directory.ts';
import { SealedSegments } from './sealed-segments.ts';
import type { OnChecked } from './store-check.ts';
import { MAX_RECORD_BYTES, SEGMENT_BYTES, WalWriter } from './wal-writer.ts';

/** A block that grew beyond this for one large batch is not reused. */
const MAX_SPARE_BYTES = 4 << 20;
/** The open batch is flushed automatically at this size: writing a larger one at once would block the main thread. */
const EARLY_BYTES = 1 << 20;
/**
 * A larger batch takes longer than an event-loop iteration to flush, so the main thread neither waits for it nor delays
 * it for more changes.
 */
const MAX_AWAITED_BYTES = 128 << 10;
/**
 * Flushes pause while LevelDB lags this far behind the WAL: 128 MiB, or 1 GiB if large values fill the segments. On a
 * busy machine LevelDB takes many seconds for such a segment.
 */
const MAX_SEGMENTS_BEHIND = 32;
const MAX_BYTES_BEHIND = 1 << 30;
/** A group commit waits at most this many event-loop iterations for more changes. */
const MAX_GROUP_COMMIT_ITERATIONS = 10;
/** LevelDB gets a range deletion this long after the last one at the latest, so that an idle disk frees the space too. */
const DELETION_DELAY_MS = 3_000;

/**
 * The real disk: a WAL written by the main thread, and a LevelDB that applies it in a worker thread (`LoggedStore`). A
 * change costs the main thread one memory copy; a flush is one write to the WAL and one `fdatasync` (`FileSync`).
 * Flushes requested in the same event-loop iteration, or during another flush, are merged (group commit). See decision
 * 0019 for reasons and figures.
 */
export class LevelDisk implements Disk {
  readonly #level: LevelThread;
  readonly #log: WalWriter;
  readonly #sync: FileSync;
  readonly #sealed = new SealedSegments(
    part => this.#handOver(part),
    () => this.#segmentsBehind === 0,
  );
  readonly #directory: number;
  readonly #open = new BatchWriter();
  /** The batch that is being flushed, or whose flush has failed. */
  #batch: Batch | undefined;
  #batchCount = 0;
  /** Bytes of a large batch that are already on disk. */
  #progressBytes = 0;
  #openBatch = 0;
  /** The store's current and required schema versions. */
  #schema: number;
  #neededSchema = 0;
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
  /** `#bytesBehind`, weighted by `lagOf`. */
  #lagBytes = 0;
  /** The offset in the current segment up to which LevelDB has been asked to apply it. */
  #followedEnd = 0;
  /** Runs while the current segment has a range deletion that LevelDB has not got. */
  #deletionTimer: NodeJS.Timeout | undefined;
  /** Whether the damage found at open is resolved: there was none, or a batch has been flushed since. */
  #isDamageAcknowledged: boolean;
  readonly lost: string | undefined;
  readonly torn: string | undefined;
  readonly isCopy: boolean;
  readonly scratch: ScratchDirectory;

  /** @throws the system error */
  private constructor(path: string, level: LevelThread) {
    const { found, segment, schema } = level.opened;
    this.#schema = schema;
    this.lost = found.lost;
    this.torn = found.torn;
    this.isCopy = found.isCopy;
    this.#isDamageAcknowledged = found.lost === undefined && found.torn === undefined;
    this.#level = level;
    this.#log = new WalWriter(path, segment);
    this.#directory = openSync(path, 'r');
    this.#sync = new FileSync(failure => this.#threadExited(failure));
    this.scratch = new ScratchDirectory(join(path, 'scratch'));
    level.serve({
      followed: bytes => {
        this.#bytesBehind -= bytes;
        this.#lagBytes -= lagOf(bytes);
        this.#segmentsBehind--;
        if (this.#hasMore) this.#scheduleFlush();
      },
      failed: failure => this.#fail(failure),
      exited: failure => this.#threadExited(failure),
    });
  }

  /** Opens the store in the directory `path`, or creates it. */
  static async open(path: string, onChecked?: OnChecked): Promise<LevelDisk | DiskFailure> {
    const level = await LevelThread.open(path, onChecked);
    if (!(level instanceof LevelThread)) return level;
    try {
      return new LevelDisk(path, level);
    } catch (error) {
      await new Promise<void>(resolve => level.close(resolve));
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
    return this.pendingBytes - this.#progressBytes + this.#lagBytes;
  }

  get pendingChanges(): number {
    return this.#open.count + this.#batchCount;
  }

  get loadProgress(): ReadProgress {
    return this.#level.loadProgress;
  }

  get openBatch(): number {
    return this.#openBatch;
  }

  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    this.#open.put(key, value, tail);
    this.#flushIfLarge();
  }

  delete(key: Uint8Array): void {
    this.#open.delete(key);
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    this.#open.deleteRange(from, to);
  }

  stage(): StagedChanges {
    const staged = new BatchWriter();
    const commit = (): void => {
      this.#open.moveFrom(staged);
      this.#flushIfLarge();
    };
    return Object.assign(staged, { commit });
  }

  #flushIfLarge(): void {
    if (this.#open.byteLength >= EARLY_BYTES) this.#scheduleFlush();
  }

  requireSchema(version: number): void {
    this.#neededSchema = Math.max(this.#neededSchema, version);
  }

  flush(done: DiskDone, isAwaited = false): void {
    this.#waiting.push(done);
    if (isAwaited) this.#isAwaited = true;
    this.#scheduleFlush();
  }

  retry(done: DiskDone): void {
    // If a flush or another retry is in progress, wait for its outcome.
    if (this.#failure === undefined || this.#isBusy) return this.flush(done);
    this.#isBusy = true;
    this.#sealed.handOverAll();
    this.#level.retry(failure => {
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
    this.#follow();
    this.#level.scan(from, to, reader);
  }

  backup(to: string, done: DiskDone, ranges?: readonly KeyRange[]): void {
    this.#follow();
    this.#level.backup(to, done, ranges);
  }

  close(done: DiskDone): void {
    const scratchClosed = this.scratch.close();
    this.flush(failure => {
      this.#isClosed = true;
      this.#sealed.stop();
      clearTimeout(this.#deletionTimer);
      this.#level.close(() => {
        this.#log.close();
        closeSync(this.#directory);
        Promise.all([this.#sync.end(), scratchClosed]).then(() => done(failure));
      });
    });
  }

  get #hasMore(): boolean {
    return this.#waiting.length > 0 || this.#open.byteLength >= EARLY_BYTES;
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
    const isAwaited = this.#isAwaited;
    this.#isAwaited = false;
    if (this.#failure !== undefined) return callAll(this.#takeWaiting(), this.#failure);
    if (this.#batch === undefined) {
      if (this.#open.byteLength === 0) return callAll(this.#takeWaiting(), undefined);
      if (this.#segmentsBehind >= MAX_SEGMENTS_BEHIND || this.#bytesBehind >= MAX_BYTES_BEHIND) return;
      this.#batchCount = this.#open.count;
      this.#batch = this.#open.take(this.#spare);
      this.#spare = undefined;
      if (this.#batch.byteLength > MAX_RECORD_BYTES) this.requireSchema(SPLIT_BATCHES_SCHEMA);
      this.#served = this.#takeWaiting();
    }
    this.#isBusy = true;
    if (this.#neededSchema > this.#schema) this.#raiseSchema(this.#batch);
    else this.#write(this.#batch, isAwaited);
  }

  /** The store must reject older versions before the batch reaches the WAL. This happens once in a store's lifetime. */
  #raiseSchema(batch: Batch): void {
    const version = this.#neededSchema;
    this.#level.raiseSchema(version, failure => {
      // An earlier LevelDB failure takes precedence.
      if (failure !== undefined) return this.#flushed(this.#failure ?? failure);
      this.#schema = version;
      this.#write(batch, false);
    });
  }

  #write(batch: Batch, isAwaited: boolean): void {
    if (batch.parts.length > 0) return void this.#appendLarge(batch);
    const failure = this.#append(batch);
    if (failure !== undefined) this.#flushed(failure);
    else this.#fsync(isAwaited && batch.byteLength <= MAX_AWAITED_BYTES);
  }

  async #appendLarge(batch: Batch): Promise<void> {
    try {
      await this.#log.appendLarge(batch, bytes => {
        this.#progressBytes = bytes;
      });
    } catch (error) {
      return this.#flushed(failureOf(error, 'write to the log'));
    }
    this.#fsync(false);
  }

  #fsync(isAwaited: boolean): void {
    const files = { file: this.#log.file, directory: this.#log.isNew ? this.#directory : -1 };
    this.#sync.run(files, isAwaited, error => this.#flushed(error));
  }

  #append(batch: Batch): DiskFailure | undefined {
    try {
      this.#log.append(batch);
      return undefined;
    } catch (error) {
      return failureOf(error, 'write to the log');
    }
  }

  #flushed(failure: DiskFailure | undefined): void {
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

  /** @returns the failure that prevents further flushes, if any. */
  #batchIsDurable(): DiskFailure | undefined {
    const { block, byteLength, deletedRanges } = this.#batch!;
    if (block.length <= MAX_SPARE_BYTES) this.#spare = block;
    this.#sealed.written(byteLength, deletedRanges);
    if (deletedRanges.length > 0) this.#followSoon();
    this.#batch = undefined;
    this.#batchCount = 0;
    this.#log.markDurable();
    if (!this.#isDamageAcknowledged) this.#level.acknowledgeDamage();
    this.#isDamageAcknowledged = true;
    return this.#log.isFull ? this.#seal() : undefined;
  }

  /** Seals the current segment for LevelDB and begins the next one. */
  #seal(): DiskFailure | undefined {
    const { segment, durableEnd } = this.#log;
    try {
      this.#log.next();
    } catch (error) {
      return failureOf(error, 'begin a segment of the log');
    }
    this.#followedEnd = 0;
    clearTimeout(this.#deletionTimer);
    this.#sealed.add({ segment, end: durableEnd, isSealed: true });
    return undefined;
  }

  #handOver(part: LogPart): void {
    this.#bytesBehind += part.end;
    this.#lagBytes += lagOf(part.end);
    this.#segmentsBehind++;
    if (!this.#isClosed) this.#sync.leavePool();
    this.#level.follow(part);
  }

  /** After a failure, once LevelDB has applied all durable records: starts a new segment for the failed batch. */
  #startNewSegment(): DiskFailure | undefined {
    this.#bytesBehind = 0;
    this.#segmentsBehind = 0;
    this.#lagBytes = 0;
    try {
      this.#log.abandon();
    } catch (error) {
      return failureOf(error, 'write to the log');
    }
    return this.#seal();
  }

  /** Asks LevelDB to apply the WAL up to its durable end. */
  #follow(): void {
    this.#sealed.handOverAll();
    const { segment, durableEnd } = this.#log;
    if (durableEnd > this.#followedEnd) this.#level.follow({ segment, end: durableEnd, isSealed: false });
    this.#followedEnd = durableEnd;
  }

  #followSoon(): void {
    clearTimeout(this.#deletionTimer);
    this.#deletionTimer = setTimeout(() => {
      // The first write to LevelDB would slow down the rest of a node's startup.
      if (this.#level.isScanning || this.failure !== undefined) this.#followSoon();
      else this.#follow();
    }, DELETION_DELAY_MS).unref();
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
 * The contribution of an unapplied segment to `backlogBytes`. Bytes beyond the usual segment size count little: one 150
 * MiB value causes no backpressure, but three do.
 */
function lagOf(segmentBytes: number): number {
  return Math.min(segmentBytes, SEGMENT_BYTES + Math.floor(segmentBytes / 32));
}

function callAll(all: readonly DiskDone[], failure: DiskFailure | undefined): void {
  for (const done of all) done(failure);
}
