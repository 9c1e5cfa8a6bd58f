import { describe, expect, it } from 'vitest';
import type { Decision } from '../../src/raft/effects.ts';
import { Group, type Peer } from './group.ts';

interface Outcomes {
  readonly decisions: [string, Decision][];
  readonly reads: [string, number][];
}

function elected(): { group: Group; outcomes: Outcomes } {
  const group = new Group(['a', 'b', 'c']);
  const outcomes: Outcomes = { decisions: [], reads: [] };
  group.observer = {
    applied: () => {},
    restored: () => {},
    decided: (peer: Peer, decision: Decision) => void outcomes.decisions.push([peer.id, decision]),
    answered: (peer: Peer, read: number) => void outcomes.reads.push([peer.id, read]),
  };
  group.elect('a');
  group.run(2);
  return { group, outcomes };
}

describe('A proposal (§8)', () => {
  it('is committed through the leader, whichever member makes it, and that member learns the index', () => {
    const { group, outcomes } = elected();
    expect(group.raft('b').propose(Buffer.from('x'))).toEqual({ number: 1 });
    group.work(group.peer('b'));
    group.settle();
    expect(outcomes.decisions).toMatchObject([['b', { number: 1, outcome: 'committed', index: 3 }]]);
  });

  it('that is forwarded twice is appended once', () => {
    const { group, outcomes } = elected();
    group.propose('b', 'x');
    const forward = group.wire.find(({ type }) => type === 'forward')!;
    group.deliver(forward);
    group.deliver(forward);
    group.settle();
    group.run(30);
    group.deliver(forward);
    group.settle();
    expect(group.peer('c').machine.commands).toEqual(['x']);
    expect(outcomes.decisions).toHaveLength(1);
  });

  it('that is lost in transit is forwarded again', () => {
    const { group } = elected();
    group.propose('b', 'x');
    group.wire = [];
    group.run(15);
    expect(group.peer('b').machine.commands).toEqual(['x']);
  });

  it('that only a replaced leader has in its log is decided as dropped', () => {
    const { group, outcomes } = elected();
    group.propose('a', 'x');
    group.wire = [];
    group.run(60, ({ from, to }) => from === 'a' || to === 'a');
    group.run(20);
    expect(outcomes.decisions).toEqual([['a', { number: 1, outcome: 'dropped' }]]);
    for (const { machine } of group.running()) expect(machine.commands).toEqual([]);
  });

  it('is refused without a leader, when it exceeds the limit of uncommitted bytes, and when the log has reached that limit', () => {
    const { group } = elected();
    const alone = new Group(['a', 'b', 'c']);
    expect(alone.raft('a').propose(Buffer.from('x'))).toEqual({ refusal: { reason: 'no-leader' } });
    for (const id of ['a', 'b']) {
      const { raft } = group.peer(id);
      expect(raft!.propose(Buffer.alloc(2_001))).toMatchObject({ refusal: { reason: 'too-large', maxBytes: 2_000 } });
      expect(raft!.propose(Buffer.alloc(1_500))).toHaveProperty('number');
      expect(raft!.propose(Buffer.alloc(501))).toMatchObject({ refusal: { reason: 'backlog-full' } });
    }
  });

  it('is accepted again once earlier ones are committed', () => {
    const { group } = elected();
    for (let i = 0; i < 10; i++) {
      expect(group.raft('a').propose(Buffer.alloc(1_500, `${i}`))).toHaveProperty('number');
      group.work(group.peer('a'));
      group.settle();
    }
    expect(group.peer('b').machine.commands).toHaveLength(10);
  });

  it('that the leader refuses is decided as refused at the member that made it', () => {
    const { group, outcomes } = elected();
    group.raft('a').propose(Buffer.alloc(1_500));
    group.raft('b').propose(Buffer.alloc(1_000));
    group.work(group.peer('b'));
    group.deliver(group.wire.find(({ type }) => type === 'forward')!);
    group.settle();
    expect(outcomes.decisions).toContainEqual(['b', { number: 1, outcome: 'refused', reason: 'backlog-full' }]);
  });
});

