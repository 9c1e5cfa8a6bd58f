import { expect, it } from 'vitest';
import { packEntry, packMessage, unpack } from '../../src/raft/host/packed.ts';
import type { Message } from '../../src/raft/messages.ts';
import { Group, TIGHT_LIMITS } from './group.ts';

const LARGE = Buffer.alloc(2 << 20, 'large');

function led(): Group {
  const group = new Group(['a', 'b', 'c'], { limits: { ...TIGHT_LIMITS, maxCommandBytes: 4 << 20 } });
  group.elect('a');
  return group;
}

it('One command may exceed the limit on uncommitted bytes, also behind others', () => {
  const raft = led().raft('a');
  const outcomes = [Buffer.from('small'), LARGE, LARGE].map(data => 'number' in raft.propose(data));
  expect(outcomes).toEqual([true, true, false]);
});

it('A large entry is not repeated with every probe', () => {
  const group = led();
  group.raft('a').propose(LARGE);
  group.work(group.peer('a'));
  group.settle(({ to }) => to === 'c');
  let copies = 0;
  group.run(20, message => {
    if (message.type === 'append' && message.to === 'c') copies += message.entries.length;
    return message.type === 'append-reply' && message.from === 'c';
  });
  expect(copies).toBe(0);
  group.run(4);
  expect(group.peer('c').machine.commands).toHaveLength(1);
});

it('Heartbeats may bypass a flush of entries, but not of a new term', () => {
  const raft = led().raft('b');
  const heartbeat = (term: number): Message => ({ type: 'heartbeat', from: 'a', to: 'b', term, commit: 0, round: 0 });
  raft.receive(heartbeat(2));
  expect(raft.takeHeartbeats()).toHaveLength(1);
  raft.receive(heartbeat(3));
  expect(raft.takeHeartbeats()).toHaveLength(0);
  const effects = raft.takeEffects()!;
  raft.receive(heartbeat(3));
  expect(raft.takeHeartbeats()).toHaveLength(0);
  raft.done(effects);
  expect(raft.takeHeartbeats()).toHaveLength(1);
});

it('A large command is packed by reference, in the same format as a small one', () => {
  const entry = { data: LARGE, kind: 'command', proposal: { origin: 'a', number: 1 }, index: 2, term: 1 } as const;
  const address = { from: 'a', to: 'b', term: 1 };
  const append: Message = { type: 'append', entries: [entry], prevIndex: 1, prevTerm: 1, commit: 1, ...address };
  const forward: Message = {
    type: 'forward',
    commands: [{ data: LARGE, number: 1 }],
    origin: 'a',
    floor: 1,
    ...address,
  };
  const isLarge = expect.toSatisfy(bytes => LARGE.equals(bytes));
  for (const [{ head, tail }, expected] of [
    [packEntry(entry), { ...entry, data: isLarge }],
    [packMessage(append), { ...append, entries: [{ ...entry, data: isLarge }] }],
    [packMessage(forward), { ...forward, commands: [{ number: 1, data: isLarge }] }],
  ] as const) {
    expect(tail === LARGE).toBe(true);
    expect(unpack(Buffer.concat([head, tail!]))).toEqual(expected);
  }
});
