import { describe, expect, it, vi } from 'vitest';
import { Placement } from '../../src/cluster/replica-placement/placement.ts';
import { advanced, withMember, withoutMember } from '../../src/cluster/topology/topology.ts';
import { SLOT_COUNT, slotOf } from '../../src/protocol/redis/slots.ts';
import { SLOW } from '../support/long.ts';
import { DB, finish, joining, movingKey, stillKey } from './joining.ts';
import {
  about,
  between,
  EVENTUAL,
  ofType,
  only,
  QUORUM,
  read,
  SLOPPY,
  setTo,
  TestNetwork,
  WRITTEN,
} from './test-network.ts';

describe('A write to a slot that moves', () => {
  it('needs W among its owners and W among its future owners', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, stays } = movingKey(network);
    for (const name of [stays[1], 'n4']) network.kill(name);
    expect(only(network.set(stays[0], key, 'one'))).toEqual({
      status: 'unavailable',
      reason: '1 of 2 replicas are alive',
    });
  });

  it('is not acknowledged by the old owners alone', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, stays, leaves } = movingKey(network);
    network.lost = message => about('n4')(message) || about(stays[1])(message);
    const outcomes = network.set(stays[0], key, 'v');
    network.advance(300);
    expect(outcomes).toEqual([]);
    expect(network.valueAt(leaves, key)).toBe('v');
    network.lost = about(stays[1]);
    network.advance(200);
    expect(only(outcomes)).toEqual(WRITTEN);
  });

  it('at W=1 is acknowledged alone by an owner that stays; one that leaves needs a future owner, too', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, stays, leaves } = movingKey(network);
    const keyspace = network.keyspace(stays[0], 0);
    expect(
      network
        .node(stays[0])
        .engine.databases.get(keyspace.db)!
        .trySetLocally(slotOf(Buffer.from(key)), Buffer.from(key), Buffer.from('v'), 1),
    ).toBe(true);
    network.hold(() => true);
    const outcomes = network.set(leaves, key, 'w', 0);
    expect([
      outcomes,
      network
        .node(leaves)
        .engine.databases.get(0)!
        .trySetLocally(slotOf(Buffer.from(key)), Buffer.from(key), Buffer.from('v'), 1),
    ]).toEqual([[], false]);
    network.release();
    expect(only(outcomes)).toEqual(WRITTEN);
  });

  it('that began before the change needs the future owners, too', () => {
    const { network, merge } = joining();
    const probe = new TestNetwork({ nodes: 3 });
    probe.adopt(merge);
    const { key, stays } = movingKey(probe);
    network.lost = ofType('replicated');
    const outcomes = network.set(stays[0], key, 'v');
    network.adopt(merge);
    network.lost = message => message.type === 'replicated' && message.from !== 'n4';
    network.advance(120);
    expect(outcomes).toEqual([]);
    network.lost = () => false;
    network.advance(120);
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.valueAt('n4', key)).toBe('v');
  });

  it('that began before the change keeps the acknowledgements of its writers', () => {
    const { network, merge } = joining();
    const probe = new TestNetwork({ nodes: 3 });
    probe.adopt(merge);
    const { key, stays, leaves } = movingKey(probe);
    network.lost = between(leaves, stays[0], 'replicated');
    const outcomes = network.set(stays[0], key, 'v', DB, 3);
    network.settle();
    network.lost = about(stays[1]);
    network.adopt(merge);
    network.advance(120);
    expect(only(outcomes)).toEqual(WRITTEN);
  });
});

