import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { receiveChunks, withSharedReadBuffer } from '../../src/io/shared-read-buffer.ts';
import { DEADLINE_MS } from '../support/until.ts';

async function connection(): Promise<{ client: Socket; socket: Socket }> {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {});
  const socket = await new Promise<Socket>(resolve => {
    server.once('connection', accepted => resolve(withSharedReadBuffer(accepted)));
  });
  server.close();
  onTestFinished(() => {
    client.destroy();
    socket.destroy();
  });
  return { client, socket };
}

it('works with this version of Node.js: a small chunk is a part of a block', async () => {
  const { client, socket } = await connection();
  client.write('PING\r\n');
  const [chunk]: Buffer[] = await once(socket, 'data');
  expect([chunk!.toString(), chunk!.buffer.byteLength]).toEqual(['PING\r\n', 8192]);
  expect(socket.remotePort).toBe(client.localPort);
});

it.for([600, 3_000, 9_000])('lets a chunk of %i bytes keep little other memory alive', async bytes => {
  const { client, socket } = await connection();
  client.write(Buffer.alloc(bytes));
  const [chunk]: Buffer[] = await once(socket, 'data');
  expect(chunk!.buffer.byteLength).toBeLessThanOrEqual(Math.max(8192, bytes));
});

it('leaves chunks unchanged while this and other connections keep reading', async () => {
  const connections = await Promise.all([connection(), connection()]);
  const exchanges = connections.map(async ({ client, socket }) => {
    const sent = [1, 4096, 4000, 97, 4097, 3, 200_000].map(bytes => randomBytes(bytes));
    const chunks: Buffer[] = [];
    socket.on('data', (chunk: Buffer) => chunks.push(chunk));
    for (const bytes of sent) {
      client.write(bytes);
      await once(socket, 'data');
    }
    client.end();
    await once(socket, 'end');
    return { sent, chunks };
  });
  for (const { sent, chunks } of await Promise.all(exchanges))
    expect(Buffer.concat(chunks).equals(Buffer.concat(sent))).toBe(true);
});

it('bypasses the stream while it flows, but never overtakes chunks that a pause has left there', async () => {
  const { client, socket } = await connection();
  const emitted = vi.fn();
  let received = '';
  socket.on('data', emitted);
  receiveChunks(socket, chunk => {
    received += chunk;
  });
  const until = (isDone: () => boolean) => vi.waitUntil(isDone, { timeout: DEADLINE_MS, interval: 1 });
  client.write('a');
  await until(() => received === 'a');
  expect(emitted).not.toHaveBeenCalled();
  socket.pause();
  client.write('b');
  await until(() => socket.readableLength === 1);
  expect(received).toBe('a');
  // As if a read came before the resumed stream has emitted its buffer.
  (socket.resume() as Socket & { deliver(chunk: Buffer): boolean }).deliver(Buffer.from('c'));
  await until(() => received.length === 3);
  expect(received).toBe('abc');
});

it('can write after the client has half-closed', async () => {
  const { client, socket } = await connection();
  client.end();
  await once(socket.resume(), 'end');
  socket.write('+OK\r\n');
  expect(String(await once(client, 'data'))).toBe('+OK\r\n');
});

it('notices while it is paused that the client has gone', async () => {
  const { client, socket } = await connection();
  client.write('PING\r\n');
  await once(socket, 'data');
  socket.pause();
  client.resetAndDestroy();
  expect(await once(socket, 'error')).toMatchObject([{ code: 'ECONNRESET' }]);
});

it('stops reading while its buffer is full, and continues when it is resumed', async () => {
  const { client, socket } = await connection();
  client.end(Buffer.alloc(1 << 20));
  await vi.waitUntil(() => socket.readableLength >= socket.readableHighWaterMark, {
    timeout: DEADLINE_MS,
    interval: 1,
  });
  for (let turn = 0; turn < 20; turn++) {
    socket.resume().pause().read(0);
    await new Promise(setImmediate);
  }
  expect(socket.bytesRead).toBeLessThanOrEqual(socket.readableHighWaterMark + 65_536);
  await once(socket.resume(), 'end');
  expect(socket.bytesRead).toBe(1 << 20);
});
