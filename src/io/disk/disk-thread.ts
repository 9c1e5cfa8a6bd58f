import { Worker } from 'node:worker_threads';
import { poison } from '../../lib/poison.ts';
import type { DiskDone, DiskFailure, DiskReader, KeyRange, ReadProgress } from '../../lib/ports/disk.ts';
import { BlockReader, type FilledBlock } from './batch-block.ts';
import { failureOf } from './disk-failure.ts';
import type { StoreCondition } from './logged-store.ts';
import type { OnProgress } from './lsm/lsm-tree.ts';
import type { SpaceReport } from './space/store-space.ts';
import type { LogPart } from './wal/unapplied-log.ts';
import type { Segment } from './wal/wal-segment.ts';

/** A request to the disk thread. */
export type ThreadRequest =
  | { readonly kind: 'follow'; readonly part: LogPart }
  | { readonly kind: 'acknowledge-damage' }
  | { readonly kind: 'scan'; readonly id: number; readonly from: Uint8Array; readonly to: Uint8Array }
  | { readonly kind: 'more'; readonly id: number; readonly consumed: FilledBlock }
  | {
      readonly kind: 'backup';
      readonly id: number;
      readonly to: string;
      readonly ranges: readonly KeyRange[] | undefined;
    }
  | { readonly kind: 'link'; readonly id: number; readonly to: string }
  | { readonly kind: 'retry'; readonly id: number }
  | { readonly kind: 'reclaim'; readonly id: number }
  | { readonly kind: 'measure'; readonly id: number }
  | {
      readonly kind: 'end-rewrite';
      readonly id: number;
      readonly damage: string | undefined;
      readonly ranges: readonly KeyRange[];
    }
  | { readonly kind: 'close'; readonly id: number };

/** The damage found at open, and the segment in which the WAL continues. */
export interface OpenedStore {
  readonly kind: 'opened';
  readonly found: StoreCondition;
  readonly segment: Segment;
  readonly nextRecord: number;
  readonly tableBytes: number;
  readonly space: SpaceReport;
}

/** A message from the disk thread. */
export type ThreadMessage =
  | { readonly kind: 'checked'; readonly progress: ReadProgress }
  | OpenedStore
  | { readonly kind: 'followed'; readonly bytes: number; readonly isNearlyFull: boolean }
  | { readonly kind: 'condition'; readonly space: SpaceReport; readonly damage: string | undefined }
  | { readonly kind: 'failed'; readonly failure: DiskFailure }
  | { readonly kind: 'chunk'; readonly id: number; readonly chunk: FilledBlock }
  | { readonly kind: 'done'; readonly id: number; readonly failure: DiskFailure | undefined };

export interface DiskThreadHost {
  /** The thread has handled another sealed segment. */
  followed(bytes: number, isNearlyFull: boolean): void;
  /** Called every second, after each `follow`, and before each callback. */
  measured(space: SpaceReport, damage: string | undefined): void;
  /** A checkpoint or a compaction has failed, for another reason than space. */
  failed(failure: DiskFailure): void;
  /** The thread has exited and handles no more requests. */
  exited(failure: DiskFailure): void;
}

/** Uses this module's extension: `.ts` in the sources, `.js` when built. */
const WORKER = new URL(`./disk-worker${import.meta.url.slice(-3)}`, import.meta.url);

/** The main thread's handle to the disk thread, which owns the `LoggedStore`. */
export class DiskThread {
  readonly opened: OpenedStore;
  readonly #worker: Worker;
  #host: DiskThreadHost | undefined;
  #exitFailure: DiskFailure | undefined;
  readonly #callbacks = new Map<number, DiskDone>();
  readonly #readers = new Map<number, DiskReader>();
  #nextId = 0;
  #scannedBytes = 0;
  /** Undelivered scan chunks, and the completions queued after them. */
  readonly #undelivered: (() => void)[] = [];

