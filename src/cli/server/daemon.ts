import { spawn } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { Failure } from '../../io/process/failure.ts';
import type { Log } from '../../lib/ports/log.ts';

/** Set in the detached process, which must not detach again. */
export const DAEMON_VARIABLE = '_COTERIE_DAEMON';

/**
 * Runs `coterie server` with these arguments in a detached process. Resolves once that process listens.
 *
 * @param input the directives from standard input.
 * @throws Failure with the daemon's messages if it exits before.
 */
export function daemonize(args: readonly string[], input: Buffer | undefined): Promise<void> {
  const child = spawn(process.execPath, [...process.execArgv, process.argv[1]!, 'server', ...args], {
    env: { ...process.env, [DAEMON_VARIABLE]: 'yes' },
    detached: true,
    stdio: ['pipe', 'ignore', 'pipe', 'ipc'],
  });
  child.stdin!.on('error', () => {}).end(input);
  let errors = '';
  child.stderr!.setEncoding('utf8').on('data', (text: string) => {
    errors += text;
  });
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('message', () => resolve());
    child.once('close', status => {
      const lines = errors
        .trimEnd()
        .split('\n')
        .map(line => line.replace(/^coterie: /, ''));
      reject(new Failure(status === 2 ? 2 : 1, ...lines));
    });
  });
}

/** Lets the process that has called `daemonize` exit. Does nothing in any other process. */
export function releaseParent(): void {
  if (process.send === undefined) return;
  // The parent was the reader.
  process.stderr.on('error', () => {});
  process.send('listening', () => {});
}

/** Writes the process id, and removes the file at exit. As in Redis, a failure is not fatal. */
export function keepPidFile(path: string, log: Log): void {
  try {
    writeFileSync(path, `${process.pid}\n`);
    process.on('exit', () => rmSync(path, { force: true }));
  } catch (error) {
    log.warn('cannot write the pidfile', { path, reason: (error as NodeJS.ErrnoException).code ?? '' });
  }
}
