import { globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Reply, type Request, sendRequests } from '../../../src/tools/redis-client/resp-client.ts';
import { CoterieProcess } from '../../cli/coterie-process.ts';
import { DEADLINE_MS } from '../../support/until.ts';

/** The path of an executable, or a function that chooses one at each start. */
export type Program = string | ((machine: Machine) => string);

/** A module that adds the milliseconds in a file to the wall clock, and reads them again at each `SIGURG`. */
const skewingClock = (path: string): string => `
  import { readFileSync } from "node:fs";
  const [{ now }, read] = [Date, () => Number(readFileSync(${JSON.stringify(path)}, "utf8"))];
  let skewMs = read();
  process.on("SIGURG", () => { skewMs = read(); });
  Date.now = () => now() + skewMs;`;

/** A machine that runs `coterie server` from its own `redis.conf`. */
export class Machine {
  readonly name: string;
  readonly port: number;
  readonly busPort: number;
  readonly dir: string;
  /** How far the wall clock is ahead. Undefined for the real one, which cannot step. */
  clockSkewMs: number | undefined;
  readonly #program: Program;
  readonly #conf: string;
  #process: CoterieProcess | undefined;

  constructor(program: Program, root: string, name: string, [port, busPort]: readonly number[]) {
    this.name = name;
    this.port = port!;
    this.busPort = busPort!;
    this.dir = join(root, name);
    this.#program = program;
    this.#conf = join(root, `${name}.conf`);
    mkdirSync(this.dir);
    writeFileSync(this.#conf, `bind 127.0.0.1\nport ${port}\ndir ${this.dir}\n`);
  }

  /** What the last process has printed. */
  get output(): string {
    return this.#process?.output ?? '';
  }

  get dump(): string {
    return join(this.dir, 'dump.rdb');
  }

  get isEmpty(): boolean {
    return readdirSync(this.dir).length === 0;
  }

  get isRunning(): boolean {
    return this.#process?.isRunning === true;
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
    writeFileSync(this.#clockFile, String(this.clockSkewMs));
    const skew = encodeURIComponent(skewingClock(this.#clockFile));
    this.#process = new CoterieProcess(
      ['server', this.#conf, ...own, ...peers, ...flags],
      this.clockSkewMs === undefined ? {} : { NODE_OPTIONS: `--import=data:text/javascript,${skew}` },
      { program: typeof this.#program === 'string' ? this.#program : this.#program(this) },
    );
  }

  stepClock(ms: number): void {
    this.clockSkewMs! += ms;
    writeFileSync(this.#clockFile, String(this.clockSkewMs));
    this.#process?.child.kill('SIGURG');
  }

  get #clockFile(): string {
    return `${this.#conf}.clock`;
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.#process?.end(signal);
  }

  /** Leaves only `redis.conf`. */
  wipe(): void {
    rmSync(this.dir, { recursive: true });
    mkdirSync(this.dir);
  }

  /** Flips a bit in the file that lists the tables of the store, and in its copy. Up to 0.6.0 its name has a number. */
  damageManifest(): void {
    for (const path of globSync(join(this.dir, 'coterie/store/MANIFEST{,.copy,-??????}'))) {
      const bytes = readFileSync(path);
      bytes[bytes.length >> 1]! ^= 0x10;
      writeFileSync(path, bytes);
    }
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
