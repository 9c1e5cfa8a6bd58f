// Connections to a port of 127.0.0.1 that last at most until the end of the current test.
import { connect, type Socket } from 'node:net';
import { Redis, type RedisOptions } from 'ioredis';
import { onTestFinished } from 'vitest';

export function clientOf(port: number, options: Omit<RedisOptions, 'replyMapping'> = {}): Redis {
  const client = new Redis(port, '127.0.0.1', options);
  onTestFinished(() => client.disconnect());
  return client;
}

/** Sends these bytes. The socket ignores errors, and reads only if the caller does. */
export function sendRaw(port: number, bytes: Buffer | string, allowHalfOpen = false): Socket {
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen }).on('error', () => {});
  onTestFinished(() => void socket.destroy());
  socket.write(bytes);
  return socket;
}

/** A field of `INFO`, from any of its sections. */
export async function infoField(client: Redis, name: string): Promise<string | undefined> {
  return new RegExp(`^${name}:(.*)\r$`, 'm').exec(await client.info('all'))?.[1];
}
