import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { SLOW } from '../support/long.ts';
import { AS_PROCESS_ONE, canBeProcessOne, hasTini } from '../support/tools.ts';
import { DEADLINE_MS, until } from '../support/until.ts';

const MAIN = fileURLToPath(new URL('../../src/main.ts', import.meta.url));

/** Blocks the import of a module forever, and prints that it has. */
const heldUp = (module: string) => {
  const hooks = `import { writeSync } from 'node:fs';
    export const resolve = (name, context, next) => {
      if (!name.endsWith('/${module}')) return next(name, context);
      writeSync(1, 'starting');
      return new Promise(() => {});
    };`;
  const code = `setInterval(() => {}, 1e6); import { register } from 'node:module'; register(${JSON.stringify(`data:text/javascript,${encodeURIComponent(hooks)}`)});`;
  return ['--import', `data:text/javascript,${encodeURIComponent(code)}`];
};

const childrenOf = (pid: number) => readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').map(Number);

it.runIf(canBeProcessOne() && hasTini())(
  "The image's entry point exits on a signal that arrives before Node.js has installed its handlers",
  async () => {
    const dockerfile = readFileSync(new URL('../../Dockerfile', import.meta.url), 'utf8');
    const entryPoint = JSON.parse(/^ENTRYPOINT (.*)$/m.exec(dockerfile)![1]!) as string[];
    // The last word is a script that ends by executing Node.js.
    const command = [...entryPoint.slice(0, -1), process.execPath, MAIN];
    const outer = spawn('unshare', [...AS_PROCESS_ONE, ...command, 'start', '--port', '0'], { stdio: 'ignore' });
    const exited = once(outer, 'exit');
    onTestFinished(() => {
      if (outer.exitCode === null) process.kill(childrenOf(outer.pid!)[0]!, 'SIGKILL');
    });
    await until('process 1 runs', () => childrenOf(outer.pid!)[0]! > 0, DEADLINE_MS, 1);
    const [processOne] = childrenOf(outer.pid!);
    await until('Node.js is being started', () => childrenOf(processOne!)[0]! > 0, DEADLINE_MS, 1);
    process.kill(processOne!, 'SIGTERM');
    expect(await exited).toEqual([143, null]);
  },
);

describe.runIf(canBeProcessOne())('As process 1 of a container', () => {
  it.each([
    ['start, which is still being loaded', 'SIGTERM', 143, [...heldUp('program.ts'), MAIN, 'start']],
    [
      'start, which is still loading the node',
      'SIGTERM',
      0,
      [...heldUp('run-node.ts'), MAIN, 'start', '--shutdown-timeout', '1s'],
    ],
    ['simulate', 'SIGINT', 130, [MAIN, 'simulate', '--minutes', '10000', '--verbose']],
  ] as const)('%s exits on %s', SLOW, async (_, signal, status, args) => {
    const outer = spawn('unshare', [...AS_PROCESS_ONE, process.execPath, ...args], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const exited = once(outer, 'exit');
    await Promise.race([once(outer.stdout, 'data'), exited]);
    outer.stdout.resume();
    const processOne = childrenOf(outer.pid!)[0]!;
    onTestFinished(() => {
      if (outer.exitCode === null) process.kill(processOne, 'SIGKILL');
    });
    process.kill(processOne, signal);
    expect(await exited).toEqual([status, null]);
  });
});
