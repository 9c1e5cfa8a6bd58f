import { setTimeout as sleep } from 'node:timers/promises';

export const PROBE_FLAG = `--import=${new URL('probe.ts', import.meta.url)}`;
export const REPORT_PREFIX = 'probe: ';

const POLL_INTERVAL_MS = 10;

export interface ProbeReport {
  /** After a full garbage collection, without compiled code. */
  readonly liveHeapBytes: number;
  readonly liveBuffers: number;
  /** The most CPU time of the main thread between two timers, since the last report. */
  readonly longestPauseMs: number;
}

/**
 * Requests a report from a process that has `PROBE_FLAG`.
 *
 * @param lines its output so far.
 * @throws if the process has exited.
 */
export async function probe(pid: number, lines: () => readonly string[]): Promise<ProbeReport> {
  const reports = (): string[] => lines().filter(line => line.startsWith(REPORT_PREFIX));
  const { length } = reports();
  process.kill(pid, 'SIGUSR2');
  while (reports().length === length && process.kill(pid, 0)) await sleep(POLL_INTERVAL_MS);
  return JSON.parse(reports()[length]!.slice(REPORT_PREFIX.length));
}