describe('A write while a ring of one member changes to three others', () => {
  it('reports how many of the three have acknowledged, and how many are alive', () => {
    const network = new TestNetwork({ nodes: 1, antiEntropy: { intervalMs: 600_000 } });
    let { topology } = network;
    for (const name of ['n2', 'n3', 'n4']) topology = withMember(topology, network.member(name));
    topology = withoutMember(topology, 'n1', false);
    network.adopt(topology);
    network.lost = ofType('replicated');
    const outcomes = network.set('n1', 'k', 'v');
    network.advance(600);
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason: '0 of 2 replicas acknowledged in 500 ms' });
    for (const name of ['n2', 'n3']) network.kill(name);
    expect(only(network.set('n1', 'k', 'v'))).toEqual({ status: 'unavailable', reason: '1 of 2 replicas are alive' });
  });
});

describe('A write during which a join is cancelled', () => {
  it('does not count the earlier acknowledgement of the new node if that joins again', SLOW, () => {
    const { network, merge } = joining();
    const probe = new TestNetwork({ nodes: 3 });
    probe.adopt(merge);
    const { key, stays, leaves } = movingKey(probe);
    network.adopt(merge);
    network.lost = ({ type, from }) => type === 'replicated' && from !== 'n4';
    const outcomes = network.set(stays[0], key, 'v');
    network.advance(20);
    expect(network.valueAt('n4', key)).toBe('v');
    const off = withoutMember(merge, 'n4', false);
    network.adopt(off);
    network.lost = ({ type, from }) => type === 'replicated' && from !== leaves;
    network.adopt(withMember(off, network.member('n4')));
    network.advance(150);
    expect(outcomes).toEqual([]); // Two owners have acknowledged, but of the other set only the coordinator.
    network.lost = () => false;
    network.advance(150);
    expect(only(outcomes)).toEqual(WRITTEN);
  });
});

describe('A write whose coordinator no longer owns the slot', () => {
  it('is forwarded to an owner if the coordinator has only read so far', () => {
    const { network, merge, pass } = joining();
    network.adopt(merge);
    network.advance(3_000);
    const { key, stays, leaves } = movingKey(network);
    network.lost = ofType('readReply');
    const outcomes = network.write(leaves, key, setTo('v', { condition: 'absent' }));
    network.settle();
    network.lost = () => false;
    network.adopt(pass);
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    for (const name of [...stays, 'n4']) expect(network.valueAt(name, key)).toBe('v');
  });

  it(
    'fails if a replica holds a greater timestamp, because the coordinator can no longer restamp above it',
    SLOW,
    () => {
      const { network, merge, pass, done } = joining();
      network.adopt(merge);
      network.advance(3_000);
      const { key, stays, leaves } = movingKey(network);
      network.lost = ({ from }) => from === leaves;
      const outcomes = network.set(leaves, key, 'first');
      network.advance(10);
      expect(only(network.set(stays[0], key, 'later', DB, 1))).toEqual(WRITTEN);
      network.adopt(pass);
      network.adopt(done);
      network.lost = () => false;
      network.advance(200);
      expect(only(outcomes)).toEqual({ status: 'unavailable', reason: 'the slot has moved' });
      expect(network.valueAt(stays[0], key)).toBe('later');
    },
  );
});

describe('An operation that needs all owners, one of which does not respond', () => {
  it('completes when that one is forgotten', SLOW, () => {
    const network = new TestNetwork({ nodes: 3 });
    const [first, second, last] = network.replicasOf('k') as [string, string, string];
    network.lost = about(last);
    const written = network.set(first, 'k', 'v', DB, 'all');
    const found = network.get(first, 'k', DB, 'all');
    network.settle();
    expect([written, found]).toEqual([[], []]);
    const merge = withoutMember(network.topology, last, true);
    for (const topology of [merge, advanced(merge), advanced(advanced(merge))])
      network.adopt(topology, [first, second]);
    network.settle();
    expect([only(written), only(found)]).toEqual([WRITTEN, read('v')]);
  });
});

