import { expect, it } from 'vitest';
import { FIRST_GENERATION } from '../../../src/keyspaces/strong/group/generation.ts';
import { encodeStrong } from '../../../src/keyspaces/strong/messages.ts';
import { LARGE_COMMAND_BYTES } from '../../../src/raft/host/packed.ts';

function encodeAppend(count: number, data: Buffer) {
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
    entries,
  } as const;
  return encodeStrong(3, { type: 'raft', generation: FIRST_GENERATION, message });
}

// The bus sends a body by reference, possibly many event-loop iterations later.
it.each([
  [1, LARGE_COMMAND_BYTES - 1],
  [1, LARGE_COMMAND_BYTES],
  [256, LARGE_COMMAND_BYTES / 256],
])('The body of a message with %i entries of %i bytes outlasts the next message', (count, bytes) => {
  const { body } = encodeAppend(count, Buffer.alloc(bytes, 'a'));
  const sent = Buffer.from(body!);
  encodeAppend(1, Buffer.alloc(1_000, 'b'));
  expect(sent.equals(body!)).toBe(true);
});
