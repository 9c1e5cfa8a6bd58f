import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { join } from 'node:path';
import type { Suite } from './suites.ts';

/**
 * Runs the suites in turn, also after a failure, and writes a line for each. The line starts when its suite does.
 *
 * @param logFolder gets the output of each suite.
 * @returns whether no suite has failed.
 */
export async function runSuites(
  suites: readonly Suite[],
  logFolder: string,
  write: (text: string) => void,
): Promise<boolean> {
  mkdirSync(logFolder, { recursive: true });
  const width = Math.max(...suites.map(({ name }) => name.length));
  let hasFailed = false;
  for (const { name, command, env, missing } of suites) {
    write(`${name.padEnd(width)}  `);
    const tools = missing();
    if (tools.length > 0) {
      write(`skipped: needs ${tools.join(', ')}\n`);
      continue;
    }
    const logFile = join(logFolder, `${name}.log`);
    const startMs = performance.now();
    const hasPassed = await succeeds(command, env, logFile);
    const seconds = Math.round((performance.now() - startMs) / 1_000);
    write(hasPassed ? `passed in ${seconds} s\n` : `failed in ${seconds} s: see ${logFile}\n`);
    hasFailed ||= !hasPassed;
  }
  return !hasFailed;
}

async function succeeds([executable, ...args]: Suite['command'], env: Suite['env'], logFile: string): Promise<boolean> {
  const log = openSync(logFile, 'w');
  try {
    const [status] = await once(
      spawn(executable, args, { env: { ...process.env, ...env }, stdio: ['ignore', log, log] }),
      'exit',
    );
    return status === 0;
  } finally {
    closeSync(log);
  }
}
