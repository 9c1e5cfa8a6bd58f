import { once } from 'node:events';
import type { Socket } from 'node:net';
import { describe, expect, it, vi } from 'vitest';
import { sendRaw } from '../support/clients.ts';
import { SLOW } from '../support/long.ts';
import { DEADLINE_MS, until } from '../support/until.ts';
import { type Flags, ON_DISK, startCluster, type TestCluster } from './test-cluster.ts';

function start(size: number, timeout: string, ...flags: readonly Flags[]): Promise<TestCluster> {
  return startCluster(size, ['--shutdown-timeout', timeout, flags]);
}

async function untilExecStarts(socket: Socket): Promise<void> {
  let replies = '';
  while (!replies.includes('*')) replies += String(await once(socket, 'data'));
}

/** Commands on one key run one at a time, each with its round trips. */
const increments = (count: number): string => 'INCR counter\r\n'.repeat(count);

describe('a graceful shutdown', () => {
  it(
    'finishes the transaction of a client that has disconnected, and hands off its writes to a mirror',
    SLOW,
    async () => {
      const cluster = await start(3, '10m');
      const socket = sendRaw(
        cluster.port,
        `SELECT 1\r\nMULTI\r\n${increments(300)}SELECT 2\r\nSET last write\r\nEXEC\r\n`,
      );
      await untilExecStarts(socket);
      socket.resetAndDestroy();
      await cluster.nodes[0]!.end('SIGTERM');
      expect(await cluster.client(1, 1).get('counter')).toBe('300');
      expect(await Promise.all([1, 2].map(index => cluster.client(index, 2).get('last')))).toContain('write');
      expect(cluster.nodes[0]!.output).not.toContain('before the last writes are replicated');
    },
  );

  it('finishes the MSET of a client that has disconnected', SLOW, async () => {
    const cluster = await start(3, '10m');
    const keys = Array.from({ length: 50_000 }, (_, i) => `k${i}`);
    const client = cluster.client(0, 1);
    client.mset(keys.flatMap(key => [key, 'v'])).catch(() => {});
    const observer = cluster.client(1, 1);
    await until('the MSET has started', async () => (await observer.exists(keys[0]!)) === 1);
    client.stream.resetAndDestroy();
    client.disconnect();
    await cluster.nodes[0]!.end('SIGTERM');
    expect(await observer.exists(keys)).toBe(keys.length);
  });

  it('finishes the transaction of a client that does not read its replies', SLOW, async () => {
    const cluster = await start(1, '30s', ON_DISK);
    const [node, client] = [cluster.nodes[0]!, cluster.client(0, 1)];
    await client.set('large', Buffer.alloc(1 << 20));
    // The reads are on two slots, so the increments before and after them are separate transactions.
    const reads = 'MGET large counter\r\n'.repeat(50);
    sendRaw(cluster.port, `SELECT 1\r\nMULTI\r\n${increments(1)}${reads}${increments(99)}EXEC\r\n`);
    await until('the transaction has started', async () => (await client.get('counter')) === '1');
    await cluster.restart('SIGTERM', [node]);
    expect(await cluster.client(0, 1).get('counter')).toBe('100');
  });

  it('replicates the writes that full links have refused', SLOW, async () => {
    const cluster = await start(3, '10m', '--bus-queue-limit', '8mb');
    const keys = Array.from({ length: 60 }, (_, i) => `k${i}`);
    await cluster.client(0).mset(keys.flatMap(key => [key, Buffer.alloc(1 << 20)]));
    await cluster.nodes[0]!.end('SIGTERM');
    const client = cluster.client(1);
    await until('n2 has all keys', async () => (await client.exists(keys)) === keys.length);
  });

  it('does not wait for a strong keyspace after its leader has left the cluster', SLOW, async () => {
    const cluster = await start(3, '10m', '--leave-on-shutdown', 'yes');
    await cluster.client(0, 3).set('k', 'v');
    const node = await vi.waitUntil(
      () => cluster.nodes.find(({ output }) => output.includes('"leads a strong keyspace"')),
      DEADLINE_MS,
    );
    await node.end('SIGTERM');
    await expect.poll(() => node.output).toContain('"stopped"');
    expect(node.output).not.toContain('stopping before a strong keyspace');
  });

  it('warns if it has no time to finish a transaction', SLOW, async () => {
    const cluster = await start(3, '2s');
    await untilExecStarts(sendRaw(cluster.port, `SELECT 1\r\nMULTI\r\n${increments(100_000)}EXEC\r\n`));
    await cluster.nodes[0]!.end('SIGTERM');
    await expect.poll(() => cluster.nodes[0]!.output).toContain('stopping before all commands have finished');
  });
});
