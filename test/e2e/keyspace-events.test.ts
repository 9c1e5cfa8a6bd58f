// @module-tag slow
import type { Redis } from 'ioredis';
import { expect, it } from 'vitest';
import { until } from '../support/until.ts';
import { sharedCluster } from './test-cluster.ts';

const cluster = sharedCluster(3);

/** Subscribes at this node to `del` and `expired` events, as session stores do. */
async function listen(node: number): Promise<string[]> {
  const received: string[] = [];
  const subscriber = cluster.client(node, 3);
  subscriber.on('pmessage', (_pattern: string, channel: string, key: string) => received.push(`${channel} ${key}`));
  await subscriber.psubscribe('__keyevent@3__:del', '__keyevent@3__:expired');
  return received;
}

const eventsShown = (client: Redis): Promise<unknown> => client.config('GET', 'notify-keyspace-events');

it('sessions that expire are reported once at every node, also after one has restarted', async () => {
  const clients = [0, 1, 2].map(node => cluster.client(node, 3));
  await clients[0]!.config('SET', 'notify-keyspace-events', 'Egx');
  for (const client of clients) expect(await eventsShown(client)).toEqual(['notify-keyspace-events', 'gxE']);
  const restarted = cluster.nodes[2]!;
  await cluster.restart('SIGKILL', [restarted]);
  expect(await eventsShown(clients[2]!)).toEqual(['notify-keyspace-events', 'gxE']);

  const received = await Promise.all([0, 1, 2].map(listen));
  const wanted: string[] = [];
  for (const [node, client] of clients.entries())
    for (let session = 0; session < 5; session++) {
      const key = `session:${node}:${session}`;
      await client.hset(key, 'user', 'Ann');
      await client.pexpire(key, 200);
      wanted.push(`__keyevent@3__:expired ${key}`);
    }
  await clients[1]!.set('closed', 'yes');
  await clients[2]!.del('closed');
  wanted.push('__keyevent@3__:del closed');
  for (const events of received) {
    await until('all events have come', async () => events.length >= wanted.length);
    expect(events.toSorted()).toEqual(wanted.toSorted());
  }
});
