import { describe, expect, it } from 'vitest';
import type { ConfigurationChange } from '../../src/raft/configuration.ts';
import type { Message } from '../../src/raft/messages.ts';
import { Group } from './group.ts';

function elected(voters = ['a', 'b', 'c']): Group {
  const group = new Group(voters);
  group.elect('a');
  group.run(2);
  return group;
}

function change(group: Group, type: ConfigurationChange['type'], member: string) {
  const asked = group.raft('a').changeConfiguration({ type, member });
  group.work(group.peer('a'));
  return asked;
}

/** Makes the change, and waits until all members have committed it. */
function changed(group: Group, type: ConfigurationChange['type'], member: string): void {
  expect(change(group, type, member)).toHaveProperty('number');
  group.run(20);
}

const membersOf = (group: Group, id: string) => group.raft(id).log.configurations.latest;
const without =
  (...gone: string[]) =>
  ({ from, to }: Message) =>
    gone.includes(from) || gone.includes(to);

describe('A member that joins (§6, thesis §4.2.1)', () => {
  it('receives the log as a learner first, and counts towards no majority', () => {
    const group = elected(['a']);
    group.join('d');
    changed(group, 'add-learner', 'd');
    expect(membersOf(group, 'd')).toMatchObject({ voters: ['a'], learners: ['d'] });
    group.stop(group.peer('d'));
    group.propose('a', 'x');
    expect(group.peer('a').machine.commands).toEqual(['x']);
  });

  it('does not campaign as a learner, and votes once it is promoted', () => {
    const group = elected();
    group.join('d');
    changed(group, 'add-learner', 'd');
    group.raft('d').campaign();
    expect(group.raft('d').role).toBe('follower');
    changed(group, 'promote', 'd');
    expect(membersOf(group, 'd').voters).toEqual(['a', 'b', 'c', 'd']);
    group.stop(group.peer('b'));
    group.stop(group.peer('a'));
    group.run(60);
    // Two of four voters are no majority.
    expect(group.leader()).toBeUndefined();
    group.start(group.peer('b'));
    group.run(60);
    expect(group.leader()).toBeDefined();
  });

  it('is not promoted while it lacks many entries', () => {
    const group = elected();
    group.join('d');
    change(group, 'add-learner', 'd');
    group.settle(without('d'));
    for (let i = 0; i < 10; i++) {
      group.propose('a', `${i}`);
      group.settle(without('d'));
    }
    expect(change(group, 'promote', 'd')).toMatchObject({ refusal: { reason: 'learner-behind', match: 0 } });
    group.run(20);
    expect(change(group, 'promote', 'd')).toHaveProperty('number');
  });

  it('after losing its log is another member: it joins as a learner with a new id', () => {
    const group = elected();
    group.propose('a', 'x');
    group.settle();
    group.stop(group.peer('c'));
    group.join('c2');
    changed(group, 'remove', 'c');
    changed(group, 'add-learner', 'c2');
    changed(group, 'promote', 'c2');
    expect(membersOf(group, 'c2').voters).toEqual(['a', 'b', 'c2']);
    expect(group.peer('c2').machine.commands).toEqual(['x']);
    // A message for the old id does not reach the new member.
    group.deliver({ type: 'vote', from: 'b', to: 'c', term: 9, lastIndex: 99, lastTerm: 8, isTransfer: true });
    expect(group.raft('c2').term).toBe(group.raft('a').term);
  });
});

describe('A change of members', () => {
  it('waits until the previous change is committed', () => {
    const group = elected();
    expect(change(group, 'remove', 'c')).toHaveProperty('number');
    expect(change(group, 'remove', 'b')).toMatchObject({ refusal: { reason: 'change-pending' } });
    group.run(5);
    expect(change(group, 'remove', 'b')).toHaveProperty('number');
  });

  it('waits until the leader has committed an entry of its own term', () => {
    const group = new Group(['a', 'b', 'c']);
    group.raft('a').campaign();
    group.work(group.peer('a'));
    group.settle(({ type }) => type === 'append');
    expect(group.raft('a').role).toBe('leader');
    expect(change(group, 'remove', 'c')).toEqual({ refusal: { reason: 'term-not-committed' } });
  });

  it('that is not possible is refused with a reason', () => {
    const group = elected(['a', 'b']);
    group.join('d');
    expect(change(group, 'add-learner', 'b')).toEqual({ refusal: { reason: 'already-member' } });
    expect(change(group, 'promote', 'b')).toEqual({ refusal: { reason: 'not-learner' } });
    expect(change(group, 'remove', 'z')).toEqual({ refusal: { reason: 'not-member' } });
    changed(group, 'remove', 'b');
    expect(change(group, 'remove', 'a')).toEqual({ refusal: { reason: 'last-voter' } });
    expect(group.raft('b').changeConfiguration({ type: 'remove', member: 'a' })).toMatchObject({
      refusal: { reason: 'not-leader' },
    });
    for (let i = 0; i < 63; i++) changed(group, 'add-learner', `l${i}`);
    expect(change(group, 'add-learner', 'l63')).toEqual({ refusal: { reason: 'too-many-members' } });
  });

  it('is undone when its uncommitted entry is overwritten', () => {
    const group = elected();
    change(group, 'remove', 'c');
    group.wire = [];
    expect(membersOf(group, 'a').voters).toEqual(['a', 'b']);
    group.run(60, without('a'));
    group.run(30);
    expect(membersOf(group, 'a').voters).toEqual(['a', 'b', 'c']);
  });
});

describe('A leader that removes itself (thesis §4.2.2)', () => {
  it('leads until the removal is committed, without counting itself, and then steps down', () => {
    const group = elected();
    change(group, 'remove', 'a');
    expect(group.raft('a').role).toBe('leader');
    group.settle(without('c'));
    // One of b and c is no majority.
    expect(group.raft('a').role).toBe('leader');
    group.run(4);
    expect(group.raft('a').role).toBe('follower');
    group.run(60);
    expect(['b', 'c']).toContain(group.leader()!.id);
    expect(membersOf(group, group.leader()!.id).voters).toEqual(['b', 'c']);
  });
});

describe('A voter whose removal is not committed', () => {
  it('may be elected if no other log can win, even after a restart without its commit index', () => {
    const group = elected(['a', 'b']);
    group.join('d');
    changed(group, 'add-learner', 'd');
    changed(group, 'promote', 'd');
    changed(group, 'remove', 'b');
    expect(group.raft('a').transferLeadership('d')).toBeUndefined();
    group.work(group.peer('a'));
    group.run(5);
    const leader = group.peer('d');
    expect(leader.raft!.role).toBe('leader');
    leader.raft!.changeConfiguration({ type: 'remove', member: 'd' });
    group.work(leader);
    group.wire = [];
    for (const id of ['a', 'd']) {
      group.stop(group.peer(id));
      group.start(group.peer(id));
    }
    group.run(60);
    expect(membersOf(group, 'a').voters).toEqual(['a']);
    expect(group.leader()!.id).toBe('a');
  });
});

describe('A removed member', () => {
  it('does not disturb the group, even if it never learns of its removal', () => {
    const group = elected();
    change(group, 'remove', 'c');
    group.run(100, without('c'));
    const { term } = group.raft('a');
    group.run(100);
    expect(group.leader()!.id).toBe('a');
    expect(group.raft('a').term).toBe(term);
  });
});
