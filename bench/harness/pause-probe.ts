/** Preloaded into a node with `--import`. It prints a `PauseReport` on SIGUSR2. */
import { isMainThread } from 'node:worker_threads';
import { type PauseReport, serveReports } from './probe-report.ts';

const SAMPLE_INTERVAL_MS = 5;

function threadMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

let [sampledMs, longestPauseMs] = [threadMs(), 0];

if (isMainThread)
  setInterval(() => {
    const nowMs = threadMs();
    longestPauseMs = Math.max(longestPauseMs, nowMs - sampledMs);
    sampledMs = nowMs;
  }, SAMPLE_INTERVAL_MS).unref();

serveReports((): PauseReport => {
  const report = { longestPauseMs };
  longestPauseMs = 0;
  return report;
});
