import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MalformedMessageError } from '../../src/lib/byte-reader.ts';
import type { Entry } from '../../src/raft/entry.ts';
import { LARGE_COMMAND_BYTES } from '../../src/raft/host/packed.ts';
import type { Message } from '../../src/raft/messages.ts';
import { FIRST_GENERATION } from '../../src/strong/machine/generation.ts';
import { decodeStrong, encodeStrong } from '../../src/strong/member/messages.ts';

function encodeAppend(count: number, data: Buffer, last: readonly Entry[] = []) {
  const entry = { kind: 'command', term: 1, proposal: { origin: 'n1', number: 1 }, data } as const;
  const entries = Array.from({ length: count }, (_, i) => ({ ...entry, index: i + 1 }));
  const message = {
    type: 'append',
    from: 'a',
    to: 'b',
    term: 1,
    prevIndex: 0,
    prevTerm: 0,
    commit: 0,
    entries: [...entries, ...last],
  } as const;
  return encodeStrong(3, { type: 'raft', generation: FIRST_GENERATION, message });
}

// The bus sends a body by reference, possibly many event-loop iterations later.
it.each([
  [1, LARGE_COMMAND_BYTES - 1],
  [1, LARGE_COMMAND_BYTES],
  [256, LARGE_COMMAND_BYTES / 256],
])('The body of a message with %i entries of %i bytes outlasts the next message', (count, bytes) => {
  // An append with an empty entry has no binary form.
  const empty: Entry = { kind: 'empty', term: 1, index: count + 1 };
  const { body } = encodeAppend(count, Buffer.alloc(bytes, 'a'), [empty]);
  const sent = Buffer.from(body!);
  encodeAppend(1, Buffer.alloc(1_000, 'b'), [empty]);
  expect(sent.equals(body!)).toBe(true);
});

describe('The binary form of appends', () => {
  const natural = fc.integer({ min: 0, max: 2 ** 50 });
  const actor = fc.string({ minLength: 1 });
  const envelope = { from: actor, to: actor, term: natural };
  const entry = fc.record({
    kind: fc.constant('command'),
    term: natural,
    proposal: fc.record({ origin: actor, number: natural }),
    data: fc.uint8Array().map(bytes => Buffer.from(bytes)),
  });
  const append = fc
    .tuple(
      fc.record({ ...envelope, type: fc.constant('append'), prevIndex: natural, prevTerm: natural, commit: natural }),
      fc.record({ neededAfter: natural }, { requiredKeys: [] }),
      fc.array(entry, { maxLength: 3 }),
    )
    .map(([fields, retention, entries]) => ({
      ...fields,
      ...retention,
      entries: entries.map((each, i) => ({ ...each, index: fields.prevIndex + 1 + i })),
    }));
  const reply = fc.record({ ...envelope, type: fc.constant('append-reply'), index: natural });
  const encode = (message: Message): Buffer =>
    Buffer.from(encodeStrong(3, { type: 'raft', generation: FIRST_GENERATION, message }).head);

  it('keeps every field, and is rejected if truncated', async () => {
    await fc.assert(
      fc.property(fc.oneof(append, reply), fc.nat(), (message, cut) => {
        const bytes = encode(message);
        expect(decodeStrong(bytes)).toEqual({ type: 'raft', generation: FIRST_GENERATION, message });
        expect(() => decodeStrong(bytes.subarray(0, cut % bytes.length))).toThrow(MalformedMessageError);
      }),
    );
  });

  const REPLY = { type: 'append-reply', from: 'a', to: 'b', term: 1, index: 1 } as const;

  it.for([
    ['index', -1],
    ['index', 0.5],
    ['term', Number.NaN],
  ] as const)('is neither written nor read with the %s %d', ([field, number]) => {
    expect(() => encode({ ...REPLY, [field]: number })).toThrow('Cannot write');
    const marker = Buffer.alloc(8);
    marker.writeDoubleBE(12_345);
    const bytes = encode({ ...REPLY, [field]: 12_345 });
    bytes.writeDoubleBE(number, bytes.indexOf(marker));
    expect(() => decodeStrong(bytes)).toThrow(MalformedMessageError);
  });

  it('is rejected without a sender', () => {
    const bytes = encode({ ...REPLY, from: '' });
    expect(() => decodeStrong(bytes)).toThrow(MalformedMessageError);
  });

  it('does not copy a large command', () => {
    const data = Buffer.alloc(LARGE_COMMAND_BYTES);
    expect(encodeAppend(1, data).body === data).toBe(true);
  });
});
