import { describe, expect, it } from 'vitest';
import { advanced, withoutMember } from '../../src/cluster/topology/topology.ts';
import { Durability } from '../../src/engine-host/durability.ts';
import { UNLIMITED_SPACE } from '../../src/lib/ports/space-account.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import {
  about,
  between,
  EVENTUAL,
  ofType,
  only,
  QUORUM,
  read,
  setTo,
  TestNetwork,
  WRITTEN,
} from '../dynamo/test-network.ts';

const DB = 1;
const ONE = { ...EVENTUAL, durability: 'sync' } as const;
const TWO = { ...QUORUM, durability: 'sync' } as const;

/** Nodes whose disks flush only when the test triggers it. */
function onDisk(nodes = 3, sloppy = false) {
  const network = new TestNetwork({ nodes, keyspaces: [ONE, { ...TWO, sloppy }] });
  const follow = (name: string) => {
    network.node(name).disk.follow();
    network.settle();
  };
  return { network, follow };
}

describe('A write that has to be on disk', () => {
  it('is acknowledged by each replica, including the coordinator, when its disk has flushed', () => {
    const { network, follow } = onDisk();
    network.lost = about('n3');
    const outcomes = network.set('n1', 'k', 'v');
    network.settle();
    expect(network.sent.filter(ofType('replicated'))).toEqual([]);
    follow('n2');
    expect(network.sent.filter(ofType('replicated'))).toHaveLength(1);
    expect(outcomes).toEqual([]);
    follow('n1');
    expect(only(outcomes)).toEqual(WRITTEN);
  });

  it('needs only one disk at W=1, and if no other node owns the key', () => {
    const { network, follow } = onDisk();
    const alone = onDisk(1);
    const outcomes = [network.set('n1', 'k', 'v', 0), alone.network.set('n1', 'k', 'v'), alone.network.del('n1', 'k')];
    network.settle();
    expect(outcomes).toEqual([[], [], []]);
    follow('n1');
    alone.follow('n1');
    expect(outcomes.map(only)).toEqual([WRITTEN, WRITTEN, WRITTEN]);
    expect(alone.network.heldAt('n1', 'k')).toBeUndefined();
  });

  it('is left to its own node at W=1 only if no other node owns the key, and while the disk accepts it', () => {
    const key = Buffer.from('k');
    const isDoneHere = ({ network }: ReturnType<typeof onDisk>) =>
      network.node('n1').engine.databases.get(0)!.trySetLocally(slotOf(key), key, Buffer.from('v'), 1);
    const full = onDisk(1);
    full.network.node('n1').disk.refusal = 'MISCONF full';
    expect([onDisk(1), onDisk(3), full].map(isDoneHere)).toEqual([true, false, false]);
  });

  it('waits for the new timestamp after a restamp, not for the earlier one', () => {
    const { network, follow } = onDisk();
    network.node('n3').wallOffsetMs = 60_000;
    network.plant('n3', 'k', 'newer');
    network.lost = about('n2');
    const outcomes = network.set('n1', 'k', 'mine');
    const { disk } = network.node('n1');
    const flush = disk.flush.bind(disk);
    const later: ((isDurable: boolean) => void)[] = [];
    disk.flush = done => void later.push(done);
    network.settle();
    follow('n3');
    follow('n3');
    expect([network.node('n1').counters.restamps, outcomes]).toEqual([1, []]);
    disk.flush = flush;
    follow('n1');
    expect(outcomes).toEqual([]);
    for (const done of later) done(true);
    expect(only(outcomes)).toEqual(WRITTEN);
  });

  it('waits longer for its own disk than for other nodes', () => {
    const { network, follow } = onDisk();
    const outcomes = ['a', 'b'].map(key => network.set('n1', key, 'v'));
    network.settle();
    follow('n2');
    network.advance(5_400);
    expect(outcomes).toEqual([[], []]);
    network.lost = () => true;
    network.advance(100);
    const late = { status: 'unavailable', reason: '1 of 2 replicas acknowledged in 500 ms' };
    expect(outcomes.map(only)).toEqual([late, late]);
  });

  it("is refused with the disk's error, or has an unknown outcome if the disk fails while it waits", () => {
    const { network } = onDisk();
    const { disk } = network.node('n1');
    network.lost = () => true;
    const waiting = network.set('n1', 'k', 'v');
    const alone = onDisk(1).network;
    alone.plant('n1', 'k', 'v');
    const deletion = alone.del('n1', 'k');
    disk.refusal = 'MISCONF full';
    alone.node('n1').disk.refusal = 'MISCONF full';
    disk.follow(false);
    alone.node('n1').disk.follow(false);
    network.advance(6_000);
    const refused = { status: 'refused', error: 'MISCONF full' };
    const unknown = { status: 'unavailable', reason: 'full' };
    expect([waiting, deletion, network.set('n1', 'l', 'v')].map(only)).toEqual([unknown, unknown, refused]);
    expect(network.heldAt('n1', 'l')).toBeUndefined();
  });

  it('returns UNAVAILABLE if no other node owns the key and the disk does not respond: the write may be durable later', () => {
    const { network } = onDisk(1);
    const outcomes = network.set('n1', 'k', 'v');
    network.node('n1').disk.follow(false);
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason: 'the disk does not answer' });
    expect(network.valueAt('n1', 'k')).toBe('v');
  });
});

