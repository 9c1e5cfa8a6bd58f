import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { EagerWriter } from '../../src/io/write-parts.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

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

it('writes nothing to the file that has taken over the descriptor of a destroyed socket', async () => {
  const { socket } = await connection();
  const writer = new EagerWriter(socket);
  const { fd } = Reflect.get(socket, '_handle') as { fd: number };
  const folder = temporaryDirectory();
  const path = join(folder, 'file');
  socket.destroy();
  // The kernel hands out the lowest free descriptor.
  const files = [openSync(path, 'a')];
  while (files.at(-1)! < fd) files.push(openSync(path, 'a'));
  onTestFinished(() => {
    for (const file of files) closeSync(file);
    rmSync(folder, { recursive: true });
  });
  writer.write([Buffer.from('secret')]);
  expect([files.at(-1), readFileSync(path, 'utf8')]).toEqual([fd, '']);
});
