// @module-tag slow

import type { Redis } from 'ioredis';
import { expect, it } from 'vitest';
import { hasRedis72 } from '../commands/redis-process.ts';
import { startRedis } from '../migration/redis-server.ts';
import { clientOf } from '../support/clients.ts';
import { until } from '../support/until.ts';
import { ON_DISK, sharedCluster } from './test-cluster.ts';

const DB = 3;
const ENDLESS = "local key = 'done'\nwhile redis.call('EXISTS', key) == 0 do end";
const LIBRARY =
  "#!lua name=loops\nredis.register_function('wait', function() while redis.call('EXISTS', 'done') == 0 do end end)";

const cluster = sharedCluster(3, ON_DISK);

function replyTo(client: Redis, name: string, ...args: readonly string[]): Promise<string> {
  return client.call(name, ...args).then(String, error => error.message);
}

function shortenThreshold(clients: readonly Redis[]): Promise<unknown> {
  return Promise.all(clients.map(client => client.config('SET', 'busy-reply-threshold', '100')));
}

/** Unlike another command, a kill of the wrong kind of script waits in no queue. */
function untilBusy(operator: Redis, wrongKind: string): Promise<unknown> {
  return until(
    'a script is busy',
    async () => !/^(NOTBUSY|UNAVAILABLE)/.test(await replyTo(operator, wrongKind, 'KILL')),
  );
}

/** The replies while a script and a function are killed. */
async function transcriptOf(caller: Redis, operator: Redis): Promise<readonly string[]> {
  const replies = [await replyTo(caller, 'FUNCTION', 'LOAD', LIBRARY)];
  for (const [kind, wrongKind, name, code] of [
    ['SCRIPT', 'FUNCTION', 'EVAL', ENDLESS],
    ['FUNCTION', 'SCRIPT', 'FCALL', 'wait'],
  ] as const) {
    const killed = replyTo(caller, name, code, '0');
    await untilBusy(operator, wrongKind);
    replies.push(await replyTo(operator, wrongKind, 'KILL'), await replyTo(operator, kind, 'KILL'), await killed);
    replies.push(await replyTo(operator, kind, 'KILL'), await replyTo(operator, 'GET', 'k'));
  }
  return replies;
}

it.skipIf(!hasRedis72())('SCRIPT KILL and FUNCTION KILL reply as in Redis', async () => {
  const { client, port } = await startRedis(['--busy-reply-threshold', '100']);
  const clients = [client, clientOf(port)] as const;
  await clients[1].ping();
  await shortenThreshold(cluster.clients());
  expect(await transcriptOf(cluster.client(0, DB), cluster.client(1, DB))).toEqual(await transcriptOf(...clients));
});

it('COTERIE KILLSCRIPT ends a script that has written, after a restart of all nodes', async () => {
  await shortenThreshold(cluster.clients());
  const lost = replyTo(cluster.client(0, DB), 'EVAL', `redis.call('INCR', 'n') ${ENDLESS}`, '0');
  await untilBusy(cluster.client(1, DB), 'FUNCTION');
  await Promise.all([...cluster.nodes.map(node => node.end('SIGKILL')), lost]);
  await cluster.start();
  await shortenThreshold(cluster.clients());
  const operator = cluster.client(2, DB);
  await untilBusy(operator, 'FUNCTION');
  expect(await replyTo(operator, 'SCRIPT', 'KILL')).toMatch(/^UNKILLABLE/);
  expect(await replyTo(operator, 'COTERIE', 'KILLSCRIPT')).toBe('OK');
  expect(await operator.get('n')).toBe('1');
});
