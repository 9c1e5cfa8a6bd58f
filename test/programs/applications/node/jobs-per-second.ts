/** Queues empty jobs with BullMQ, does them, and prints how many a second: `node jobs-per-second.ts port db jobs`. */
import { Queue, Worker } from 'bullmq';

const BATCH = 100;
const CONCURRENCY = 50;
const [port, db, count] = process.argv.slice(2).map(Number) as [number, number, number];

const connection = { host: '127.0.0.1', port, db, password: process.env['PASSWORD'] ?? '', maxRetriesPerRequest: null };
const queue = new Queue('measured', { connection });
const worker = new Worker('measured', async () => {}, { connection, concurrency: CONCURRENCY });
await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

let done = 0;
const allDone = new Promise<void>(resolve => {
  worker.on('completed', () => {
    if (++done === count) resolve();
  });
});
const startMs = performance.now();
for (let queued = 0; queued < count; queued += BATCH) {
  const size = Math.min(BATCH, count - queued);
  await queue.addBulk(
    Array.from({ length: size }, () => ({ name: 'empty', data: {}, opts: { removeOnComplete: true } })),
  );
}
await allDone;
console.log((count * 1000) / (performance.now() - startMs));
process.exit();
