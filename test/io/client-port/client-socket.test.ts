import { once } from 'node:events';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { collectGarbage } from '../../../src/io/process/collect-garbage.ts';
import { DetachedValue } from '../../../src/storage/operations/detached-value.ts';
import { READ_NOTHING } from '../../../src/storage/operations/outcome.ts';
import { NEVER } from '../../../src/storage/records/record.ts';
import { SLOW } from '../../support/long.ts';
import { DEADLINE_MS } from '../../support/until.ts';
import { connected, LIMITS, MIB, readBytes } from './connected.ts';

const echo = (text: string) => `*2\r\n$4\r\nECHO\r\n$${text.length}\r\n${text}\r\n`;
const zeros = (bytes: number) =>
  ({ status: 'read', found: new DetachedValue(bytes, NEVER, Buffer.alloc(bytes)) }) as const;

describe('a client that reads nothing', () => {
  it('before it has sent a pipeline of 60 MB can send all of it, and gets every reply', SLOW, async () => {
    const { client } = await connected();
    const text = 'x'.repeat(10_000);
    await new Promise(resolve => client.write(echo(text).repeat(6000), resolve));
    await readBytes(client, 6000 * `$10000\r\n${text}\r\n`.length);
  });

  it('cannot send more than query-buffer-limit ahead, and is disconnected after the timeout', SLOW, async () => {
    const { client, logged } = await connected({ queryBufferLimitBytes: 8 * MIB, unreadTimeoutMs: 50 });
    client.write(echo('x'.repeat(10_000)).repeat(6000));
    await vi.waitUntil(() => client.closed, { timeout: DEADLINE_MS });
    expect(logged).toEqual(['closed a connection that does not read its replies']);
  });

  it('of a reply above output-buffer-limit is disconnected after the timeout', async () => {
    const { client, test, pump, logged } = await connected({ unreadTimeoutMs: 50 });
    test.execute('GET large');
    test.begun[0]!.complete(zeros(65 * MIB));
    pump.wake();
    await vi.waitUntil(() => logged.length > 0, { timeout: DEADLINE_MS });
    client.resume();
    await vi.waitUntil(() => client.closed, { timeout: DEADLINE_MS });
    expect(logged).toEqual(['closed a connection that does not read its replies']);
  });

  it('of a reply above output-buffer-limit is disconnected even if it keeps sending', async () => {
    const { client, test, pump, logged } = await connected({ unreadTimeoutMs: 100 });
    test.execute('GET large');
    test.begun[0]!.complete(zeros(65 * MIB));
    pump.wake();
    const pingAgain = () => {
      client.write('PING\r\n');
      return logged.length > 0;
    };
    await vi.waitUntil(pingAgain, { timeout: DEADLINE_MS, interval: 10 });
    expect(logged).toEqual(['closed a connection that does not read its replies']);
  });
});

it('a killed client is disconnected at once, even if it does not read its replies', async () => {
  const { test, pump, socket } = await connected();
  test.execute('GET large');
  test.begun[0]!.complete(zeros(65 * MIB));
  pump.flush();
  expect(pump.unreadBytes).toBeGreaterThan(0);
  test.session.close();
  test.session.disconnect();
  await vi.waitUntil(() => socket.destroyed, { timeout: DEADLINE_MS });
});

it('a client above output-buffer-limit stays connected while it reads that much within each timeout', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const { client, test, pump, logged } = await connected();
  test.execute('GET large');
  test.begun[0]!.complete(zeros(65 * MIB));
  pump.flush();
  client.on('data', () => {});
  for (let period = 0; period < 5; period++) {
    const enough = pump.unreadBytes - 3 * LIMITS.outputBufferLimitBytes;
    client.resume();
    await vi.waitUntil(() => pump.unreadBytes <= enough, { timeout: DEADLINE_MS, interval: 1 });
    client.pause();
    vi.advanceTimersByTime(LIMITS.unreadTimeoutMs - 1_000);
    expect(logged).toEqual([]);
  }
  vi.advanceTimersByTime(2 * LIMITS.unreadTimeoutMs);
  expect(logged).toEqual(['closed a connection that does not read its replies']);
});

it(
  'a long pipeline runs over many event-loop iterations, and other clients are served between them',
  SLOW,
  async () => {
    const { client, test, pump, socket } = await connected();
    const other = await connected();
    const waitingBytes = () => pump.queuedBytes - pump.unreadBytes;
    test.execute('GET large');
    test.begun[0]!.complete(zeros(32 * MIB));
    pump.flush();
    client.end('PING\r\n'.repeat(100_000));
    await vi.waitUntil(() => waitingBytes() === 600_000, { timeout: DEADLINE_MS });
    socket.once('drain', () => other.client.write('PING\r\n'));
    const read = readBytes(client, `$${32 * MIB}\r\n\r\n`.length + 32 * MIB + 100_000 * '+PONG\r\n'.length);
    await once(other.client, 'data');
    expect(waitingBytes()).toBeGreaterThan(0);
    await read;
  },
);

