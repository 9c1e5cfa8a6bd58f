// @module-tag slow
// @module-tag heavy

import { describe, expect, it } from 'vitest';
import { sharedCluster, untilConverged } from './test-cluster.ts';

const cluster = sharedCluster(3);

describe.each([0, 1, 2])('in database %i', db => {
  const untilEqual = () => untilConverged(cluster.client(0), db);

  it('RENAME across slots drains a hash without losing an increment', async () => {
    const job = cluster.client(0, db);
    let [sent, drained, isRunning] = [0, 0, true];
    const writers = [1, 2].map(async node => {
      for (const client = cluster.client(node, db); isRunning; sent++) await client.hincrby('views', 'home', 1);
    });
    for (let round = 0; round < 40; round++) {
      await job.hincrby('views', 'job', 1);
      await job.rename('views', `drained:${round}`);
      drained += Number(await job.hget(`drained:${round}`, 'home'));
    }
    isRunning = false;
    await Promise.all(writers);
    await untilEqual();
    expect(drained + Number(await job.hget('views', 'home'))).toBe(sent);
  });

  it('a leaderboard of more than 10,000 members is ranked through any node, deleted and created again', async () => {
    const [size, writer] = [12_000, cluster.client(0, db)];
    for (let first = 0; first < size; first += 500)
      await writer.zadd('board', ...Array.from({ length: 500 }, (_, i) => [first + i, `m${first + i}`]).flat());
    await writer.zincrby('board', size, 'm1');
    await untilEqual();
    for (const node of [0, 1, 2]) {
      const reader = cluster.client(node, db);
      expect([await reader.zrevrank('board', 'm0'), await reader.zrevrange('board', 0, 1)]).toEqual([
        size - 1,
        ['m1', `m${size - 1}`],
      ]);
    }
    expect([await writer.del('board'), await writer.zincrby('board', 1, 'm1')]).toEqual([1, '1']);
    await untilEqual();
    for (const node of [0, 1, 2]) expect(await cluster.client(node, db).zrange('board', '0', '-1')).toEqual(['m1']);
  });
});
