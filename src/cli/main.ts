import { once } from 'node:events';
import { enableCompileCache } from 'node:module';
import { join } from 'node:path';
import { POISON_VARIABLE } from '../config/environment.ts';
import { restartTuned } from '../io/process/process-tuning.ts';
import { poisonReleasedBuffers } from '../lib/poison.ts';

const args = process.argv.slice(2);
if (args[0] === 'start' || args[0] === 'server') restartTuned();

// The compile cache shortens every start after the first run. It is in the user's own directory, not the system's
// temporary directory, because other users could write there and cached code is executed.
const { XDG_CACHE_HOME, HOME } = process.env;
const cacheHome = XDG_CACHE_HOME || (HOME && join(HOME, '.cache'));
if (cacheHome) {
  const cache = join(cacheHome, 'coterie');
  enableCompileCache(cache);
  // Worker threads read this variable.
  process.env['NODE_COMPILE_CACHE'] ??= cache;
}

if (process.env[POISON_VARIABLE]) poisonReleasedBuffers();

// A simulation blocks its thread, so only a signal's default action can stop it. PID 1 has no default actions, so it
// runs the simulation in a child, which dies with it.
const status = process.pid === 1 && args[0] === 'simulate' ? await runInChild() : await run();
// A failed start may leave threads behind, which would keep the process alive.
process.exit(status);

async function run(): Promise<number> {
  const { runProgram } = await import('./program.ts');
  // The reader of a pipe may close it early, as `head` does, and `tee` on Ctrl-C. That is not an error.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  return runProgram(args, {
    env: process.env,
    out: text => process.stdout.write(text),
    get isOutputClosed() {
      return !process.stdout.writable;
    },
    err: text => process.stderr.write(text),
  });
}

/** Runs this command again in a child process. @returns its exit status. */
async function runInChild(): Promise<number> {
  const { spawn } = await import('node:child_process');
  const child = spawn(process.execPath, [...process.execArgv, ...process.argv.slice(1)], { stdio: 'inherit' });
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}