describe('A read (ReadIndex, thesis §6.4)', () => {
  it('is answered on any member once a majority has confirmed the leader and all earlier commits are applied', () => {
    const { group, outcomes } = elected();
    group.propose('a', 'x');
    group.settle(({ to, type }) => to === 'c' && type === 'append');
    expect(group.raft('c').read()).toEqual({ number: 1 });
    group.work(group.peer('c'));
    group.settle(({ to, type }) => to === 'c' && type === 'append');
    expect(outcomes.reads).toEqual([]);
    group.run(6);
    expect(outcomes.reads).toEqual([['c', 1]]);
    expect(group.peer('c').machine.commands).toEqual(['x']);
  });

  it('waits until the leader has committed an entry of its own term', () => {
    const { group, outcomes } = elected();
    group.run(40, ({ from, to }) => from === 'a' || to === 'a');
    const isAppend = ({ type }: { readonly type: string }) => type === 'append';
    for (const peer of group.running()) {
      group.stop(peer);
      group.start(peer);
    }
    group.wire = [];
    group.run(40, isAppend);
    const leader = group.leader()!;
    leader.raft!.read();
    group.work(leader);
    group.run(5, isAppend);
    expect(leader.raft!.role).toBe('leader');
    expect(outcomes.reads).toEqual([]);
    group.run(5);
    expect(outcomes.reads).toEqual([[leader.id, 1]]);
  });

  it('is not answered by a leader that has lost its majority', () => {
    const { group, outcomes } = elected();
    group.raft('a').read();
    group.work(group.peer('a'));
    group.settle(({ from }) => from !== 'a');
    group.run(30, ({ from, to }) => from === 'a' || to === 'a');
    expect(outcomes.reads).toEqual([]);
  });

  it('shares one round of heartbeats with the other waiting reads', () => {
    const { group, outcomes } = elected();
    for (let i = 0; i < 10; i++) group.raft('a').read();
    group.work(group.peer('a'));
    expect(group.wire.filter(({ type }) => type === 'heartbeat')).toHaveLength(2);
    group.settle();
    expect(outcomes.reads).toHaveLength(10);
  });

  it('is refused without a leader, and when too many reads are pending', () => {
    const alone = new Group(['a', 'b', 'c']);
    expect(alone.raft('a').read()).toEqual({ refusal: { reason: 'no-leader' } });
    const { group } = elected();
    for (let i = 0; i < 16; i++) expect(group.raft('b').read()).toHaveProperty('number');
    expect(group.raft('b').read()).toEqual({ refusal: { reason: 'too-many-pending', max: 16 } });
  });
});

describe('A transfer of leadership (thesis §3.10)', () => {
  it('brings the target up to date and lets it win at once', () => {
    const { group } = elected();
    group.propose('a', 'x');
    group.wire = [];
    expect(group.raft('a').transferLeadership('c')).toBeUndefined();
    expect(group.raft('a').propose(Buffer.from('y'))).toEqual({ refusal: { reason: 'transferring' } });
    group.work(group.peer('a'));
    group.run(4);
    expect(group.leader()!.id).toBe('c');
    expect(group.peer('c').machine.commands).toEqual(['x']);
  });

  it('ends after an election timeout, and the leader accepts proposals again', () => {
    const { group } = elected();
    group.stop(group.peer('c'));
    group.raft('a').transferLeadership('c');
    group.run(11);
    expect(group.raft('a').transferTarget).toBeUndefined();
    expect(group.raft('a').propose(Buffer.from('y'))).toHaveProperty('number');
  });

  it('is possible only to a voter, and one at a time', () => {
    const { group } = elected();
    expect(group.raft('a').transferLeadership('x')).toEqual({ reason: 'not-member' });
    expect(group.raft('b').transferLeadership('c')).toEqual({ reason: 'not-leader', leader: 'a' });
    group.raft('a').transferLeadership('b');
    expect(group.raft('a').transferLeadership('c')).toEqual({ reason: 'transferring' });
  });
});
