import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { until } from '../support/until.ts';

export const HERE = fileURLToPath(new URL('.', import.meta.url));
export const JAVA = [
  'java',
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-cp',
  'java/target/classes:java/target/dependency/*',
];

/** More acknowledgements than can be in flight when a fault begins. */
export const SOME = 50;
const LIMIT_MS = 120_000;

/** A program that writes 0, 1, 2, … through a client library, and prints each number that was acknowledged. */
export class Writer {
  readonly acknowledged: string[] = [];
  log = '';
  readonly #process: ChildProcess;

  constructor([command, ...args]: readonly string[], env: Readonly<Record<string, string>>) {
    this.#process = spawn(command!, args, { cwd: HERE, env: { ...process.env, ...env } });
    createInterface({ input: this.#process.stdout! }).on('line', line => this.acknowledged.push(line));
    this.#process.stderr!.on('data', chunk => {
      this.log += chunk;
    });
  }

  /** @returns whether more writes were acknowledged in time. */
  continues(): Promise<boolean> {
    const target = this.acknowledged.length + SOME;
    return until('more writes', () => this.acknowledged.length >= target, LIMIT_MS).then(
      () => true,
      () => false,
    );
  }

  stop(): void {
    this.#process.kill('SIGKILL');
  }
}

export function addressesOf(ports: readonly number[]): string {
  return ports.map(port => `127.0.0.1:${port}`).join();
}