describe('A conditional write', () => {
  it('is refused without a trace if the disk fails during its read', () => {
    const { network } = onDisk();
    const outcomes = network.write('n1', 'k', setTo('v', { returnBefore: true }));
    network.node('n1').disk.refusal = 'MISCONF full';
    network.settle();
    expect(only(outcomes)).toEqual({ status: 'refused', error: 'MISCONF full' });
    expect(network.heldAt('n1', 'k')).toBeUndefined();
  });
});

describe('A write whose coordinator no longer owns the slot', () => {
  it.each([false, true])("is acknowledged when the owners' disks have flushed, not its own (sloppy: %s)", sloppy => {
    const { network, follow } = onDisk(2, sloppy);
    const outcomes = network.set('n1', 'k', 'v');
    const merge = withoutMember(network.topology, 'n1', false);
    for (const topology of [merge, advanced(merge), advanced(advanced(merge))]) network.adopt(topology);
    network.settle();
    follow('n1');
    expect(outcomes).toEqual([]);
    follow('n2');
    expect(only(outcomes)).toEqual(WRITTEN);
  });
});

describe('A read that returns only what R replicas hold', () => {
  it('waits for the disk of its coordinator, too, but at R=1 for none', () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL, { ...TWO, readRepair: 'blocking' }] });
    network.store('n1', 'k', 'v');
    expect(only(network.get('n1', 'k', DB, 1))).toEqual(read('v'));
    const outcomes = network.get('n1', 'k');
    network.settle();
    network.node(network.sent.find(ofType('read'))!.to).disk.follow();
    network.settle();
    expect(outcomes).toEqual([]);
    network.node('n1').disk.follow();
    expect(only(outcomes)).toEqual(read('v'));
  });

  it('is answered by a replica when its disk has flushed', () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL, { ...TWO, readRepair: 'blocking' }] });
    for (const name of ['n1', 'n2', 'n3']) network.plant(name, 'k', 'v', DB);
    network.get('n1', 'k');
    network.settle();
    const [asked] = network.sent.filter(ofType('read')).map(({ to }) => to);
    expect(network.sent.filter(ofType('readReply'))).toEqual([]);
    network.node(asked!).disk.follow();
    network.settle();
    expect(network.sent.filter(between(asked!, 'n1', 'readReply'))).toHaveLength(1);
  });
});

describe('A read', () => {
  it('ignores a response whose record cannot be stored because the disk backlog is too large', () => {
    const { network } = onDisk();
    const { disk } = network.node('n1');
    for (const name of ['n2', 'n3']) network.plant(name, 'k', 'v');
    disk.hasBufferSpace = false;
    const outcomes = network.get('n1', 'k');
    network.settle();
    expect([outcomes, network.heldAt('n1', 'k')]).toEqual([[], undefined]);
    disk.hasBufferSpace = true;
    network.advance(100);
    expect(only(outcomes)).toEqual(read('v'));
  });
});

it('Only acknowledgements count as awaited by clients, so that the disk flushes at once for them', () => {
  const asked: boolean[] = [];
  const disk = {
    refusal: undefined,
    space: UNLIMITED_SPACE,
    hasBufferSpace: true,
    hasBacklog: false,
    isClean: false,
    flush: (_: (isDurable: boolean) => void, isAwaited: boolean) => void asked.push(isAwaited),
  };
  const sync = new Durability('sync', disk);
  sync.complete(WRITTEN, { complete: () => {} });
  sync.whenMayAcknowledge(() => {});
  sync.flush(() => {});
  expect(asked.splice(0)).toEqual([true, true, true]);
  sync.whenDurable(() => {});
  new Durability('batched', disk).whenDurable(() => {});
  expect(asked).toEqual([false, false]);
});