  private constructor(worker: Worker, opened: OpenedStore) {
    this.#worker = worker;
    this.opened = opened;
    worker.on('message', (message: ThreadMessage) => this.#receive(message));
    worker.on('error', error => this.#end({ ...failureOf(error, "run the disk's thread"), kind: 'io' }));
    worker.on('exit', () => this.#end({ kind: 'io', message: 'Cannot reach the disk: its thread has ended' }));
  }

  /** Opens the store in the directory `path`, or creates it. */
  static open(path: string, onChecked?: OnProgress): Promise<DiskThread | DiskFailure> {
    return new Promise(resolve => {
      const worker = new Worker(WORKER, { workerData: { path } });
      const fail = (error: unknown) => resolve(failureOf(error, `open ${path}`));
      worker.once('error', fail);
      worker.on('message', function whileOpening(message: ThreadMessage) {
        if (message.kind === 'checked') return onChecked?.(message.progress);
        worker.off('error', fail).off('message', whileOpening);
        if (message.kind === 'opened') resolve(new DiskThread(worker, message));
        else if (message.kind === 'failed') worker.terminate().then(() => resolve(message.failure));
      });
    });
  }

  /** Call this once, before anything else. */
  serve(host: DiskThreadHost): void {
    this.#host = host;
  }

  get loadProgress(): ReadProgress {
    return { readBytes: Math.min(this.#scannedBytes, this.opened.tableBytes), totalBytes: this.opened.tableBytes };
  }

  follow(part: LogPart): void {
    this.#send({ kind: 'follow', part });
  }

  /** Marks the damage found at open as handled, so that it is not reported again. */
  acknowledgeDamage(): void {
    this.#send({ kind: 'acknowledge-damage' });
  }

  /** Applies the WAL as far as already requested. */
  retry(done: DiskDone): void {
    this.#send({ kind: 'retry', id: this.#register(done) });
  }

  /** Calls back after the next `measured`. */
  measure(done: DiskDone): void {
    this.#send({ kind: 'measure', id: this.#register(done) });
  }

  /** As `Compactor.reclaim`. */
  reclaim(done: DiskDone): void {
    this.#send({ kind: 'reclaim', id: this.#register(done) });
  }

  endRewrite(damage: string | undefined, ranges: readonly KeyRange[], done: DiskDone): void {
    this.#send({ kind: 'end-rewrite', id: this.#register(done), damage, ranges });
  }

  /** Scans the store, including everything passed to `follow` so far. */
  scan(from: Uint8Array, to: Uint8Array, reader: DiskReader): void {
    const id = this.#register(failure => {
      this.#readers.delete(id);
      reader.end(failure);
    });
    this.#readers.set(id, reader);
    this.#send({ kind: 'scan', id, from, to });
  }

  backup(to: string, done: DiskDone, ranges?: readonly KeyRange[]): void {
    this.#send({ kind: 'backup', id: this.#register(done), to, ranges });
  }

  linkSnapshot(to: string, done: DiskDone): void {
    this.#send({ kind: 'link', id: this.#register(done), to });
  }

  close(done: () => void): void {
    const id = this.#register(() => {
      this.#host = undefined;
      this.#end({ kind: 'io', message: 'Cannot use the disk: it is closed' });
      this.#worker.terminate().then(done);
    });
    this.#send({ kind: 'close', id });
  }

  #receive(message: ThreadMessage): void {
    if (message.kind === 'followed') this.#host?.followed(message.bytes, message.isNearlyFull);
    else if (message.kind === 'condition') this.#host?.measured(message.space, message.damage);
    else if (message.kind === 'failed') this.#host?.failed(message.failure);
    else if (message.kind === 'chunk') this.#deliver(() => this.#read(message.id, message.chunk));
    else if (message.kind === 'done') {
      const done = (): void => {
        const callback = this.#callbacks.get(message.id);
        this.#callbacks.delete(message.id);
        callback?.(message.failure);
      };
      // A scan's completion must follow its last chunk.
      if (this.#undelivered.length > 0) this.#deliver(done);
      else done();
    }
  }

  /**
   * Delivers one chunk per event-loop iteration. Otherwise Node.js would keep dispatching messages as long as they
   * arrive.
   */
  #deliver(deliver: () => void): void {
    this.#undelivered.push(deliver);
    if (this.#undelivered.length === 1) setImmediate(() => this.#deliverNext());
  }

  #deliverNext(): void {
    this.#undelivered[0]!();
    this.#undelivered.shift();
    if (this.#undelivered.length > 0) setImmediate(() => this.#deliverNext());
  }

  #read(id: number, chunk: FilledBlock): void {
    const reader = this.#readers.get(id);
    // The disk has been closed.
    if (reader === undefined) return;
    this.#scannedBytes += chunk.length;
    const found = new BlockReader(chunk);
    while (found.next()) {
      if (found.operation === 'damaged') reader.damaged(found.key);
      else reader.entry(found);
      poison(found.bytes, found.keyAt, found.end);
    }
    // The block is used again. As garbage, each 64 MiB would cause a full collection.
    this.#send({ kind: 'more', id, consumed: chunk });
  }

  #end(failure: DiskFailure): void {
    if (this.#exitFailure !== undefined) return;
    this.#exitFailure = failure;
    const callbacks = [...this.#callbacks.values()];
    this.#callbacks.clear();
    for (const done of callbacks) done(failure);
    this.#host?.exited(failure);
  }

  #register(done: DiskDone): number {
    this.#callbacks.set(this.#nextId, done);
    return this.#nextId++;
  }

  #send(request: ThreadRequest): void {
    if (this.#exitFailure === undefined) {
      this.#worker.postMessage(request, request.kind === 'more' ? [request.consumed.block.buffer] : []);
      return;
    }
    if (!('id' in request)) return;
    const done = this.#callbacks.get(request.id);
    this.#callbacks.delete(request.id);
    if (done !== undefined) setImmediate(done, this.#exitFailure);
  }
}
