/** Preloaded into a node with `--import`. It prints a `HeapReport` on SIGUSR2. */
import { getHeapSpaceStatistics, queryObjects } from 'node:v8';
import { type HeapReport, serveReports } from './probe-report.ts';

serveReports((): HeapReport => {
  // This collects the garbage first.
  const liveBuffers = queryObjects(Buffer, { format: 'count' });
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !/code|trusted/.test(space_name));
  return { liveHeapBytes: spaces.reduce((bytes, space) => bytes + space.space_used_size, 0), liveBuffers };
});
