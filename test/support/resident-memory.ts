import { readFileSync } from 'node:fs';

/** Needs Linux. */
export function peakResidentMibOf(pid: number): number {
  const [, kib] = /^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))!;
  return Math.round(Number(kib) / 1024);
}
