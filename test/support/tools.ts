import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** The path of an executable on the `PATH`; undefined if there is none. */
export function findExecutable(name: string): string | undefined {
  const folders = process.env['PATH']!.split(delimiter);
  return folders.map(folder => join(folder, name)).find(path => existsSync(path));
}

export const CHROMIUM = findExecutable('chromium');

export function hasTini(): boolean {
  return findExecutable('tini') !== undefined;
}

/** Options of `unshare` that run a command as process 1 of a process namespace, as a container does. */
export const AS_PROCESS_ONE = [...(process.getuid?.() === 0 ? [] : ['--map-root-user']), '--pid', '--fork'];

export function canBeProcessOne(): boolean {
  return spawnSync('unshare', [...AS_PROCESS_ONE, 'true']).status === 0;
}
