import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundleProgram } from '../../scripts/bundle.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { command } from './contestant.ts';
import { ServerProcess } from './server-process.ts';

const POLL_MS = 5;

/** Starts a server that keeps its data in `directory`, and does not wait until it responds. */
export type Starter = (port: number, directory: string, ...directives: readonly string[]) => ServerProcess;

/** Bundles this checkout as the build does, with an empty compile cache. @returns the path of `coterie`. */
export async function installCoterie(): Promise<string> {
  const folder = fileURLToPath(new URL(`../../.cache/bench-${process.pid}/`, import.meta.url));
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
  process.env['XDG_CACHE_HOME'] = temporaryDirectory();
  return bundleProgram(folder);
}

/**
 * `coterie-server`, as a user starts it.
 *
 * @param limitMib the container's memory limit that the process is told. Nothing enforces it.
 */
export function coterieServer(program: string, limitMib?: number, nodeFlags: readonly string[] = []): Starter {
  const limit =
    limitMib === undefined ? [] : [`--import=data:text/javascript,process.env.COTERIE_MEMORY_LIMIT='${limitMib}mb'`];
  const args = [...nodeFlags, ...limit, join(program, '../server-main.js')];
  return (port, directory, ...more) =>
    new ServerProcess('coterie-server', port, process.execPath, [...args, ...directivesOf(port, directory), ...more]);
}

export const redisServer: Starter = (port, directory, ...more) =>
  new ServerProcess('Redis', port, 'redis-server', [...directivesOf(port, directory), ...more]);

function directivesOf(port: number, directory: string): string[] {
  return ['--port', String(port), '--bind', '127.0.0.1', '--dir', directory, '--appendonly', 'yes', '--save', ''];
}

/** Starts a server. @returns it, and the seconds until it has acknowledged a write. */
export async function timeToFirstWrite(
  start: () => ServerProcess,
): Promise<{ readonly server: ServerProcess; readonly seconds: number }> {
  const startedMs = performance.now();
  const server = start();
  await server.untilReady(async () => (await command(server, 'SET', 'bench:first', 'write')) === 'OK', {
    intervalMs: POLL_MS,
  });
  return { server, seconds: (performance.now() - startedMs) / 1000 };
}
