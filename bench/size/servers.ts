import { command } from '../harness/contestant.ts';
import type { ServerProcess } from '../harness/server-process.ts';

/** With these directives both servers write every change to disk, and neither takes a snapshot. */
export const ON_DISK = ['--save', '86400 1', '--auto-aof-rewrite-percentage', '0'];
export const IN_MEMORY = ['--appendonly', 'no'];

export async function infoOf(server: ServerProcess, field: string): Promise<number> {
  return Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(String(await command(server, 'INFO')))![1]);
}
