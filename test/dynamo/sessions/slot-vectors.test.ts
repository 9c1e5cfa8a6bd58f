import { describe, expect, it } from 'vitest';
import { stampAt } from '../../../src/cluster/clocks/hybrid-clock.ts';
import { LeaderlessSession } from '../../../src/dynamo/sessions/leaderless-session.ts';
import { SlotVectors } from '../../../src/dynamo/sessions/slot-vectors.ts';
import { SyncMarks } from '../../../src/dynamo/sessions/sync-marks.ts';
import { VectorQueries } from '../../../src/dynamo/sessions/vector-queries.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { asRelease080, type Envelope } from '../../node/test-nodes.ts';
import { CrdtNodes, plain } from '../../records/crdt/crdt-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { EVENTUAL } from '../test-network.ts';
import { keysUpTo, restart, resume, tokenOf, valuesOf, whileLosing } from './session-nodes.ts';

const STALE = /^-STALE this session has seen data.* that the reachable replicas may lack$/;
const LOST = /^-STALE this session has seen data that may have been lost with n1$/;

/** n3 misses the first of two writes to one slot. */
function readAfterGap(): string {
  const nodes = new CrdtNodes();
  const client = nodes.client('n1', 'SET {s}a old');
  whileLosing(
    nodes,
    ({ to }) => to === 'n3',
    () => client.call('SET {s}a new'),
  );
  client.call('SET {s}b 1');
  return plain(resume(nodes, 'n3', tokenOf(client)).call('GET {s}a'));
}

/** Only n2 has got n1's write, by read repair, and a session reads it there. */
function readOfRepairedWrite(): string {
  const nodes = new CrdtNodes();
  nodes.client('n1', 'SET k old');
  whileLosing(
    nodes,
    () => true,
    () => nodes.client('n1', 'SET k new'),
  );
  const isToOrFromN3 = ({ from, to }: Envelope): boolean => from === 'n3' || to === 'n3';
  const token = whileLosing(nodes, isToOrFromN3, () => {
    nodes.client('n2', 'COTERIE CONSISTENCY READ 2', 'GET k');
    return tokenOf(nodes.client('n2', 'GET k'));
  });
  return plain(resume(nodes, 'n3', token).call('GET k'));
}

/** The only copy of a write is lost. @returns three reads of its key, and one of another key in its slot. */
function readsAfterLoss(afterMs: number, afterFirstRead = (): void => {}): readonly string[] {
  const nodes = new CrdtNodes();
  nodes.client('n1', 'SET {s}a old', 'SET {s}b 1');
  const token = whileLosing(
    nodes,
    () => true,
    () => tokenOf(nodes.client('n1', 'SET {s}a new')),
  );
  restart(nodes, 'n1');
  nodes.advance(afterMs);
  const client = resume(nodes, 'n2', token);
  const first = plain(client.call('GET {s}a'));
  afterFirstRead();
  nodes.settle();
  return [first, ...['a', 'b'].map(key => plain(client.call(`GET {s}${key}`)))];
}

/** A token is issued while n3 is down. Then each process that has seen it ends, and n1 stays down. */
function readsAfterRollingRestart(keys: readonly string[]): readonly string[] {
  const nodes = CrdtNodes.onDisks();
  nodes.crash('n3');
  const token = tokenOf(nodes.client('n1', ...keys.map(key => `SET ${key} new`)));
  nodes.bringBack('n3');
  nodes.advance(30_000);
  for (const name of ['n1', 'n2', 'n3']) restart(nodes, name);
  nodes.advance(30_000);
  nodes.crash('n1');
  nodes.advance(5_000);
  const client = resume(nodes, 'n3', token);
  return valuesOf(client, keys);
}

