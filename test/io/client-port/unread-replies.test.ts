import type { Socket } from 'node:net';
import { Writable } from 'node:stream';
import { it } from 'vitest';
import { UnreadReplies } from '../../../src/io/client-port/unread-replies.ts';
import { until } from '../../support/until.ts';

it('a long reply is sent after a short one that the kernel has not taken at once', async () => {
  const socket = new Writable({ write: (_chunk, _encoding, done) => void setImmediate(done) });
  const unread = new UnreadReplies(socket as Socket, () => unread.sendMore());
  for (const bytes of [5, 3 << 20]) unread.send([Buffer.alloc(bytes)], bytes);
  await until('all is written', () => unread.byteLength === 0);
});
