// @module-tag slow
// @module-tag heavy

import type { Redis } from 'ioredis';
import { beforeEach, describe, expect, it } from 'vitest';
import { until } from '../support/until.ts';
import { fill, mirrorStatus } from './mirror-load.ts';
import { ON_DISK, startCluster, type TestCluster } from './test-cluster.ts';

/** Nearly as many as a replica merges without a catch-up. */
const KEYS = 120_000;

let cluster: TestCluster;
let writer: Redis;
let reader: Redis;

/** Ends the partition, and returns when n2 has merged a part of what it has missed. */
async function beginMerge(): Promise<void> {
  await writer.call('COTERIE', 'NODE', 'UP', 'n2');
  let stored = 0;
  while (stored === 0) stored = (await mirrorStatus(reader)).keys;
  expect(stored).toBeLessThan(KEYS);
}

async function connectedClients(length: number): Promise<Redis[]> {
  const clients = Array.from({ length }, () => cluster.client(1, 2));
  await Promise.all(clients.map(client => client.ping()));
  return clients;
}

describe('A node that is merging a mirror delta', () => {
  beforeEach(async () => {
    cluster = await startCluster(2, ['--fault-commands', 'yes', ON_DISK]);
    [writer, reader] = [cluster.client(0, 2), cluster.client(1, 2)];
    await until('n2 serves the keyspace', async () => (await reader.dbsize()) === 0);
    await writer.call('COTERIE', 'NODE', 'DOWN', 'n2');
    await fill(writer, KEYS, 1);
  });

  it('responds, shows the delta only as a whole, and releases clients that disconnect', async () => {
    const leaving = await connectedClients(20);
    await beginMerge();
    for (const client of leaving) {
      client.get('key:7').catch(() => {});
      client.disconnect();
    }
    const replies = await reader.pipeline().dbsize().getdel('key:7').get('key:7').exec();
    expect(replies!.map(([error, reply]) => error ?? reply)).toEqual([KEYS, 'v', null]);
    await until('only the reader is left', async () =>
      (await reader.info('clients')).includes('connected_clients:1\r'),
    );
  });

  it('backs up all of the delta or none', async () => {
    await beginMerge();
    const backup = String(await reader.call('COTERIE', 'BACKUP', 'merging'));
    await reader.flushdb();
    const restored = await cluster.nodes[1]!.cli('restore', '--from', backup);
    expect(restored).toMatchObject({ status: 0 });
    expect([0, KEYS]).toContain(await reader.dbsize());
  });

  it('applies maxmemory to the writes that have waited', async () => {
    // Memory is full before backpressure sets in, under which admitted writes can exceed the limit.
    const maxMib = (await mirrorStatus(writer)).usedMib + 1;
    await reader.config('SET', 'maxmemory', `${maxMib}mb`);
    const clients = await connectedClients(30);
    const value = 'x'.repeat(64 << 10);
    await beginMerge();
    const replies = await Promise.all(
      clients.map((client, i) => client.mset(`a${i}`, value, `b${i}`, value).catch(error => error.message.slice(0, 3))),
    );
    expect(new Set(replies)).toEqual(new Set(['OK', 'OOM']));
    expect((await mirrorStatus(reader)).usedMib).toBeLessThanOrEqual(maxMib);
    expect(await reader.dbsize()).toBe(KEYS + 2 * replies.filter(reply => reply === 'OK').length);
  });
});