/** A session writes more slots than a token carries, while n3 receives nothing. */
function readsOnLaggingNode(): readonly string[] {
  const [nodes, keys] = [new CrdtNodes(), keysUpTo(100)];
  nodes.client('n1', ...keys.map(key => `SET ${key} old`));
  const token = whileLosing(
    nodes,
    ({ to }) => to === 'n3',
    () => tokenOf(nodes.client('n1', ...keys.map(key => `SET ${key} new`))),
  );
  expect(token.length).toBeLessThan(1_000);
  nodes.crash('n1');
  const client = resume(nodes, 'n3', token);
  return valuesOf(client, keys);
}

/** With `durability: sync`, n1 crashes before it has stored a write that n2 has got. Then n2 is cut off. */
function readAfterUnstoredWrite(): string {
  const nodes = CrdtNodes.onDisks();
  const key = keyOwnedBy(nodes, ([first]) => first === 'n1');
  const writer = nodes.client('n1', `SET ${key} old`);
  nodes.advance(100);
  nodes.lost = ({ to }) => to === 'n3';
  writer.send(`SET ${key} new`);
  nodes.settle();
  nodes.crash('n1');
  const reader = nodes.client('n2');
  expect(plain(reader.call(`GET ${key}`))).toBe('new');
  const token = tokenOf(reader);
  nodes.lost = ({ from, to }) => from === 'n2' || to === 'n2';
  restart(nodes, 'n1');
  nodes.client('n1', 'SET later 1');
  nodes.advance(15_000);
  return plain(resume(nodes, 'n3', token).call(`GET ${key}`));
}

function keyOwnedBy(nodes: CrdtNodes, matches: (owners: readonly string[]) => boolean): string {
  return keysUpTo(100).find(key => matches(nodes.ownersOf(key)))!;
}

describe('a session', () => {
  it('remembers the first read that a new process forwards', () => {
    const nodes = new CrdtNodes(4);
    const key = keyOwnedBy(nodes, owners => !owners.includes('n4'));
    const first = nodes.ownersOf(key)[0]!;
    const writer = nodes.client(first, `SET ${key} old`);
    nodes.lost = ({ from, to }) => from === first && to !== 'n4';
    writer.call(`SET ${key} new`);
    const reader = nodes.client('n4');
    expect(plain(reader.call(`GET ${key}`))).toBe('new');
    nodes.crash(first);
    expect(plain(reader.call(`GET ${key}`))).toMatch(STALE);
  });

  it("does not expect a restarted node to have its predecessor's unstored writes", SLOW, () => {
    expect(readAfterUnstoredWrite()).toMatch(STALE);
  });

  it('is told of a loss once, also while it is being compacted', () => {
    const { restore } = LeaderlessSession.prototype;
    const { poll } = VectorQueries.prototype;
    let resumePoll = (): void => {};
    const restoring: typeof restore = function (this: LeaderlessSession, part) {
      restore.call(this, part);
      plant(VectorQueries.prototype, 'poll', { value: delayed });
      this.save(() => {});
    };
    const delayed: typeof poll = function (this: VectorQueries, ...args) {
      resumePoll = () => poll.apply(this, args);
    };
    plant(LeaderlessSession.prototype, 'restore', { value: restoring });
    const replies = readsAfterLoss(0, () => resumePoll());
    expect(replies).toEqual([expect.stringMatching(LOST), 'old', '1']);
  });

  it('sees a write that its new node has missed before a later one of the slot', () => {
    expect(readAfterGap()).toBe('new');
  });

  it('sees a write that its former node had from a repair', () => {
    expect(readOfRepairedWrite()).toBe('new');
  });

  it.each([0, 60_000])(
    'gets STALE once for a write that is lost, %i ms after the rebuild, and then continues',
    afterMs => {
      expect(readsAfterLoss(afterMs)).toEqual([expect.stringMatching(LOST), 'old', '1']);
    },
  );

  it('gets STALE once for a write whose only node has been forgotten', SLOW, () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'SET k old');
    const client = resume(
      nodes,
      'n2',
      whileLosing(
        nodes,
        () => true,
        () => tokenOf(nodes.client('n1', 'SET k new')),
      ),
    );
    nodes.crash('n1');
    nodes.advance(4_000);
    expect(client.call('GET k')).toMatch(STALE);
    expect(client.call('COTERIE NODE FORGET n1')).toBe('+OK');
    nodes.advance(15_000);
    expect([client.call('GET k'), plain(client.call('GET k'))]).toEqual([expect.stringMatching(LOST), 'old']);
  });

  it.each([3, 100])('that has written %i keys is served after a rolling restart, with a node down', SLOW, count => {
    expect(readsAfterRollingRestart(keysUpTo(count))).toEqual(['new']);
  });

  it('is served by a node that has missed more slots than its token carries, after their writer has died', () => {
    expect(readsOnLaggingNode()).toEqual(['new']);
  });

  it('reads a key that another client has written since, although the slot lacks a write', () => {
    const nodes = new CrdtNodes();
    const token = whileLosing(
      nodes,
      () => true,
      () => tokenOf(nodes.client('n1', 'SET {s}a 1', 'SET {s}b 1')),
    );
    nodes.crash('n1');
    nodes.advance(4_000);
    nodes.client('n2', 'SET {s}a 2', 'INCR {s}b');
    const client = resume(nodes, 'n2', token);
    expect([plain(client.call('GET {s}a')), client.call('GET {s}b')]).toEqual(['2', expect.stringMatching(STALE)]);
  });

  it('does not see the keys of a flush on a node that has missed it, although it has not read them', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'SET k old');
    nodes.disconnect('n3');
    const token = tokenOf(nodes.client('n1', 'FLUSHDB'));
    expect(resume(nodes, 'n3', token).call('GET k')).toMatch(STALE);
  });

  it(
    'on a node that owns none of its keys sees its writes in a thousand slots, which one owner has missed',
    SLOW,
    () => {
      const [nodes, keys] = [new CrdtNodes(5), keysUpTo(2_500)];
      nodes.client('n1', ...keys.map(key => `SET ${key} old`));
      const client = nodes.client('n5');
      const isReplication = ({ bytes }: Envelope): boolean => bytes[0] === MessageType.replicate;
      whileLosing(
        nodes,
        each => each.to === 'n2' && isReplication(each),
        () => {
          for (const key of keys) client.call(`SET ${key} new`);
        },
      );
      expect(valuesOf(client, keys)).toEqual(['new']);
      expect(tokenOf(client).length).toBeLessThan(1_000);
    },
  );
});

