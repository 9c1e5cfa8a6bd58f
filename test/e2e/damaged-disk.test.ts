// @module-tag slow

import { readdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { isLong } from '../support/long.ts';
import { until } from '../support/until.ts';
import { nodesSeenBy, ON_DISK, SHORT_TIMEOUT, startCluster, type TestNode, withConfig } from './test-cluster.ts';

const KEYS = 450;
const VALUE_BYTES = 50_000;
const DB = 1;

const CONFIG = `
keyspaces:
  - { db: 0, name: eventual, policy: eventual, durability: sync }
  - { db: 1, name: quorum, policy: quorum, durability: sync }
`;
const ALL_KINDS = `${CONFIG}
  - { db: 2, name: mirror, policy: mirror, durability: sync }
  - { db: 3, name: strong, policy: strong, durability: sync }
`;

/** The kinds of file in a data directory, except the lock. */
const KINDS = {
  'a table': /^\d+\.table$/,
  'the WAL': /^wal-/,
  'the manifest': /^MANIFEST$/,
  CURRENT: /^CURRENT$/,
} as const;

/** `simulated-volume.test.ts` damages the manifests too. */
const FLIPPED = Object.entries(KINDS).slice(0, isLong ? undefined : 2);

function textOf(i: number): string {
  return `${i} ${'v'.repeat(VALUE_BYTES)}`;
}

/** Flips a bit somewhere in the largest file of the kind. */
function flipIn(directory: string, kind: RegExp, random: SeededRandom): void {
  const files = readdirSync(directory).filter(name => kind.test(name));
  const contents = files.map(name => ({ path: join(directory, name), bytes: readFileSync(join(directory, name)) }));
  const { path, bytes } = contents.sort((a, b) => b.bytes.length - a.bytes.length)[0]!;
  const at = random.uint32() % bytes.length;
  bytes[at]! ^= 1 << (random.uint32() % 8);
  writeFileSync(path, bytes);
}

async function differing(client: Redis): Promise<readonly string[]> {
  const wrong: string[] = [];
  for (let i = 0; i < KEYS; i++) {
    const expected = i % 10 === 0 ? null : textOf(i);
    const found = await client.get(`key ${i}`);
    if (found !== expected) wrong.push(`key ${i}: ${found?.slice(0, 20)}`);
  }
  return wrong;
}

const start = (size: number, config: string) => startCluster(size, [withConfig(config), ON_DISK]);

function emptyAll({ dir }: TestNode, kind: RegExp): void {
  const store = join(dir, 'store');
  for (const name of readdirSync(store)) if (kind.test(name)) truncateSync(join(store, name));
}

describe('a data directory with a flipped bit', () => {
  it('never serves corrupt data or crashes the node: the damage is detected, dropped and repaired from other replicas', async () => {
    const cluster = await start(3, CONFIG);
    const writer = cluster.client(1, DB);
    for (let i = 0; i < KEYS; i++) await writer.set(`key ${i}`, textOf(i));
    for (let i = 0; i < KEYS; i += 10) await writer.del(`key ${i}`);
    const n1 = cluster.nodes[0]!;
    const random = new SeededRandom(1);
    // A restart makes a table of the WAL.
    await cluster.restart('SIGKILL', [n1]);
    for (const [kind, pattern] of FLIPPED) {
      await n1.end('SIGKILL');
      flipIn(join(n1.dir, 'store'), pattern, random);
      await cluster.start([n1]);
      const client = cluster.client(0, DB);
      await client.call('COTERIE', 'CONSISTENCY', 'READ', 'one');
      expect(await differing(client), kind).toEqual([]);
      await until(`replicas are equal after ${kind}`, async () => (await client.call('COTERIE', 'CONVERGED')) === 0);
    }
  });
});

it('A single node whose files are damaged while it runs keeps serving, and then restarts with all keys', async () => {
  const cluster = await start(1, ALL_KINDS);
  const n1 = cluster.nodes[0]!;
  const clients = [0, 1, 2, 3].map(db => cluster.client(0, db));
  const fields = Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`field ${i}`, `value ${i}`]));
  const read = () =>
    Promise.all(clients.map(async client => [await client.mget('deleted', 'round'), await client.hgetall('hash')]));
  // A backup reads all files.
  const backUp = (name: string) => clients[0]!.call('COTERIE', 'BACKUP', name);
  for (const client of clients) await client.pipeline().hset('hash', fields).set('deleted', 'v').exec();
  await backUp('first');
  for (const [round, kind] of [KINDS['the WAL'], KINDS['a table']].entries()) {
    for (const client of clients) await client.pipeline().del('deleted').set('round', round).exec();
    const expected = clients.map(() => [[null, String(round)], fields]);
    emptyAll(n1, kind);
    await expect(backUp(`damaged-${round}`)).rejects.toThrow('damaged');
    expect(await read()).toEqual(expected);
    await until('the store is repaired', () => n1.output.includes('repaired the data directory'));
    expect(n1.output.match(/the data directory is damaged/g)).toHaveLength(1);
    await backUp(`repaired-${round}`);
    await cluster.restart('SIGKILL', [n1]);
    expect(await read()).toEqual(expected);
  }
});

