/** Statistics of processes, from Linux's `/proc`. */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** Clock ticks per second in `/proc`: 100 on every Linux that Node.js supports. */
const TICKS_PER_SECOND = 100;
const KIB = 1024;

/** Memory of a process in bytes. */
export interface Memory {
  readonly residentBytes: number;
  /** Peak resident set size. */
  readonly peakBytes: number;
  /** The resident memory that no file backs. The kernel can reclaim the rest when a container is full. */
  readonly anonymousBytes: number;
}

/** @throws the system's error when the process has ended. */
export function memoryOf(pid: number): Memory {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return {
    residentBytes: field(status, 'VmRSS') * KIB,
    peakBytes: field(status, 'VmHWM') * KIB,
    anonymousBytes: field(status, 'RssAnon') * KIB,
  };
}

function field(status: string, name: string): number {
  const match = new RegExp(`^${name}:\\s*(\\d+) kB$`, 'm').exec(status);
  if (match === null) throw new Error(`/proc does not report ${name}`);
  return Number(match[1]);
}

/** The CPU time of all threads of a process, in seconds. */
export function cpuSeconds(pid: number | 'self'): number {
  const fields = statFields(pid);
  return (fields[11]! + fields[12]!) / TICKS_PER_SECOND;
}

/** The CPU time of a process's threads, in seconds. The threads that are neither the main one nor V8's serve the disk. */
export function threadSeconds(pid: number): Record<'main' | 'v8' | 'disk', number> {
  const seconds = { main: 0, v8: 0, disk: 0 };
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const read = (file: string) => readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8');
    // The thread of V8's profiler.
    if (read('comm').includes('ProfEvntProc')) continue;
    const kind = Number(thread) === pid ? 'main' : read('comm').includes('V8Worker') ? 'v8' : 'disk';
    seconds[kind] += Number.parseInt(read('schedstat'), 10) / 1e9;
  }
  return seconds;
}

/** The bytes that a process has caused to be written to storage. */
export function writtenBytes(pid: number): number {
  return Number(/^write_bytes: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))![1]);
}

/** The CPU time of a process's exited children, in seconds. */
export function endedChildrenSeconds(pid: number | 'self' = 'self'): number {
  const fields = statFields(pid);
  return (fields[13]! + fields[14]!) / TICKS_PER_SECOND;
}

/**
 * The fields of `/proc/PID/stat` after the command's name, which may contain any character. proc(5) numbers them from
 * 3.
 */
function statFields(pid: number | 'self'): number[] {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  return stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number);
}

/** The time that all CPUs together have spent working, in seconds. */
export function machineSeconds(): number {
  const [user, nice, system, , , irq, softirq, steal] = readFileSync('/proc/stat', 'utf8')
    .split('\n', 1)[0]!
    .trim()
    .split(/\s+/)
    .slice(1)
    .map(Number);
  return (user! + nice! + system! + irq! + softirq! + steal!) / TICKS_PER_SECOND;
}

const SAMPLE_INTERVAL_MS = 500;
/** Memory counts as stable when it varies by less than `REST_CHANGE` over this many samples. */
const REST_SAMPLES = 6;
const REST_CHANGE = 0.005;
const REST_TIMEOUT_MS = 60_000;

/** The resident bytes of a process, once they are stable or after a minute. */
export async function residentAtRest(pid: number): Promise<number> {
  const samples: number[] = [];
  const deadlineMs = performance.now() + REST_TIMEOUT_MS;
  while (performance.now() < deadlineMs) {
    await sleep(SAMPLE_INTERVAL_MS);
    samples.push(memoryOf(pid).residentBytes);
    const last = samples.slice(-REST_SAMPLES);
    const change = Math.max(...last) - Math.min(...last);
    if (last.length === REST_SAMPLES && change < REST_CHANGE * last.at(-1)!) break;
  }
  return samples.at(-1)!;
}
