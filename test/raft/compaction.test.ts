import { describe, expect, it } from 'vitest';
import type { Message, MessageOf } from '../../src/raft/messages.ts';
import { Group, type Peer, TIGHT_LIMITS } from './group.ts';

/** A group in which c has missed everything, and the leader a has compacted what c needs. */
function behind(limits = TIGHT_LIMITS): Group {
  const group = new Group(['a', 'b', 'c'], { limits });
  group.elect('a');
  group.stop(group.peer('c'));
  for (let i = 0; i < 12; i++) {
    group.propose('a', `command ${i}`);
    group.settle();
  }
  group.compact(group.peer('a'));
  group.start(group.peer('c'));
  return group;
}

const chunks = (group: Group) =>
  group.wire.filter((message): message is MessageOf<'snapshot'> => message.type === 'snapshot');
const commands = (peer: Peer) => peer.machine.commands.length;

describe('Compaction (§7)', () => {
  it('drops the entries that a snapshot covers, except those retained for followers that lag', () => {
    const group = behind();
    const { raft } = group.peer('a');
    expect(raft!.log.first).toBe(raft!.log.last + 1);
    const { bytes } = group.raft('b').log;
    group.compact(group.peer('b'), 3);
    expect(group.raft('b').log.last - group.raft('b').log.first + 1).toBe(3);
    expect(group.raft('b').log.bytes).toBeLessThan(bytes);
  });

  it('keeps no more memory alive than the commands take, also when they arrive as views of a large block', () => {
    const group = behind();
    group.raft('a').propose(Buffer.alloc(65_536).subarray(0, 100));
    group.work(group.peer('a'));
    group.settle();
    for (const name of ['a', 'b']) {
      const { log } = group.raft(name);
      const [entry] = log.slice(log.last, log.last);
      expect(entry?.kind === 'command' && entry.data.buffer.byteLength).toBe(100);
    }
  });

  it('throws for an index that is not applied yet', () => {
    const group = behind();
    const { raft } = group.peer('a');
    expect(() => raft!.snapshotMeta(raft!.log.last + 1)).toThrow('Cannot snapshot');
  });

  it('survives a restart: the member starts with its snapshot and the entries after it', () => {
    const group = behind();
    group.propose('a', 'behind it');
    group.settle();
    group.stop(group.peer('a'));
    group.start(group.peer('a'));
    group.run(40);
    expect(commands(group.peer('a'))).toBe(13);
  });
});

