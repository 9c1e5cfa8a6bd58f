import { Redis } from 'ioredis';
import { onTestFinished } from 'vitest';
import { REDIS_SERVER, RedisProcess } from '../commands/redis-process.ts';
import { freePorts } from '../support/free-ports.ts';

/** Starts a `RedisServer` that lasts until the end of the current test. */
export async function startRedis(options?: readonly string[], executable?: string): Promise<RedisServer> {
  const redis = await RedisServer.start(options, executable);
  onTestFinished(() => redis.stop());
  return redis;
}

/** A Redis on a TCP port, with a user that has only the permissions of a replica. */
export class RedisServer {
  readonly port: number;
  readonly client: Redis;
  readonly #process: RedisProcess;

  private constructor(port: number, process: RedisProcess) {
    this.port = port;
    this.#process = process;
    this.client = new Redis(port, '127.0.0.1', { protocol: 2 });
  }

  /** @param executable by default the Redis 7 of the other tests. */
  static async start(options: readonly string[] = [], executable = REDIS_SERVER): Promise<RedisServer> {
    const [port] = await freePorts(1);
    const own = ['--port', `${port}`, '--bind', '127.0.0.1', '--enable-debug-command', 'yes', '--hz', '200'];
    const process = await RedisProcess.startProgram(executable, ...own, '--repl-diskless-sync-delay', '0', ...options);
    const server = new RedisServer(port!, process);
    await server.client.acl('SETUSER', 'replica', 'on', '>secret', '+psync', '+replconf', '+ping');
    return server;
  }

  get url(): string {
    return `redis://127.0.0.1:${this.port}`;
  }

  get replicaUrl(): string {
    return `redis://replica:secret@127.0.0.1:${this.port}`;
  }

  /** A hash of all keys, their values, and whether they expire. */
  async digest(): Promise<string> {
    return String(await this.client.call('DEBUG', 'DIGEST'));
  }

  /** A number from `INFO`. */
  async info(field: string): Promise<number> {
    return Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(await this.client.info())?.[1]);
  }

  /** The offset that the first replica has acknowledged; 0 without one. */
  async acknowledged(): Promise<number> {
    return Number(/^slave0:.*offset=(\d+)/m.exec(await this.client.info('replication'))?.[1] ?? 0);
  }

  async stop(): Promise<void> {
    this.client.disconnect();
    await this.#process.stop();
  }
}
