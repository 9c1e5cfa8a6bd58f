import { chmodSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFailed, onTestFinished } from 'vitest';
import { Subprocess, type SubprocessOptions } from '../support/subprocess.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { DEADLINE_MS } from '../support/until.ts';

/** Where `install.sh` puts what Debian does not have. */
export const INSTALLED = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'coterie');

/** The options of `expect.poll` for what an application does in the background. */
export const EVENTUALLY = { timeout: DEADLINE_MS, interval: 500 } as const;

/** Creates a directory with these files, which lasts until the end of the test. Any user may write to it. */
export function directoryWith(files: (directory: string) => Readonly<Record<string, string>> = () => ({})): string {
  const directory = temporaryDirectory();
  chmodSync(directory, 0o777);
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  for (const [name, text] of Object.entries(files(directory))) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
  return directory;
}

interface ServiceOptions extends Pick<SubprocessOptions, 'env' | 'cwd' | 'uid' | 'gid'> {
  isReady(): Promise<boolean>;
}

/** Starts a server, waits until it is ready, and kills it with its children at the end of the test. */
export async function startService(
  command: readonly string[],
  { isReady, env, ...options }: ServiceOptions,
): Promise<void> {
  const PATH = `${process.env['PATH']}:/usr/sbin`;
  // It inherits no other variable, such as a proxy or credentials.
  const service = new Subprocess(command, { ...options, env: { PATH, ...env }, detached: true, keepsOnlyTail: true });
  onTestFailed(() => console.error(`The last output of ${command[0]}:\n${service.tail}`));
  onTestFinished(async () => {
    if (service.hasExited) return;
    process.kill(-service.child.pid!, 'SIGKILL');
    await service.ended;
  });
  await service.untilReady(isReady, { deadlineMs: 2 * DEADLINE_MS, intervalMs: 250 });
}
