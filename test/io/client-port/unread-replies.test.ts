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

it('a reply counts as held until its end is written', () => {
  const writes: (() => void)[] = [];
  const socket = new Writable({ write: (_chunk, _encoding, done) => void writes.push(done) });
  const unread = new UnreadReplies(socket as Socket, () => {});
  unread.send([Buffer.alloc(2 << 20)], 2 << 20);
  writes.pop()!();
  expect([unread.byteLength, unread.heldBytes]).toEqual([1 << 20, 2 << 20]);
  unread.sendMore();
  writes.pop()!();
  expect(unread.heldBytes).toBe(0);
});
