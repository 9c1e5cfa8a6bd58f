import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { sendLongRequests } from '../../../src/tools/redis-client/long-request.ts';

async function requestFrom(onConnection: (socket: Socket) => void): Promise<unknown> {
  const server = createServer(socket => onConnection(socket.on('error', () => {}).resume())).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  return sendLongRequests({ host: '127.0.0.1', port }, [['COTERIE', 'BACKUP', 'monday']], 20);
}

it('gives up on a node that keeps its connections open, but does not respond', async () => {
  await expect(requestFrom(() => {})).rejects.toThrow('the node has not responded for');
});

it('waits as long as the node responds to pings, even with an error', async () => {
  const sockets: Socket[] = [];
  const replies = await requestFrom(socket => {
    if (sockets.push(socket) > 1) socket.once('data', () => socket.write('-NOAUTH Authentication required.\r\n'));
    if (sockets.length === 10) sockets[0]!.write('+done\r\n');
  });
  expect(replies).toEqual(['done']);
});
