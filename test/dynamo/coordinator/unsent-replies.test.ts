import { expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import { UnsentReplies } from '../../../src/dynamo/coordinator/unsent-replies.ts';
import type { ReplicationContext } from '../../../src/dynamo/keyspace/replication-context.ts';
import type { Encoded } from '../../../src/engine-host/wire/message-type.ts';

const PEER = new Peer('n2', false);

function bench() {
  const state = { nowMs: 0, isReached: false };
  const sent: string[] = [];
  const context = {
    clock: { monotonicMs: () => state.nowMs },
    limits: { requestTimeoutMs: 500 },
    respond: (_: Peer, { head }: Encoded) => {
      if (state.isReached) sent.push(Buffer.from(head).toString());
      return state.isReached;
    },
  } as unknown as ReplicationContext;
  return { state, sent, answers: new UnsentReplies(context) };
}

const answer = (text: string): Encoded => ({ head: Buffer.from(text), body: undefined });

it('An unsent reply is sent once, in order and unchanged, as soon as there is a link', () => {
  const { state, sent, answers } = bench();
  const first = answer('first');
  answers.send(PEER, first);
  answers.send(PEER, answer('second'));
  first.head.fill(0); // the buffer that the next message reuses
  answers.tick();
  expect(sent).toEqual([]);
  state.isReached = true;
  answers.tick();
  answers.tick();
  expect(sent).toEqual(['first', 'second']);
});

it('An unsent reply is dropped after the request timeout', () => {
  const { state, sent, answers } = bench();
  answers.send(PEER, answer('late'));
  state.nowMs = 500;
  answers.tick();
  state.isReached = true;
  answers.tick();
  expect(sent).toEqual([]);
});

it('Unsent replies take at most 1 MiB, and none with a large value is kept', () => {
  const { state, sent, answers } = bench();
  answers.send(PEER, { head: Buffer.from('large'), body: Buffer.alloc(20_000) });
  for (let i = 0; i < 100; i++) answers.send(PEER, answer('x'.repeat(16_000)));
  state.isReached = true;
  answers.tick();
  expect(sent.length).toBe(Math.floor((1 << 20) / 16_000));
});
