/** Runs BullMQ jobs in database 4 until it gets a line. Then it prints how many of the queued jobs have never run. */
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { type Job, Queue, Worker } from 'bullmq';
import { NODES } from './sentinels.ts';

const BATCH = 10;
const PAUSE_MS = 100;
const MAX_OUTSTANDING = 1_000;
const DRAIN_MS = 90_000;
const log = (error: Error): void => console.error(error);

const connection = { ...NODES, db: 4 };
const queue = new Queue('{endless}', { connection }).on('error', log);
const outstanding = new Set<number>();
const results = { queued: 0, repeated: 0 };
const run = async ({ data }: Job<number>): Promise<void> => {
  if (!outstanding.delete(data)) results.repeated++;
};
const worker = new Worker('{endless}', run, {
  connection,
  concurrency: 4,
  lockDuration: 10_000,
  stalledInterval: 10_000,
  maxStalledCount: 100,
}).on('error', log);

let isStopping = false;
void once(process.stdin, 'data').then(() => {
  isStopping = true;
});
console.log('ready');
for (; !isStopping; await setTimeout(PAUSE_MS)) {
  if (outstanding.size >= MAX_OUTSTANDING) continue;
  const numbers = Array.from({ length: BATCH }, () => results.queued++);
  for (const number of numbers) outstanding.add(number);
  const jobs = numbers.map(data => ({ name: 'count', data, opts: { removeOnComplete: true } }));
  // After an error it is unknown whether the jobs were queued, so queue them again.
  while (!(await queue.addBulk(jobs).then(() => true, log))) await setTimeout(PAUSE_MS);
}
for (let waitedMs = 0; outstanding.size > 0 && waitedMs < DRAIN_MS; waitedMs += PAUSE_MS) await setTimeout(PAUSE_MS);
await worker.close();
await queue.obliterate({ force: true });
console.log(JSON.stringify({ ...results, lost: outstanding.size }));
process.exit();
