// The options of `coterie restore` for a cluster whose clients have written since the backup.
import type { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { startNode as startEmbedded } from '../../src/index.ts';
import { unlessExists } from '../../src/tools/restore/only-missing.ts';
import { RestoreTarget } from '../../src/tools/restore/restore-target.ts';
import { failure } from '../cli/coterie-process.ts';
import { run } from '../cli/server-process.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { backupMaker } from '../tools/backup/backups.ts';
import { proxyTo } from './request-proxy.ts';
import { reshard } from './shards-of.ts';
import { type Flags, ON_DISK, startCluster, withConfig } from './test-cluster.ts';

/** More than one command of a restore adds. */
const MANY = Array.from({ length: 2_001 }, (_, i) => `element ${i}`);

async function startNode(flags: Flags = []) {
  const cluster = await startCluster(1, [ON_DISK, flags]);
  const { port } = cluster;
  /** @returns a function that restores the backup. A later `-p` overrides the node's port. */
  const backUp = async () => {
    const path = await cluster.backUp('before');
    return (...args: readonly string[]) => cluster.cli('restore', '--from', path, ...args);
  };
  return { port, backUp, client: (db: number): Redis => cluster.client(0, db) };
}

/** The keys with their serialized values and expiry times. */
async function contentOf(client: Redis): Promise<Record<string, unknown>> {
  const entryOf = async (key: string) => [key, [await client.dumpBuffer(key), await client.pexpiretime(key)]];
  return Object.fromEntries(await Promise.all((await client.keys('*')).map(entryOf)));
}

describe('--only-missing', () => {
  it('adds the missing keys of every type, and leaves the others and the functions as they are', async () => {
    const { client, backUp } = await startNode();
    const strong = client(3);
    const library = (result: number) => `#!lua name=lib\nredis.register_function('f', function() return ${result} end)`;
    await strong.function('LOAD', library(1));
    for (const prefix of ['lost', 'new'])
      await strong
        .pipeline()
        .set(`${prefix}:string`, Buffer.of(0, 255), 'EX', 100_000)
        .zadd(`${prefix}:zset`, 1.5, 'a')
        .expire(`${prefix}:zset`, 100_000)
        .rpush(`${prefix}:list`, ...MANY)
        .expire(`${prefix}:list`, 100_000)
        .hset(`${prefix}:hash`, 'a', 1)
        .call('HEXPIRE', `${prefix}:hash`, 100_000, 'FIELDS', 1, 'a')
        .xadd(`${prefix}:stream`, '1-1', 'a', 1)
        .xgroup('CREATE', `${prefix}:stream`, 'group', 0)
        .xreadgroup('GROUP', 'group', 'reader', 'STREAMS', `${prefix}:stream`, '>')
        .xadd(`${prefix}:wide`, '1-1', ...MANY, ...MANY, ...MANY, ...MANY)
        .call('JSON.SET', `${prefix}:json`, '$', '{"a":[1]}')
        .call('BF.ADD', `${prefix}:bloom`, 'a')
        .exec();
    const restore = await backUp();
    for (const key of await strong.keys('new:*')) await strong.set(key, 'newer');
    await strong.function('LOAD', 'REPLACE', library(2));
    // A restored stream has other times of its consumers.
    const { 'lost:stream': _, ...expected } = await contentOf(strong);
    await strong.del(await strong.keys('lost:*'));

    expect(await restore('--only-missing')).toEqual({
      status: 0,
      stderr: '',
      stdout: 'keyspace 3 (strong): 8 keys; kept 8 existing\nleft out: 0 deleted, 0 expired\n',
    });
    expect(await contentOf(strong)).toEqual({ ...expected, 'lost:stream': expect.anything() });
    expect(await strong.xpending('lost:stream', 'group')).toEqual([1, '1-1', '1-1', [['reader', '1']]]);
    expect(await strong.fcall('f', 0)).toBe(2);
  });

  async function expectNewKeysKept(policy: string, ttl: string, shards = 1): Promise<void> {
    const config = `keyspaces: [{ db: 0, name: only, policy: ${policy}, ttl: ${ttl} }]`;
    const { port, client, backUp } = await startNode(withConfig(config));
    if (shards > 1) await reshard(port, shards);
    const application = client(0);
    const keys = ['string', 'small', 'large'];
    await application.set('string', 'old:string');
    await application.sadd('small', 'old:small');
    await application.sadd('large', ...MANY);
    for (const key of keys) await application.persist(key);
    const restore = await backUp();
    const report = (added: number, kept: string) => expect.stringContaining(`(only): ${added} keys${kept}\n`);

    await application.del(keys);
    expect(await restore('--only-missing')).toMatchObject({ status: 0, stdout: report(3, '') });
    expect(await Promise.all(keys.map(key => application.ttl(key)))).toEqual([-1, -1, -1]);
    expect(await application.scard('large')).toBe(MANY.length);

    for (const key of keys) {
      await application.del(key);
      // A large value reaches its key in a strong keyspace only with the last request.
      const trigger = key !== 'large' ? `old:${key}` : policy === 'strong' ? 'RENAME' : 'element';
      const proxy = await proxyTo(port, trigger, async (batch, node, restorer) => {
        restorer.pause();
        await application.pipeline().sadd(key, 'newer').expire(key, 1_000).exec();
        node.write(batch);
        restorer.resume();
      });
      expect(await restore('--only-missing', '--match', key, '-p', String(proxy))).toMatchObject({
        status: 0,
        stdout: report(0, '; kept 1 existing'),
      });
      expect(await application.smembers(key)).toEqual(['newer']);
      expect(await application.ttl(key)).toBeGreaterThan(0);
    }
    expect(await application.dbsize()).toBe(keys.length);
  }

  it('keeps a key that a client creates just before the restored one arrives', SLOW, () =>
    expectNewKeysKept('strong', '0'),
  );

  it('keeps such a key and its TTL in shards with a default TTL', SLOW, () => expectNewKeysKept('strong', '1d', 2));

  it('keeps such a key and its TTL in a quorum keyspace with a default TTL', SLOW, () =>
    expectNewKeysKept('quorum', '1d'),
  );

  it('leaves no part of a value that the node refuses, which a second run would keep', SLOW, async () => {
    const node = await startEmbedded({ port: 0, 'bus-port': 0, 'log-level': 'silent' });
    onTestFinished(() => node.stop());
    const target = await RestoreTarget.open({ host: '127.0.0.1', port: node.client.port });
    onTestFinished(() => target.close());
    await target.select(3);
    await target.add(
      unlessExists(Buffer.from('zset'), [
        ['ZADD', 'zset', '1', 'a'],
        ['ZADD', 'zset', 'nan', 'b'],
      ]),
    );
    await expect(target.finish()).rejects.toThrow('replied ERR value is not a valid float');
    expect(await run(node.client.port, 'SELECT 3', 'EXISTS zset')).toEqual(['OK', 0]);
  });

  const maker = backupMaker();

  it('refuses a database whose writes several nodes decide, before it writes to any', SLOW, async () => {
    const cluster = await startCluster(2);
    const path = await maker.make([0, 1, 2].map(db => ({ db, key: 'a', stamp: 1, value: 'old' })));
    const restore = (...args: readonly string[]) => cluster.cli('restore', '--from', path, '--only-missing', ...args);
    const refusal = (db: number) => failure(`the writes to database ${db}`);
    expect(await restore()).toMatchObject(refusal(2));
    expect(await restore('--db', '1', '--to-db', '2')).toMatchObject(refusal(2));
    const [eventual, quorum] = [cluster.client(1, 0), cluster.client(1, 1)];
    expect([await eventual.get('a'), await quorum.get('a')]).toEqual([null, null]);
    for (const db of ['0', '1']) expect(await restore('--db', db)).toMatchObject({ status: 0 });
    expect(await quorum.get('a')).toBe('old');
    await until('the key has arrived', async () => (await eventual.get('a')) === 'old');
  });
});

it('--dry-run counts and writes nothing, and --to-db writes only keys, to the other database', SLOW, async () => {
  const { port, client, backUp } = await startNode();
  const [strong, spare] = [client(3), client(4)];
  await strong.call('FT.CREATE', 'index', 'SCHEMA', 'name', 'TEXT');
  await strong.function('LOAD', "#!lua name=lib\nredis.register_function('f', function() return 1 end)");
  await strong.pipeline().mset('a', 'old', 'b', 'old').rpush('list', 'old').exec();
  await strong.call('COTERIE', 'SETFEED', 'changes', 'MAXLEN', 100);
  const restore = await backUp();
  await strong.call('COTERIE', 'DELFEED', 'changes');
  await strong.pipeline().flushdb().set('a', 'newer').exec();

  const commands = new Set<string>();
  const proxy = await proxyTo(port, '', (batch, node) => {
    for (const [, name] of String(batch).matchAll(/\*\d+\r\n\$\d+\r\n(?:COTERIE\r\n\$\d+\r\n)?(\S+)/g))
      commands.add(name!);
    node.write(batch);
  });
  const dryRun = (...args: readonly string[]) => restore('--dry-run', '-p', String(proxy), ...args);
  // The stream of the feed is a key too.
  expect((await dryRun()).stdout).toContain('keyspace 3 (strong): would add 3 keys, replace 1, keep 0\n');
  expect((await dryRun('--only-missing')).stdout).toContain('would add 3 keys, replace 0, keep 1\n');
  expect(await dryRun('--db', '3', '--to-db', '0')).toMatchObject({
    status: 1,
    stdout: expect.stringContaining('keyspace 0 (eventual): would add 2 keys, replace 0, keep 0\n'),
    stderr: expect.stringContaining('not restored: 2 lists and streams for keyspace 0'),
  });
  expect([...commands].sort()).toEqual(['DEADLINE', 'EXISTS', 'FEEDS', 'KEYSPACES', 'SELECT', 'STANDALONE']);

  expect(await restore('--db', '3', '--to-db', '4')).toMatchObject({ status: 0, stderr: '' });
  expect([await spare.mget('a', 'b'), await spare.lrange('list', 0, -1)]).toEqual([['old', 'old'], ['old']]);
  expect([await spare.call('FT._LIST'), await spare.call('COTERIE', 'FEEDS')]).toEqual([[], []]);
  expect([await strong.mget('a', 'b'), await strong.call('FT._LIST')]).toEqual([['newer', null], []]);
});
