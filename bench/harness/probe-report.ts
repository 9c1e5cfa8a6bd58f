import { writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread } from 'node:worker_threads';

export const HEAP_PROBE = `--import=${new URL('heap-probe.ts', import.meta.url)}`;
export const PAUSE_PROBE = `--import=${new URL('pause-probe.ts', import.meta.url)}`;

const REPORT_PREFIX = 'probe: ';
const POLL_INTERVAL_MS = 10;

export interface HeapReport {
  /** After a full garbage collection, without compiled code. */
  readonly liveHeapBytes: number;
  readonly liveBuffers: number;
}

export interface PauseReport {
  /** The most CPU time of the main thread between two timers, since the last report. */
  readonly longestPauseMs: number;
}

/** For a probe. */
export function serveReports(report: () => object): void {
  if (isMainThread) process.on('SIGUSR2', () => writeSync(1, `${REPORT_PREFIX}${JSON.stringify(report())}\n`));
}

/**
 * Requests a report from a process that has one of the probes.
 *
 * @param lines its output so far.
 * @throws if the process has exited.
 */
export async function probe<Report>(pid: number, lines: () => readonly string[]): Promise<Report> {
  const reports = (): string[] => lines().filter(line => line.startsWith(REPORT_PREFIX));
  const { length } = reports();
  process.kill(pid, 'SIGUSR2');
  while (reports().length === length && process.kill(pid, 0)) await sleep(POLL_INTERVAL_MS);
  return JSON.parse(reports()[length]!.slice(REPORT_PREFIX.length));
}
