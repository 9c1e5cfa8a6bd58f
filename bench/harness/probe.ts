/** Preloaded into a node with `--import`. It prints a `ProbeReport` on SIGUSR2. */
import { writeSync } from 'node:fs';
import { getHeapSpaceStatistics, queryObjects } from 'node:v8';
import { isMainThread } from 'node:worker_threads';
import { type ProbeReport, REPORT_PREFIX } from './probe-report.ts';

const SAMPLE_INTERVAL_MS = 5;

function threadMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

if (isMainThread) {
  let [sampledMs, longestPauseMs] = [threadMs(), 0];
  setInterval(() => {
    const nowMs = threadMs();
    longestPauseMs = Math.max(longestPauseMs, nowMs - sampledMs);
    sampledMs = nowMs;
  }, SAMPLE_INTERVAL_MS).unref();

  process.on('SIGUSR2', () => {
    // This collects the garbage first.
    const liveBuffers = queryObjects(Buffer, { format: 'count' });
    const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !/code|trusted/.test(space_name));
    const liveHeapBytes = spaces.reduce((bytes, space) => bytes + space.space_used_size, 0);
    writeSync(
      1,
      `${REPORT_PREFIX}${JSON.stringify({ liveHeapBytes, liveBuffers, longestPauseMs } satisfies ProbeReport)}\n`,
    );
    [sampledMs, longestPauseMs] = [threadMs(), 0];
  });
}
