import { describe, expect, it } from 'vitest';
import type { Message } from '../../src/raft/messages.ts';
import { Group, TIGHT_LIMITS } from './group.ts';

const between =
  (...members: string[]) =>
  ({ from, to }: Message) =>
    !members.includes(from) || !members.includes(to);

/** Makes a member the leader with the votes of these members only. The others do not hear of it. */
function elect(group: Group, leader: string, voters: readonly string[]): void {
  group.wire = [];
  for (const peer of group.running()) {
    group.stop(peer);
    group.start(peer);
  }
  // The first attempt may only learn the current term.
  for (let tries = 0; tries < 2 && group.raft(leader).role !== 'leader'; tries++) {
    group.raft(leader).campaign();
    group.work(group.peer(leader));
    group.settle(message => between(leader, ...voters)(message) || message.type === 'append');
  }
  expect(group.leader()?.id).toBe(leader);
}

describe('A vote', () => {
  it("is refused to a candidate whose log lacks entries of the voter's (§5.4.1)", () => {
    const group = new Group(['a', 'b', 'c']);
    elect(group, 'a', ['b', 'c']);
    group.settle();
    group.propose('a', 'x');
    group.run(4, between('a', 'b'));
    group.stop(group.peer('a'));
    group.elect('c');
    expect(group.raft('c').role).not.toBe('leader');
    group.run(50);
    expect(group.leader()!.id).toBe('b');
    expect(group.peer('c').machine.commands).toEqual(['x']);
  });
});

describe('A member whose disk has lost acknowledged entries', () => {
  /** b has forgotten the last two commands, of which the last one has reached c too late. */
  function withGap(): Group {
    const group = new Group(['a', 'b', 'c']);
    elect(group, 'a', ['b', 'c']);
    group.run(4);
    for (const text of ['x', 'y', 'z']) group.propose('a', text);
    group.run(4, between('a', 'b'));
    const b = group.peer('b');
    group.stop(b);
    b.disk.entries = b.disk.entries.slice(0, -2);
    group.start(b);
    return group;
  }

  it('gets them again from the same leader', () => {
    const group = withGap();
    const { term } = group.raft('a');
    group.run(10);
    expect(group.peer('b').machine.commands).toEqual(['x', 'y', 'z']);
    expect(group.raft('a')).toMatchObject({ role: 'leader', term });
  });

  it('elects no candidate that lacks them', () => {
    const group = withGap();
    group.run(4, message => between('a', 'b')(message) || message.type === 'append');
    expect(group.raft('b').log.hasGap).toBe(true);
    group.stop(group.peer('a'));
    group.run(100);
    expect(group.leader()).toBeUndefined();
    group.start(group.peer('a'));
    group.run(50);
    for (const { machine } of group.running()) expect(machine.commands).toEqual(['x', 'y', 'z']);
  });
});

describe('An entry of an earlier term (§5.4.2, figure 8)', () => {
  /** s1 leads again, in a later term than that of its command, and has replicated the command to a majority. */
  function figure8(): Group {
    const group = new Group(['s1', 's2', 's3', 's4', 's5'], { limits: { ...TIGHT_LIMITS, maxBatchBytes: 1 } });
    elect(group, 's1', ['s2', 's3', 's4']);
    group.propose('s1', 'old');
    group.run(4, between('s1', 's2'));
    elect(group, 's5', ['s3', 's4']);
    group.propose('s5', 'rival');
    elect(group, 's1', ['s2', 's3', 's4']);
    const term = group.raft('s1').term;
    // Delivers entries of earlier terms, but none of the current term.
    for (let ticks = 0; ticks < 16; ticks++) {
      for (const peer of group.running()) group.tick(peer);
      while (group.wire.length > 0) {
        const message = group.wire.shift()!;
        if (between('s1', 's2', 's3')(message)) continue;
        if (message.type !== 'append') group.deliver(message);
        else group.deliver({ ...message, entries: message.entries.filter(entry => entry.term < term) });
      }
    }
    return group;
  }

  it('is not committed by counting replicas', () => {
    const group = figure8();
    for (const id of ['s1', 's2', 's3']) {
      const { log } = group.raft(id);
      expect(log.slice(log.first, log.last).some(entry => entry.kind === 'command')).toBe(true);
      expect(group.peer(id).machine.commands).toEqual([]);
    }
  });

  it('may therefore be overwritten by a later leader that lacks it', () => {
    const group = figure8();
    elect(group, 's5', ['s2', 's3', 's4']);
    group.settle();
    group.run(10);
    for (const { machine } of group.running()) expect(machine.commands).toEqual(['rival']);
  });

  it("is committed together with the first entry of the leader's own term", () => {
    const group = figure8();
    group.run(10);
    for (const { machine } of group.running()) expect(machine.commands).toEqual(['old']);
  });
});
