import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { loadFiles } from '../../src/cli/data-transfer/load-files.ts';
import { LocalConnection } from '../../src/cli/data-transfer/local-connection.ts';
import { type Config, ConfigError } from '../../src/config/config.ts';
import { parseConfig } from '../../src/config/parse-config.ts';
import { thisMachine } from '../../src/io/machine.ts';
import { type RunningNode, runNode } from '../../src/io/run-node.ts';
import { aofOf, temporaryDir } from '../cli/server-process.ts';
import { freePorts } from './test-cluster.ts';

const FUTURE = Date.now() + 3_600_000;

let node: RunningNode;
let client: Redis;
beforeAll(async () => {
  const [port] = (await freePorts(1)) as [number];
  const program = { preset: 'redis', port, 'bus-port': 0, 'request-timeout': '60s' } as const;
  const config: Config | ConfigError = parseConfig({ flags: {}, env: {}, program, machine: thisMachine() });
  if (config instanceof ConfigError) throw config;
  node = await runNode(config, { info() {}, warn() {}, error() {} });
  client = new Redis(port, '127.0.0.1');
});
afterAll(async () => {
  client.disconnect();
  await node.drain();
});

function load(lines: readonly string[]): Promise<readonly string[]> {
  const path = join(temporaryDir(), 'appendonly.aof');
  writeFileSync(path, aofOf(...lines));
  return loadFiles({ paths: [path], isAppendOnly: true, allowsTruncation: false }, node, {
    progress() {},
    warn() {},
    omitIndex() {},
  });
}

it.each(['FLUSHALL', 'INCR', 'PEXPIREAT'])('a late %s of an interrupted load has no effect', async command => {
  const lines = ['INCR n', `SET lease 1 PXAT ${FUTURE}`];
  const { send } = LocalConnection.prototype;
  let resume: (() => Promise<unknown>) | undefined;
  onTestFinished(() => void vi.restoreAllMocks());
  // The interrupted load's connections stay open, and stand for the node that holds its batch.
  const close = vi.spyOn(LocalConnection.prototype, 'close').mockImplementation(() => {});
  vi.spyOn(LocalConnection.prototype, 'send').mockImplementation(function (this: LocalConnection<string>, requests) {
    if (resume !== undefined || !requests.some(([name]) => String(name) === command)) return send.call(this, requests);
    resume = () => send.call(this, requests);
    return Promise.reject(new Error('interrupted'));
  });
  await expect(load(lines)).rejects.toThrow('interrupted');
  close.mockRestore();
  await load(lines);
  await client.persist('lease');
  await resume!();
  expect([await client.get('n'), await client.ttl('lease'), await client.dbsize()]).toEqual(['1', -1, 2]);
});

it('a load keeps the selected database from one batch to the next', async () => {
  await load(['SELECT 3', ...Array(1_500).fill('INCR n'), 'SWAPDB 0 3']);
  expect([await client.get('n'), await client.dbsize()]).toEqual(['1500', 1]);
});

it('a load replaces the data of a keyspace at maxmemory', async () => {
  await client.set('old', Buffer.alloc(2 << 20));
  await client.config('SET', 'maxmemory', '1mb');
  await load(['SET new 1']);
  expect(await client.keys('*')).toEqual(['new']);
});
