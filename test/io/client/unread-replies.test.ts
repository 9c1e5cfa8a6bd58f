import { once } from 'node:events';
import type { Socket } from 'node:net';
import { connect, createServer } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { UnreadReplies } from '../../../src/io/client/unread-replies.ts';
import { listen } from '../../../src/io/listen.ts';
import { until } from '../../until.ts';
import { Authority } from '../tls/authority.ts';

const tls = new Authority().clientOptions();
const SHORT = Buffer.from('+OK\r\n');

it('the end of a short write with TLS is reported, so that an idle client holds no memory for replies', async () => {
  const server = createServer(tls);
  const client = connect({ ...(await listen(server, { host: '127.0.0.1', port: 0 }, () => {})), ...tls });
  const [socket]: Socket[] = await once(server, 'secureConnection');
  onTestFinished(() => {
    for (const end of [client, socket!]) end.destroy();
    server.close();
  });
  const onWritten = vi.fn();
  const unread = new UnreadReplies(socket!, onWritten);
  unread.send([SHORT], SHORT.length);
  await until('it is reported', () => onWritten.mock.calls.length > 0, 5_000);
  expect(unread.byteLength).toBe(0);
});
