// @module-tag slow
import { describe, expect, it } from 'vitest';
import { sharedCluster } from './test-cluster.ts';

describe('Database 1 of three nodes', () => {
  const cluster = sharedCluster(3, ['--fault-commands', 'yes']);

  const clients = (count: number) => Array.from({ length: count }, (_, i) => cluster.client(i % 3, 1));
  const times = <T>(count: number, each: (index: number) => Promise<T>): Promise<T[]> =>
    Promise.all(Array.from({ length: count }, (_, i) => each(i)));

  it('fails no write of a key that many clients write and read', async () => {
    const work = clients(24).map(client => times(200, async i => (i % 2 ? client.get('hot') : client.set('hot', i))));
    expect((await Promise.all(work)).flat().filter(reply => reply === 'OK')).toHaveLength(24 * 100);
  });

  it('completes pipelines of collection commands, large values and large replies', async () => {
    const fields = Array.from({ length: 100 }, (_, i) => [`f${i}`, 'v']).flat();
    const value = Buffer.alloc(256 << 10, 'v');
    const work = clients(6).map(async (client, c) => {
      expect(await times(20, i => client.hset(`h${c}:${i}`, fields))).toEqual(Array(20).fill(100));
      expect(await times(30, i => client.set(`s${c}:${i}`, value))).toEqual(Array(30).fill('OK'));
      const values = await times(30, i => client.getBuffer(`s${c}:${i}`));
      expect(values.every(each => each?.equals(value))).toBe(true);
    });
    await Promise.all(work);
  });

  it('lets SET replace an acknowledged increment that its node has missed', async () => {
    const [n1, n2, n3] = [cluster.client(0, 1), cluster.client(1, 1), cluster.client(2, 1)];
    for (const client of [n1, n2]) await client.call('COTERIE', 'LINK', 'DOWN', 'n1', 'n2');
    expect([await n2.incrby('c', 5), await n1.set('c', 0), await n3.get('c'), await n2.get('c')]).toEqual([
      5,
      'OK',
      '0',
      '0',
    ]);
  });
});
