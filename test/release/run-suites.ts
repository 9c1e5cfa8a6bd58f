import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { join } from 'node:path';
import type { Suite } from './suites.ts';

/**
 * Runs the lanes concurrently, and the suites of each in turn, also after a failure. Writes a line when a suite ends.
 *
 * @param logFolder gets the output of each suite.
 * @returns whether no suite has failed.
 */
export async function runSuites(
  lanes: readonly (readonly Suite[])[],
  logFolder: string,
  write: (text: string) => void,
): Promise<boolean> {
  mkdirSync(logFolder, { recursive: true });
  const width = Math.max(...lanes.flat().map(({ name }) => name.length));
  let hasFailed = false;
  const run = async ({ name, command, env, missing }: Suite): Promise<string> => {
    const tools = missing();
    if (tools.length > 0) return `skipped: needs ${tools.join(', ')}`;
    const logFile = join(logFolder, `${name}.log`);
    const startMs = performance.now();
    const hasPassed = await succeeds(command, env, logFile);
    const seconds = Math.round((performance.now() - startMs) / 1_000);
    hasFailed ||= !hasPassed;
    return hasPassed ? `passed in ${seconds} s` : `failed in ${seconds} s: see ${logFile}`;
  };
  await Promise.all(
    lanes.map(async lane => {
      for (const suite of lane) write(`${suite.name.padEnd(width)}  ${await run(suite)}\n`);
    }),
  );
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
