import { expect, it } from 'vitest';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { PRESET, startCluster } from './test-cluster.ts';

const PUBLISHERS = 16;

it('a burst of messages that exceeds the send queue reaches a subscriber on another node', SLOW, async () => {
  const queue = ['--bus-queue-limit', '1mb', '--bus-queue-high-water', '512kb', '--bus-queue-low-water', '64kb'];
  const cluster = await startCluster(2, [PRESET, '--output-buffer-limit', '1gb', queue]);
  const subscriber = cluster.client(1, 0);
  const received = new Map<string, string>();
  subscriber.on('pmessageBuffer', (_, channel: Buffer, payload: Buffer) =>
    received.set(`${channel}`, (received.get(`${channel}`) ?? '') + payload.toString('latin1', 0, 1)),
  );
  await subscriber.psubscribe('*');
  const script = "for i = 4, 7 do redis.call('PUBLISH', ARGV[1], i .. ARGV[2]) end";
  const counts = await Promise.all(
    Array.from({ length: PUBLISHERS }, async (_, i) => {
      const client = cluster.client(0, 0);
      const payloads = [Buffer.alloc(3 << 20, '1'), '2', Buffer.alloc(3 << 20, '3')];
      const counts = await Promise.all(payloads.map(payload => client.publish(`c${i}`, payload)));
      await client.eval(script, 0, `c${i}`, Buffer.alloc(512 << 10));
      await client.publish(`c${i}`, '8');
      return counts;
    }),
  );
  await until(
    'the last messages arrive',
    () => [...received.values()].filter(all => all.endsWith('8')).length === PUBLISHERS,
    20_000,
  );
  expect([...received.values()]).toEqual(Array(PUBLISHERS).fill('12345678'));
  expect(counts.flat()).toEqual(Array(3 * PUBLISHERS).fill(1));
});
