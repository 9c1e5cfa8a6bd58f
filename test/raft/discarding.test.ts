import { describe, expect, it } from 'vitest';
import type { Message } from '../../src/raft/messages.ts';
import { Group, TIGHT_LIMITS } from './group.ts';

function commit(group: Group, leader: string, count: number, lost?: (message: Message) => boolean): void {
  for (let i = 0; i < count; i++) {
    group.propose(leader, `command ${i}`);
    group.settle(lost);
  }
}

const isLaterChunk = (message: Message): boolean => message.type === 'snapshot' && message.chunk.offset > 0;

/** c has acknowledged 6 commands, missed 6 more, and then received the first chunk of a's snapshot. */
function interrupted(beforeAcknowledged = (_: Group): void => {}): Group {
  const group = new Group(['a', 'b', 'c'], { limits: { ...TIGHT_LIMITS, discardsBeforeSnapshot: true } });
  group.elect('a');
  commit(group, 'a', 2);
  beforeAcknowledged(group);
  commit(group, 'a', 4);
  commit(group, 'a', 6, ({ to }) => to === 'c');
  group.compact(group.peer('a'));
  group.run(6, isLaterChunk);
  expect(group.raft('c').log).toMatchObject({ isDiscarded: true, last: 0, hasHadGap: false });
  return group;
}

/** Whether c votes in a new term for a candidate whose log of a's term ends at this index. */
function votesFor(group: Group, lastIndex: number): boolean {
  const term = group.raft('c').term + 1;
  group.wire = [];
  group.deliver({ type: 'vote', from: 'b', to: 'c', term, lastIndex, lastTerm: 2, isTransfer: true });
  return group.wire.some(message => message.type === 'vote-reply' && message.granted);
}

describe('A follower that has discarded its log for a snapshot', () => {
  it('installs the snapshot in one transfer', () => {
    const group = interrupted();
    let restarts = 0;
    group.run(20, message => {
      if (message.type === 'snapshot' && message.chunk.offset === 0) restarts++;
      return false;
    });
    expect([restarts, group.peer('c').machine.commands.length]).toEqual([0, 12]);
  });

  it('helps to elect the next leader, and gets a snapshot although that has all entries', () => {
    const group = interrupted();
    group.stop(group.peer('a'));
    group.run(60);
    expect(group.leader()?.id).toBe('b');
    commit(group, 'b', 1);
    expect(group.peer('c').machine.commands).toEqual(group.peer('b').machine.commands);
    expect(group.peer('c').machine.commands).toHaveLength(13);
  });

  it('gets the rest from the former leader, and the later entries from the new one', () => {
    const group = interrupted();
    group.raft('a').transferLeadership('b');
    group.run(2, isLaterChunk);
    commit(group, 'b', 2, isLaterChunk);
    group.compact(group.peer('b'), 3);
    group.run(20);
    expect(group.peer('c').disk.image).toEqual(group.peer('a').disk.image);
    expect([group.raft('c').leaderId, group.peer('c').machine.commands.length]).toEqual(['b', 14]);
  });

  it('starts again if the new leader lacks the later entries, and the former leader gives up', () => {
    const group = interrupted();
    group.raft('a').transferLeadership('b');
    group.run(2, isLaterChunk);
    group.compact(group.peer('b'));
    group.run(2, ({ type, from }) => type === 'snapshot' && from === 'a');
    expect(group.peer('c').disk.image).toEqual(group.peer('b').disk.image);
    group.run(200);
    group.run(400, ({ type }) => type === 'snapshot' && expect.fail('a chunk was sent'));
  });

  it('does not campaign, but notices that its leader is gone', () => {
    const group = interrupted();
    group.raft('c').campaign();
    group.run(20, () => true);
    expect(group.raft('c')).toMatchObject({ role: 'follower', leaderId: undefined });
  });

  it('votes only for a candidate that has what it had acknowledged', () => {
    const group = interrupted();
    expect([votesFor(group, 7), votesFor(group, group.raft('a').log.last)]).toEqual([false, true]);
  });

  it('keeps to that after it has installed an older snapshot and restarted', () => {
    const group = interrupted(each => each.compact(each.peer('b')));
    group.stop(group.peer('a'));
    group.run(60, ({ type }) => type === 'append' && group.raft('c').log.last > 0);
    group.start(group.peer('c'));
    expect(group.raft('c').log.last).toBeGreaterThan(0);
    expect(group.raft('c').log.last).toBeLessThan(7);
    expect(votesFor(group, 7)).toBe(false);
  });

  it('has its log again after a restart', () => {
    const group = interrupted();
    group.start(group.peer('c'));
    expect(group.raft('c').log.last).toBe(8);
  });
});