describe('A member that is forgotten while it leaves', () => {
  it('is no longer waited for by nodes that rebuild data or gain its slots', SLOW, () => {
    const network = new TestNetwork({ nodes: 4 });
    const leaving = withoutMember(network.topology, 'n2', false);
    network.adopt(leaving);
    network.kill('n2', 'n3');
    network.restartEmpty('n3');
    network.advance(10_000);
    const { cluster } = network.node('n3');
    expect(cluster.rebuildingSlots).toBeGreaterThan(0);
    network.adopt(withoutMember(leaving, 'n2', true));
    network.advance(30_000);
    expect([
      cluster.rebuildingSlots,
      ...['n1', 'n3', 'n4'].map(name => network.node(name).cluster.progress().left),
    ]).toEqual([0, 0, 0, 0]);
  });
});

describe('A ring with fewer members than N that grows', () => {
  function growing(from: number) {
    const network = new TestNetwork({ nodes: from, antiEntropy: { intervalMs: 600_000 } });
    const names = ['n2', 'n3'].slice(from - 1);
    const merge = names.reduce((topology, name) => withMember(topology, network.member(name)), network.topology);
    return { network, merge };
  }

  it('needs W acknowledgements of the larger number, even if one sufficed before', () => {
    const { network, merge } = growing(1);
    network.adopt(merge);
    const key = Buffer.from('k');
    const { engine } = network.node('n1');
    expect(engine.databases.get(DB)!.trySetLocally(slotOf(key), key, Buffer.from('v'), 1)).toBe(false);
    network.lost = ofType('replicated');
    const outcomes = network.set('n1', 'k', 'v');
    network.advance(100);
    expect(outcomes).toEqual([]);
    network.lost = () => false;
    network.advance(200);
    expect(only(outcomes)).toEqual(WRITTEN);
  });

  it('needs R responses of the larger number for a read that began before', () => {
    const { network, merge } = growing(2);
    network.store('n1', 'k', 'v');
    network.lost = ofType('readReply');
    const outcomes = network.get('n1', 'k', DB, 'all');
    network.adopt(merge);
    network.adopt(advanced(merge));
    network.lost = message => message.type === 'readReply' && message.from === 'n3';
    network.advance(150);
    expect(outcomes).toEqual([]);
    network.lost = () => false;
    network.advance(150);
    expect(only(outcomes)).toEqual(read('v'));
  });
});

