import { describe, expect, it } from 'vitest';
import { about, between, ofType, only, read, TestNetwork } from '../test-network.ts';

const ALL = ['n1', 'n2', 'n3'];

describe('A read', () => {
  it('waits for R replicas', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'v');
    network.hold(ofType('batchedReadReply'));
    const outcomes = network.get('n1', 'k');
    network.settle();
    expect(outcomes).toEqual([]);
    network.release();
    expect(only(outcomes)).toEqual(read('v'));
  });

  it('queries no more replicas than it needs', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'v');
    network.sent.length = 0;
    network.get('n1', 'k');
    network.settle();
    expect(network.sent.map(message => message.type)).toEqual(['batchedRead', 'batchedReadReply']);
  });

  it('returns the newest of R versions, never by a vote on bytes', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.plant('n1', 'k', 'old');
    network.advance(40);
    network.plant('n2', 'k', 'old');
    network.advance(40);
    network.plant('n3', 'k', 'new');
    const outcomes = network.get('n1', 'k', 1, 3);
    network.settle();
    expect(only(outcomes)).toEqual(read('new'));
  });

  it('returns nil if the newest version is a tombstone', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.plant('n1', 'k', 'old');
    network.advance(40);
    network.plant('n2', 'k', undefined);
    const outcomes = network.get('n1', 'k', 1, 3);
    network.settle();
    expect(only(outcomes)).toEqual(read(undefined));
  });

  it('returns a value with its expiry until it has expired', () => {
    const network = new TestNetwork({ nodes: 3 });
    const atMs = network.node('n1').engine.context.clock.wallMs() + 100;
    network.plant('n2', 'k', 'v', 1, atMs);
    const before = network.get('n1', 'k', 1, 3);
    network.settle();
    expect(only(before)).toEqual({ status: 'read', value: 'v', expiryAtMs: atMs });
    network.advance(100);
    const after = network.get('n1', 'k', 1, 3);
    network.settle();
    expect(only(after)).toEqual(read(undefined));
  });

  it('counts each replica once, even if its response is duplicated', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.lost = about('n3');
    const outcomes = network.get('n1', 'k', 1, 3);
    network.settle({ copies: 3 });
    expect(outcomes).toEqual([]);
  });

  it('queries the other replicas if the first is slow', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'v');
    network.sent.length = 0;
    network.get('n1', 'k');
    const asked = network.sent.find(ofType('batchedRead'))!.to;
    network.lost = about(asked);
    const outcomes = network.get('n1', 'k');
    network.settle();
    expect(outcomes).toEqual([]);
    network.advance(20);
    expect(only(outcomes)).toEqual(read('v'));
  });

  it('returns UNAVAILABLE with the numbers if too few replicas respond in time', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.lost = ofType('readReply');
    const outcomes = network.get('n1', 'k');
    network.advance(480);
    expect(outcomes).toEqual([]);
    network.advance(20);
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason: '1 of 2 replicas answered in 500 ms' });
    expect(network.node('n1').engine.coordinator.reads.pendingCount).toBe(0);
  });

  it('waits longer for a large value once a replica has announced it', () => {
    const network = new TestNetwork({ nodes: 3 });
    for (const name of ['n2', 'n3']) network.plant(name, 'k', 'x'.repeat(2_000_000));
    network.lost = ofType('readReply');
    const outcomes = network.get('n1', 'k');
    network.advance(180);
    expect(network.node('n1').counters.resends).toBe(0);
    network.advance(400);
    // Only the third owner is queried. The second would send its value again.
    expect([network.node('n1').counters.resends, outcomes]).toEqual([1, []]);
    network.advance(20);
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason: '1 of 2 replicas answered in 600 ms' });
  });

  it('is refused at once if fewer than R replicas are alive', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.kill('n2', 'n3');
    expect(network.get('n1', 'k')).toEqual([{ status: 'unavailable', reason: '1 of 2 replicas can answer' }]);
  });

  it('is refused if too many reads are waiting', () => {
    const network = new TestNetwork({ nodes: 3, limits: { maxPendingOperations: 1 } });
    network.lost = () => true;
    network.get('n1', 'a');
    expect(network.get('n1', 'b')).toEqual([{ status: 'unavailable', reason: '1 reads are waiting for replicas' }]);
  });

  it('prefers a replica that is alive and has all its data', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.node('n1').cluster.peerOf('n2')!.rebuilding = true;
    network.get('n1', 'k');
    expect(network.sent.filter(ofType('read')).map(message => message.to)).toEqual(['n3']);
    network.sent.length = 0;
    network.node('n1').cluster.peerOf('n2')!.rebuilding = false;
    network.node('n1').cluster.peerOf('n3')!.alive = false;
    network.get('n1', 'k');
    expect(network.sent.filter(ofType('read')).map(message => message.to)).toEqual(['n2']);
  });

  it('sends a value only to a coordinator that does not have it', () => {
    const network = new TestNetwork({ nodes: 3 });
    const value = 'x'.repeat(10_000);
    network.store('n1', 'k', value);
    network.sent.length = 0;
    const outcomes = network.get('n1', 'k', 1, 3);
    network.settle();
    expect(only(outcomes)).toEqual(read(value));
    for (const { bytes } of network.sent) expect(bytes.length).toBeLessThan(100);
  });
});

