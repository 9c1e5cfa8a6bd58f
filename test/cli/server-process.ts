import { rmSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { type Reply, sendRequests } from '../../src/tools/redis-client/resp-client.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { DEADLINE_MS } from '../support/until.ts';
import { CoterieProcess } from './coterie-process.ts';

/** A directory that is removed after the test. */
export function temporaryDir(): string {
  const dir = temporaryDirectory();
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/** Commands as in an append-only file. Spaces separate the arguments. */
export function aofOf(...lines: readonly string[]): Buffer {
  return Buffer.concat(lines.map(line => encodeRequest(line.split(' '))));
}

/** An RDB file without keys or a checksum. */
export function emptyRdbOf(redisVersion: string): Buffer {
  const length = String.fromCharCode(redisVersion.length);
  return Buffer.from(`REDIS0012\xfa\x09redis-ver${length}${redisVersion}\xff${'\0'.repeat(8)}`, 'latin1');
}

/** Runs commands on a new connection. Spaces separate the arguments. An error reply becomes `-` and its text. */
export async function run(port: number, ...lines: readonly string[]): Promise<readonly Reply[]> {
  const requests = lines.map(line => line.split(' '));
  const replies = await sendRequests({ host: '127.0.0.1', port }, requests, DEADLINE_MS);
  return replies.map(reply => (reply instanceof Error ? `-${reply.message}` : reply));
}

/** `coterie server` on the loopback interface. It is killed after the test. */
export class ServerProcess extends CoterieProcess {
  constructor(dir: string, port: number, ...args: readonly string[]) {
    super(['server', '--bind', '127.0.0.1', '--dir', dir, '--port', String(port), ...args]);
    onTestFinished(() => this.kill());
  }

  async ready(): Promise<this> {
    await this.printed(/Ready to accept connections/);
    return this;
  }
}

/** Like `ServerProcess`, from a redis.conf. Resolves when the server is ready. */
export async function startWithFile(file: string, env: Record<string, string> = {}): Promise<CoterieProcess> {
  const server = new CoterieProcess(['server', file, '--bind', '127.0.0.1'], env);
  onTestFinished(() => server.kill());
  await server.printed(/Ready to accept connections/);
  return server;
}
