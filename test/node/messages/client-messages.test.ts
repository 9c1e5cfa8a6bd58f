import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { CLIENT_TYPES, type ClientFilter, type ClientQuery } from '../../../src/commands/ports/clients.ts';
import { SUBSCRIPTION_KINDS } from '../../../src/commands/ports/subscriptions.ts';
import { decodeControl, encodeControl } from '../../../src/node/member/control-messages.ts';
import { type ClientMessage, parseClientMessage } from '../../../src/node/messages/client-messages.ts';
import { CHANNEL_SPACES } from '../../../src/protocol/redis/channel-space.ts';

/** Names of channels are bytes in latin1. */
const name = fc.uint8Array({ maxLength: 20 }).map(bytes => Buffer.from(bytes).toString('latin1'));
const id = fc.maxSafeNat();

const filter: fc.Arbitrary<ClientFilter> = fc.record(
  {
    ids: fc.array(id, { maxLength: 100 }),
    type: fc.constantFrom(...CLIENT_TYPES),
    address: name,
    localAddress: name,
    user: fc.string(),
    exceptId: id,
  },
  { requiredKeys: [] },
);

const query: fc.Arbitrary<ClientQuery> = fc.oneof(
  fc.record({
    about: fc.constant('subscribers'),
    space: fc.constantFrom(...CHANNEL_SPACES),
    channels: fc.array(name),
  }),
  fc.record(
    { about: fc.constant('names'), kind: fc.constantFrom(...SUBSCRIPTION_KINDS), matching: name },
    { requiredKeys: ['about', 'kind'] },
  ),
  fc.record({ about: fc.constantFrom('clients', 'kill'), filter }),
  fc.record({ about: fc.constant('unblock'), id, error: name }, { requiredKeys: ['about', 'id'] }),
);

const message: fc.Arbitrary<ClientMessage> = fc.oneof(
  fc.record({ type: fc.constant('ask'), id, question: query }),
  fc.record({
    type: fc.constant('answer'),
    id,
    answer: fc.record({ counts: fc.array(id), texts: fc.array(name) }),
    isLast: fc.boolean(),
  }),
);

it('Client queries and their responses are decoded as they were encoded', async () => {
  await fc.assert(
    fc.property(message, sent => {
      const { head } = encodeControl({ kind: 'clients', message: sent });
      expect(decodeControl(Buffer.from(head))).toEqual({ kind: 'clients', message: sent });
    }),
  );
});

it('Malformed client queries are rejected, above all if they could match more clients than intended', () => {
  const kill = (wanted: unknown) =>
    parseClientMessage({ type: 'ask', id: 1, question: { about: 'kill', filter: wanted } });
  expect(kill({ ids: [7] })).toBeDefined();
  for (const wrong of [undefined, null, [], 'x', { ids: 7 }, { ids: [-1] }, { ids: new Array(101).fill(1) }])
    expect(kill(wrong), JSON.stringify(wrong)).toBeUndefined();
  for (const wrong of [{ type: 'x' }, { address: 1 }, { user: 1 }, { unknown: 'x' }, { constructor: 'x' }])
    expect(kill(wrong), JSON.stringify(wrong)).toBeUndefined();
  const ask = (wrong: object) => parseClientMessage({ type: 'ask', id: 1, question: wrong });
  expect(ask({ about: 'subscribers', space: 'x', channels: [] })).toBeUndefined();
  expect(ask({ about: 'subscribers', space: 'shard', channels: [1] })).toBeUndefined();
  expect(ask({ about: 'names', kind: 'shard', matching: 1 })).toBeUndefined();
  expect(ask({ about: 'unblock', id: 0.5 })).toBeUndefined();
  expect(ask({ about: 'x' })).toBeUndefined();
});

it('Malformed responses to client queries are rejected', () => {
  const answer = (counts: unknown, texts: unknown, isLast: unknown = true) =>
    parseClientMessage({ type: 'answer', id: 1, answer: { counts, texts }, isLast });
  expect(answer([1], ['a'])).toBeDefined();
  for (const [counts, texts] of [
    [1, []],
    [[-1], []],
    [['1'], []],
    [[], 'a'],
    [[], [1]],
    [undefined, undefined],
  ])
    expect(answer(counts, texts)).toBeUndefined();
  expect(answer([], [], 1)).toBeUndefined();
});