it('A single node finishes the repair of its store before it stops', async () => {
  const cluster = await start(1, ALL_KINDS);
  const [n1, client] = [cluster.nodes[0]!, cluster.client(0, 3)];
  for (let i = 0; i < KEYS; i++) await client.set(`key ${i}`, textOf(i));
  emptyAll(n1, KINDS['the WAL']);
  await expect(client.call('COTERIE', 'BACKUP', 'damaged')).rejects.toThrow('damaged');
  await cluster.restart('SIGTERM', [n1]);
  expect(await cluster.client(0, 3).dbsize()).toBe(KEYS);
});

it('A replica with a gap in its WAL neither serves nor votes, and is repaired from the others', async () => {
  const cluster = await start(3, ALL_KINDS);
  const [n1, n2, n3] = cluster.nodes as [TestNode, TestNode, TestNode];
  const [quorum, strong] = [cluster.client(0, 1), cluster.client(0, 3)];
  for (const client of [quorum, strong]) await client.set('key', 'old');
  await quorum.call('COTERIE', 'BACKUP', 'checkpoint');
  await n2.end('SIGKILL');
  // Only n1 and n3 have these writes.
  for (const client of [quorum, strong])
    await until('a majority writes', async () => (await client.set('key', 'new').catch(() => {})) === 'OK');
  await Promise.all([n1.end('SIGKILL'), n3.end('SIGKILL')]);
  emptyAll(n1, KINDS['the WAL']);
  for (const node of [n1, n2]) node.start(SHORT_TIMEOUT);
  await until('n1 has given up its store', () => n1.output.includes('moved it aside'));
  const readers = [0, 1].flatMap(index => [1, 3].map(db => cluster.client(index, db)));
  await until('n1 has joined', () => n1.output.includes('joined the cluster'));
  await until('n2 is linked to n1', async () => (await nodesSeenBy(readers[2]!)).get('n1')?.get('linked') === 'yes');
  const readAll = () => Promise.all(readers.map(client => client.get('key').catch((error: Error) => error.message)));
  expect(await readAll()).toEqual(readers.map(() => expect.stringMatching(/^UNAVAILABLE/)));
  await cluster.start([n3]);
  await until('n1 votes again', async () => String(await strong.call('COTERIE', 'GROUPS')).includes('n1,voter,yes'));
  let replies: unknown[] = [];
  await until('all reads succeed', async () => {
    replies = await readAll();
    return !replies.some(reply => String(reply).startsWith('UNAVAILABLE'));
  });
  expect(replies).toEqual(readers.map(() => 'new'));
});
