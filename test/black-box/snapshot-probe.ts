/** Preloaded into a node. At SIGUSR2 it writes a heap snapshot of each thread, into a folder that appears complete. */
import { mkdirSync, renameSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { writeHeapSnapshot } from 'node:v8';
import { isMainThread, type Worker } from 'node:worker_threads';

const workers = new Set<Worker>();
let count = 0;

async function writeSnapshots(): Promise<void> {
  const folder = `${process.env['HEAP_SNAPSHOTS']}/${++count}`;
  const partial = `${folder}.partial`;
  mkdirSync(partial, { recursive: true });
  writeHeapSnapshot(`${partial}/0.heapsnapshot`);
  for (const worker of workers)
    await writeFile(`${partial}/${worker.threadId}.heapsnapshot`, await worker.getHeapSnapshot());
  renameSync(partial, folder);
}

if (isMainThread) {
  process.on('worker', worker => workers.add(worker.once('exit', () => workers.delete(worker))));
  process.on('SIGUSR2', writeSnapshots);
}
