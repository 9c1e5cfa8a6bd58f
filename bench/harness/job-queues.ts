import { execFile, execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { PairedLoad } from './paired.ts';

/** The queues are installed separately under this folder, not by the root `npm ci`. */
const FOLDER = fileURLToPath(new URL('../../test/programs/applications/', import.meta.url));
const TIMEOUT_MS = 300_000;

const PROGRAMS = {
  BullMQ: [process.execPath, 'node/jobs-per-second.ts'],
  asynq: ['asynq/target/asynq', 'measure'],
  Laravel: ['php', 'laravel/jobs-per-second.php'],
} as const;

export type JobQueue = keyof typeof PROGRAMS;

export function installBullmq(): void {
  const cwd = join(FOLDER, 'node');
  if (!existsSync(join(cwd, 'node_modules/bullmq'))) execFileSync('npm', ['ci'], { cwd, stdio: 'ignore' });
}

export function installAllQueues(): void {
  execFileSync(join(FOLDER, '../install.sh'), { stdio: ['ignore', 'ignore', 'inherit'] });
}

/** Runs empty jobs. @returns jobs per second, from the first enqueue to the last completion. */
export async function measureJobs(
  queue: JobQueue,
  { port, db, password = '' }: { readonly port: number; readonly db: number; readonly password?: string | undefined },
  jobs: number,
): Promise<number> {
  const [program, first] = PROGRAMS[queue];
  const options = { cwd: FOLDER, timeout: TIMEOUT_MS, env: { ...process.env, PASSWORD: password } };
  const { stdout } = await promisify(execFile)(program, [first, port, db, jobs].map(String), options);
  return Number(stdout);
}

const JOBS_AT_ONCE = 20;

/** BullMQ's producer and worker in this process. An operation is an empty job, of which the queue keeps the last 100. */
export const BULLMQ_LOAD: PairedLoad = {
  operationsPerTurn: 5 * JOBS_AT_ONCE,
  async connect({ port, password }) {
    installBullmq();
    const { Queue, Worker } = createRequire(join(FOLDER, 'node/'))('bullmq');
    const connection = { host: '127.0.0.1', port, password };
    const queue = new Queue('paired', { connection });
    const worker = new Worker('paired', async () => {}, { connection, concurrency: JOBS_AT_ONCE });
    await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
    let left = 0;
    let finished = Promise.withResolvers<void>();
    worker.on('completed', () => --left === 0 && finished.resolve());
    const add = (): Promise<unknown> => queue.add('empty', {}, { removeOnComplete: 100 });
    return {
      async run(jobs) {
        left = jobs;
        finished = Promise.withResolvers();
        for (let added = 0; added < jobs; added += JOBS_AT_ONCE)
          await Promise.all(Array.from({ length: JOBS_AT_ONCE }, add));
        await finished.promise;
      },
      close: async () => void (await Promise.all([worker.close(), queue.close()])),
    };
  },
};
