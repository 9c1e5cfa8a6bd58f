import { once } from 'node:events';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import type { Redis } from 'ioredis';
import { expect } from 'vitest';

const KEYS_PER_WRITE = 100;

/** Sets `key:0` and so on in database 2, in one pipeline, and expects no error. */
export async function fill({ options }: Redis, keys: number, valueBytes: number): Promise<void> {
  const value = 'v'.repeat(valueBytes);
  function* commands(): Generator<string> {
    yield 'SELECT 2\r\n';
    for (let first = 0; first < keys; first += KEYS_PER_WRITE) {
      const length = Math.min(KEYS_PER_WRITE, keys - first);
      const names = Array.from({ length }, (_, i) => `key:${first + i}`);
      yield names.map(key => `*3\r\n$3\r\nSET\r\n$${key.length}\r\n${key}\r\n$${valueBytes}\r\n${value}\r\n`).join('');
    }
    yield 'QUIT\r\n';
  }
  const socket = connect(options.port!, options.host!);
  const replies = new Map<string, number>();
  createInterface(socket).on('line', line => replies.set(line, (replies.get(line) ?? 0) + 1));
  Readable.from(commands()).pipe(socket, { end: false });
  await once(socket, 'close');
  expect([...replies]).toEqual([['+OK', keys + 2]]);
}

/** What `INFO` says about database 2, also during a catch-up. */
export async function mirrorStatus(client: Redis): Promise<{ readonly keys: number; readonly usedMib: number }> {
  const info = await client.info('everything');
  const [, keys = 0] = /^db2:keys=(\d+)/m.exec(info) ?? [];
  const [, bytes] = /name=mirror,.*used_bytes=(\d+)/.exec(info)!;
  return { keys: Number(keys), usedMib: Math.round(Number(bytes) / 2 ** 20) };
}