describe('A miss at R=1', () => {
  it('queries the other replicas before it returns nil', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.plant('n3', 'k', 'v', 0);
    const outcomes = network.get('n1', 'k', 0);
    expect(outcomes).toEqual([]);
    network.settle();
    expect(only(outcomes)).toEqual(read('v'));
    expect(network.valueAt('n1', 'k', 0)).toBe('v');
  });

  it('returns nil when all have responded that they have nothing', () => {
    const network = new TestNetwork({ nodes: 3 });
    const outcomes = network.get('n1', 'k', 0);
    network.hold(between('n3', 'n1'));
    network.settle();
    expect(outcomes).toEqual([]);
    network.release();
    expect(only(outcomes)).toEqual(read(undefined));
  });

  it('does not wait for replicas that cannot be reached', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.kill('n2');
    const outcomes = network.get('n1', 'k', 0);
    network.settle();
    expect(only(outcomes)).toEqual(read(undefined));
  });

  it('returns nil after the timeout if a reachable replica does not respond, because this node alone satisfies R', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.lost = about('n3');
    const outcomes = network.get('n1', 'k', 0);
    network.advance(500);
    expect(only(outcomes)).toEqual(read(undefined));
  });

  it('is answered when the key is written meanwhile, even if the others do not respond', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.lost = ofType('readReply');
    const outcomes = network.get('n1', 'k', 0);
    network.set('n2', 'k', 'v', 0);
    network.advance(200);
    expect(only(outcomes)).toEqual(read('v'));
  });

  it('is final if a tombstone says that the key was deleted', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.plant('n1', 'k', undefined, 0);
    expect(network.get('n1', 'k', 0)).toEqual([read(undefined)]);
    expect(network.sent).toEqual([]);
  });
});

describe('Reads that query other replicas', () => {
  it('are counted, quorum reads apart from misses at R=1', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.plant('n1', 'k', 'v', 0);
    for (const key of ['k', 'k', 'nothing']) network.get('n1', key, 0);
    for (const key of ['k', 'l']) network.get('n1', key, 1);
    network.settle();
    expect(network.node('n1').counters).toMatchObject({ missesAsked: 1, quorumReads: 2 });
  });
});

