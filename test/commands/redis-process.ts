import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { REDIS_VERSION } from '../../src/protocol/redis/redis-version.ts';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { Subprocess } from '../support/subprocess.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** Where `scripts/install-test-tools.sh` puts Redis 7.2, which Debian 12 does not have. */
const INSTALLED = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'coterie/redis-7.2/bin');
const executable = (name: string): string => (existsSync(join(INSTALLED, name)) ? join(INSTALLED, name) : name);
const SERVER = executable('redis-server');
export const REDIS_SERVER = SERVER;
export const REDIS_CLI = executable('redis-cli');

const VERSION_IN_HELLO = /(?<=redis\r\n\$7\r\nversion\r\n)\$\d+\r\n[\d.]+/g;

/** For example `7.2.11`; empty without a Redis. */
export function redisVersion(): string {
  return /v=(\S+)/.exec(spawnSync(SERVER, ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1] ?? '';
}

/** Whether this machine has a Redis whose files and payloads Coterie reads. */
export function hasRedis(): boolean {
  return /^7\.[02]\./.test(redisVersion());
}

/** Whether this machine has the version of Redis that the replies are compared with. */
export function hasRedis72(): boolean {
  return redisVersion().startsWith('7.2.');
}

/** Whether this machine has redis-cli 7 or later. Earlier versions lack options that the tests use. */
export function hasRedisCli(): boolean {
  return Number(/ (\d+)\./.exec(spawnSync(REDIS_CLI, ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1]) >= 7;
}

/** Like `hasRedis`, and built with TLS, which is not the default of Redis's Makefile. */
export function hasRedisTls(): boolean {
  if (!hasRedis() || !hasRedisCli()) return false;
  const { stdout, stderr } = spawnSync(REDIS_CLI, ['--help'], { encoding: 'utf8' });
  return (stdout + stderr).includes('--tls');
}

/** For scripts that generate files from the replies of Redis. */
export function requireRedis72(): void {
  if (hasRedis72()) return;
  console.error('This needs redis-server 7.2: put it on the PATH, or run scripts/install-test-tools.sh');
  process.exit(1);
}

/** A Redis server without persistence, with one connection to it. */
export class RedisProcess {
  readonly #process: Subprocess;
  readonly #directory: string;
  readonly #socket: Socket;
  /** What has arrived and was not taken yet, as latin1. */
  #received = '';
  #onData: () => void = () => {};

  private constructor(process: Subprocess, directory: string, socket: Socket) {
    this.#process = process;
    this.#directory = directory;
    this.#socket = socket;
    socket.setEncoding('latin1').on('data', (chunk: string) => {
      this.#received += chunk;
      this.#onData();
    });
  }

  static start(...options: readonly string[]): Promise<RedisProcess> {
    return RedisProcess.startProgram(SERVER, ...options);
  }

  /** Starts another version of Redis, or Valkey. */
  static async startProgram(program: string, ...options: readonly string[]): Promise<RedisProcess> {
    const directory = temporaryDirectory();
    const path = join(directory, 'socket');
    const own = ['--port', '0', '--unixsocket', path, '--save', '', '--dir', directory];
    const process = new Subprocess([program, ...own, ...options]);
    await process.printed(/ready to accept connections/i);
    const socket = connect(path);
    await once(socket, 'connect');
    return new RedisProcess(process, directory, socket);
  }

  get pid(): number {
    return this.#process.child.pid!;
  }

  /** The Unix socket, for further connections. */
  get socketPath(): string {
    return join(this.#directory, 'socket');
  }

  /** The reply to one command as latin1. */
  run(args: readonly Buffer[]): Promise<string> {
    this.send([args]);
    return this.nextReply();
  }

  /** Sends commands without waiting. `nextReply` returns their replies. */
  send(commands: readonly (readonly Buffer[])[]): void {
    this.#socket.write(Buffer.concat(commands.map(encodeRequest)));
  }

  /** A reply to `HELLO` gets the version that Coterie reports, so that the rest of it can be compared. */
  async nextReply(): Promise<string> {
    for (;;) {
      const end = endOfReply(this.#received, 0);
      if (end >= 0) {
        const reply = this.#received.slice(0, end);
        this.#received = this.#received.slice(end);
        return reply.replace(VERSION_IN_HELLO, () => `$${REDIS_VERSION.length}\r\n${REDIS_VERSION}`);
      }
      await new Promise<void>(resolve => {
        this.#onData = resolve;
      });
    }
  }

  async stop(): Promise<void> {
    this.#socket.destroy();
    if (!this.#process.hasExited) {
      this.#process.child.kill();
      await once(this.#process.child, 'exit');
    }
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** The offset after the reply that begins at `start`; -1 while it is incomplete. */
export function endOfReply(text: string, start: number): number {
  const lineEnd = text.indexOf('\r\n', start);
  if (lineEnd < 0) return -1;
  const size = Number(text.slice(start + 1, lineEnd));
  let at = lineEnd + 2;
  switch (text[start]) {
    case '$':
    case '=':
      if (size >= 0) at += size + 2;
      return at <= text.length ? at : -1;
    case '*':
    case '%':
    case '~':
    case '>':
      for (let i = 0; i < (text[start] === '%' ? size * 2 : size) && at >= 0; i++) at = endOfReply(text, at);
      return at;
    default:
      return at;
  }
}