describe('A read of a slot that moves', () => {
  it('goes to the old owners until the cutover, then to the new ones', SLOW, () => {
    const { network, merge, pass } = joining();
    network.adopt(merge);
    const { key, stays } = movingKey(network);
    network.store(stays[0], key, 'v');
    network.sent.length = 0;
    const before = network.get(stays[0], key);
    network.settle();
    expect(only(before)).toEqual(read('v'));
    expect(network.sent.filter(({ type, to }) => type === 'read' && to === 'n4')).toEqual([]);
    network.advance(3_000);
    network.adopt(pass);
    network.kill(stays[1]);
    network.sent.length = 0;
    const after = network.get(stays[0], key);
    network.settle();
    expect(only(after)).toEqual(read('v'));
    expect(network.sent.filter(({ type }) => type === 'read').map(({ to }) => to)).toEqual(['n4']);
  });

  it('that is pending at the cutover queries the new owners, and is forwarded to them if this node is not one of them', () => {
    const { network, merge, pass } = joining();
    network.adopt(merge);
    network.advance(3_000);
    const { key, stays, leaves } = movingKey(network);
    network.store(stays[0], key, 'v');
    network.lost = ofType('readReply');
    const there = network.get(stays[0], key);
    const gone = network.get(leaves, key);
    network.settle();
    network.lost = () => false;
    network.sent.length = 0;
    network.adopt(pass);
    network.settle();
    expect([only(there), only(gone)]).toEqual([read('v'), read('v')]);
    expect(network.sent.filter(ofType('forward'))).toHaveLength(1);
    // Each of the two coordinators queries one other owner, which is enough.
    expect(network.sent.filter(ofType('read'))).toHaveLength(2);
    expect(network.node(leaves).counters.unavailable).toBe(0);
    expect(network.node(leaves).engine.coordinator.reads.pendingCount).toBe(0);
  });

  it('that is pending at the cutover continues if the slot keeps its owners', () => {
    const { network, merge, pass } = joining();
    network.adopt(merge);
    const outcomes = network.get('n1', stillKey(network));
    network.adopt(pass);
    network.settle();
    expect(only(outcomes)).toEqual(read(undefined));
    expect(network.sent.filter(ofType('read'))).toHaveLength(1);
  });

  it('that waits for an unresponsive sole owner is forwarded to the new one at the cutover', () => {
    const alone = { ...QUORUM, replicas: 1, read: 'one', write: 'one' } as const;
    const network = new TestNetwork({ nodes: 3, keyspaces: [alone] });
    const { merge, pass } = joining();
    network.adopt(merge);
    const { key, leaves } = movingKey(network);
    network.set(leaves, key, 'v');
    network.advance(5_000);
    network.lost = about(leaves);
    const outcomes = network.get(['n1', 'n2'].find(name => name !== leaves)!, key);
    network.settle();
    network.adopt(pass);
    network.settle();
    expect(only(outcomes)).toEqual(read('v'));
  });

  it('that waits for a member that is gone is run here if this node owns the key by now, even after a missed epoch', () => {
    const alone = { ...QUORUM, replicas: 1, read: 'one', write: 'one' } as const;
    const network = new TestNetwork({ nodes: 2, keyspaces: [alone] });
    const key = ['a', 'b', 'c', 'd', 'e', 'f', 'g'].find(each => network.replicasOf(each)[0] === 'n2')!;
    network.lost = about('n2', 'forwardReply');
    const outcomes = network.get('n1', key);
    network.settle();
    network.adopt(advanced(advanced(withoutMember(network.topology, 'n2', true))), ['n1']);
    expect(only(outcomes)).toEqual(read(undefined));
  });

  it('that was forwarded is forwarded again if its coordinator loses the slot', SLOW, () => {
    const { network, merge, pass } = joining();
    network.adopt(merge);
    network.advance(3_000);
    const { key, stays } = movingKey(network);
    network.store(stays[0], key, 'v');
    for (const name of stays) network.node('n4').cluster.peerOf(name)!.suspect = true;
    network.lost = ofType('readReply');
    const outcomes = network.get('n4', key);
    network.settle();
    network.lost = () => false;
    network.adopt(pass, ['n1', 'n2', 'n3']);
    network.settle();
    expect(only(outcomes)).toEqual(read('v'));
  });
});

