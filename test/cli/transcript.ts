import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { expect, inject, onTestFinished } from 'vitest';
import { freePortRange } from '../support/free-ports.ts';
import { readFile } from '../support/read-file.ts';

const NEXT_COMMAND = '--- next command\n';

/** The installed commands. `redis-cli` formats its replies as for a terminal, unless it runs in a pipeline. */
const PRELUDE = `
coterie() { "$NODE" "$PROGRAM" "$@"; }
coterie-server() { exec "$NODE" "$PROGRAM" server "$@"; }
redis-cli() { command redis-cli $( ((BASH_SUBSHELL > 1)) || echo --no-raw) "$@"; }
`;

interface Step {
  readonly command: string;
  readonly output: RegExp;
}

function stepsOf(page: string): Step[] {
  const transcript = [...page.matchAll(/^```console\n(.*?)^```/gms)].map(([, block]) => block).join('');
  return [...transcript.matchAll(/^\$ (.*)\n((?:[^$].*\n)*)/gm)].map(([, command, output]) => {
    const pattern = output!.split(/ ?… ?/).map(RegExp.escape).join('.*');
    return { command: command!, output: new RegExp(`^${pattern}$`) };
  });
}

/** Moves the ports 7001 to 7003 and their bus ports. Listens for HTTP on any free port. */
export async function pageOnFreePorts(path: string): Promise<string> {
  const first = await freePortRange(3);
  return readFile(path)
    .replace('$(($1 + 1000))', '0')
    .replaceAll(/\b1?700[1-3]\b/g, port => String(Number(port) - 7001 + first))
    .replace(/^name ….*/m, header => header.replaceAll(/ +/g, '…'));
}

/** Runs the `console` blocks of a page in one shell, and compares their output. `…` stands for any text. */
export async function expectTranscript(page: string, cwd: string, path = process.env['PATH']): Promise<void> {
  const steps = stepsOf(page);
  const script = PRELUDE + steps.map(({ command }) => `${command}\nprintf -- '${NEXT_COMMAND}'\n`).join('');
  const env = { PATH: path, NODE: process.execPath, PROGRAM: inject('program') };
  const shell = spawn('bash', ['-c', script], { cwd, env, detached: true });
  const closed = once(shell, 'close');
  onTestFinished(() => {
    if (shell.exitCode === null) process.kill(-shell.pid!, 'SIGKILL');
  });
  const [stdout, stderr] = await Promise.all([text(shell.stdout), text(shell.stderr), closed]);
  const outputs = stdout.split(NEXT_COMMAND);
  expect(steps.length).toBeGreaterThan(5);
  for (const [i, { command, output }] of steps.entries()) expect(outputs[i], `${command}\n${stderr}`).toMatch(output);
}
