/** Adds BullMQ jobs faster than its worker runs them. The first half ends when the store has refused many with `OOM`. */
import { createInterface } from 'node:readline/promises';
import { setTimeout } from 'node:timers/promises';
import { type Job, Queue, Worker } from 'bullmq';
import { NODES } from './sentinels.ts';

const BATCH = 10;
const JOB_MS = 20;
const PAYLOAD = 'x'.repeat(20_000);
const MANY = 50;
const log = (error: Error): void => console.error(error.message);

const accepted: number[] = [];
const refused: number[] = [];
const done = new Set<number>();
let numbers = 0;

const queue = new Queue('full', { connection: NODES }).on('error', log);
const run = async ({ data }: Job<{ number: number; payload: string }>): Promise<void> => {
  await setTimeout(JOB_MS);
  if (data.payload === PAYLOAD) done.add(data.number);
};
// Shorter than the defaults of 30 s and 15 s. A full store also refuses to extend locks, so a job may stall repeatedly.
const recovery = { lockDuration: 5_000, stalledInterval: 5_000, runRetryDelay: 500, maxStalledCount: 100 };
new Worker('full', run, { connection: NODES, concurrency: 2, ...recovery }).on('error', log);

async function add(): Promise<void> {
  const number = numbers++;
  try {
    await queue.add('job', { number, payload: PAYLOAD }, { jobId: `job-${number}`, removeOnComplete: true });
    accepted.push(number);
  } catch (error) {
    if (String(error).includes('OOM')) refused.push(number);
    else log(error as Error);
    await setTimeout(JOB_MS);
  }
}

async function addUntil(isEnough: () => boolean): Promise<void> {
  while (!isEnough()) await Promise.all(Array.from({ length: BATCH }, add));
}

const input = createInterface(process.stdin);
await queue.waitUntilReady();
console.log('ready');
await input.question('');
await addUntil(() => refused.length >= MANY);
console.log('half');
let goal = Number.POSITIVE_INFINITY;
void input.question('').then(() => {
  goal = accepted.length + MANY;
});
await addUntil(() => accepted.length >= goal);
while ((await queue.getJobCountByTypes('waiting', 'active', 'delayed')) > 0) await setTimeout(10 * JOB_MS);
const lost = accepted.filter(number => !done.has(number));
console.log(
  JSON.stringify({ accepted: accepted.length, refused: refused.length, lost, failed: await queue.getFailedCount() }),
);
process.exit();
