import { describe, expect, it } from 'vitest';
import type { ClientLimits } from '../../../src/io/client-port/client-socket.ts';
import { SLOW } from '../../support/long.ts';
import { until } from '../../support/until.ts';
import { connected, MIB, readBytes } from './connected.ts';

const SUBSCRIBE = '*2\r\n$9\r\nSUBSCRIBE\r\n$4\r\nnews\r\n';

/** Messages of 1 KiB, with the bytes that they take in RESP2. */
const payload = Buffer.alloc(1024, 'x');
const MESSAGE_BYTES = '*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1024\r\n\r\n'.length + payload.length;

async function subscribed(limits: Partial<ClientLimits> = {}) {
  const connection = await connected(limits);
  connection.client.write(SUBSCRIBE);
  const { channels } = connection.test.session.context.server;
  await until('it has subscribed', () => channels.subscribersOf('channel', 'news') === 1);
  const publish = () => channels.publish('channel', Buffer.from('news'), payload);
  return { ...connection, publish };
}

describe('A subscriber', () => {
  it('that does not read is disconnected when more than output-buffer-limit waits for it', SLOW, async () => {
    const { publish, pump, logged, socket } = await subscribed();
    let most = 0;
    await until('it is disconnected', () => {
      for (let i = 0; i < 100; i++) publish();
      most = Math.max(most, pump.queuedBytes);
      return socket.destroyed;
    });
    expect(logged).toEqual(['closed a subscriber that reads too slowly']);
    expect(most).toBeLessThan(2 * MIB);
  });

  it('that reads gets everything, however much is published in one event-loop iteration', async () => {
    const { client, publish, socket } = await subscribed();
    const messages = 700;
    for (let i = 0; i < messages; i++) publish();
    await readBytes(client, '*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n'.length + messages * MESSAGE_BYTES);
    expect(socket.destroyed).toBe(false);
  });

  it('gets the messages that wait before the reply to its next command', async () => {
    const { client, publish } = await subscribed();
    let read = '';
    client.on('data', data => {
      read += data.toString('latin1');
    });
    for (let i = 0; i < 300; i++) publish();
    client.write('*1\r\n$11\r\nUNSUBSCRIBE\r\n');
    await until('it is unsubscribed', () => read.includes('$11\r\nunsubscribe\r\n'));
    expect(read.indexOf('unsubscribe')).toBeGreaterThan(300 * MESSAGE_BYTES);
  });
});

describe('client-output-buffer-limit', () => {
  const NONE = { hardBytes: 0, softBytes: 0, softMs: 0 };
  const CLOSED = 'closed a connection above client-output-buffer-limit';

  it('disconnects a subscriber that stays above the soft limit, even if nothing more is published', async () => {
    const classLimits = { normal: NONE, pubsub: { ...NONE, softBytes: MIB, softMs: 50 } };
    const { publish, logged, socket } = await subscribed({ outputBufferLimitBytes: 100 * MIB, classLimits });
    for (let i = 0; i < 20_000; i++) publish();
    await until('it is disconnected', () => socket.destroyed);
    expect(logged).toEqual([CLOSED]);
  });

  it('applies the limit of normal clients to their replies', async () => {
    const classLimits = { normal: { ...NONE, hardBytes: MIB }, pubsub: NONE };
    const { client, logged, socket } = await connected({ outputBufferLimitBytes: 100 * MIB, classLimits });
    client.write(`*2\r\n$4\r\nECHO\r\n$${8 * MIB}\r\n${'x'.repeat(8 * MIB)}\r\n`);
    await until('it is disconnected', () => socket.destroyed);
    expect(logged).toEqual([CLOSED]);
  });
});
