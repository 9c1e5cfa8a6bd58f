import { type ChildProcess, spawn } from 'node:child_process';
import { createServer } from 'node:net';
import { inject } from 'vitest';
import { runProgram } from '../../src/cli/program.ts';
import { POISON_VARIABLE } from '../../src/config/environment.ts';
import { DEADLINE_MS } from '../support/until.ts';

interface ProcessOptions {
  /** Another executable than the one under test, such as an earlier release. */
  readonly program?: string | undefined;
  /** The open-file limit, if lower than this process's. */
  readonly openFiles?: number | undefined;
  /** A file descriptor for standard output, instead of `stdout`. */
  readonly output?: number | undefined;
}

/** The CLI under test in a child process, with its captured output. */
export class CoterieProcess {
  readonly child: ChildProcess;
  readonly ended: Promise<{ readonly status: number | null; readonly signal: NodeJS.Signals | null }>;
  stdout = '';
  stderr = '';
  /** Both, in the order of their arrival. */
  output = '';
  #isRunning = true;

  constructor(
    args: readonly string[],
    env: Readonly<Record<string, string>> = {},
    { program = inject('program'), openFiles, output }: ProcessOptions = {},
  ) {
    const inherited = Object.entries(process.env).filter(
      ([name]) => !name.startsWith('COTERIE_') || name === POISON_VARIABLE,
    );
    const command = [process.execPath, program, ...args];
    if (openFiles !== undefined) command.unshift('sh', '-c', `ulimit -n ${openFiles} && exec "$0" "$@"`);
    this.child = spawn(command[0]!, command.slice(1), {
      env: { ...Object.fromEntries(inherited), ...env },
      stdio: ['ignore', output ?? 'pipe', 'pipe'],
    });
    this.child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
      this.output += text;
    });
    this.child.stderr!.setEncoding('utf8').on('data', (text: string) => {
      this.stderr += text;
      this.output += text;
    });
    this.ended = new Promise(resolve => {
      this.child.on('close', (status, signal) => {
        this.#isRunning = false;
        resolve({ status, signal });
      });
    });
  }

  /** True until the process has exited and all its output has arrived. */
  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Signals the process and waits until it is gone. @returns its exit status, null if a signal ended it. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    this.child.kill(signal);
    return (await this.ended).status;
  }

  /** Resolves when standard output matches; rejects if the process exits first, or after a deadline. */
  printed(pattern: RegExp, deadlineMs = DEADLINE_MS): Promise<RegExpExecArray> {
    return new Promise((resolve, reject) => {
      const deadline = setTimeout(() => fail('in time'), deadlineMs);
      const look = () => {
        const match = pattern.exec(this.stdout);
        if (match === null) return;
        clearTimeout(deadline);
        this.child.stdout!.off('data', look);
        resolve(match);
      };
      const fail = (when: string) => {
        clearTimeout(deadline);
        reject(new Error(`${pattern} was not printed ${when}:\n${this.stdout}\n${this.stderr}`));
      };
      this.child.stdout!.on('data', look);
      this.child.once('close', () => {
        look();
        fail('before the end');
      });
      look();
    });
  }
}

/** Runs a subcommand to completion in this process. For usage errors and queries, which finish quickly. */
export async function coterie(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<{ readonly status: number; readonly stdout: string; readonly stderr: string }> {
  let [stdout, stderr] = ['', ''];
  const out = (text: string) => {
    stdout += text;
  };
  const err = (text: string) => {
    stderr += text;
  };
  const status = await runProgram(args, { env, out, err });
  return { status, stdout, stderr };
}

/** True while nothing listens there. */
export function isFree(port: number): Promise<boolean> {
  return new Promise(resolve => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ host: '127.0.0.1', port }, () => server.close(() => resolve(true)));
  });
}

/**
 * The first of `count` ports in a row that are free, as are the bus ports 10,000 above them. The search starts where
 * those are below the kernel's ephemeral range, from which any outgoing connection may take one.
 */
export async function freePortRange(count: number): Promise<number> {
  for (let first = 16_000 + (process.pid % 670) * 10; first < 55_000; first += count) {
    const ports = Array.from({ length: count }, (_, index) => first + index);
    const free = await Promise.all(ports.flatMap(port => [isFree(port), isFree(port + 10_000)]));
    if (free.every(Boolean)) return first;
  }
  throw new Error('no free ports in a row');
}
