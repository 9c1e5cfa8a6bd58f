import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { isLong, SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { forEachKey } from './for-each-key.ts';
import { sharedCluster } from './test-cluster.ts';

const KEYS = Array.from({ length: 500 }, (_, i) => `quorum:${i}`);

/** The keys whose value is not what it should be. */
async function wrongKeys(client: Redis, round: string): Promise<string[]> {
  const values = await forEachKey(KEYS, key => client.get(key));
  return KEYS.filter((key, i) => values[i] !== `${round}:${key}`);
}

async function writeAll(client: Redis, round: string): Promise<void> {
  await forEachKey(KEYS, key => client.set(key, `${round}:${key}`));
}

describe('keyspace 1 when nodes are lost one after another', () => {
  const cluster = sharedCluster(3);

  it.each(isLong ? [0, 1, 2] : [0])(
    'node %i is killed: every acknowledged key reads back, writes continue, and it rebuilds after an empty restart',
    SLOW,
    async lost => {
      const round = `round${lost}`;
      const [one, other] = [0, 1, 2].filter(index => index !== lost) as [number, number];
      await writeAll(cluster.client(lost, 1), round);

      await cluster.nodes[lost]!.end('SIGKILL');
      const client = cluster.client(one, 1);
      await until('a write is accepted', async () => (await client.set('after', round)) === 'OK');
      expect(await wrongKeys(client, round)).toEqual([]);
      expect(await wrongKeys(cluster.client(other, 1), round)).toEqual([]);

      await cluster.start([cluster.nodes[lost]!]);
      expect(await cluster.client(lost, 1).dbsize()).toBeGreaterThanOrEqual(KEYS.length);
    },
  );

  it('a node that was rebuilt from empty keeps the cluster available when another is killed', SLOW, async () => {
    await writeAll(cluster.client(0, 1), 'last');
    await cluster.restart('SIGKILL', [cluster.nodes[1]!]);
    await cluster.nodes[2]!.end('SIGKILL');
    expect(await wrongKeys(cluster.client(1, 1), 'last')).toEqual([]);
    expect(await wrongKeys(cluster.client(0, 1), 'last')).toEqual([]);
  });
});
