import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { EagerWriter } from '../../src/io/write-parts.ts';

async function connection(): Promise<{ client: Socket; socket: Socket }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [socket] = (await once(server, 'connection')) as [Socket];
  server.close();
  onTestFinished(() => {
    client.destroy();
    socket.destroy();
  });
  return { client, socket };
}

it('bypasses the stream in this version of Node.js', async () => {
  const { client, socket } = await connection();
  const write = vi.spyOn(socket, 'write');
  new EagerWriter(socket).write([Buffer.from('+OK\r\n')]);
  expect(String(await once(client, 'data'))).toBe('+OK\r\n');
  expect(write).not.toHaveBeenCalled();
});

it('does not overtake what the stream holds', async () => {
  const { client, socket } = await connection();
  socket.cork();
  socket.write('a');
  new EagerWriter(socket).write([Buffer.from('b')]);
  socket.end();
  expect(String(await buffer(client))).toBe('ab');
});

it("loses nothing when the kernel's buffer fills", async () => {
  const { client, socket } = await connection();
  const sent: Buffer[] = [];
  while (socket.writableLength < 50_000) {
    sent.push(randomBytes(10_007));
    new EagerWriter(socket).write(sent.slice(-1));
  }
  socket.end();
  expect((await buffer(client)).equals(Buffer.concat(sent))).toBe(true);
});

it('writes nothing to the connection that has taken over the descriptor of a destroyed one', async () => {
  const { socket } = await connection();
  const writer = new EagerWriter(socket);
  await once(socket.destroy(), 'close');
  const later = await Promise.all([connection(), connection()]);
  writer.write([Buffer.from('secret')]);
  const ends = later.flatMap(({ client, socket }) => [client.end(), socket.end()]);
  expect(await Promise.all(ends.map(async end => String(await buffer(end))))).toEqual(['', '', '', '']);
});
