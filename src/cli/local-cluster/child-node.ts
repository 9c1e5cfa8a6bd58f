import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { NODE_ENVIRONMENT, NODE_FLAGS } from '../../io/process/process-tuning.ts';
import type { Shell } from '../../io/process/shell.ts';
import type { BusAddress } from '../../lib/ports/outbox.ts';
import { type ChildMessage, COUNT_READY } from '../parent-channel.ts';
import { END_WITH_PARENT } from '../start.ts';

/** How a child process exited. */
export interface Exit {
  readonly status: number | null;
  readonly signal: NodeJS.Signals | null;
}

const COUNT_TIMEOUT_MS = 5_000;

/** A node of `coterie cluster`, run as a child process. Its output is prefixed with its name. */
export class ChildNode {
  readonly name: string;
  readonly client: BusAddress;
  /** The flags of `coterie start` for this node. */
  readonly flags: readonly string[];
  /** The address of the node's console, once it is listening. */
  http: BusAddress | undefined;
  readonly #env: NodeJS.ProcessEnv;
  readonly #shell: Shell;
  #process: ChildProcess | undefined;
  #running = false;
  #isListening = false;
  /** The `countReady` in flight. */
  #count: PromiseWithResolvers<number> | undefined;

  constructor(name: string, client: BusAddress, flags: readonly string[], env: NodeJS.ProcessEnv, shell: Shell) {
    this.name = name;
    this.client = client;
    this.flags = flags;
    this.#env = env;
    this.#shell = shell;
  }

  /**
   * Starts the process. `listening` resolves when the node is listening or has exited, and `exited` when it has
   * exited and all its output is printed.
   */
  start(): { readonly listening: Promise<void>; readonly exited: Promise<Exit> } {
    const entry = process.argv[1]!;
    // The child also stops when the IPC channel closes, which happens however this process exits.
    const args = [...NODE_FLAGS, ...process.execArgv, entry, 'start', ...this.flags, `--${END_WITH_PARENT}`];
    const child = spawn(process.execPath, args, {
      env: { ...NODE_ENVIRONMENT, ...this.#env },
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    this.#process = child;
    this.#running = true;
    for (const stream of [child.stdout!, child.stderr!]) {
      createInterface({ input: stream, crlfDelay: Number.POSITIVE_INFINITY }).on('line', line => {
        this.#shell.out(`${this.name} | ${line}\n`);
      });
    }
    const exited = new Promise<Exit>(resolve => {
      const end = (exit: Exit) => {
        this.#running = false;
        this.#resolveCount(0);
        resolve(exit);
      };
      child.on('error', () => end({ status: null, signal: null }));
      child.on('close', (status, signal) => end({ status, signal }));
    });
    const listening = new Promise<void>(resolve => {
      child.on('message', (message: ChildMessage) => {
        if ('readyNodes' in message) return this.#resolveCount(message.readyNodes);
        this.http = message.http;
        this.#isListening = true;
        resolve();
      });
      exited.then(() => resolve());
    });
    return { listening, exited };
  }

  /** How many nodes this node sees as ready; 0 if it is not listening yet or does not respond in time. */
  countReady(): Promise<number> {
    if (!this.#running || !this.#isListening) return Promise.resolve(0);
    if (this.#count === undefined) {
      this.#count = Promise.withResolvers();
      this.#process!.send(COUNT_READY, () => {});
    }
    return Promise.race([this.#count.promise, sleep(COUNT_TIMEOUT_MS, 0, { ref: false })]);
  }

  #resolveCount(readyNodes: number): void {
    this.#count?.resolve(readyNodes);
    this.#count = undefined;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  get running(): boolean {
    return this.#running;
  }

  signal(signal: NodeJS.Signals): void {
    if (this.#running) this.#process?.kill(signal);
  }
}
