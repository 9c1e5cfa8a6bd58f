import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import { until } from '../support/until.ts';

/**
 * Starts a proxy to a node for the current test. The connection to the node outlives that of the client.
 *
 * @param onBatch takes over the forwarding of each chunk of requests that contains `word`.
 * @returns the proxy's port.
 */
export async function proxyTo(
  port: number,
  word: string,
  onBatch: (batch: Buffer, node: Socket, client: Socket) => void,
): Promise<number> {
  const server = createServer(client => {
    const node = connect(port, '127.0.0.1');
    onTestFinished(() => void node.destroy());
    node.on('data', reply => client.write(reply));
    client.on('data', (data: Buffer) => (data.includes(word) ? onBatch(data, node, client) : node.write(data)));
    client.on('error', () => {});
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

/** Sends requests that the proxy has held back, waits until they have run, and discards their replies. */
export async function deliverLate(batch: Buffer | string, node: Socket): Promise<void> {
  let replies = '';
  node.removeAllListeners('data').on('data', data => (replies += data));
  node.write(batch);
  node.write('ECHO delivered\r\n');
  await until('the requests have run', () => replies.includes('delivered'));
}
