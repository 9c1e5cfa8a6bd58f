import { setTimeout as sleep } from 'node:timers/promises';
import { command } from '../harness/contestant.ts';
import { writtenBytes } from '../harness/proc.ts';
import type { ServerProcess } from '../harness/server-process.ts';

/** With these directives both servers write every change to disk, and neither takes a snapshot. */
export const ON_DISK = ['--save', '86400 1', '--auto-aof-rewrite-percentage', '0'];
export const IN_MEMORY = ['--appendonly', 'no'];

export const POLL_INTERVAL_MS = 200;
export const TIMEOUT_MS = 30 * 60_000;
const REST_INTERVAL_MS = 3_000;
/** A server that writes less in that interval has finished its compactions. */
const MAX_BYTES_AT_REST = 1 << 20;

export async function infoOf(server: ServerProcess, field: string): Promise<number> {
  return Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(String(await command(server, 'INFO')))![1]);
}

/** @returns the seconds until the server's first reply, which may be `LOADING`. @throws if it has another number of keys. */
export async function untilLoaded(server: ServerProcess, keys: unknown = 0): Promise<number> {
  const startMs = performance.now();
  for (let repliedMs: number | undefined; server.isRunning; await sleep(POLL_INTERVAL_MS)) {
    const reply = await command(server, 'DBSIZE').catch((error: Error) => error);
    if (!(reply instanceof Error) || reply.message.startsWith('LOADING')) repliedMs ??= performance.now();
    if (reply === keys) return (repliedMs! - startMs) / 1000;
    if (!(reply instanceof Error)) throw new Error(`${server.name} has ${reply} keys instead of ${keys}`);
  }
  throw new Error(`${server.name} has exited:\n${server.tail}`);
}

export async function untilDiskRests({ pid }: ServerProcess): Promise<void> {
  for (let before = Number.NEGATIVE_INFINITY; writtenBytes(pid) - before > MAX_BYTES_AT_REST;) {
    before = writtenBytes(pid);
    await sleep(REST_INTERVAL_MS);
  }
}

/** Polls a condition, for which an error counts as false. @throws if one of the servers has exited. */
export async function until(
  condition: string,
  servers: readonly ServerProcess[],
  holds: () => Promise<boolean>,
): Promise<void> {
  for (
    const deadlineMs = performance.now() + TIMEOUT_MS;
    !(await holds().catch(() => false));
    await sleep(POLL_INTERVAL_MS)
  )
    if (performance.now() > deadlineMs || servers.some(server => !server.isRunning))
      throw new Error(`Gave up waiting until ${condition}`);
}
