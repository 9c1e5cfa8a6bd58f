import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline';

const STOP_TIMEOUT_MS = 5000;
/** Makes the kernel kill a child when its parent ends for any reason. Part of every Debian. */
const SETPRIV = '/usr/bin/setpriv';

const running = new Set<ChildProcess>();

/** No server survives this process, whether it ends normally, by an error or by a signal. */
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});
for (const [signal, status] of [
  ['SIGINT', 130],
  ['SIGTERM', 143],
  ['SIGHUP', 129],
] as const) {
  process.once(signal, () => process.exit(status));
}

/** A server under test. It listens on a port of the loopback interface. */
export class ServerProcess {
  readonly name: string;
  readonly port: number;
  /** The value of `--requirepass` among its arguments. */
  readonly password: string | undefined;
  /** The lines of its output. */
  readonly lines: string[] = [];
  readonly #child: ChildProcess;
  readonly #ended: Promise<void>;

  constructor(name: string, port: number, command: string, args: readonly string[]) {
    this.name = name;
    this.port = port;
    this.password = args.find((_, i) => args[i - 1] === '--requirepass');
    const [file, argv] = existsSync(SETPRIV)
      ? [SETPRIV, ['--pdeathsig', 'KILL', command, ...args]]
      : [command, [...args]];
    // Settings in the user's environment must not affect the benchmark.
    const env = Object.fromEntries(Object.entries(process.env).filter(([key]) => !key.startsWith('COTERIE_')));
    this.#child = spawn(file, argv, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    running.add(this.#child);
    for (const stream of [this.#child.stdout!, this.#child.stderr!]) {
      createInterface({ input: stream }).on('line', line => this.lines.push(line));
    }
    this.#ended = new Promise(resolve => {
      this.#child.on('error', () => {});
      this.#child.on('close', () => {
        running.delete(this.#child);
        resolve();
      });
    });
  }

  get pid(): number {
    const { pid } = this.#child;
    if (pid === undefined || this.hasEnded) throw new Error(`${this.name} is not running:\n${this.lines.join('\n')}`);
    return pid;
  }

  get hasEnded(): boolean {
    return !running.has(this.#child);
  }

  /** Kills the process with SIGKILL. */
  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }

  /** Stops the process, by force after the timeout. */
  async stop(timeoutMs = STOP_TIMEOUT_MS): Promise<void> {
    this.#child.kill('SIGTERM');
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), timeoutMs);
    await this.#ended;
    clearTimeout(timer);
  }
}
