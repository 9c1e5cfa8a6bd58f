import type { Socket } from 'node:net';
import { Writable } from 'node:stream';
import { expect, it } from 'vitest';
import { UnreadReplies } from '../../../src/io/client-port/unread-replies.ts';
import { until } from '../../support/until.ts';

it('a long reply is sent after a short one that the kernel has not taken at once', async () => {
  const socket = new Writable({ write: (_chunk, _encoding, done) => void setImmediate(done) });
  const unread = new UnreadReplies(socket as Socket, () => unread.sendMore());
  for (const bytes of [5, 3 << 20]) unread.send([Buffer.alloc(bytes)], bytes);
  await until('all is written', () => unread.byteLength === 0);
});

it('the last part of a reply does not retain the parts that are written', () => {
  const writes: [Buffer, () => void][] = [];
  const socket = new Writable({ write: (chunk, _encoding, done) => void writes.push([chunk, done]) });
  const unread = new UnreadReplies(socket as Socket, () => {});
  const reply = Buffer.alloc(5_000_000, 'a reply');
  unread.send([reply], reply.length);
  while (unread.isWaiting) {
    writes.at(-1)![1]();
    unread.sendMore();
  }
  expect(writes.at(-1)![0].buffer.byteLength).toBe(unread.byteLength);
  expect(Buffer.concat(writes.map(([chunk]) => chunk)).equals(reply)).toBe(true);
});

it('what the kernel has taken at once counts as held until the socket reports it', async () => {
  const socket = new Writable({ write: (_chunk, _encoding, done) => done() });
  const { promise: reported, resolve } = Promise.withResolvers<void>();
  const unread = new UnreadReplies(socket as Socket, resolve);
  unread.send([Buffer.alloc(2 << 20)], 2 << 20);
  expect([unread.byteLength, unread.heldBytes]).toEqual([1 << 20, 2 << 20]);
  await reported;
  expect(unread.heldBytes).toBe(1 << 20);
});
