import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { RdbFileOutput } from '../../src/protocol/rdb/file-output.ts';
import { ENCODING } from '../../src/protocol/rdb/value-output.ts';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { type Reply, type Request, sendRequests } from '../../src/tools/redis-client/resp-client.ts';
import { freePort, freePorts } from '../support/free-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { DEADLINE_MS } from '../support/until.ts';
import { CoterieProcess, startCoterie } from './coterie-process.ts';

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

/** An RDB file that Coterie has not saved, with the string `k`. */
export function rdbOf(value: Buffer | string): Buffer {
  const file = new RdbFileOutput(10);
  file.beginKey(0, Buffer.from('k'), undefined, ENCODING.string);
  file.value.string(Buffer.from(value));
  const chunks: Uint8Array[] = [];
  while (file.value.isFull) chunks.push(file.take());
  return Buffer.concat([...chunks, file.finish()]);
}

/** Runs requests on a new connection. */
export function send(port: number, ...requests: readonly Request[]): Promise<readonly Reply[]> {
  return sendRequests({ host: '127.0.0.1', port }, requests, DEADLINE_MS);
}

/** Like `send`. Spaces separate the arguments. An error reply becomes `-` and its text. */
export async function run(port: number, ...lines: readonly string[]): Promise<readonly Reply[]> {
  const replies = await send(port, ...lines.map(line => line.split(' ')));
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

  /** Expects the server to exit with status 1 and this reason. @returns the `--restore` flag that it names, if any. */
  async expectRefusal(reason: string): Promise<readonly string[]> {
    expect([(await this.ended).status, this.stderr]).toEqual([1, expect.stringContaining(reason)]);
    return /--restore [\w-]+/.exec(this.stderr)?.[0].split(' ') ?? [];
  }
}

/** A directory and a port, at which a test starts one `ServerProcess` after another. */
export interface ServerSite {
  readonly dir: string;
  readonly port: number;
  /** The path of `dump.rdb`. */
  readonly dump: string;
  start(...args: readonly string[]): ServerProcess;
}

function siteAt(port: number, flags: readonly string[]): ServerSite {
  const dir = temporaryDir();
  return {
    dir,
    port,
    dump: join(dir, 'dump.rdb'),
    start: (...args) => new ServerProcess(dir, port, ...flags, ...args),
  };
}

/** @param flags for every start. */
export async function serverSite(...flags: readonly string[]): Promise<ServerSite> {
  return siteAt(await freePort(), flags);
}

/** The sites of three servers that list each other in `--join`. */
export async function serverSites(...flags: readonly string[]): Promise<readonly [ServerSite, ServerSite, ServerSite]> {
  const [ports, busPorts] = [await freePorts(3), await freePorts(3)];
  const seeds = busPorts.map(port => `127.0.0.1:${port}`);
  const site = (i: number) =>
    siteAt(ports[i]!, ['--name', `n${i + 1}`, '--bus-port', `${busPorts[i]}`, '--join', ...seeds, ...flags]);
  return [site(0), site(1), site(2)];
}

/** Like `ServerProcess`, from a redis.conf. Resolves when the server is ready. */
export async function startWithFile(file: string, env: Record<string, string> = {}): Promise<CoterieProcess> {
  const server = startCoterie(['server', file, '--bind', '127.0.0.1'], env);
  await server.printed(/Ready to accept connections/);
  return server;
}