describe('A request of an earlier epoch', () => {
  it('is refused if the slot has changed, and accepted if it has not', () => {
    const { network, merge } = joining();
    network.adopt(merge, ['n1', 'n2', 'n4']);
    const { key } = movingKey(network);
    const still = stillKey(network);
    const [refused, taken] = [network.set('n3', key, 'v'), network.set('n3', still, 'v')];
    network.settle();
    expect(refused).toEqual([]);
    expect(only(taken)).toEqual(WRITTEN);
    expect([network.valueAt('n1', key), network.valueAt('n1', still)]).toEqual([undefined, 'v']);
    expect(network.epochsSeen).toContainEqual({ node: 'n1', from: 'n3', epoch: 1 });
    network.adopt(merge, ['n3']);
    network.advance(120);
    expect(only(refused)).toEqual(WRITTEN);
  });

  /**
   * A, B and C own the slot, and n4 is to own it instead of C. n4 has merged it from A and B. C, which n4 considers
   * dead, has not heard of the change: it writes at the old epoch, and A could acknowledge that. Then comes the
   * cutover, and A is lost.
   */
  function staleWrite() {
    const { network, merge, pass, done } = joining();
    const names = ['n1', 'n2', 'n3', 'n4'];
    const probe = new TestNetwork({ nodes: 3 });
    probe.adopt(merge);
    const { key, leaves, stays } = movingKey(probe);
    const others = names.filter(name => name !== leaves);
    network.adopt(merge, others);
    network.node('n4').cluster.peerOf(leaves)!.alive = false;
    network.advance(5_000);
    expect(network.node('n4').cluster.progress().left).toBe(0);
    network.lost = between(leaves, stays[1]);
    const written = network.set(leaves, key, 'v');
    network.settle();
    const wasAcknowledged = written.length === 1;
    network.lost = about(leaves);
    for (const topology of [pass, done]) network.adopt(topology, others);
    network.kill(stays[0]);
    const found = network.get(stays[1], key);
    network.settle();
    return { wasAcknowledged, found: only(found) };
  }

  it('is not acknowledged by an owner from which a new owner has merged the slot', SLOW, () => {
    expect(staleWrite().wasAcknowledged).toBe(false);
  });

  it('would otherwise be acknowledged and lost', SLOW, () => {
    const acceptsWrites = vi.spyOn(Placement.prototype, 'acceptsWrites').mockReturnValue(true);
    const { wasAcknowledged, found } = staleWrite();
    acceptsWrites.mockRestore();
    expect({ wasAcknowledged, found }).toEqual({ wasAcknowledged: true, found: read(undefined) });
  });

  it('is refused for every slot by a node that has missed an epoch', () => {
    const { network, merge, pass } = joining();
    network.adopt(merge, ['n1', 'n4']);
    const still = stillKey(network);
    network.adopt(pass, ['n2']);
    const refused = network.set('n3', still, 'v');
    network.settle();
    expect(network.valueAt('n2', still)).toBeUndefined();
    expect(network.valueAt('n1', still)).toBe('v');
    expect(only(refused)).toEqual(WRITTEN);
  });

  it('to coordinate is declined by a node that no longer owns the slot, and goes to an owner', SLOW, () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const done = finish(network, merge);
    const next = withoutMember(done, 'n1', false);
    const steps = [next, advanced(next), advanced(advanced(next))];
    // n2 does not know that n1 has left, and forwards an operation to it that n2 cannot run itself.
    const slotKey = (() => {
      for (let i = 0; ; i++) {
        const { placement } = network.keyspace('n2', DB);
        const slot = slotOf(Buffer.from(`key:${i}`));
        const [first] = placement.replicasOf(slot);
        if (first!.name === 'n1' && !placement.ownsSlot(slot)) return `key:${i}`;
      }
    })();
    for (const step of steps) network.adopt(step, ['n1', 'n3', 'n4']);
    const outcomes = network.set('n2', slotKey, 'v');
    network.advance(400);
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.node('n1').counters.misdirected).toBeGreaterThan(0);
  });
});

describe('A change of the ring', () => {
  it('waits for all transfers before the cutover, and then for enough old owners that the rest form no read quorum', () => {
    const { network, merge, pass } = joining();
    network.adopt(merge);
    expect(network.node('n1').cluster.receivers()).toEqual(new Set(['n4']));
    network.adopt(pass);
    const { cluster } = network.node('n1');
    expect(['n1', 'n2', 'n3'].map(name => cluster.mayEnd(new Set([name])))).toEqual([false, false, false]);
    expect(cluster.mayEnd(new Set(['n1', 'n2']))).toBe(true);
    expect(cluster.mayEnd(new Set(['n1', 'n4']))).toBe(false);
  });

  it('to fewer owners makes those that stay merge their slots, too', () => {
    const network = new TestNetwork({ nodes: 3 });
    const merge = withoutMember(network.topology, 'n3', false);
    network.adopt(merge);
    expect(network.node('n1').cluster.receivers()).toEqual(new Set(['n1', 'n2']));
    finish(network, merge);
    expect(network.keyspace('n1', DB).placement.replicaCount).toBe(2);
  });

  it('has new preference lists in force before it ends operations that waited for a removed member', () => {
    const network = new TestNetwork({ nodes: 4 });
    const { engine } = network.node('n1');
    const received: [name: string, linked: boolean, epochsBehind: number][] = [];
    vi.spyOn(engine.forwarder, 'onLinkDown').mockImplementation(({ name, linked }) => {
      received.push([name, linked, engine.context.epoch - network.keyspace('n1', DB).placement.epoch]);
    });
    const merge = withoutMember(network.topology, 'n4', true);
    for (const topology of [merge, advanced(merge), advanced(advanced(merge))]) network.adopt(topology, ['n1']);
    expect(received).toEqual([['n4', false, 0]]);
  });

  it('that is cancelled leaves the old owners as they were', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, stays } = movingKey(network);
    const off = withoutMember(merge, 'n4', false);
    network.adopt(off, ['n1', 'n2', 'n3']);
    const outcomes = network.set(stays[0], key, 'v');
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.node('n1').cluster.peers.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3']);
  });
});

