// @module-tag slow

import { describe, expect, it } from 'vitest';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { infoField } from '../support/clients.ts';
import { until } from '../support/until.ts';
import { ON_DISK, sharedCluster } from './test-cluster.ts';

describe('Three nodes with disks', () => {
  // Only WAITAOF flushes the batched keyspaces.
  const cluster = sharedCluster(3, [ON_DISK, '--flush-interval', '60s']);

  it.each([0, 3])('count the rejected and the failed calls of each command in database %d', async db => {
    const client = cluster.client(0, db);
    await client.set('text', 'x'.repeat(1 << 20));
    await client.config('RESETSTAT');
    const calls = [['INCR'], ['INCR', 'text'], ['INCR', 'text'], ['INCR', 'n'], ['ECHO'], ['TIME'], ['SELECT', 'x']];
    for (const [name, ...args] of calls) await client.call(name!, ...args).catch(() => {});
    await client.multi().incr('n').exec();
    expect(await infoField(client, 'cmdstat_incr')).toMatch(/,rejected_calls=1,failed_calls=2$/);
    expect(await infoField(client, 'cmdstat_echo')).toBe(
      'calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0',
    );
    expect(await infoField(client, 'cmdstat_time')).toMatch(/^calls=1,.*,rejected_calls=0,failed_calls=0$/);
    expect(await infoField(client, 'cmdstat_select')).toMatch(/^calls=1,.*,rejected_calls=0,failed_calls=1$/);
  });

  it.each([0, 3])('rank keys by their bytes with HOTKEYS in database %d, after their client has left', async db => {
    const [operator, client] = [cluster.client(0), cluster.client(0, db)];
    await operator.call('HOTKEYS', 'START', 'METRICS', 1, 'NET', 'COUNT', 2);
    await client.set('large', 'x'.repeat(1 << 20));
    await client.getBuffer('large');
    await client.pipeline(Array.from({ length: 50 }, () => ['get', 'often'])).exec();
    await client.get('once');
    await client.quit();
    await operator.call('HOTKEYS', 'STOP');
    const [report] = (await operator.call('HOTKEYS', 'GET')) as [unknown[]];
    const [set, get] = [encodeRequest(['set', 'large', 'x'.repeat(1 << 20)]), encodeRequest(['get', 'large'])];
    const largeBytes = set.length + get.length + '+OK\r\n$1048576\r\n\r\n'.length + (1 << 20);
    expect(report.slice(-2)).toEqual(['by-net-bytes', ['large', largeBytes, 'often', expect.any(Number)]]);
    await operator.call('HOTKEYS', 'RESET');
    expect(await operator.call('HOTKEYS', 'GET')).toBeNull();
  });

  it('count a blocking command that fails', async () => {
    const client = cluster.client(0, 3);
    await client.set('text', 'x');
    await expect(client.blpop('text', 0)).rejects.toThrow('WRONGTYPE');
    expect(await infoField(client, 'cmdstat_blpop')).toMatch(/^calls=1,.*,failed_calls=1$/);
  });

  it('answer MODULE LIST, and MEMORY STATS with the memory of the keys', async () => {
    const client = cluster.client(1, 2);
    const stat = async (name: string): Promise<number> => {
      const stats = (await client.call('MEMORY', 'STATS')) as unknown[];
      return Number(stats[stats.indexOf(name) + 1]);
    };
    const [bytes, keys] = [await stat('dataset.bytes'), await stat('keys.count')];
    await client.set('large', 'x'.repeat(4 << 20));
    expect(await stat('dataset.bytes')).toBeGreaterThanOrEqual(bytes + (4 << 20));
    expect(await stat('keys.count')).toBeGreaterThan(keys);
    expect(await client.call('MODULE', 'LIST')).toEqual(
      ['ReJSON', 'bf', 'search'].map(name => ['name', name, 'ver', 80_800, 'path', '', 'args', []]),
    );
  });

  it('answer WAITAOF with the acknowledged copies in a sync keyspace', async () => {
    const client = cluster.client(0, 3);
    await client.set('k', 'v');
    expect(await client.call('WAITAOF', 1, 1, 0)).toEqual([1, 1]);
  });

  it('flush a batched keyspace on all nodes for WAITAOF, and do not count a node that is down', async () => {
    const client = cluster.client(0, 0);
    await client.call('COTERIE', 'CONSISTENCY', 'WRITE', 'ALL');
    await client.set('k', 'v');
    expect(await client.call('WAITAOF', 1, 0, 0)).toEqual([1, 2]);
    await cluster.nodes[2]!.end('SIGKILL');
    await until('n3 is missed', async () => (await infoField(client, 'nodes_alive')) === '2');
    expect(await client.call('WAITAOF', 1, 0, 0)).toEqual([1, 1]);
    await cluster.restart('SIGKILL');
    expect(await cluster.client(0, 0).get('k')).toBe('v');
  });
});
