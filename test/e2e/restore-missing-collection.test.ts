// @module-tag slow
// @module-tag heavy

import { describe, expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../src/index.ts';
import { type Reply, type Request, RespConnection } from '../../src/tools/redis-client/resp-client.ts';
import { RestoreTarget } from '../../src/tools/restore/restore-target.ts';
import { batchesOf, collectionPart, lengthOfArgs } from '../../src/tools/value-parts.ts';
import { ValueRestorer } from '../../src/tools/value-restorer.ts';

const TIMEOUT_MS = 60_000;
/** More than one script may write. */
const SIZE = 32_000;
const FAR_MS = 4_000_000_000_000;
const LAST = `m${SIZE - 1}`;

const ELEMENTS = {
  hash: (i: number) => [`m${i}`, 'old', ...(i < SIZE - 2 ? [] : [String(FAR_MS)])],
  expiringHash: (i: number) => [`m${i}`, 'old', String(FAR_MS)],
  set: (i: number) => [`m${i}`],
  zset: (i: number) => [String(i), `m${i}`],
} as const;

interface Scene {
  ask(...request: readonly string[]): Promise<Reply>;
  /**
   * Restores the key `k`, unless it exists.
   *
   * @param beforeStep gets the number of each script that is about to be sent.
   * @param expiryAtMs `FAR_MS` by default; null for no TTL.
   * @returns the reason of a failure, or else the report.
   */
  restore(
    kind: keyof typeof ELEMENTS,
    beforeStep?: (step: number) => Promise<unknown> | false,
    expiryAtMs?: number | null,
  ): Promise<string>;
}

async function startScene(): Promise<Scene> {
  const node = await startNode({ port: 0, 'log-level': 'silent' });
  onTestFinished(() => node.stop());
  const connection = new RespConnection({ host: '127.0.0.1', port: node.client.port });
  onTestFinished(() => connection.close());
  return {
    ask: async (...request) => (await connection.send([request], TIMEOUT_MS))[0]!,
    async restore(kind, beforeStep, expiryAtMs = FAR_MS) {
      const type = kind === 'expiringHash' ? 'hash' : kind;
      let step = 0;
      const send = async (requests: readonly Request[]): Promise<readonly Reply[]> => {
        if (requests[0]![0] === 'EVAL') await beforeStep?.(step++);
        return connection.send(requests, TIMEOUT_MS);
      };
      const target = await RestoreTarget.over({ send, close: () => {} }, 'the node');
      await target.select(0);
      const elements = Array.from({ length: SIZE }, (_, i) => ELEMENTS[kind](i));
      const parts = batchesOf(elements, lengthOfArgs).map(batch => collectionPart(type, batch));
      const failure = await new ValueRestorer(target, true).restore(
        Buffer.from('k'),
        { type, parts },
        expiryAtMs ?? undefined,
      );
      await target.finish();
      return failure?.reason ?? target.report[0]!.split(': ')[1]!;
    },
  };
}

describe('a large collection that is restored only if it is missing', () => {
  it('is created with its TTL, and then kept', async () => {
    const { ask, restore } = await startScene();
    expect(await restore('set')).toBe('1 keys');
    await ask('SREM', 'k', 'm7');
    expect([await restore('set'), await restore('zset')]).toEqual(Array(2).fill('0 keys; kept 1 existing'));
    expect([await ask('SCARD', 'k'), await ask('PEXPIRETIME', 'k'), await ask('DBSIZE')]).toEqual([
      SIZE - 1,
      FAR_MS,
      1,
    ]);
  });

  it('keeps the scores and the TTL that a client sets meanwhile', async () => {
    const { ask, restore } = await startScene();
    await restore('zset', step => step === 1 && ask('ZADD', 'k', '-1', LAST).then(() => ask('PERSIST', 'k')));
    expect([await ask('ZCARD', 'k'), await ask('ZSCORE', 'k', LAST), await ask('TTL', 'k')]).toEqual([SIZE, '-1', -1]);
  });

  it('gives a TTL only to the fields that it has added', async () => {
    const { ask, restore } = await startScene();
    await restore('hash', step => step === 1 && ask('HSET', 'k', LAST, 'new'));
    expect([await ask('HLEN', 'k'), await ask('HMGET', 'k', 'm0', LAST)]).toEqual([SIZE, ['old', 'new']]);
    expect(await ask('HPEXPIRETIME', 'k', 'FIELDS', '2', `m${SIZE - 2}`, LAST)).toEqual([FAR_MS, -1]);
  });

  it('adds nothing to a value that replaces it meanwhile', async () => {
    const { ask, restore } = await startScene();
    const reason = await restore('set', step => step === 2 && ask('DEL', 'k').then(() => ask('SADD', 'k', 'new')));
    expect(reason).toMatch(/replaced before they are complete/);
    expect([await ask('SMEMBERS', 'k'), await ask('DBSIZE')]).toEqual([['new'], 1]);
  });

  it.each([
    ['set', 'SADD', (i: number) => [`new${i}`]],
    ['zset', 'ZADD', (i: number) => ['1', `new${i}`]],
    ['hash', 'HSET', (i: number) => [`new${i}`, '1']],
  ] as const)('adds nothing to a %s of the same size that replaces it meanwhile', async (kind, add, element) => {
    const { ask, restore } = await startScene();
    const elements = Array.from({ length: 6_000 }, (_, i) => element(i)).flat();
    const reason = await restore(kind, step => step === 2 && ask('DEL', 'k').then(() => ask(add, 'k', ...elements)));
    expect(reason).toMatch(/replaced before they are complete/);
  });

  it('is completed by the next restore after an interruption', async () => {
    const { ask, restore } = await startScene();
    await expect(restore('set', step => step === 3 && Promise.reject(new Error('lost')))).rejects.toThrow('lost');
    expect([await restore('set'), await ask('SCARD', 'k'), await ask('DBSIZE')]).toEqual(['1 keys', SIZE, 1]);
  });

  it('is reported if it is deleted meanwhile, although all its fields have a TTL', async () => {
    const { ask, restore } = await startScene();
    expect(await restore('expiringHash', step => step === 2 && ask('DEL', 'k'))).toMatch(/before they are complete/);
    expect(await ask('DBSIZE')).toBe(0);
  });

  it('adds no fields with a TTL to a hash that has replaced it after an interruption', async () => {
    const { ask, restore } = await startScene();
    await expect(restore('expiringHash', step => step === 3 && Promise.reject(new Error('lost')))).rejects.toThrow();
    await ask('DEL', 'k');
    await ask('HSET', 'k', 'new', '1');
    expect(await restore('expiringHash')).toBe('0 keys; kept 1 existing');
    expect([await ask('HLEN', 'k'), await ask('DBSIZE')]).toEqual([1, 1]);
  });

  it('is completed after it has filled a keyspace that evicts keys with a TTL', async () => {
    const { ask, restore } = await startScene();
    await ask('CONFIG', 'SET', 'maxmemory-policy', 'volatile-lru');
    await ask('CONFIG', 'SET', 'maxmemory', '1mb');
    await expect(restore('set', undefined, null)).rejects.toThrow('OOM');
    await ask('CONFIG', 'SET', 'maxmemory', '100mb');
    expect(await restore('set', undefined, null)).toMatch(/^1 keys/);
    expect([await ask('SCARD', 'k'), await ask('DBSIZE')]).toEqual([SIZE, 1]);
  });

  it('is not continued after an hour, also if its mark has no TTL', async () => {
    const { ask, restore } = await startScene();
    await ask('CONFIG', 'SET', 'maxmemory-policy', 'volatile-lru');
    await expect(restore('set', step => step === 3 && Promise.reject(new Error('lost')))).rejects.toThrow('lost');
    const [mark] = (await ask('KEYS', 'coterie-restore:*')) as [string];
    await ask('SET', mark, `6000 ${Date.now() - 3_600_000}`);
    expect(await restore('set')).toMatch(/kept 1 existing/);
    expect([await ask('SCARD', 'k'), await ask('DBSIZE')]).toEqual([6_000, 1]);
  });
});
