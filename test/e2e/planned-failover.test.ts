import { expect, it } from 'vitest';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { ON_DISK, PRESET, startCluster } from './test-cluster.ts';

const LARGE = 'x'.repeat(300_000);

it('Planned failovers fail no command of the clients on any node', SLOW, async () => {
  const cluster = await startCluster(3, [PRESET, ON_DISK]);
  const clients = cluster.clients();
  let isWriting = true;
  const writers = clients.map(async (client, i) => {
    let count = 0;
    for (; isWriting; count++) {
      const replies = await Promise.all([client.incr(`n${i}`), client.set(`large${i}`, LARGE), client.get(`n${i}`)]);
      expect(replies).toEqual([count + 1, 'OK', `${count + 1}`]);
    }
    return count;
  });

  for (let round = 0; round < 6; round++) {
    const [leader, follower] = await cluster.leaderFirst();
    const [node, ...command] = (
      [
        [leader, 'FAILOVER'],
        [leader, 'FAILOVER', 'TO', '127.0.0.1', `${follower.port}`],
        [follower, 'SENTINEL', 'FAILOVER', 'mymaster'],
      ] as const
    )[round % 3]!;
    const operator = cluster.client(node);
    expect(await operator.call(command[0], ...command.slice(1))).toBe('OK');
    const master = await operator.call('SENTINEL', 'get-master-addr-by-name', 'mymaster');
    expect(master).not.toContain(`${leader.port}`);
    await until('the first node knows', async () => (await cluster.leaderFirst())[0] !== leader);
  }
  isWriting = false;
  expect(Math.min(...(await Promise.all(writers)))).toBeGreaterThan(0);
});