describe('Anti-entropy while the ring changes', () => {
  it('continues its rounds with peers that share the same slots, and begins no new ones', () => {
    const keyspaces = [EVENTUAL, QUORUM, SLOPPY];
    const network = new TestNetwork({ nodes: 3, keyspaces, antiEntropy: { intervalMs: 600_000 } });
    for (const { db } of keyspaces) network.plant('n2', 'k', 'v', db);
    network.hold(between('n2', 'n1', 'syncDiffering'));
    const { cluster, engine } = network.node('n1');
    engine.antiEntropy.syncSoon(cluster.peerOf('n2')!);
    network.advance(20);
    network.sent.length = 0;
    network.adopt(withMember(network.topology, network.member('n4')));
    network.advance(100);
    network.release();
    expect(keyspaces.map(({ db }) => network.valueAt('n1', 'k', db))).toEqual(['v', 'v', 'v']);
    expect(network.sent.filter(message => message.type === 'syncOpen' && !about('n4')(message))).toEqual([]);
  });

  it('compares the slots that are shared now, even if their number is the same', SLOW, () => {
    const network = new TestNetwork({ nodes: 4 });
    const shared = () => {
      const { placement } = network.keyspace('n1');
      return placement.sharedSlots().get(network.node('n1').cluster.peerOf('n2')!)!;
    };
    const before = shared();
    // Of all names this is the first with which n1 and n2 gain as many shared slots as they lose.
    const merge = withMember(withoutMember(network.topology, 'n4', false), network.member('n44'));
    network.adopt(advanced(advanced(merge)));
    const isNew = (key: string) =>
      shared().includes(slotOf(Buffer.from(key))) && !before.includes(slotOf(Buffer.from(key)));
    const key = Array.from({ length: 1_000 }, (_, i) => `key:${i}`).find(isNew)!;
    expect(shared()).toHaveLength(before.length);
    network.plant('n2', key, 'v');
    network.lost = message => !about('n1')(message) || !about('n2')(message);
    network.advance(11_000);
    expect(network.valueAt('n1', key)).toBe('v');
  });
});

describe('A leave that is cancelled', () => {
  it('leaves no node waiting for slots that it would have gained', () => {
    const network = new TestNetwork({ nodes: 4, antiEntropy: { intervalMs: 600_000 } });
    const merge = withoutMember(network.topology, 'n4', false);
    const left = () => ['n1', 'n2', 'n3'].map(name => network.node(name).cluster.progress().left > 0);
    network.adopt(merge);
    expect(left()).toEqual([true, true, true]);
    network.adopt(withMember(merge, network.member('n4')));
    expect(left()).toEqual([false, false, false]);
  });
});