describe('a replica', () => {
  function afterMissedWrite() {
    const nodes = new CrdtNodes();
    const writer = nodes.client('n1');
    nodes.hold(({ to, bytes }) => to === 'n3' && bytes[0] !== MessageType.control);
    writer.call('SET {s}a 1');
    nodes.hold(() => false);
    writer.call('SET {s}b 1');
    const bytesOfRead = (): number => {
      const token = whileLosing(
        nodes,
        () => true,
        () => tokenOf(writer),
      );
      const reader = resume(nodes, 'n3', token);
      return nodes.bytesSentBy(() => expect(plain(reader.call('GET {s}b'))).toBe('1'));
    };
    return { nodes, writer, bytesOfRead };
  }

  it('serves a session by itself once a write that was overtaken has arrived', () => {
    const { nodes, bytesOfRead } = afterMissedWrite();
    nodes.release();
    expect(bytesOfRead()).toBe(0);
  });

  it('serves a session by itself once anti-entropy has filled a gap, also after further writes', () => {
    const { nodes, writer, bytesOfRead } = afterMissedWrite();
    expect(bytesOfRead()).toBeGreaterThan(0);
    nodes.client('n3', 'COTERIE SYNC');
    writer.call('SET {s}c 1');
    expect(bytesOfRead()).toBe(0);
  });

  it('accounts for more writers of a slot than its vector has entries', () => {
    const nodes = new CrdtNodes(6, { keyspaces: [{ ...EVENTUAL, replicas: 6 }] });
    const writers = ['n1', 'n2', 'n3', 'n4'];
    for (const name of writers) nodes.client(name, `SET {s}${name} old`);
    whileLosing(
      nodes,
      ({ to }) => to === 'n6',
      () => nodes.client('n1', 'SET {s}n1 new'),
    );
    nodes.advance(20);
    for (const name of writers.slice(1)) nodes.client(name, `SET {s}${name} new`);
    const token = tokenOf(nodes.client('n5', 'GET {s}n1'));
    expect(plain(resume(nodes, 'n6', token).call('GET {s}n1'))).toBe('new');
  });
});

