import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { isLong, SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { forEachKey } from './for-each-key.ts';
import { SMALL_NODE, sharedCluster } from './test-cluster.ts';

describe('five nodes, of which three hold a key', () => {
  const cluster = sharedCluster(5, SMALL_NODE);

  it.each(isLong ? [0, 1] : [1])(
    'any node serves any key of keyspace %i, and a pipeline keeps its order over forwarded commands',
    SLOW,
    async db => {
      const pipeline = cluster.client(3, db).pipeline();
      for (let i = 0; i < 500; i++) pipeline.set(`any:${i % 50}`, String(i)).get(`any:${i % 50}`);
      const replies = (await pipeline.exec())!.map(([error, reply]) => error ?? reply);
      expect(replies).toEqual(Array.from({ length: 500 }, (_, i) => ['OK', String(i)]).flat());
      const reader = cluster.client(1, db);
      const last = Array.from({ length: 50 }, (_, i) => String(450 + i)).join();
      const read = async () => (await Promise.all(Array.from({ length: 50 }, (_, i) => reader.get(`any:${i}`)))).join();
      // In keyspace 0 another replica may not have the last write yet.
      if (db === 0) await until('the last writes are everywhere', async () => (await read()) === last);
      expect(await read()).toBe(last);
    },
  );

  it('a value of a megabyte is forwarded whole', SLOW, async () => {
    const value = 'm'.repeat(1024 * 1024);
    for (let i = 0; i < 5; i++) {
      await cluster.client(i, 1).set(`mega:${i}`, value);
      expect(await cluster.client((i + 2) % 5, 1).get(`mega:${i}`)).toBe(value);
    }
  });

  it('a stopped node loses no acknowledged write of keyspace 1, and the others keep serving', SLOW, async () => {
    const [writer, reader, stopped] = [0, 4, 2].map(index => cluster.client(index, 1)) as [Redis, Redis, Redis];
    const keys = Array.from({ length: 200 }, (_, i) => `stopped:${i}`);
    cluster.nodes[2]!.signal('SIGSTOP');
    try {
      await forEachKey(keys, key => writer.set(key, key));
      expect(await forEachKey(keys, key => reader.get(key))).toEqual(keys);
    } finally {
      cluster.nodes[2]!.signal('SIGCONT');
    }
    await cluster.untilWhole();
    expect(await forEachKey(keys, key => stopped.get(key))).toEqual(keys);
  });
});