it('a pipeline of slow commands yields earlier than one of cheap commands', async () => {
  const { test, socket } = await connected();
  const execute = vi.spyOn(test.session, 'execute').mockReturnValue(true);
  // Each command takes 0.1 ms.
  vi.spyOn(performance, 'now').mockImplementation(() => execute.mock.calls.length / 10);
  socket.emit('data', Buffer.from('PING\r\n'.repeat(5_000)));
  vi.mocked(performance.now).mockRestore();
  expect(execute.mock.calls.length).toBeLessThanOrEqual(320);
  await vi.waitUntil(() => execute.mock.calls.length === 5_000, { timeout: DEADLINE_MS });
});

it('a command with more keys than one event-loop iteration handles completes over several iterations', async () => {
  const { client, test } = await connected();
  let reads = 0;
  const firstIteration = Promise.withResolvers<number>();
  test.run = (_keyspace, _operation, sink) => {
    if (reads++ === 0) setImmediate(() => firstIteration.resolve(reads));
    sink.complete(READ_NOTHING);
  };
  client.write(`EXISTS ${[...Array(5000).keys()].join(' ')}\r\n`);
  expect(String(await once(client, 'data'))).toBe(':0\r\n');
  expect(await firstIteration.promise).toBeLessThan(5000);
  expect(reads).toBe(5000);
});

it('a command with very many keys runs in the event-loop iteration after the one that decoded it', async () => {
  const { client, test } = await connected();
  let isReading = false;
  vi.spyOn(test.session, 'received').mockImplementation(() => {
    isReading = true;
    setImmediate(() => {
      isReading = false;
    });
  });
  const ranWhileReading: boolean[] = [];
  vi.spyOn(test.session, 'execute').mockImplementation(() => ranWhileReading.push(isReading) > 0);
  client.write(`*20001\r\n$3\r\nDEL\r\n${'$1\r\nk\r\n'.repeat(20_000)}`);
  await vi.waitUntil(() => ranWhileReading.length > 0, { timeout: DEADLINE_MS });
  client.write('PING\r\n');
  await vi.waitUntil(() => ranWhileReading.length > 1, { timeout: DEADLINE_MS });
  expect(ranWhileReading).toEqual([false, true]);
});

it('a client with an incomplete command above query-buffer-limit is disconnected', async () => {
  const { client, pump, logged } = await connected({ queryBufferLimitBytes: 8 * MIB });
  const value = `$${MIB}\r\n${'x'.repeat(MIB)}\r\n`;
  client.write(`*20\r\n$4\r\nMSET\r\n${value.repeat(7)}`);
  await vi.waitUntil(() => pump.queuedBytes > 7 * MIB, { timeout: DEADLINE_MS });
  expect(logged).toEqual([]);
  client.write(value.repeat(2));
  await vi.waitUntil(() => client.closed, { timeout: DEADLINE_MS });
  expect(logged).toEqual(['closed a connection whose command is above query-buffer-limit']);
});

it('a slow client still gets replies above output-buffer-limit', SLOW, async () => {
  const { client, test, pump } = await connected();
  for (const line of ['GET large', 'GET small']) test.execute(line);
  test.begun[0]!.complete(zeros(65 * MIB));
  pump.flush();
  expect(pump.unreadBytes).toBeGreaterThan(LIMITS.outputBufferLimitBytes);
  test.begun[1]!.complete(zeros(1));
  pump.flush();
  await readBytes(client, `$${65 * MIB}\r\n\r\n$1\r\n1\r\n`.length + 65 * MIB);
});

it('the memory of a large reply is free as soon as the client has read it', SLOW, async () => {
  const { client, test, pump, pool } = await connected();
  test.execute(`MGET ${Array.from({ length: 10_000 }, (_, i) => `key:${i}`).join(' ')}`);
  for (let i = 0; i < test.begun.length; i++) test.begun[i]!.complete(zeros(1000));
  pump.flush();
  expect(pump.unreadBytes).toBeGreaterThan(0);
  while (pool.idle > 0) pool.acquire();
  client.resume();
  await vi.waitUntil(() => pool.idle > 0, { timeout: DEADLINE_MS });
});

it.for(['node', 'client'])('the replies of a connection that the %s has closed are freed', SLOW, async closer => {
  const { client, test, pump, socket } = await connected();
  const replies = ['GET written', 'GET queued'].map(line => {
    const reply = new WeakRef(new ArrayBuffer(32 * MIB));
    test.execute(line);
    test.session.output.raw(Buffer.from(reply.deref()!));
    if (line === 'GET written') pump.flush();
    return reply;
  });
  if (closer === 'node') pump.destroy();
  else client.resetAndDestroy();
  const areFreed = (): boolean => {
    collectGarbage('regular');
    return replies.every(reply => reply.deref() === undefined);
  };
  await vi.waitUntil(() => socket.closed && areFreed(), { timeout: DEADLINE_MS });
  expect(pump.backlogBytes).toBe(0);
});
