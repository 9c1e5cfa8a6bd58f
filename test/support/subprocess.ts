// Benchmarks and `test/black-box` run without Vitest, so this file must not import it.

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

/** How long a test waits for something that must happen. It only ends a test that hangs, also on a very busy machine. */
export const DEADLINE_MS = 180_000;

/** How much of the output an error shows. */
const TAIL_CHARACTERS = 8_000;

export interface SubprocessOptions extends Pick<SpawnOptions, 'env' | 'cwd' | 'uid' | 'gid' | 'detached'> {
  /** A file descriptor for standard output, which is then not captured. */
  readonly output?: number | undefined;
  /** Whether only the end of the output is kept, for a process that may run for hours. */
  readonly keepsOnlyTail?: boolean;
}

const running = new Set<ChildProcess>();

// Before temporary directories are removed.
process.prependListener('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** This process's environment without the user's settings of Coterie. */
export function cleanEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('COTERIE_')));
}

/** A child process with its captured output. Every server of a test or benchmark is one. */
export class Subprocess {
  readonly child: ChildProcess;
  /** Resolves when the process has exited and all its output has arrived. */
  readonly ended: Promise<{ readonly status: number | null; readonly signal: NodeJS.Signals | null }>;
  stdout = '';
  stderr = '';
  /** Both, in the order of their arrival. */
  output = '';

  constructor([file, ...args]: readonly string[], { output, keepsOnlyTail, ...options }: SubprocessOptions = {}) {
    this.child = spawn(file!, args, {
      env: cleanEnvironment(),
      ...options,
      stdio: ['ignore', output ?? 'pipe', 'pipe'],
    });
    running.add(this.child);
    const capture = (stream: 'stdout' | 'stderr', text: string): void => {
      for (const field of [stream, 'output'] as const)
        this[field] = (keepsOnlyTail ? this[field].slice(-TAIL_CHARACTERS) : this[field]) + text;
    };
    this.child.stdout?.setEncoding('utf8').on('data', text => capture('stdout', text));
    this.child.stderr!.setEncoding('utf8').on('data', text => capture('stderr', text));
    this.child.on('error', error => capture('stderr', `${error.message}\n`));
    this.ended = new Promise(resolve => {
      this.child.on('close', (status, signal) => {
        running.delete(this.child);
        resolve({ status, signal });
      });
    });
  }

  /** True until `ended` resolves. */
  get isRunning(): boolean {
    return running.has(this.child);
  }

  /** Unlike `isRunning`, this does not wait for the output, which the process's own children may keep open. */
  get hasExited(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null;
  }

  /** The end of the output. */
  get tail(): string {
    return this.output.slice(-TAIL_CHARACTERS);
  }

  /** Reports the lines of both streams from now on. */
  onLine(listener: (line: string) => void): void {
    for (const input of [this.child.stdout!, this.child.stderr!]) createInterface({ input }).on('line', listener);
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

  /** Polls a condition, for which an error counts as false. Rejects if the process exits first, or after a deadline. */
  async untilReady(
    isReady: () => Promise<boolean>,
    { deadlineMs = DEADLINE_MS, intervalMs = 100 } = {},
  ): Promise<void> {
    for (const lastMs = performance.now() + deadlineMs; this.isRunning && performance.now() < lastMs;) {
      if (await isReady().catch(() => false)) return;
      await sleep(intervalMs);
    }
    throw new Error(`${this.child.spawnargs.join(' ')} did not become ready:\n${this.tail}`);
  }

  /** Signals the process and waits until it is gone. @returns its exit status, null if a signal ended it. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    this.child.kill(signal);
    return (await this.ended).status;
  }

  async kill(): Promise<void> {
    await this.end('SIGKILL');
  }

  /** Sends SIGTERM, and SIGKILL after the timeout. */
  async stop(timeoutMs = 5_000): Promise<void> {
    const timer = setTimeout(() => this.child.kill('SIGKILL'), timeoutMs);
    await this.end('SIGTERM');
    clearTimeout(timer);
  }
}
