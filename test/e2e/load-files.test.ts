import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { type Config, ConfigError } from '../../src/config/config.ts';
import { parseConfig } from '../../src/config/parse-config.ts';
import type { StrongRequest } from '../../src/engine-host/strong-request.ts';
import { thisMachine } from '../../src/io/process/machine.ts';
import { RunningNode } from '../../src/io/startup/run-node.ts';
import { RdbFileOutput } from '../../src/protocol/rdb/file-output.ts';
import { Payload } from '../../src/protocol/rdb/payload.ts';
import { ENCODING } from '../../src/protocol/rdb/value-output.ts';
import { errorReply } from '../../src/protocol/resp/encoded-reply.ts';
import { LOAD_KEYS } from '../../src/strong/machine/requests/internal-request.ts';
import { loadFiles } from '../../src/tools/import/load-files.ts';
import { LocalConnection } from '../../src/tools/local-connection.ts';
import { aofOf, temporaryDir } from '../cli/server-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';

const FUTURE = Date.now() + 3_600_000;

let node: RunningNode;
let client: Redis;
beforeAll(async () => {
  const [port] = (await freePorts(1)) as [number];
  const program = { preset: 'redis', port, 'bus-port': 0, 'request-timeout': '60s' } as const;
  const config: Config | ConfigError = parseConfig({ flags: {}, env: {}, program, machine: thisMachine() });
  if (config instanceof ConfigError) throw config;
  node = await new RunningNode(config, { info() {}, warn() {}, error() {} }).start();
  client = new Redis(port, '127.0.0.1');
});
afterAll(async () => {
  client.disconnect();
  await node.drain();
});

function load(content: readonly string[] | Buffer): Promise<readonly string[]> {
  const isAppendOnly = !Buffer.isBuffer(content);
  const path = join(temporaryDir(), 'appendonly.aof');
  writeFileSync(path, isAppendOnly ? aofOf(...content) : content);
  return loadFiles({ paths: [path], isAppendOnly, allowsTruncation: false }, node, {
    progress() {},
    warn() {},
    omitIndex() {},
  });
}

it.each(['FLUSHALL', 'INCR', 'PEXPIREAT'])('a late %s of an interrupted load has no effect', SLOW, async command => {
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

it('a load waits until its node has bootstrapped the cluster', async () => {
  let polls = 0;
  const [clusterId, strongKeyspace] = [node.clusterId.bind(node), node.strongKeyspace.bind(node)];
  vi.spyOn(node, 'clusterId').mockImplementation(() => (++polls > 2 ? clusterId() : undefined));
  vi.spyOn(node, 'strongKeyspace').mockImplementation(db => (polls > 2 ? strongKeyspace(db) : undefined));
  await load(['SET k v']);
  expect(await client.get('k')).toBe('v');
});

it('a load keeps the selected database from one batch to the next', SLOW, async () => {
  await load(['SELECT 3', ...Array(1_500).fill('INCR n'), 'SWAPDB 0 3']);
  expect([await client.get('n'), await client.dbsize()]).toEqual(['1500', 1]);
});

it('a load replaces the data of a keyspace at maxmemory', SLOW, async () => {
  await client.set('old', Buffer.alloc(2 << 20));
  await client.config('SET', 'maxmemory', '1mb');
  await load(['SET new 1']);
  expect(await client.keys('*')).toEqual(['new']);
});

/** @param values each with its type byte. */
function rdbOf(values: readonly (readonly [key: string, value: Buffer])[], expiryAtMs = FUTURE): Buffer {
  const file = new RdbFileOutput(14);
  const chunks: Uint8Array[] = [];
  for (const [key, value] of values) {
    file.beginKey(0, Buffer.from(key), expiryAtMs, value[0]!);
    file.value.raw(value, 1);
  }
  while (file.value.isFull) chunks.push(file.take());
  return Buffer.concat([...chunks, file.finish()]);
}

const ONE_ITEM = Buffer.of(ENCODING.plainList, 1, 1, 0x61);

/** Intercepts the requests that carry keys. */
function onChunks(handle: (request: StrongRequest, submit: (request: StrongRequest) => void) => void): void {
  const { batcher } = node.strongKeyspace(0)!.shards.root;
  const submit = batcher.submit.bind(batcher);
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(batcher, 'submit').mockImplementation(request => {
    const [name, , , pieces] = request.commands[0] ?? [];
    return String(name) === LOAD_KEYS && pieces!.length > 0 ? handle(request, submit) : submit(request);
  });
}

it('loads collections in bounded chunks, and each chunk once although its reply is lost', SLOW, async () => {
  await client.flushall();
  await client.config('SET', 'maxmemory', 0);
  const fill = client.pipeline();
  for (let i = 1; i <= 150; i++) {
    const text = randomBytes(700).toString('hex');
    fill
      .rpush('list', text.repeat(8), i)
      .sadd('set', text)
      .zadd('zset', i / 2, text)
      .hset('hash', i, text);
    fill.xadd('stream', `${i}-1`, 'f', text).call('HSETEX', 'timed', 'PXAT', FUTURE + i, 'FIELDS', 1, i, text);
  }
  fill.xgroup('CREATE', 'stream', 'g', 0).xreadgroup('GROUP', 'g', 'c', 'COUNT', 3, 'STREAMS', 'stream', '>');
  await fill.xdel('stream', '2-1').set('string', 7).call('JSON.SET', 'json', '$', '[1]').exec();
  const keys = (await client.keys('*')).sort();
  const read = () =>
    Promise.all(keys.map(async key => [key, new Payload(await client.dumpBuffer(key)).value] as const));
  const before = await read();
  let sent = 0;
  onChunks((request, submit) =>
    submit(sent++ % 2 ? request : { ...request, complete: () => request.complete(errorReply('INDETERMINATE lost')) }),
  );
  expect(await load(rdbOf(before))).toEqual([]);
  expect((await read()).map(([, value], i) => value.equals(before[i]![1]))).toEqual(Array(8).fill(true));
  for (const key of keys) expect(await client.pexpiretime(key)).toBe(FUTURE);
  expect(sent).toBeGreaterThan(6);
});

it('a late chunk of an interrupted load has no effect, and a load leaves no mark', async () => {
  let resume: (() => Promise<Buffer>) | undefined;
  onChunks((request, submit) => {
    if (resume !== undefined) return submit(request);
    resume = () => new Promise(complete => submit({ ...request, complete }));
    request.complete(errorReply('ERR interrupted'));
  });
  await expect(load(rdbOf([['k', ONE_ITEM]]))).rejects.toThrow('interrupted');
  await load(rdbOf([['k', ONE_ITEM]]));
  expect(await client.lpop('k')).toBe('a');
  await resume!();
  expect(node.strongKeyspace(0)!.group.machine.databases.isEmpty).toBe(true);
});

it('names a key whose value is corrupt, and leaves out one that has expired', async () => {
  const corrupt = Buffer.of(ENCODING.hashListpack, 2, 0, 0);
  await expect(load(rdbOf([['bad', corrupt]]))).rejects.toThrow('the key "bad" cannot be read');
  expect([await load(rdbOf([['k', ONE_ITEM]], 0)), await client.dbsize()]).toEqual([[], 0]);
});
