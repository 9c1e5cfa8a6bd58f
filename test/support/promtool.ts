import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from './temporary-directory.ts';

/** `scripts/install-test-tools.sh` installs it. */
export const hasPromtool = spawnSync('promtool', ['--version']).status === 0;

/** Runs Prometheus's own checker. @returns its findings; empty if there are none. */
export function promtool(args: readonly string[], input = ''): string {
  const { status, stdout, stderr } = spawnSync('promtool', args, { input, encoding: 'utf8' });
  return status === 0 ? '' : `status ${status}: ${stdout}${stderr}`;
}

/** The same with one more argument: a file with this content. */
export function promtoolOn(args: readonly string[], content: object): string {
  const folder = temporaryDirectory();
  try {
    const file = join(folder, 'input.yml');
    writeFileSync(file, JSON.stringify(content));
    return promtool([...args, file]);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
