// @module-tag slow

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { hasRedis72, RedisProcess } from '../commands/redis-process.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { until } from '../support/until.ts';
import { TestCluster } from './test-cluster.ts';

const DB = 3;
const ENDLESS = "local key = 'done'\nwhile redis.call('EXISTS', key) == 0 do end";
const LIBRARY =
  "#!lua name=loops\nredis.register_function('wait', function() while redis.call('EXISTS', 'done') == 0 do end end)";

const directory = temporaryDirectory();
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start(3, name => ['--data-dir', join(directory, name)]);
});
afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true });
});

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
  const redis = await RedisProcess.start('--busy-reply-threshold', '100');
  const clients = [new Redis(redis.socketPath), new Redis(redis.socketPath)] as const;
  onTestFinished(async () => {
    for (const client of clients) client.disconnect();
    await redis.stop();
  });
  await clients[1].ping();
  await shortenThreshold([0, 1, 2].map(node => cluster.client(node)));
  expect(await transcriptOf(cluster.client(0, DB), cluster.client(1, DB))).toEqual(await transcriptOf(...clients));
});

it('COTERIE KILLSCRIPT ends a script that has written, after a restart of all nodes', async () => {
  await shortenThreshold([0, 1, 2].map(node => cluster.client(node)));
  const lost = replyTo(cluster.client(0, DB), 'EVAL', `redis.call('INCR', 'n') ${ENDLESS}`, '0');
  await untilBusy(cluster.client(1, DB), 'FUNCTION');
  await Promise.all([...cluster.nodes.map(node => node.end('SIGKILL')), lost]);
  for (const node of cluster.nodes) node.start();
  await cluster.untilWhole();
  await shortenThreshold([0, 1, 2].map(node => cluster.client(node)));
  const operator = cluster.client(2, DB);
  await untilBusy(operator, 'FUNCTION');
  expect(await replyTo(operator, 'SCRIPT', 'KILL')).toMatch(/^UNKILLABLE/);
  expect(await replyTo(operator, 'COTERIE', 'KILLSCRIPT')).toBe('OK');
  expect(await operator.get('n')).toBe('1');
});
