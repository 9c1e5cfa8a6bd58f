import { fdatasync, fdatasyncSync, fsync, fsyncSync } from 'node:fs';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import type { DiskDone, DiskFailure } from '../../lib/ports/disk.ts';
import { failureOf } from './disk-failure.ts';

/** The file to fsync, and its directory if the file is new (-1 otherwise). */
export interface FilesToSync {
  readonly file: number;
  readonly directory: number;
}

export interface SyncResult {
  readonly failure: DiskFailure | undefined;
  readonly tookMs: number;
}

/** The main thread calls fsync itself until several calls in a row are slow, or one stalls. A busy CPU delays some. */
const SLOW_MS = 2;
const MAX_SLOW_CALLS = 4;
const STALLED_MS = 20;
const WORKER = new URL(`./file-sync-worker${import.meta.url.slice(-3)}`, import.meta.url);

const [syncFileInPool, syncDirectoryInPool] = [promisify(fdatasync), promisify(fsync)];

/** Calls fsync in the calling thread. */
export function syncFiles({ file, directory }: FilesToSync): SyncResult {
  const startedMs = performance.now();
  let failure: DiskFailure | undefined;
  try {
    fdatasyncSync(file);
    if (directory !== -1) fsyncSync(directory);
  } catch (error) {
    failure = failureOf(error, 'make the log durable');
  }
  return { failure, tookMs: performance.now() - startedMs };
}

/** Calls fsync in libuv's thread pool. The time includes the wait for the event loop. */
async function syncFilesInPool({ file, directory }: FilesToSync): Promise<SyncResult> {
  const startedMs = performance.now();
  let failure: DiskFailure | undefined;
  try {
    await syncFileInPool(file);
    if (directory !== -1) await syncDirectoryInPool(directory);
  } catch (error) {
    failure = failureOf(error, 'make the log durable');
  }
  return { failure, tookMs: performance.now() - startedMs };
}

/**
 * Fsyncs files, one at a time. While the disk is fast and clients are waiting, the main thread does it, as in Redis: a
 * round trip to another thread would add a third to the flush latency (decision 0019). Otherwise another thread does
 * it, so that a slow disk does not block the node: one of libuv's pool at first, and a worker after `leavePool`.
 */
export class FileSync {
  readonly #gone: (failure: DiskFailure) => void;
  readonly #syncInline: typeof syncFiles;
  #worker: Worker | undefined;
  #isWorkerReady = false;
  #slowCalls = 0;
  #done: DiskDone = () => {};

  /**
   * @param gone called if the worker thread fails; no further fsync is possible.
   * @param syncInline the fsync function of the main thread.
   */
  constructor(gone: (failure: DiskFailure) => void, syncInline = syncFiles) {
    this.#gone = gone;
    this.#syncInline = syncInline;
  }

  /**
   * Starts the worker, whose fsyncs wait for no other work. A node that
   * has written little does without the worker's memory and startup time. The pool serves until the worker has loaded:
   * that takes a hundred times as long as a fast fsync, and on a busy machine would look like a hung disk.
   */
  leavePool(): void {
    if (this.#worker !== undefined) return;
    this.#worker = new Worker(WORKER);
    this.#worker.on('message', (message: SyncResult | 'ready') => {
      if (message === 'ready') this.#isWorkerReady = true;
      else this.#finish(message);
    });
    this.#worker.on('error', error => this.#gone({ ...failureOf(error, "run the log's thread"), kind: 'io' }));
  }

  /**
   * @param isAwaited whether clients are waiting for the flush.
   * @param done called synchronously if the main thread does the fsync, later otherwise.
   */
  run(files: FilesToSync, isAwaited: boolean, done: DiskDone): void {
    this.#done = done;
    if (isAwaited && this.#slowCalls < MAX_SLOW_CALLS) return this.#finish(this.#syncInline(files));
    if (this.#isWorkerReady) this.#worker!.postMessage(files);
    else syncFilesInPool(files).then(result => this.#finish(result));
  }

  #finish({ failure, tookMs }: SyncResult): void {
    this.#slowCalls = tookMs < SLOW_MS ? 0 : this.#slowCalls + (tookMs < STALLED_MS ? 1 : MAX_SLOW_CALLS);
    this.#done(failure);
  }

  async end(): Promise<void> {
    this.#done = () => {};
    await this.#worker?.terminate();
  }
}