describe('while a member may run release 0.8.0, a session', () => {
  it('sees its write on a node that has missed it, or gets STALE', () => {
    const nodes = asRelease080(() => new CrdtNodes());
    nodes.client('n1', 'SET k old');
    const token = whileLosing(
      nodes,
      () => true,
      () => tokenOf(nodes.client('n1', 'SET k new')),
    );
    expect(
      whileLosing(
        nodes,
        ({ to }) => to === 'n1',
        () => resume(nodes, 'n2', token).call('GET k'),
      ),
    ).toMatch(/^-STALE/);
    expect(plain(resume(nodes, 'n3', token).call('GET k'))).toBe('new');
  });

  it('names no ended process in the operations that it forwards', () => {
    const nodes = asRelease080(() => new CrdtNodes(4));
    const [client, keys] = [nodes.client('n4'), keysUpTo(30)];
    for (const key of keys) client.call(`SET ${key} new`);
    const ended = nodes.node('n1').actor;
    restart(nodes, 'n1');
    const named: Envelope[] = [];
    const values = whileLosing(
      nodes,
      each => each.bytes[0] === MessageType.sessionForward && each.bytes.includes(ended) && named.push(each) < 0,
      () => valuesOf(client, keys),
    );
    expect([values, named]).toEqual([['new'], []]);
  });

  it('continues when the node that has run its scripts stops', () => {
    const nodes = asRelease080(() => new CrdtNodes());
    const [client, keys] = [nodes.client('n2'), keysUpTo(12)];
    const incrementAll = () =>
      new Set(keys.map(key => client.call(`EVAL "return redis.call('INCR', KEYS[1])" 1 ${key}`)));
    expect(incrementAll()).toEqual(new Set([':1']));
    nodes.crash('n1');
    nodes.advance(4_000);
    expect(incrementAll()).toEqual(new Set([':2']));
  });
});

describe('a planted bug is detected in these replies', () => {
  it('a replica that ignores gaps', () => {
    const { merged } = SlotVectors.prototype;
    const value: typeof merged = function (this: SlotVectors, slot, record, isNew) {
      merged.call(this, slot, { ...record, previous: record.previous && 0 }, isNew);
    };
    plant(SlotVectors.prototype, 'merged', { value });
    expect(readAfterGap()).toBe('old');
  });

  it('a repair that advances no entry', () => {
    plant(SlotVectors.prototype, 'repaired', { value: () => {} });
    expect(readOfRepairedWrite()).toBe('old');
  });

  it('a restarted node that vouches for its predecessor at once', SLOW, () => {
    plant(SyncMarks.prototype, 'isHeir', { get: () => true });
    expect(readAfterUnstoredWrite()).toBe('old');
  });

  it('a floor that covers a loss', () => {
    plant(SyncMarks.prototype, 'mayBeLost', { value: () => false });
    expect(readsAfterLoss(60_000)[0]).toBe('old');
  });

  it('a floor that never rises', SLOW, () => {
    plant(SyncMarks.prototype, 'nextFloor', { value: () => 0 });
    expect(readsAfterRollingRestart(keysUpTo(3))).toEqual([expect.stringMatching(STALE)]);
  });

  it('a floor that is ahead of the clocks', () => {
    plant(SyncMarks.prototype, 'nextFloor', { value: () => stampAt(4_102_444_800_000) });
    expect(readsOnLaggingNode()).toContain('old');
  });
});
