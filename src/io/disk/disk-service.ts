import { free } from '../../lib/own-bytes.ts';
import type { DiskFailure } from '../../lib/ports/disk.ts';
import { BlockWriter, type FilledBlock } from './batch-block.ts';
import { Compactor } from './compactor.ts';
import { failureOf } from './disk-failure.ts';
import type { ThreadMessage, ThreadRequest } from './disk-thread.ts';
import { LoggedStore } from './logged-store.ts';
import { bytesOf } from './lsm/manifest.ts';
import type { LogPart } from './wal/unapplied-log.ts';

const CHUNK_BYTES = 512 << 10;
/** The flow-control window of a scan. With less, a pause of either thread soon stops the other. */
const MAX_BYTES_AHEAD = 4 * CHUNK_BYTES;
/** Other programs use the volume too. */
const MEASURE_MS = 1_000;

/** The disk thread's end of its channel to `DiskThread`. */
export interface ServicePort {
  on(event: 'message', listener: (request: ThreadRequest) => void): void;
  postMessage(message: ThreadMessage, transferred: ArrayBuffer[]): void;
}

/** What the disk thread does. It handles requests in order; scans, backups and merges go on between them. */
export class DiskService {
  readonly #path: string;
  readonly #port: ServicePort;
  readonly #store: LoggedStore;
  readonly #compactor: Compactor;
  readonly #scans = new Map<number, { readonly chunks: Iterator<FilledBlock>; bytesAhead: number }>();
  readonly #spareBlocks: FilledBlock['block'][] = [];
  readonly #requests: ThreadRequest[] = [];
  readonly #closing = new AbortController();
  #backups: Promise<unknown> = Promise.resolve();

  /** Opens the store, and sends `opened` or `failed`. */
  static start(path: string, port: ServicePort): void {
    const failure = attempt(`open ${path}`, () => new DiskService(path, port));
    if (failure !== undefined) port.postMessage({ kind: 'failed', failure }, []);
  }

