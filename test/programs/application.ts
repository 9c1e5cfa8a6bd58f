import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const DEFAULT_LIMIT_MS = 1_200_000;
/** How long a process may take to exit after the signal. */
const STOP_MS = 10_000;

/**
 * An application as its documentation shows it. Its processes find the store through `SENTINELS`, a list of
 * `host:port`, or connect directly to `OTHER_NODES`. They may listen on `PORT`.
 *
 * The main one prints `ready` when all others work, and waits for a line. It prints `half` when it has done half of its
 * work, such as queueing jobs for later, and waits again. At the end it prints all results as JSON.
 */
export interface Application {
  /** Below `applications/`. */
  readonly folder: string;
  /** A command with its arguments. */
  readonly main: readonly string[];
  /** Companion processes: queue workers, a dashboard. */
  readonly workers?: readonly (readonly string[])[];
  /** Whether the first half queues jobs that are due 3 s later. */
  readonly delaysJobs?: true;
  /** How long its processes may run, or 0 for no limit. */
  readonly limitMs?: number;
}

/** Where applications find the store, as `host:port`. */
export interface Addresses {
  readonly sentinels: readonly string[];
  /** The two nodes that are not the master. */
  readonly otherNodes?: readonly string[];
}

/** All processes of an application. */
export class RunningApplication {
  readonly #main: ChildProcess;
  readonly #workers: readonly ChildProcess[];
  readonly #lines: AsyncIterator<string>;
  #log = '';

  constructor(application: Application, { sentinels, otherNodes = [] }: Addresses, port: number) {
    const { folder, main, workers = [], limitMs = DEFAULT_LIMIT_MS } = application;
    const cwd = fileURLToPath(new URL(`applications/${folder}`, import.meta.url));
    const env = { ...process.env, SENTINELS: sentinels.join(), OTHER_NODES: otherNodes.join(), PORT: String(port) };
    const start = (command: readonly string[]): ChildProcess => {
      // Dozens of processes that start at once would starve the nodes, and cause an election that interrupts jobs.
      const child = spawn('nice', ['-n', '10', ...command], { cwd, env, timeout: limitMs });
      child.stderr.on('data', chunk => this.#addToLog(chunk));
      child.on('error', error => this.#addToLog(error));
      return child;
    };
    this.#workers = workers.map(start);
    for (const { stdout } of this.#workers) stdout!.on('data', chunk => this.#addToLog(chunk));
    this.#main = start(main);
    this.#lines = createInterface({ input: this.#main.stdout! })[Symbol.asyncIterator]();
  }

  /** The output of its processes, except the main one's results. */
  get log(): string {
    return this.#log;
  }

  async untilReady(): Promise<void> {
    await this.#nextLine();
  }

  async doHalf(): Promise<void> {
    this.#main.stdin!.write('\n');
    await this.#nextLine();
  }

  /** Does the other half. @returns all results. */
  async finish(): Promise<unknown> {
    this.#main.stdin!.write('\n');
    const line = await this.#nextLine();
    try {
      return JSON.parse(line);
    } catch {
      throw new Error(`not JSON: ${line}\n${this.#log}`);
    }
  }

  async stop(): Promise<void> {
    await Promise.all([this.#main, ...this.#workers].map(end));
  }

  async #nextLine(): Promise<string> {
    const { value, done } = await this.#lines.next();
    if (done) throw new Error(`it has ended:\n${this.#log}`);
    return value;
  }

  #addToLog(text: unknown): void {
    this.#log += text;
  }
}

async function end(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGTERM');
  const timer = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
  await exited;
  clearTimeout(timer);
}
