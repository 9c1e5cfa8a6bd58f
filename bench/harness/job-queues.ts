import { execFile, execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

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
