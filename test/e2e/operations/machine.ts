import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Reply, type Request, sendRequests } from '../../../src/cli/resp-client.ts';
import { DEADLINE_MS } from '../../support/until.ts';

/** A machine that runs `coterie server` from its own `redis.conf`. */
export class Machine {
  readonly name: string;
  readonly port: number;
  readonly busPort: number;
  readonly dir: string;
  /** Of the last process. */
  output = '';
  readonly #program: string;
  readonly #conf: string;
  #process: ChildProcess | undefined;

  constructor(program: string, root: string, name: string, [port, busPort]: readonly number[]) {
    this.name = name;
    this.port = port!;
    this.busPort = busPort!;
    this.dir = join(root, name);
    this.#program = program;
    this.#conf = join(root, `${name}.conf`);
    mkdirSync(this.dir);
    writeFileSync(this.#conf, `bind 127.0.0.1\nport ${port}\ndir ${this.dir}\n`);
  }

  get dump(): string {
    return join(this.dir, 'dump.rdb');
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** Replaces the lines of `redis.conf` that match by one at its end. */
  edit(old: RegExp, line: string): void {
    const kept = readFileSync(this.#conf, 'utf8')
      .split('\n')
      .filter(each => each !== '' && !old.test(each));
    writeFileSync(this.#conf, `${[...kept, line].join('\n')}\n`);
  }

  /** @param seeds none for a single server. */
  start(seeds: readonly Machine[], flags: readonly string[] = []): void {
    const peers = seeds.length === 0 ? [] : ['--join', seeds.map(({ busPort }) => `127.0.0.1:${busPort}`).join()];
    const own = ['--name', this.name, '--bus-port', String(this.busPort), '--request-timeout', '1s'];
    const child = spawn(process.execPath, [this.#program, 'server', this.#conf, ...own, ...peers, ...flags], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.output = '';
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', chunk => {
        this.output += chunk;
      });
    child.once('close', () => {
      this.#process = undefined;
    });
    this.#process = child;
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    if (this.#process === undefined) return;
    const closed = once(this.#process, 'close');
    this.#process.kill(signal);
    await closed;
  }

  /** Leaves only `redis.conf`. */
  wipe(): void {
    rmSync(this.dir, { recursive: true });
    mkdirSync(this.dir);
  }

  /** Flips a bit in the file that lists the tables of the store. */
  damageManifest(): void {
    const store = join(this.dir, 'coterie/store');
    const path = join(store, readdirSync(store).find(name => name.startsWith('MANIFEST'))!);
    const bytes = readFileSync(path);
    bytes[bytes.length >> 1]! ^= 0x10;
    writeFileSync(path, bytes);
  }

  /** Runs requests on a new connection. @param password undefined to stay anonymous. */
  async send(
    password: string | undefined,
    requests: readonly Request[],
    timeoutMs = DEADLINE_MS,
  ): Promise<readonly Reply[]> {
    const auth = password === undefined ? [] : [['AUTH', password]];
    const replies = await sendRequests({ host: '127.0.0.1', port: this.port }, [...auth, ...requests], timeoutMs);
    return replies.slice(auth.length);
  }
}
