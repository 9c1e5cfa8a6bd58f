// @module-tag slow

import { expect, it } from 'vitest';
import { knownCommand } from '../../../src/commands/execution/command-lookup.ts';
import type { StrongRequest } from '../../../src/engine-host/strong-request.ts';
import { WorkingMemory } from '../../../src/lib/working-memory.ts';
import type { ClientConnection } from '../../../src/node/connection/client-connection.ts';
import { StrongSession } from '../../../src/node/sessions/strong-session.ts';
import { Nodes } from '../test-nodes.ts';
import { testReplyQueue } from './test-reply-queue.ts';

/** A session with a keyspace in which no key exists, and the requests that arrive there. */
function sessionOnNothing() {
  const requests: StrongRequest[] = [];
  const submit = (request: StrongRequest): void => {
    requests.push(request);
    const keys = request.commands[0]!.length - 1;
    request.complete(Buffer.from(`*${keys}\r\n${':0\r\n'.repeat(keys)}`));
  };
  const { server, users } = new Nodes().add('n1');
  const replies = testReplyQueue();
  const connection = {
    protocol: 2,
    db: 0,
    selected: { strong: { commands: { openQueue: () => ({ submit }) } } },
    user: users.default,
  } as unknown as ClientConnection;
  const session = new StrongSession(connection, replies, { isCongested: false }, () => {}, server, new WorkingMemory());
  return { session, requests, output: () => Buffer.concat(replies.ready.takeSegments()).toString() };
}

it('WATCH accepts 300,000 keys', () => {
  const { session, requests, output } = sessionOnNothing();
  session.watch(Array.from({ length: 300_000 }, (_, i) => Buffer.from(String(i))));
  session.transact({
    commands: [[Buffer.from('PING')]],
    resolved: [knownCommand([Buffer.from('PING')])!],
    isRead: true,
    mayGrow: false,
    isOnIndexes: false,
    bytes: 0,
    isAborted: false,
    isAtomic: true,
    hasNodeCommands: false,
    db: 3,
  });
  expect(requests.at(-1)!.watched).toHaveLength(300_000);
  expect(output()).toMatch(/^\+OK\r\n/);
});

it('WATCH is refused when the watched keys take 128 MiB, until UNWATCH. A key counts once', () => {
  const { session, output } = sessionOnNothing();
  const keys = Array.from({ length: 256 }, (_, i) => Buffer.alloc(512 << 10, i));
  for (const key of [keys[0]!, ...keys]) session.watch([key]);
  expect(output()).toBe('+OK\r\n'.repeat(257));
  session.watch([Buffer.from('k')]);
  expect(output()).toBe('-ERR the watched keys of a client have at most 134217728 bytes\r\n');
  session.unwatch();
  session.watch([Buffer.from('k')]);
  expect(output()).toBe('+OK\r\n');
});