describe('Hints', () => {
  it("are discarded for a node that no longer receives the slot's writes, and stay for the others", () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, leaves, stays } = movingKey(network);
    network.isRefused = message => message.to === leaves || message.to === stays[1];
    network.store(stays[0], key, 'v', DB, 1);
    const { hints } = network.node(stays[0]).engine;
    const owed = () =>
      hints.peersOwed(
        network.keyspace(stays[0], DB),
        slotOf(Buffer.from(key)),
        network.keyspace(stays[0], DB).store.hashOf(Buffer.from(key)),
      );
    expect([...owed()].sort()).toEqual([leaves, stays[1]].sort());
    network.adopt(advanced(merge));
    network.adopt(advanced(advanced(merge)));
    expect(owed()).toEqual([stays[1]]);
  });

  it('are checked in steps after a change of the ring, none of them during the change', () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL], hints: { maxBytes: 16 << 20 } });
    const { cluster, engine } = network.node('n1');
    const keyspace = network.keyspace('n1', 0);
    const n3 = cluster.peerOf('n3')!;
    network.kill('n3');
    for (let hash = 0; hash < 100_000; hash++) engine.hints.store(n3, keyspace, hash % SLOT_COUNT, hash);
    const before = engine.hints.byteLength;
    const merge = withMember(network.topology, network.member('n4'));
    const isAsked = vi.spyOn(Placement.prototype, 'writersOf');
    for (const topology of [merge, advanced(merge), advanced(advanced(merge))]) network.adopt(topology, ['n1']);
    const asked = () => isAsked.mock.calls.length;
    expect([asked(), engine.hints.size]).toEqual([0, 100_000]);
    engine.hints.tick();
    expect(asked()).toBeGreaterThan(4_000);
    expect(asked()).toBeLessThanOrEqual(4 * 8_192);
    for (let i = 0; i < 5; i++) engine.hints.tick();
    isAsked.mockRestore();
    const { placement } = keyspace;
    const isOwed = (slot: number) => placement.isWrittenHere(slot) && placement.writersOf(slot).includes(n3);
    const owed = Array.from({ length: 100_000 }, (_, hash) => isOwed(hash % SLOT_COUNT)).filter(Boolean).length;
    expect([engine.hints.size, owed < 60_000]).toEqual([owed, true]);
    expect(engine.hints.byteLength).toBeLessThan(before);
  });

  it('for a node that is no longer a member are dropped', () => {
    const network = new TestNetwork({ nodes: 4, keyspaces: [EVENTUAL] });
    const { engine } = network.node('n1');
    network.kill('n4');
    for (let i = 0; i < 20; i++) network.set('n1', `key:${i}`, 'v', 0);
    expect(engine.hints.size).toBeGreaterThan(0);
    const merge = withoutMember(network.topology, 'n4', true);
    for (const topology of [merge, advanced(merge), advanced(advanced(merge))]) network.adopt(topology, ['n1']);
    expect([engine.hints.size, engine.hints.byteLength]).toEqual([0, 0]);
  });

  it('are not recorded by a former owner for itself when it restamps a write', SLOW, () => {
    const { network, merge, pass } = joining();
    network.adopt(merge);
    network.advance(3_000);
    const { key, stays, leaves } = movingKey(network);
    network.lost = ({ from }) => from === leaves;
    const outcomes = network.set(leaves, key, 'first');
    network.advance(10);
    expect(only(network.set(stays[0], key, 'later', DB, 1))).toEqual(WRITTEN);
    network.adopt(pass);
    network.lost = () => false;
    network.advance(200);
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.node(leaves).counters.restamps).toBeGreaterThan(0);
    expect([network.node(leaves).engine.hints.size, network.node(leaves).engine.hints.holdsFallbackRecords]).toEqual([
      0,
      false,
    ]);
  });

  it('and tombstones stay while the ring changes', SLOW, () => {
    const { network, merge } = joining();
    network.write('n1', 'k', setTo('v'));
    network.settle();
    network.del('n1', 'k');
    network.adopt(merge);
    network.advance(30_000);
    expect(network.keyspace('n1', DB).store.accounts.tombstoneCount).toBe(1);
    finish(network, merge);
    network.advance(30_000);
    expect(network.keyspace('n1', DB).store.accounts.tombstoneCount).toBe(0);
  });
});
