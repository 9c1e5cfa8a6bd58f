import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inject, onTestFailed, onTestFinished } from 'vitest';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/until.ts';
import { CoterieProcess } from './coterie-process.ts';
import { run, temporaryDir } from './server-process.ts';

/** `coterie server` with a redis.conf, which a test can edit between restarts. It is killed after the test. */
export class ConfiguredServer {
  readonly port: number;
  readonly dir = temporaryDir();
  readonly file = join(this.dir, 'redis.conf');
  #process: CoterieProcess | undefined;

  constructor(port: number, ...lines: readonly string[]) {
    this.port = port;
    writeFileSync(this.file, [`port ${port}`, 'bind 127.0.0.1', `dir ${this.dir}`, ...lines, ''].join('\n'));
    onTestFinished(() => this.stop('SIGKILL'));
    onTestFailed(() => console.error(`The server on port ${port} has printed:\n${this.output}`));
  }

  /** What the last process has printed. */
  get output(): string {
    return this.#process?.output ?? '';
  }

  get text(): string {
    return readFileSync(this.file, 'utf8');
  }

  edit(pattern: RegExp | string, replacement: string): void {
    writeFileSync(this.file, this.text.replace(pattern, replacement));
  }

  start({ program = inject('program'), args = [] as readonly string[], env = {} } = {}): this {
    this.#process = new CoterieProcess(['server', this.file, ...args], env, { program });
    return this;
  }

  async printed(text: string): Promise<void> {
    await until(`${this.port} prints "${text}"`, () => {
      if (!this.#process!.isRunning && !this.output.includes(text)) throw new Error(this.output);
      return this.output.includes(text);
    });
  }

  ready(): Promise<void> {
    return this.printed('Ready to accept connections');
  }

  /** Waits until a client with this password can write, which takes a majority. */
  async serves(password: string): Promise<void> {
    const write = async () => (await run(this.port, `AUTH ${password}`, 'SET probe 1').catch(() => [])).join();
    await until(`${this.port} serves with ${password}`, async () => (await write()) === 'OK,OK');
  }

  signal(signal: NodeJS.Signals): void {
    this.#process!.child.kill(signal);
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    await this.#process?.end(signal);
  }

  async restart(options?: Parameters<ConfiguredServer['start']>[0]): Promise<void> {
    await this.stop();
    await this.start(options).ready();
  }

  async loseDisk(): Promise<void> {
    await this.stop('SIGKILL');
    for (const name of ['coterie', 'dump.rdb']) rmSync(join(this.dir, name), { recursive: true, force: true });
  }
}

export const joinLine = (...servers: readonly { readonly port: number }[]): string =>
  `join ${servers.map(({ port }) => `127.0.0.1:${port + 10_000}`).join(' ')}`;

export async function configuredServer(...lines: readonly string[]): Promise<ConfiguredServer> {
  return new ConfiguredServer((await freePorts(1))[0]!, ...lines);
}

/** Three servers that list each other in `join`. They are not started. */
export async function threeServers(...lines: readonly string[]) {
  const ports = await freePorts(3);
  const seeds = joinLine(...ports.map(port => ({ port })));
  return ports.map(port => new ConfiguredServer(port, seeds, ...lines)) as [
    ConfiguredServer,
    ConfiguredServer,
    ConfiguredServer,
  ];
}

/** Starts a new node with this password, and waits until the seed has refused it. */
export async function expectRefused(seed: ConfiguredServer, password: string): Promise<void> {
  const stranger = (await configuredServer(joinLine(seed), `requirepass ${password}`)).start();
  await stranger.printed('the cluster secret differs');
  await stranger.stop('SIGKILL');
}
