/** The disk thread, driven by `LevelThread`. It applies the WAL in order; scans and backups run concurrently. */
import { parentPort, workerData } from 'node:worker_threads';
import type { DiskFailure } from '../../ports/disk.ts';
import { failureOf } from './level-failure.ts';
import type { ThreadMessage, ThreadRequest } from './level-thread.ts';
import { LoggedStore, type LogPart } from './logged-store.ts';
import type { StoreScan } from './store-scan.ts';

/** The flow-control window of a scan, in chunks. With fewer, a pause of either thread soon stops the other. */
const CHUNKS_AHEAD = 8;

const { path } = workerData as { readonly path: string };
const port = parentPort!;
let store: LoggedStore;
/** By scan id: resumes the scan after a chunk has been consumed. */
const resume = new Map<number, () => void>();
type Task = ThreadRequest | { readonly kind: 'sweep' };
const queue: Task[] = [];
/** Whether a step of the sweep is queued, running, or waiting for its compaction. */
let isSweeping = false;
let inOrder: Promise<void> = open();

port.on('message', (request: ThreadRequest) => {
  if (request.kind === 'more') resume.get(request.id)?.();
  else enqueue(request);
});

/** All flushes wait for a new schema version, so it overtakes the backlog of the WAL, which can take a minute. */
function enqueue(request: Task): void {
  if (request.kind === 'raise-schema') queue.unshift(request);
  else queue.push(request);
  inOrder = inOrder.then(() => handle(queue.shift()!));
}

async function handle(request: Task): Promise<void> {
  if (request.kind === 'follow') await follow(request.part);
  else if (request.kind === 'sweep') await sweep();
  // If this fails, the next open reports the damage again.
  else if (request.kind === 'acknowledge-damage')
    await attempt('acknowledge the damage', async () => store.acknowledgeDamage());
  else if (request.kind === 'retry') send({ kind: 'done', id: request.id, failure: await store.retry() });
  else if (request.kind === 'raise-schema') {
    const { id, version } = request;
    const failure = await attempt(`raise the schema version of ${path}`, () => store.raiseSchema(version));
    send({ kind: 'done', id, failure });
  } else if (request.kind === 'scan') await scan(request);
  else if (request.kind === 'backup') void backup(request);
  else if (request.kind === 'close') {
    await store.close();
    send({ kind: 'done', id: request.id, failure: undefined });
  }
}

async function open(): Promise<void> {
  const opened = await LoggedStore.open(path, progress => send({ kind: 'checked', progress }));
  if (!(opened instanceof LoggedStore)) return send({ kind: 'failed', failure: opened });
  store = opened;
  send({ kind: 'opened', found: store.found, segment: store.next, schema: store.schema });
}

async function follow(part: LogPart): Promise<void> {
  const failure = await attempt(`write to ${path}`, async () => {
    if ((await store.follow(part)) && part.isSealed) send({ kind: 'followed', bytes: part.end });
  });
  if (failure !== undefined) send({ kind: 'failed', failure });
  scheduleSweep();
}

/** Each step goes to the end of the queue, so the sweep neither holds writes up nor starves. */
function scheduleSweep(): void {
  if (isSweeping || !store.needsSweep) return;
  isSweeping = true;
  enqueue({ kind: 'sweep' });
}

async function sweep(): Promise<void> {
  const failure = store.needsSweep ? await attempt(`write to ${path}`, () => store.sweep()) : undefined;
  if (failure !== undefined) send({ kind: 'failed', failure });
  // LevelDB reports a failed compaction to the next write.
  void attempt(`compact ${path}`, () => store.complete.compactSwept()).then(() => {
    isSweeping = false;
    scheduleSweep();
  });
}

/** Takes the snapshot immediately, before later parts of the WAL are applied. */
async function scan({ id, from, to }: ThreadRequest & { kind: 'scan' }): Promise<void> {
  let begun: StoreScan;
  const failure = await attempt(`read ${path}`, async () => {
    begun = await store.complete.scan(from, to);
  });
  if (failure === undefined) void sendChunks(id, begun!);
  else send({ kind: 'done', id, failure });
}

async function sendChunks(id: number, scan: StoreScan): Promise<void> {
  let ahead = 0;
  let wake: (() => void) | undefined;
  resume.set(id, () => {
    ahead--;
    wake?.();
  });
  const failure = await attempt(`read ${path}`, async () => {
    try {
      for (let chunk = await scan.next(); chunk !== undefined; chunk = await scan.next()) {
        send({ kind: 'chunk', id, chunk });
        if (++ahead < CHUNKS_AHEAD) continue;
        await new Promise<void>(resolve => {
          wake = resolve;
        });
      }
    } finally {
      await scan.close();
    }
  });
  resume.delete(id);
  send({ kind: 'done', id, failure });
}

async function backup({ id, to, ranges }: ThreadRequest & { kind: 'backup' }): Promise<void> {
  send({
    kind: 'done',
    id,
    failure: await attempt(`back ${path} up to ${to}`, () => store.complete.backup(to, ranges)),
  });
}

async function attempt(doing: string, run: () => Promise<void>): Promise<DiskFailure | undefined> {
  try {
    await run();
    return undefined;
  } catch (error) {
    return failureOf(error, doing);
  }
}

function send(message: ThreadMessage): void {
  port.postMessage(message, message.kind === 'chunk' ? [message.chunk.block.buffer] : []);
}
