import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { freePorts } from '../support/free-ports.ts';
import { Subprocess } from '../support/subprocess.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** A Redis Sentinel that knows one master, `mymaster`. */
export class RedisSentinel {
  readonly address: string;
  readonly #process: Subprocess;
  readonly #directory: string;

  private constructor(port: number, process: Subprocess, directory: string) {
    this.address = `127.0.0.1:${port}`;
    this.#process = process;
    this.#directory = directory;
  }

  static async start(masterPort: number): Promise<RedisSentinel> {
    const [port] = await freePorts(1);
    const directory = temporaryDirectory();
    const file = join(directory, 'sentinel.conf');
    writeFileSync(file, `port ${port}\nsentinel monitor mymaster 127.0.0.1 ${masterPort} 1\n`);
    const process = new Subprocess(['redis-server', file, '--sentinel']);
    const client = new Redis(port!, '127.0.0.1', { retryStrategy: () => 25 });
    client.on('error', () => {});
    await process.untilReady(async () => (await client.ping()) === 'PONG');
    client.disconnect();
    return new RedisSentinel(port!, process, directory);
  }

  async stop(): Promise<void> {
    await this.#process.stop();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