describe('Read repair', () => {
  it('sends nothing if everything that was found is quarantined', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.node('n1').engine.context.clock.judged({ state: 'ok', offsetMs: 0, latestMs: 0 }, 0);
    for (const name of ['n2', 'n3']) {
      network.node(name).wallOffsetMs = 3_600_000;
      network.plant(name, 'k', 'ahead');
    }
    const outcomes = network.get('n1', 'k');
    network.settle();
    expect(only(outcomes)).toEqual(read(undefined));
    expect(network.sent.filter(ofType('replicate'))).toEqual([]);
  });

  it('sends the newest version to stale replicas after the reply', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.plant('n2', 'k', 'old');
    network.advance(40);
    network.plant('n3', 'k', 'new');
    const outcomes = network.get('n1', 'k', 1, 3);
    network.hold(ofType('replicate'));
    network.settle();
    expect(only(outcomes)).toEqual(read('new'));
    expect(network.valueAt('n2', 'k')).toBe('old');
    network.release();
    expect(ALL.map(name => network.valueAt(name, 'k'))).toEqual(['new', 'new', 'new']);
    expect(network.node('n1').counters.readRepairs).toBe(1);
  });

  it('sends the newest version to a replica that has nothing', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.plant('n1', 'k', 'v');
    network.get('n1', 'k', 1, 3);
    network.settle();
    expect(ALL.map(name => network.valueAt(name, 'k'))).toEqual(['v', 'v', 'v']);
    expect(network.node('n1').counters.readRepairs).toBe(2);
  });

  it('repairs a missing expiry, too', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'v');
    network.lost = about('n3');
    network.write('n1', 'k', { kind: 'expire', atMs: 2_000_000_000_000, condition: 'always' });
    network.advance(200);
    network.lost = () => false;
    network.get('n1', 'k', 1, 3);
    network.settle();
    expect(network.heldAt('n3', 'k')!.expiry?.atMs).toBe(2_000_000_000_000);
  });

  it('sends nothing to replicas that hold the newest version', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'v');
    network.sent.length = 0;
    network.get('n2', 'k', 1, 3);
    network.settle();
    expect(network.sent.filter(ofType('replicate'))).toEqual([]);
  });
});

describe('A rebuilding replica', () => {
  it('counts towards no R, as coordinator or otherwise, but its record is used', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.keyspace('n2').beginRebuild();
    network.plant('n2', 'k', 'v');
    network.lost = about('n3');
    const outcomes = network.get('n1', 'k');
    network.advance(400);
    expect(outcomes).toEqual([]);
    expect(network.valueAt('n1', 'k')).toBe('v');
    network.advance(100);
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason: '1 of 2 replicas answered in 500 ms' });
  });

  it('returns UNAVAILABLE, not nil, while the others cannot be reached', () => {
    const network = new TestNetwork({ nodes: 3 });
    for (const db of [0, 1]) network.keyspace('n1', db).beginRebuild();
    network.kill('n2', 'n3');
    for (const db of [0, 1]) expect(only(network.get('n1', 'k', db))).toMatchObject({ status: 'unavailable' });
  });

  it('forwards a client to a replica that has all its data', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.keyspace('n1', 0).beginRebuild();
    network.plant('n2', 'k', 'v', 0);
    network.plant('n3', 'k', 'v', 0);
    const outcomes = network.get('n1', 'k', 0);
    network.settle();
    expect(only(outcomes)).toEqual(read('v'));
    expect(network.node('n1').counters.forwarded).toBe(1);
  });

  it('stores writes, but acknowledges none if W is more than one', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.keyspace('n2').beginRebuild();
    network.lost = about('n3');
    const outcomes = network.set('n1', 'k', 'v');
    network.advance(300);
    expect(outcomes).toEqual([]);
    expect(network.valueAt('n2', 'k')).toBe('v');
  });

  it('coordinates if no other can, and then a miss at R=1 queries every replica at once', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.keyspace('n1', 0).beginRebuild();
    for (const other of ['n2', 'n3']) network.node('n1').cluster.peerOf(other)!.rebuilding = true;
    const last = network.replicasOf('k', 0).filter(name => name !== 'n1')[1]!;
    network.plant(last, 'k', 'v', 0);
    const outcomes = network.get('n1', 'k', 0);
    network.settle();
    expect(only(outcomes)).toEqual(read('v'));
    expect(network.node('n1').counters.resends).toBe(0);
    expect(network.node('n1').counters.forwarded).toBe(0);
  });
});
