import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { CrdtNodes, plain } from '../../records/crdt/crdt-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { EVENTUAL } from '../test-network.ts';
import { keysUpTo, resume, tokenOf, whileLosing } from './session-nodes.ts';

const { vectorReply, readReply } = MessageType;

/** What the client sends, the responses that it then waits for, and by how much it increments the counter `k`. */
const WAITS = [
  ['a read waits for witnesses', ['GET k'], vectorReply, 0],
  ['a read waits for the record of its witness', ['GET k'], readReply, 0],
  ['reads of several keys wait', ['MGET k {k}a b', 'HGETALL h'], vectorReply, 0],
  ['an increment waits for witnesses', ['INCR k'], vectorReply, 1],
  ['an increment waits for the record of its witness', ['INCR k'], readReply, 1],
  ['a transaction waits', ['MULTI', 'INCR k', 'INCR k', 'EXEC'], vectorReply, 2],
  ['a script waits', [`EVAL "return redis.call('INCR', KEYS[1])" 1 k`], vectorReply, 1],
  ['its token waits for the owners', ['COTERIE SESSION'], vectorReply, 0],
] as const;

/** A session on the first owner of `k` has the token of a write that this node has missed. */
function leaveWhileWaiting(lines: readonly string[], awaited: number) {
  const nodes = new CrdtNodes(3, { keyspaces: [{ ...EVENTUAL, coordinator: 'any' }] });
  const [first, second] = nodes.ownersOf('k') as [string, string];
  const token = whileLosing(
    nodes,
    ({ to }) => to === first,
    () => tokenOf(nodes.client(second, 'SET k 10')),
  );
  const node = nodes.node(first);
  const { usedBytes } = node.workingMemory;
  const client = resume(nodes, first, token);
  nodes.hold(({ bytes }) => bytes[0] === awaited);
  expect(client.sendTogether(lines)).toBe(lines.length);
  nodes.settle();
  expect(client.session.isWaiting).toBe(true);
  expect(nodes.held).not.toEqual([]);
  node.clients.close(client.id);
  const expectEnd = (): void => {
    for (let ms = 0; ms < 3_000; ms += 20) {
      client.session.resume();
      nodes.advance(20);
    }
    expect([client.session.isRunning, client.session.isWaiting]).toEqual([false, false]);
    expect(node.workingMemory.usedBytes).toBe(usedBytes);
    nodes.hold(() => false);
  };
  return { nodes, expectEnd, read: () => plain(resume(nodes, first, token).call('GET k')) };
}

describe.each(WAITS)('A client leaves while %s', SLOW, (_, lines, awaited, increments) => {
  it('and its command ends once the responses arrive', () => {
    const { nodes, expectEnd, read } = leaveWhileWaiting(lines, awaited);
    nodes.release();
    expectEnd();
    expect(read()).toBe(`${10 + increments}`);
  });

  it('and its command has no effect if they never do', () => {
    const { expectEnd, read } = leaveWhileWaiting(lines, awaited);
    expectEnd();
    expect(read()).toBe('10');
  });
});

it('A client leaves while its session is being compacted', SLOW, () => {
  const nodes = new CrdtNodes(5);
  const node = nodes.node('n5');
  const { usedBytes } = node.workingMemory;
  const client = nodes.client('n5');
  nodes.hold(({ bytes }) => bytes[0] === vectorReply);
  for (const key of keysUpTo(2_000)) if (nodes.held.length === 0) client.call(`SET ${key} 1`);
  expect(nodes.held).not.toEqual([]);
  node.clients.close(client.id);
  nodes.release();
  nodes.advance(1_000);
  expect(node.workingMemory.usedBytes).toBe(usedBytes);
});
