// @module-tag heavy
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { infoField, sendRaw } from '../support/clients.ts';
import { SLOW } from '../support/long.ts';
import { peakResidentMibOf } from '../support/resident-memory.ts';
import { until } from '../support/until.ts';
import { SMALL_NODE, startCluster } from './test-cluster.ts';

it('Small nodes replicate a burst in a mirror keyspace while a client keeps writing', SLOW, async () => {
  const cluster = await startCluster(2, SMALL_NODE);
  const [writer, reader] = [cluster.client(0, 2), cluster.client(1, 2)];
  const burst = Array.from({ length: 200 }, (_, i) => [`k${i}`, 'v'.repeat(20_000)]).flat();
  await writer.mset(...burst, 'done', 'yes');
  const hasArrived = async () => (await writer.incr('ticks')) > 0 && (await reader.get('done')) === 'yes';
  await until('the burst has arrived', hasArrived, undefined, 0);
  expect(await reader.strlen('k199')).toBe(20_000);
});

it('A small node stays within its memory while many clients read one large hash', SLOW, async () => {
  const cluster = await startCluster(3, SMALL_NODE);
  const clients = Array.from({ length: 150 }, () => cluster.client(0, 1));
  for (const [i, client] of clients.entries()) await client.hset('h', `f${i}`, 'v'.repeat(25_000));
  const counts = await Promise.all(clients.map(async client => (await client.hvalsBuffer('h')).length));
  expect(new Set(counts)).toEqual(new Set([clients.length]));
  expect(peakResidentMibOf(cluster.nodes[0]!.pid)).toBeLessThan(512);
});

it('A small node stays within its memory while many clients do not read their long replies', SLOW, async () => {
  const cluster = await startCluster(1, SMALL_NODE);
  const client = cluster.client(0, 0);
  await client.set('k', 'v'.repeat(250_000));
  const sockets = Array.from({ length: 800 }, () => sendRaw(cluster.port, `MGET${' k'.repeat(10)}\r\n`.repeat(4)));
  const stat = async (name: string) => Number(await infoField(client, name));
  const countClosed = async () => (await stat('total_connections_received')) - (await stat('connected_clients'));
  await until('the node has disconnected a quarter', async () => (await countClosed()) > sockets.length / 4);
  expect(peakResidentMibOf(cluster.nodes[0]!.pid)).toBeLessThan(512);
});

it.for([
  { command: 'GET long', values: 1, valueBytes: 5_000_000 },
  { command: `MGET${' short'.repeat(20)}`, values: 20, valueBytes: 250_000 },
])('A small node serves clients that slowly read $values × $valueBytes bytes', SLOW, async each => {
  const cluster = await startCluster(1, SMALL_NODE);
  const client = cluster.client(0, 0);
  const value = Buffer.alloc(each.valueBytes, 'a value');
  await client.mset('long', value, 'short', value);
  const header = each.values > 1 ? `*${each.values}\r\n` : '';
  const reply = Buffer.from(header + `$${value.length}\r\n${value}\r\n`.repeat(each.values));
  const readsReply = async (): Promise<boolean> => {
    const socket = connect(client.options.port!, '127.0.0.1');
    socket.write(`${each.command}\r\n`);
    // Longer than all clients may have to wait for slow ones. Meanwhile the kernel holds most of the reply.
    await sleep(3_000);
    let at = 0;
    for await (const chunk of socket as AsyncIterable<Buffer>) {
      if (!chunk.equals(reply.subarray(at, at + chunk.length))) return false;
      at += chunk.length;
      if (at === reply.length) return true;
    }
    return false;
  };
  expect(await Promise.all(Array.from({ length: 32 }, readsReply))).not.toContain(false);
});
