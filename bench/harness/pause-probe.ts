/**
 * Preloaded into a node, to log its pauses as lines of `<Unix ms> <ms>` in the file `PAUSE_LOG`. A pause is the CPU time
 * of the main thread between two turns of the event loop, so other processes on the machine hardly lengthen it.
 */
import { appendFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

const MIN_LOGGED_MS = 10;

let lastMs: number | undefined;

function probe(): void {
  const { user, system } = process.threadCpuUsage();
  const nowMs = (user + system) / 1000;
  const pauseMs = nowMs - (lastMs ?? nowMs);
  lastMs = nowMs;
  if (pauseMs >= MIN_LOGGED_MS) appendFileSync(process.env['PAUSE_LOG']!, `${Date.now()} ${pauseMs}\n`);
}

if (isMainThread) setInterval(probe, 5).unref();