  private constructor(path: string, port: ServicePort) {
    this.#path = path;
    this.#port = port;
    const store = LoggedStore.open(path, progress => this.#send({ kind: 'checked', progress }));
    this.#store = store;
    this.#compactor = new Compactor(store, error => this.#reportUnlessFull(failureOf(error, `compact ${path}`)));
    port.on('message', request => this.#enqueue(request));
    const { found, next: segment, nextRecord, tree } = store;
    const tableBytes = bytesOf(tree.version.runs);
    this.#send({ kind: 'opened', found, segment, nextRecord, tableBytes, space: store.measure() });
    setInterval(() => this.#sendCondition(), MEASURE_MS);
  }

  #sendCondition(): void {
    if (this.#closing.signal.aborted) return;
    const store = this.#store;
    // Without a reserve the store still works, and its next write reports what is wrong.
    attempt('keep the reserve', () => store.keepReserve());
    attempt('measure the volume', () =>
      this.#send({ kind: 'condition', space: store.measure(), damage: store.damage }),
    );
  }

  /** One request per event-loop iteration. Node.js would dispatch messages as long as they arrive, and starve backups. */
  #enqueue(request: ThreadRequest): void {
    if (this.#requests.push(request) === 1) setImmediate(() => this.#handleNext());
  }

  #handleNext(): void {
    this.#handle(this.#requests.shift()!);
    if (this.#requests.length > 0) setImmediate(() => this.#handleNext());
  }

  #handle(request: ThreadRequest): void {
    // No file may change once the lock is released.
    if (this.#closing.signal.aborted) return;
    const [path, store] = [this.#path, this.#store];
    switch (request.kind) {
      case 'follow':
        return this.#follow(request.part);
      case 'acknowledge-damage':
        // If this fails, the next open reports the damage again.
        return void attempt('acknowledge the damage', () => store.acknowledgeDamage());
      case 'retry':
        return this.#answer(request.id, `write to ${path}`, () => this.#checkpoint());
      case 'measure':
        return this.#finish(request.id, undefined);
      case 'reclaim':
        return this.#compactor.reclaim(() => this.#finish(request.id, undefined));
      case 'end-rewrite':
        return this.#answer(request.id, `repair ${path}`, () => store.endRewrite(request.damage, request.ranges));
      case 'scan':
        this.#scans.set(request.id, { chunks: this.#chunksOf(request.from, request.to), bytesAhead: 0 });
        return this.#sendChunks(request.id, 0);
      case 'more':
        this.#recycle(request.consumed);
        return this.#sendChunks(request.id, request.consumed.length);
      case 'backup':
        this.#backups = Promise.all([this.#backups, this.#backup(request)]).then(() => {});
        return;
      case 'link':
        return this.#answer(request.id, `link the tables of ${path}`, () => store.linkSnapshot(request.to));
      case 'close':
        return void this.#close(request.id);
    }
  }

  #follow(part: LogPart): void {
    const store = this.#store;
    let isNearlyFull = true;
    const failure = attempt(`write to ${this.#path}`, () => {
      store.follow(part);
      isNearlyFull = store.isNearlyFull;
      if (part.isSealed && !store.isCheckpointDue) return;
      if (part.isSealed) this.#compactor.keepPace();
      this.#checkpoint();
    });
    this.#reportUnlessFull(failure);
    this.#sendCondition();
    if (part.isSealed) this.#send({ kind: 'followed', bytes: part.end, isNearlyFull });
  }

  #checkpoint(): void {
    this.#store.checkpoint();
    this.#compactor.wake();
  }

  *#chunksOf(from: Uint8Array, to: Uint8Array): Generator<FilledBlock> {
    const snapshot = this.#store.snapshot([[from, to]]);
    const chunk = new BlockWriter(CHUNK_BYTES);
    try {
      for (const entry of snapshot.entries(from, to)) {
        if (chunk.length > 0 && chunk.length + entry.byteLength > CHUNK_BYTES)
          yield chunk.take(this.#spareBlocks.pop());
        chunk.addEntry(entry);
      }
      if (chunk.length > 0) yield chunk.take();
    } finally {
      snapshot.close();
    }
  }

  #recycle({ block }: FilledBlock): void {
    if (this.#scans.size > 0 && block.length === CHUNK_BYTES) this.#spareBlocks.push(block);
    else free(block);
  }

  #sendChunks(id: number, consumedBytes: number): void {
    const scan = this.#scans.get(id);
    if (scan === undefined) return;
    let isDone = false;
    const failure = attempt(`read ${this.#path}`, () => {
      for (scan.bytesAhead -= consumedBytes; scan.bytesAhead < MAX_BYTES_AHEAD;) {
        const { done = false, value: chunk } = scan.chunks.next();
        isDone = done;
        if (isDone) return;
        scan.bytesAhead += chunk.length;
        this.#send({ kind: 'chunk', id, chunk });
      }
    });
    if (!isDone && failure === undefined) return;
    this.#scans.delete(id);
    this.#finish(id, failure);
  }

  #backup({ id, to, ranges }: ThreadRequest & { kind: 'backup' }): Promise<void> {
    return this.#store.backup(to, ranges, this.#closing.signal).then(
      () => this.#finish(id, undefined),
      error => this.#finish(id, failureOf(error, `back ${this.#path} up to ${to}`)),
    );
  }

  async #close(id: number): Promise<void> {
    // The next open deletes a table that this leaves.
    attempt('stop the compaction', () => this.#compactor.stop());
    this.#closing.abort();
    await this.#backups;
    this.#store.close();
    this.#finish(id, undefined);
  }

  /** The WAL must go on without checkpoints and merges, because only deletions make space for them. */
  #reportUnlessFull(failure: DiskFailure | undefined): void {
    if (failure !== undefined && failure.kind !== 'full') this.#send({ kind: 'failed', failure });
  }

  #answer(id: number, doing: string, run: () => void): void {
    this.#finish(id, attempt(doing, run));
  }

  #finish(id: number, failure: DiskFailure | undefined): void {
    this.#sendCondition();
    this.#send({ kind: 'done', id, failure });
  }

  #send(message: ThreadMessage): void {
    this.#port.postMessage(message, message.kind === 'chunk' ? [message.chunk.block.buffer] : []);
  }
}

function attempt(doing: string, run: () => void): DiskFailure | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    return failureOf(error, doing);
  }
}
