import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, vi } from 'vitest';
import { type ClientLimits, ClientSocketPump } from '../../../src/io/client-port/client-socket.ts';
import { withSharedReadBuffer } from '../../../src/io/shared-read-buffer.ts';
import { BlockPool } from '../../../src/protocol/resp/block-pool.ts';
import { DEFAULT_REQUEST_LIMITS } from '../../../src/protocol/resp/request-limits.ts';
import { TestSession } from '../../node/test-session.ts';
import { DEADLINE_MS } from '../../support/until.ts';

export const MIB = 1024 * 1024;
export const LIMITS: ClientLimits = {
  request: DEFAULT_REQUEST_LIMITS,
  outputBufferLimitBytes: MIB,
  queryBufferLimitBytes: 100 * MIB,
  unreadTimeoutMs: DEADLINE_MS,
  authTimeoutMs: DEADLINE_MS,
};

/** A client that reads nothing until it is resumed, and the node's end of its connection. */
export async function connected(changes: Partial<ClientLimits> = {}) {
  const pool = new BlockPool();
  const test = new TestSession({ pool });
  const logged: string[] = [];
  const host = {
    flushLater: (client: ClientSocketPump) => void setImmediate(() => client.flush()),
    mayPublish: () => true,
    closed: () => {},
    log: (event: string) => void logged.push(event),
  };
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const socket = await new Promise<Socket>(resolve => {
    server.once('connection', accepted => resolve(withSharedReadBuffer(accepted)));
  });
  server.close();
  client.on('error', () => {});
  const pump = new ClientSocketPump(1, socket, { ...LIMITS, ...changes }, host);
  pump.open(test.session, test.environment);
  test.onProgress = () => pump.wake();
  onTestFinished(() => {
    client.destroy();
    socket.destroy();
  });
  return { client, pump, test, pool, logged, socket };
}

/** Lets the client read `bytes` bytes. */
export async function readBytes(client: Socket, bytes: number): Promise<void> {
  let read = 0;
  client.on('data', data => {
    read += data.length;
  });
  await vi.waitUntil(() => read >= bytes, { timeout: DEADLINE_MS });
  expect(read).toBe(bytes);
}
