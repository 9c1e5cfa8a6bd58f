import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { infoField, sendRaw } from '../support/clients.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { sharedCluster, startCluster } from './test-cluster.ts';

/** Sends bytes and collects the replies until the peer closes or `enough` returns true. */
async function exchange(port: number, bytes: Buffer | string, enough: (reply: string) => boolean): Promise<string> {
  let reply = '';
  const socket = sendRaw(port, bytes).on('data', chunk => {
    reply += chunk.toString('latin1');
  });
  await until(`an answer, so far ${JSON.stringify(reply.slice(0, 80))}`, () => socket.closed || enough(reply));
  socket.destroy();
  return reply;
}

const closes = (): boolean => false;

describe('a node with misbehaving clients', () => {
  const cluster = sharedCluster(1);
  it('a protocol error gets Redis’s error text, and closes only that connection', async () => {
    const bystander = cluster.client(0);
    await bystander.set('bystander', 'alive');
    expect(await exchange(cluster.port, '*3\r\n$3\r\nSET\r\n$abc\r\n', closes)).toBe(
      '-ERR Protocol error: invalid bulk length\r\n',
    );
    expect(await exchange(cluster.port, '*1\r\n:5\r\n', closes)).toBe("-ERR Protocol error: expected '$', got ':'\r\n");
    expect(await exchange(cluster.port, '*99999999999\r\n', closes)).toBe(
      '-ERR Protocol error: invalid multibulk length\r\n',
    );
    expect(await exchange(cluster.port, 'POST / HTTP/1.1\r\nHost: x\r\n\r\n', closes)).toBe('');
    expect(await bystander.get('bystander')).toBe('alive');
  });

  it("a client library's transaction runs in order, even if it spans several event-loop iterations", SLOW, async () => {
    const client = cluster.client(0);
    const replies = await client.multi().set('tx', 'a').get('tx').ping().del('tx').get('tx').exec();
    expect(replies!.map(([, reply]) => reply)).toEqual(['OK', 'a', 'PONG', 1, null]);
    const large = client.multi();
    const value = 'x'.repeat(1000);
    for (let i = 0; i < 10_000; i++) large.set('tx', `${i}${value}`).get('tx');
    const values = (await large.exec())!.filter((_, i) => i % 2 === 1);
    expect(values.every(([, reply], i) => reply === `${i}${value}`)).toBe(true);
  });

  it('a connection is closed after QUIT or an error even if the client keeps its side open, and what follows is not kept', async () => {
    for (const last of ['QUIT\r\n', '*1\r\n$abc\r\n']) {
      const socket = sendRaw(cluster.port, last).resume();
      const closed = new Promise(resolve => socket.once('close', resolve));
      socket.write(Buffer.alloc(8 * 1024 * 1024, 'x'));
      await closed;
    }
    const lines = String(await cluster.client(0).call('CLIENT', 'LIST'))
      .trim()
      .split('\n');
    expect(lines.every(line => !line.includes('cmd=quit'))).toBe(true);
  });

  it('CLIENT KILL closes the connection of an idle client, and its own after the reply', async () => {
    const idle = connect(cluster.port, '127.0.0.1');
    await once(idle, 'connect');
    const closed = once(idle, 'close');
    const client = cluster.client(0);
    await until('it is listed', async () => String(await client.client('LIST')).includes(`:${idle.localPort} `));
    expect(await client.call('CLIENT', 'KILL', 'ADDR', `127.0.0.1:${idle.localPort}`)).toBe(1);
    await closed;
    expect(await exchange(cluster.port, 'CLIENT KILL TYPE normal SKIPME no\r\nPING\r\n', closes)).toMatch(/^:\d+\r\n$/);
  });

  it('requests that came before a protocol error are still answered', async () => {
    expect(await exchange(cluster.port, 'PING\r\n*1\r\n$-5\r\n', closes)).toBe(
      '+PONG\r\n-ERR Protocol error: invalid bulk length\r\n',
    );
  });

  it('pipelined transactions before a protocol error get all their replies', async () => {
    const queued = 'MULTI\r\nINCR pipelined\r\n';
    const replies = await exchange(
      cluster.port,
      `SELECT 3\r\n${queued}EXEC\r\n${queued}EXEC\r\n${queued}*1\r\n$-5\r\n`,
      closes,
    );
    expect(replies.replaceAll('\r\n', ' ')).toBe(
      '+OK +OK +QUEUED *1 :1 +OK +QUEUED *1 :2 +OK +QUEUED -ERR Protocol error: invalid bulk length ',
    );
  });

  it('a client that half-closes after a pipeline gets every reply', async () => {
    expect(await text(sendRaw(cluster.port, 'SET half closed\r\n'.repeat(1000)).end())).toBe('+OK\r\n'.repeat(1000));
  });

  it('garbage on either port closes that connection only', async () => {
    const bystander = cluster.client(0);
    const garbage = Buffer.from(Array.from({ length: 5000 }, (_, i) => (i * 7919) % 256));
    await exchange(cluster.port, garbage, reply => reply.startsWith('-ERR'));
    await exchange(cluster.nodes[0]!.busPort, garbage, closes);
    expect(await bystander.ping()).toBe('PONG');
  });

  it('a client that does not read its replies does not make the node grow without bound', SLOW, async () => {
    const value = 'v'.repeat(1024 * 1024);
    const client = cluster.client(0);
    await client.set('megabyte', value);
    const before = await residentBytes(client);
    sendRaw(cluster.port, 'GET megabyte\r\n'.repeat(2000));
    await until('the deaf client’s commands are held back', () => isHoldingBack(client));
    for (let i = 0; i < 200; i++) await client.get('megabyte');
    expect((await residentBytes(client)) - before).toBeLessThan(400 * 1024 * 1024);
  });

  it('a key with an expiry is gone when its time has come', async () => {
    const client = cluster.client(0);
    await client.set('brief', 'x', 'PX', 3_600_000);
    expect(await client.pttl('brief')).toBeGreaterThan(0);
    expect(await client.pexpire('brief', 150)).toBe(1);
    await until('the key has expired', async () => (await client.get('brief')) === null);
    expect(await client.exists('brief')).toBe(0);
  });

  it('SHUTDOWN stops the node as SIGTERM does', SLOW, async () => {
    const ended = await startCluster(1);
    const node = ended.nodes[0]!;
    expect(await exchange(node.port, 'SET k v\r\nSHUTDOWN\r\nPING\r\n', closes)).toBe('+OK\r\n');
    await until('it has ended', () => !node.isRunning);
    expect([node.exitCode, node.output]).toEqual([0, expect.stringContaining('SHUTDOWN')]);
  });

  it('SIGTERM sends all replies to executed commands, executes nothing more, and exits 0', SLOW, async () => {
    const drained = await startCluster(1);
    const client = drained.client(0);
    await client.set('large', 'x'.repeat(1 << 20));
    const slow = sendRaw(drained.port, 'GET large\r\n'.repeat(50));
    await until('most of what was asked waits in the node', () => isHoldingBack(client));
    const ended = drained.nodes[0]!.end('SIGTERM');
    let bytes = 0;
    slow.on('data', chunk => {
      bytes += chunk.length;
    });
    slow.resume();
    await once(slow, 'close');
    const replyBytes = '$1048576\r\n'.length + (1 << 20) + '\r\n'.length;
    expect([bytes % replyBytes, bytes > 0, bytes < 50 * replyBytes]).toEqual([0, true, true]);
    expect(await ended).toBe(0);
  });
});

/** Whether the node holds back a client's commands until that client reads its replies. */
async function isHoldingBack(client: { call(...args: string[]): Promise<unknown> }): Promise<boolean> {
  return / qbuf=[1-9]/.test(String(await client.call('CLIENT', 'LIST')));
}

const residentBytes = async (client: Redis): Promise<number> => Number(await infoField(client, 'used_memory_rss'));
