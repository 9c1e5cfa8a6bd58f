/** The disk thread, driven by `DiskThread`. It handles requests in order; scans, backups and merges go on between them. */
import { parentPort, workerData } from 'node:worker_threads';
import type { DiskFailure } from '../../lib/ports/disk.ts';
import { BlockWriter, type FilledBlock, free } from './batch-block.ts';
import { Compactor } from './compactor.ts';
import { failureOf } from './disk-failure.ts';
import type { ThreadMessage, ThreadRequest } from './disk-thread.ts';
import { LoggedStore, type LogPart } from './logged-store.ts';
import { bytesOf } from './lsm/manifest.ts';

const CHUNK_BYTES = 512 << 10;
/** The flow-control window of a scan. With less, a pause of either thread soon stops the other. */
const MAX_BYTES_AHEAD = 4 * CHUNK_BYTES;
/** Other programs use the volume too. */
const MEASURE_MS = 1_000;

const { path } = workerData as { readonly path: string };
const port = parentPort!;
const scans = new Map<number, { readonly chunks: Iterator<FilledBlock>; bytesAhead: number }>();
const spareBlocks: FilledBlock['block'][] = [];
const requests: ThreadRequest[] = [];
const closing = new AbortController();
let backups: Promise<unknown> = Promise.resolve();
let store: LoggedStore;
let compactor: Compactor;

// Some versions of Node.js would print that the SQLite of `lockStore` is experimental.
process.removeAllListeners('warning');
report(attempt(`open ${path}`, open));

function open(): void {
  store = LoggedStore.open(path, progress => send({ kind: 'checked', progress }));
  compactor = new Compactor(store, error => reportUnlessFull(failureOf(error, `compact ${path}`)));
  port.on('message', enqueue);
  const { found, next: segment, nextRecord, tree } = store;
  send({ kind: 'opened', found, segment, nextRecord, tableBytes: bytesOf(tree.version.runs), space: store.measure() });
  setInterval(sendCondition, MEASURE_MS);
}

function sendCondition(): void {
  if (closing.signal.aborted) return;
  // Without a reserve the store still works, and its next write reports what is wrong.
  attempt('keep the reserve', () => store.keepReserve());
  attempt('measure the volume', () => send({ kind: 'condition', space: store.measure(), damage: store.damage }));
}

/** One request per event-loop iteration. Node.js would dispatch messages as long as they arrive, and starve backups. */
function enqueue(request: ThreadRequest): void {
  if (requests.push(request) === 1) setImmediate(handleNext);
}

function handleNext(): void {
  handle(requests.shift()!);
  if (requests.length > 0) setImmediate(handleNext);
}

function handle(request: ThreadRequest): void {
  // No file may change once the lock is released.
  if (closing.signal.aborted) return;
  switch (request.kind) {
    case 'follow':
      return follow(request.part);
    case 'acknowledge-damage':
      // If this fails, the next open reports the damage again.
      return void attempt('acknowledge the damage', () => store.acknowledgeDamage());
    case 'retry':
      return finish(request.id, attempt(`write to ${path}`, checkpoint));
    case 'measure':
      return finish(request.id, undefined);
    case 'reclaim':
      return compactor.reclaim(() => finish(request.id, undefined));
    case 'end-rewrite':
      return finish(
        request.id,
        attempt(`repair ${path}`, () => store.endRewrite(request.damage, request.ranges)),
      );
    case 'scan':
      scans.set(request.id, { chunks: chunksOf(request.from, request.to), bytesAhead: 0 });
      return sendChunks(request.id, 0);
    case 'more':
      recycle(request.consumed);
      return sendChunks(request.id, request.consumed.length);
    case 'backup':
      backups = Promise.all([backups, backup(request)]).then(() => {});
      return;
    case 'link':
      return finish(
        request.id,
        attempt(`link the tables of ${path}`, () => store.linkSnapshot(request.to)),
      );
    case 'close':
      return void close(request.id);
  }
}

function follow(part: LogPart): void {
  let isNearlyFull = true;
  const failure = attempt(`write to ${path}`, () => {
    store.follow(part);
    isNearlyFull = store.isNearlyFull;
    if (part.isSealed && !store.isCheckpointDue) return;
    if (part.isSealed) compactor.keepPace();
    checkpoint();
  });
  reportUnlessFull(failure);
  sendCondition();
  if (part.isSealed) send({ kind: 'followed', bytes: part.end, isNearlyFull });
}

function checkpoint(): void {
  store.checkpoint();
  compactor.wake();
}

function* chunksOf(from: Uint8Array, to: Uint8Array): Generator<FilledBlock> {
  const snapshot = store.snapshot([[from, to]]);
  const chunk = new BlockWriter(CHUNK_BYTES);
  try {
    for (const entry of snapshot.entries(from, to)) {
      if (chunk.length > 0 && chunk.length + entry.byteLength > CHUNK_BYTES) yield chunk.take(spareBlocks.pop());
      chunk.addEntry(entry);
    }
    if (chunk.length > 0) yield chunk.take();
  } finally {
    snapshot.close();
  }
}

function recycle({ block }: FilledBlock): void {
  if (scans.size > 0 && block.length === CHUNK_BYTES) spareBlocks.push(block);
  else free(block);
}

function sendChunks(id: number, consumedBytes: number): void {
  const scan = scans.get(id);
  if (scan === undefined) return;
  let isDone = false;
  const failure = attempt(`read ${path}`, () => {
    for (scan.bytesAhead -= consumedBytes; scan.bytesAhead < MAX_BYTES_AHEAD; ) {
      const { done = false, value: chunk } = scan.chunks.next();
      isDone = done;
      if (isDone) return;
      scan.bytesAhead += chunk.length;
      send({ kind: 'chunk', id, chunk });
    }
  });
  if (!isDone && failure === undefined) return;
  scans.delete(id);
  finish(id, failure);
}

function backup({ id, to, ranges }: ThreadRequest & { kind: 'backup' }): Promise<void> {
  return store.backup(to, ranges, closing.signal).then(
    () => finish(id, undefined),
    error => finish(id, failureOf(error, `back ${path} up to ${to}`)),
  );
}

async function close(id: number): Promise<void> {
  compactor.stop();
  closing.abort();
  await backups;
  store.close();
  finish(id, undefined);
}

function attempt(doing: string, run: () => void): DiskFailure | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    return failureOf(error, doing);
  }
}

function report(failure: DiskFailure | undefined): void {
  if (failure !== undefined) send({ kind: 'failed', failure });
}

/** The WAL must go on without checkpoints and merges, because only deletions make space for them. */
function reportUnlessFull(failure: DiskFailure | undefined): void {
  if (failure?.kind !== 'full') report(failure);
}

function finish(id: number, failure: DiskFailure | undefined): void {
  sendCondition();
  send({ kind: 'done', id, failure });
}

function send(message: ThreadMessage): void {
  port.postMessage(message, message.kind === 'chunk' ? [message.chunk.block.buffer] : []);
}
