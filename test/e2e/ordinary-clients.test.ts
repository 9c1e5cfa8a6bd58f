import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Redis } from 'ioredis';
import { beforeAll, describe, expect, it } from 'vitest';
import { sendRaw } from '../support/clients.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { sharedCluster } from './test-cluster.ts';

describe('Through a real socket', () => {
  // A node that waited for its blocked clients would outlast the test's timeout.
  const cluster = sharedCluster(1, ['--shutdown-timeout', '10m']);
  let client: Redis;

  beforeAll(() => {
    client = cluster.client(0, 3);
  });

  const untilBlocked = (count: number): Promise<void> =>
    until(`${count} clients are blocked`, async () =>
      (await client.info('clients')).includes(`blocked_clients:${count}\r`),
    );

  const send = (commands: string): Socket => sendRaw(cluster.port, `SELECT 3\r\n${commands}`, true);

  const LEAVING: Record<string, (socket: Socket) => void> = {
    closes: socket => socket.end(),
    resets: socket => socket.resetAndDestroy(),
    'closes after a megabyte of further commands': socket => socket.end('PING\r\n'.repeat(200_000)),
  };

  it.each(Object.keys(LEAVING))('a blocked client that %s takes no job', async how => {
    const worker = send('BRPOP jobs 0\r\n');
    await untilBlocked(1);
    LEAVING[how]!(worker);
    await untilBlocked(0);
    await client.lpush('jobs', 'job');
    expect(await client.brpop('jobs', 0)).toEqual(['jobs', 'job']);
  });

  it('a client that half-closes gets its replies up to the command that would block', async () => {
    const socket = send('INCR n\r\nBRPOP nothing 0\r\nINCR n\r\n').end();
    expect(await text(socket)).toBe('+OK\r\n:1\r\n');
    expect(await client.get('n')).toBe('1');
  });

  it('stream entries of every size read back as they were written', SLOW, async () => {
    const payloads = [3_300, 4_000, 8_000, 60_000, 1_000_000].flatMap(bytes => [...'abc'].map(c => c.repeat(bytes)));
    for (const payload of payloads) await client.xadd('events', '*', 'payload', payload);
    const entries = await client.xrange('events', '-', '+');
    expect(entries.map(([, fields], i) => fields[1] === payloads[i])).toEqual(payloads.map(() => true));
  });

  it('a command that yields completes although the client sends nothing more', SLOW, async () => {
    const eventual = cluster.client(0, 0);
    expect(await eventual.randomkey()).toBeNull();
    const names = Array.from({ length: 3_000 }, (_, i) => `name:${i}`);
    await eventual.mset(names.flatMap(name => [name, 'v']));
    expect(await eventual.keys('*')).toHaveLength(names.length);
    expect(await eventual.pubsub('NUMSUB', ...names)).toHaveLength(2 * names.length);
  });

  it.each([
    ['a pipeline', '', ''],
    ['a transaction', 'MULTI\r\n', 'EXEC\r\n'],
  ])('%s of short but heavy commands lets other clients in between', SLOW, async (name, before, after) => {
    const other = cluster.client(0, 2);
    const progress = name.replace(' ', '-');
    await other.zadd('source', ...Array.from({ length: 2_000 }, (_, i) => [i, `member ${i}`]).flat());
    const rounds = 12;
    // The command on two slots keeps a `MULTI` from running all increments as one transaction.
    const round = `DEL copy\r\nZDIFFSTORE copy 1 source\r\nINCR ${progress}\r\nEXISTS copy ${progress}\r\n`;
    const seen = new Set<number>();
    send(`SELECT 2\r\n${before}${round.repeat(rounds)}${after}`).resume();
    while (!seen.has(rounds)) seen.add(Number(await other.get(progress)));
    expect([...seen].some(count => count > 0 && count < rounds)).toBe(true);
  });

  it('a node that stops closes the connection of a blocked client at once, without a reply', async () => {
    const worker = send('BRPOP jobs 0\r\n');
    await untilBlocked(1);
    const [replies, status] = await Promise.all([text(worker), cluster.nodes[0]!.end('SIGTERM')]);
    expect([replies, status]).toEqual(['+OK\r\n', 0]);
  });
});