describe('A follower that needs compacted entries', () => {
  it('gets the snapshot no faster than the rate limit', () => {
    const group = behind({ ...TIGHT_LIMITS, snapshotBytesPerTick: 1 });
    const chunksPerTick = Array.from({ length: 100 }, () => {
      let count = 0;
      for (const peer of group.running()) group.tick(peer);
      for (let message = group.wire.shift(); message !== undefined; message = group.wire.shift()) {
        if (message.type === 'snapshot') count++;
        group.deliver(message);
      }
      return count;
    });
    expect([Math.max(...chunksPerTick), commands(group.peer('c'))]).toEqual([1, 12]);
  });

  it('gets the snapshot in chunks, more and more at a time, and then the log', () => {
    const group = behind();
    let most = 0;
    let sent = 0;
    for (let i = 0; i < 400; i++) {
      for (const peer of group.running()) if (group.wire.length === 0) group.tick(peer);
      most = Math.max(most, chunks(group).length);
      const message = group.wire.shift();
      if (message?.type === 'snapshot') sent++;
      if (message !== undefined) group.deliver(message);
    }
    expect(sent).toBeGreaterThan(5);
    expect(most).toBeGreaterThan(2);
    expect(commands(group.peer('c'))).toBe(12);
    group.propose('a', 'more');
    group.settle();
    expect(commands(group.peer('c'))).toBe(13);
  });

  it('gets the snapshot although chunks are lost, repeated or late', () => {
    const group = behind();
    let count = 0;
    for (let i = 0; i < 5_000 && commands(group.peer('c')) === 0; i++) {
      for (const peer of group.running()) group.tick(peer);
      while (group.wire.length > 0) {
        const message = group.wire.shift()!;
        if (message.type === 'snapshot') count++;
        if (message.type === 'snapshot' && count % 3 === 0) continue;
        group.deliver(message);
        if (message.type === 'snapshot' && count % 4 === 0) group.deliver(message);
      }
    }
    expect(commands(group.peer('c'))).toBe(12);
  });

  it('starts over after a crash in the middle, and never loads a partial snapshot', () => {
    const group = behind();
    const halfway = (message: Message) => message.type === 'snapshot' && message.chunk.offset > 48;
    group.run(6, halfway);
    expect(commands(group.peer('c'))).toBe(0);
    group.stop(group.peer('c'));
    group.start(group.peer('c'));
    expect(group.raft('c').log.last).toBeLessThan(5);
    group.run(30);
    expect(commands(group.peer('c'))).toBe(12);
  });

  it('gets a newer snapshot if the leader has made one in the meantime', () => {
    const group = behind();
    group.run(3, message => message.type === 'snapshot' && message.chunk.offset > 24);
    group.propose('a', 'newer');
    group.settle(({ to }) => to === 'c');
    group.compact(group.peer('a'));
    group.run(40);
    expect(commands(group.peer('c'))).toBe(13);
    expect(group.peer('c').disk.snapshot).toEqual(group.peer('a').disk.snapshot);
  });

  it('starts over with another leader, whose snapshot of the same state may have other bytes', () => {
    const group = behind();
    group.run(3, message => message.type === 'snapshot' && message.chunk.offset > 24);
    group.compact(group.peer('b'));
    expect(group.peer('b').disk.snapshot).toEqual(group.peer('a').disk.snapshot);
    expect(group.peer('b').disk.image).not.toEqual(group.peer('a').disk.image);
    group.stop(group.peer('a'));
    group.run(60);
    expect(group.leader()!.id).toBe('b');
    expect(commands(group.peer('c'))).toBe(12);
    expect(group.peer('c').disk.image).toEqual(group.peer('b').disk.image);
  });

  it.each([
    [100, 8],
    [800, 2],
    [1_900, 1],
  ])('has older entries of %i bytes in flight %i at a time', (bytes, count) => {
    const group = new Group(['a', 'b', 'c'], { limits: { ...TIGHT_LIMITS, maxInflight: 64 } });
    group.start(group.peer('a'), {
      first: 2,
      read: from => ({ prevTerm: log.termAt(from - 1)!, entries: log.slice(from, from) }),
    });
    const { log } = group.raft('b');
    group.raft('a').campaign();
    group.run(1);
    for (let i = 0; i < 20; i++) {
      group.raft('a').propose(Buffer.alloc(bytes));
      group.run(1, ({ to }) => to === 'c');
    }
    group.compact(group.peer('a'));
    let most = 0;
    group.run(4, message => {
      most = Math.max(
        most,
        [message, ...group.wire].filter(each => each.type === 'append' && each.entries.length > 0).length,
      );
      return false;
    });
    expect([most, commands(group.peer('c'))]).toEqual([count, 20]);
  });

  it('and has them after all only commits them', () => {
    const group = behind();
    const peer = group.peer('b');
    const { snapshot, image } = group.peer('a').disk;
    group.deliver({
      ...{ type: 'snapshot', from: 'a', to: 'b', term: group.raft('a').term },
      chunk: { snapshot, offset: 0, data: image, isLast: true },
    });
    expect(peer.raft!.log.first).toBe(2);
    expect(group.wire.map(({ type }) => type)).toEqual(['append-reply']);
  });

  it('learns the members from the snapshot', () => {
    const group = behind();
    group.join('d');
    group.raft('a').changeConfiguration({ type: 'add-learner', member: 'd' });
    group.work(group.peer('a'));
    group.run(20);
    expect(group.raft('d').log.configurations.latest).toMatchObject({ voters: ['a', 'b', 'c'], learners: ['d'] });
    expect(commands(group.peer('d'))).toBe(12);
  });
});
