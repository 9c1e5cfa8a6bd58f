import { describe, expect, it } from 'vitest';
import { NEVER } from '../../../src/storage/records/record.ts';
import { SLOW } from '../../support/long.ts';
import { about, between, EVENTUAL, ofType, only, QUORUM, read, setTo, TestNetwork, WRITTEN } from '../test-network.ts';

const ALL = ['n1', 'n2', 'n3'];

describe('A write', () => {
  it('is timestamped by its coordinator and sent to the other replicas', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n2', 'k', 'v');
    const held = ALL.map(name => network.heldAt(name, 'k')!);
    expect(ALL.map(name => network.valueAt(name, 'k'))).toEqual(['v', 'v', 'v']);
    expect(new Set(held.map(record => record.dot.stamp)).size).toBe(1);
    const { actors } = network.node('n1').engine.context;
    expect(actors.nameOf(held[0]!.dot.actor)).toMatch(/^n2\./);
    expect(network.sent.filter(ofType('replicate'))).toHaveLength(2);
  });

  it("is answered at W acknowledgements, including the coordinator's own, and not before", () => {
    const network = new TestNetwork({ nodes: 3 });
    network.hold(ofType('replicated'));
    const two = network.set('n1', 'k', 'v');
    const three = network.set('n1', 'l', 'v', 1, 3);
    network.settle();
    expect([two, three]).toEqual([[], []]);
    network.lost = message => message.from === 'n3';
    network.release();
    expect(only(two)).toEqual(WRITTEN);
    expect(three).toEqual([]);
    network.lost = () => false;
    network.advance(200);
    expect(only(three)).toEqual(WRITTEN);
  });

  it('at W=1 is answered at once, and sent to the other replicas after the reply without asking for acknowledgements', () => {
    const network = new TestNetwork({ nodes: 3 });
    expect(only(network.set('n1', 'k', 'v', 0))).toEqual(WRITTEN);
    network.settle();
    expect(ALL.map(name => network.valueAt(name, 'k', 0))).toEqual(['v', 'v', 'v']);
    expect(network.sent.filter(ofType('replicated'))).toHaveLength(0);
  });

  it('counts each replica once, even if its acknowledgement is duplicated', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.lost = about('n3');
    const outcomes = network.set('n1', 'k', 'v', 1, 3);
    network.settle({ copies: 3 });
    network.advance(300, { copies: 3 });
    expect(outcomes).toEqual([]);
  });

  it('is resent only to replicas that have not responded', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.lost = between('n1', 'n3', 'replicate');
    const outcomes = network.set('n1', 'k', 'v', 1, 3);
    network.settle();
    network.lost = () => false;
    network.sent.length = 0;
    network.advance(100);
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.sent.filter(ofType('replicate')).map(message => message.to)).toEqual(['n3']);
    expect(network.node('n1').counters.resends).toBe(1);
  });

  it('returns UNAVAILABLE with the numbers if too few acknowledge in time, and may yet appear', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.lost = ofType('replicated');
    const outcomes = network.set('n1', 'k', 'v');
    network.advance(480);
    expect(outcomes).toEqual([]);
    network.advance(20);
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason: '1 of 2 replicas acknowledged in 500 ms' });
    expect(network.valueAt('n2', 'k')).toBe('v');
    expect(network.node('n1').counters).toMatchObject({ unavailable: 1, resends: 4 });
    expect(network.node('n1').engine.coordinator.writes.pendingCount).toBe(0);
  });

  it("of a large value is resent, and times out, only after the value's transfer time", () => {
    const network = new TestNetwork({ nodes: 3 });
    network.lost = ofType('replicated');
    // To two nodes, at 20 MB/s.
    const outcomes = network.set('n1', 'k', 'x'.repeat(1_000_000));
    network.advance(180);
    expect(network.node('n1').counters.resends).toBe(0);
    network.advance(20);
    expect(network.node('n1').counters.resends).toBe(1);
    network.advance(380);
    expect(outcomes).toEqual([]);
    network.advance(20);
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason: '1 of 2 replicas acknowledged in 600 ms' });
  });

  it('is resent to a replica that was rebuilding when it stored it, and counts it when it is complete', SLOW, () => {
    const network = new TestNetwork({ nodes: 3 });
    network.kill('n2', 'n3');
    network.hold(({ type }) => type.startsWith('sync'));
    network.restartEmpty('n2');
    const outcomes = network.set('n1', 'k', 'v');
    network.settle();
    expect([outcomes, network.valueAt('n2', 'k')]).toEqual([[], 'v']);
    network.restartEmpty('n3');
    network.lost = ({ type, from, to }) => type.startsWith('replicate') && (from === 'n3' || to === 'n3');
    network.release();
    network.advance(400);
    expect(only(outcomes)).toEqual(WRITTEN);
  });

  it('is refused at once, without a trace, if fewer than W replicas are alive', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.kill('n2', 'n3');
    const outcomes = network.set('n1', 'k', 'v');
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason: '1 of 2 replicas are alive' });
    expect(network.heldAt('n1', 'k')).toBeUndefined();
  });

  it('is refused if too many writes are waiting', () => {
    const network = new TestNetwork({ nodes: 3, limits: { maxPendingOperations: 2 } });
    network.lost = () => true;
    const outcomes = ['a', 'b', 'c'].map(key => network.set('n1', key, 'v'));
    expect(outcomes[2]).toEqual([{ status: 'unavailable', reason: '2 writes are waiting for replicas' }]);
    expect(outcomes.slice(0, 2)).toEqual([[], []]);
  });

  it('of a value is refused above the memory limit of its keyspace, a deletion is not', () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL, { ...QUORUM, maxMemoryBytes: 2 }] });
    const outcomes = [network.set('n1', 'k', 'v'), network.set('n1', 'l', 'v')];
    network.settle();
    expect(outcomes.map(only)).toContainEqual({
      status: 'refused',
      error: "OOM command not allowed when used memory > 'maxmemory'.",
    });
    network.del('n1', 'k');
    network.settle();
    expect(network.get('n1', 'k', 1, 1)).toEqual([read(undefined)]);
  });

  it('is not acknowledged by a node that is no replica of the key', () => {
    const network = new TestNetwork({ nodes: 4 });
    const [first] = network.replicasOf('k');
    const [stranger] = network.othersThan('k');
    network.lost = ofType('replicated');
    const outcomes = network.set(first!, 'k', 'v');
    network.settle();
    const answer = network.sent.find(ofType('replicated'))!;
    network.lost = () => false;
    network.deliverAgain({ ...answer, from: stranger! });
    expect(outcomes).toEqual([]);
    network.deliverAgain(answer);
    expect(outcomes).toEqual([WRITTEN]);
  });
});

describe('The lowest undelivered timestamp', () => {
  /** All acknowledgements to `n1` are lost. */
  function withoutAnswers(): TestNetwork {
    const network = new TestNetwork({ nodes: 3 });
    network.lost = ({ type, to }) => type === 'replicated' && to === 'n1';
    return network;
  }

  const least = (network: TestNetwork) => network.node('n1').engine.coordinator.minUndeliveredStamp();

  it("is the lowest among undecided writes that this node's store has replaced, and infinite without any", () => {
    const network = withoutAnswers();
    for (const key of ['a', 'b']) network.set('n1', key, '1');
    const [a, b] = ['a', 'b'].map(key => network.heldAt('n1', key)!.dot.stamp);
    network.settle();
    expect(least(network)).toBe(Number.POSITIVE_INFINITY);
    network.del('n2', 'b');
    network.settle();
    expect(least(network)).toBe(b);
    network.del('n2', 'a');
    network.settle();
    expect(least(network)).toBe(a);
    network.advance(600);
    expect(least(network)).toBe(Number.POSITIVE_INFINITY);
  });

  it("of an undecided EXPIRE is the value's timestamp, which is sent along", () => {
    const network = withoutAnswers();
    network.store('n2', 'k', 'v');
    network.write('n1', 'k', { kind: 'expire', atMs: Number.MAX_SAFE_INTEGER, condition: 'always' });
    network.settle();
    const { dot, expiry } = network.heldAt('n1', 'k')!;
    expect(dot.stamp).toBeLessThan(expiry!.dot.stamp);
    network.del('n2', 'k');
    network.settle();
    expect(least(network)).toBe(dot.stamp);
  });

  it('covers an undecided write whose value has expired here', () => {
    const network = withoutAnswers();
    const { clock } = network.node('n1').engine.context;
    network.write('n1', 'k', setTo('v', { expiry: clock.wallMs() + 100 }));
    network.settle();
    const { stamp } = network.heldAt('n1', 'k')!.dot;
    expect(least(network)).toBe(Number.POSITIVE_INFINITY);
    network.advance(300);
    expect(network.valueAt('n1', 'k')).toBeNull();
    expect(least(network)).toBe(stamp);
  });
});

describe('A replica that holds a greater timestamp', () => {
  it('responds `behind`, and the coordinator advances its clock and restamps, so that the later write wins', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.node('n1').wallOffsetMs = 60_000;
    // n2 writes next. Everything from which it could learn of the first write is lost.
    network.lost = about('n2');
    const first = network.set('n1', 'k', 'first');
    network.settle();
    expect(only(first)).toEqual(WRITTEN);
    network.lost = between('n1', 'n2');
    const second = network.set('n2', 'k', 'second');
    network.settle();
    expect(only(second)).toEqual(WRITTEN);
    expect(network.node('n2').counters.restamps).toBe(1);
    network.lost = () => false;
    network.advance(300);
    expect(ALL.map(name => network.valueAt(name, 'k'))).toEqual(['second', 'second', 'second']);
  });

  it('may hold an equal one from another coordinator, and the write is restamped, too', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.kill('n3');
    const outcomes = ['n1', 'n2'].map(name => network.set(name, 'k', name));
    network.settle();
    expect(outcomes.map(only)).toEqual([WRITTEN, WRITTEN]);
    expect(network.node('n1').counters.restamps + network.node('n2').counters.restamps).toBe(1);
    expect(network.valueAt('n1', 'k')).toBe(network.valueAt('n2', 'k'));
  });

  it('has not acknowledged: without it the write stays below W', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.node('n3').wallOffsetMs = 60_000;
    network.plant('n3', 'k', 'newer');
    network.lost = message => about('n2')(message) || (message.type === 'replicated' && message.to === 'n1');
    const outcomes = network.set('n1', 'k', 'mine');
    network.settle();
    network.lost = about('n2');
    const behind = network.sent.find(ofType('replicated'))!;
    // Only the response `behind` arrives.
    network.hold(() => true);
    network.deliverAgain(behind);
    expect(outcomes).toEqual([]);
    expect(network.node('n1').counters.restamps).toBe(1);
    network.release();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.valueAt('n3', 'k')).toBe('mine');
  });

  it('invalidates acknowledgements of the earlier timestamp', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.node('n3').wallOffsetMs = 60_000;
    network.plant('n3', 'k', 'newer');
    let sentToN2 = 0;
    network.hold(between('n2', 'n1', 'replicated'));
    network.lost = message => between('n1', 'n2', 'replicate')(message) && ++sentToN2 > 1;
    const outcomes = network.set('n1', 'k', 'mine', 1, 3);
    network.settle();
    expect(network.node('n1').counters.restamps).toBe(1);
    // These responses of n2 refer to the first timestamp.
    network.release();
    expect(outcomes).toEqual([]);
    network.lost = () => false;
    network.advance(200);
    expect(only(outcomes)).toEqual(WRITTEN);
  });

  it('makes all replicas acknowledge again that had acknowledged the earlier timestamp', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.node('n3').wallOffsetMs = 60_000;
    network.plant('n3', 'k', 'newer');
    network.hold(between('n3', 'n1', 'replicated'));
    const outcomes = network.set('n1', 'k', 'mine', 1, 3);
    network.settle();
    network.lost = between('n2', 'n1', 'replicated');
    network.release();
    expect([network.valueAt('n3', 'k'), outcomes]).toEqual(['mine', []]);
    network.lost = () => false;
    network.advance(100);
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(ALL.map(name => network.valueAt(name, 'k'))).toEqual(['mine', 'mine', 'mine']);
  });

  it('causes one restamp, even if its response is duplicated', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.node('n3').wallOffsetMs = 60_000;
    network.plant('n3', 'k', 'newer');
    network.set('n1', 'k', 'mine');
    network.settle({ copies: 2 });
    expect(network.node('n1').counters.restamps).toBe(1);
  });

  it('sends the newer version back for a write at W=1', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.node('n3').wallOffsetMs = 60_000;
    network.plant('n3', 'k', 'newer', 0);
    network.store('n1', 'k', 'mine', 0);
    expect(network.valueAt('n1', 'k', 0)).toBe('newer');
  });
});

describe('An acknowledged write', () => {
  it('wins over those acknowledged before it began, whatever the clocks and the order of messages', SLOW, () => {
    for (let seed = 1; seed <= 25; seed++) {
      const network = new TestNetwork({ nodes: 3 });
      ALL.forEach((name, i) => {
        network.node(name).wallOffsetMs = ((seed * (i + 3)) % 7) * 10_000;
      });
      let last = '';
      for (let i = 0; i < 8; i++) {
        network.lost = about(ALL[(seed + i) % 3]!);
        const value = `v${i}`;
        const outcomes = network.set(ALL[(seed + i + 1 + (seed % 2)) % 3]!, 'k', value);
        network.settle({ copies: 2, seed: seed * 100 + i });
        if (outcomes[0]?.status === 'written') last = value;
      }
      network.lost = () => false;
      const seen = network.get('n1', 'k');
      network.settle({ seed });
      expect([seed, only(seen)]).toEqual([seed, read(last)]);
    }
  });
});

describe('A conditional write', () => {
  it('reads from R replicas first: NX finds a value that its own coordinator does not have', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.plant('n2', 'k', 'there');
    network.plant('n3', 'k', 'there');
    const outcomes = network.write('n1', 'k', setTo('mine', { condition: 'absent', returnBefore: true }));
    network.settle();
    expect(only(outcomes)).toEqual({ status: 'written', applied: false, before: 'there' });
    expect(network.valueAt('n1', 'k')).toBe('there');
  });

  it('with KEEPTTL keeps the expiry of the key, also when it is restamped', () => {
    const network = new TestNetwork({ nodes: 3 });
    const expiryAtMs = 2_000_000_000_000;
    network.write('n1', 'k', setTo('a', { expiry: expiryAtMs }));
    network.settle();
    network.write('n2', 'k', setTo('b', { expiry: 'keep' }));
    network.settle();
    expect(network.heldAt('n3', 'k')!.expiry?.atMs).toBe(expiryAtMs);
    expect(network.valueAt('n3', 'k')).toBe('b');
  });

  it('with KEEPTTL keeps no expiry if the value has expired', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.write('n1', 'k', setTo('a', { expiry: network.node('n1').engine.context.clock.wallMs() + 100 }));
    network.settle();
    network.advance(200);
    network.write('n1', 'k', setTo('b', { expiry: 'keep' }));
    network.settle();
    const found = network.get('n2', 'k');
    network.settle();
    expect(only(found)).toEqual(read('b'));
  });

  it('returns UNAVAILABLE and writes nothing if it cannot read from R replicas', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.kill('n2', 'n3');
    const outcomes = network.write('n1', 'k', setTo('mine', { condition: 'absent' }));
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason: '1 of 2 replicas can answer' });
    expect(network.heldAt('n1', 'k')).toBeUndefined();
  });
});

describe('EXPIRE', () => {
  it('reaches every replica as a register of its own, for the value that it was set for', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'v');
    const outcomes = network.write('n2', 'k', { kind: 'expire', atMs: 2_000_000_000_000, condition: 'always' });
    network.settle();
    expect(only(outcomes)).toMatchObject({ status: 'written', applied: true });
    for (const name of ALL) expect(network.heldAt(name, 'k')!.expiry?.atMs).toBe(2_000_000_000_000);
  });

  it('never replaces a newer value with an old one', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'old', 0);
    network.lost = about('n1');
    network.advance(40);
    network.store('n2', 'k', 'new', 0);
    network.lost = () => false;
    network.advance(40);
    network.write('n1', 'k', { kind: 'expire', atMs: 2_000_000_000_000, condition: 'always' }, 0);
    network.settle();
    expect(ALL.map(name => network.valueAt(name, 'k', 0))).toEqual(['new', 'new', 'new']);
    expect(network.heldAt('n2', 'k', 0)!.expiry).toBeUndefined();
  });

  it('is acknowledged by a replica that holds a newer value by now, as if it had happened right before that', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'old');
    network.kill('n3');
    network.hold(ofType('replicate'));
    const outcomes = network.write('n1', 'k', { kind: 'expire', atMs: 2_000_000_000_000, condition: 'always' });
    network.settle();
    network.nowMs += 1000;
    network.plant('n2', 'k', 'new');
    network.release();
    expect(only(outcomes)).toMatchObject({ status: 'written', applied: true });
    expect([network.valueAt('n2', 'k'), network.heldAt('n2', 'k')!.expiry]).toEqual(['new', undefined]);
  });

  it('sends no repairs after its read if all replicas were equal', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'v');
    network.sent.length = 0;
    network.write('n1', 'k', { kind: 'expire', atMs: 2_000_000_000_000, condition: 'always' });
    network.settle();
    expect(network.node('n1').counters.readRepairs).toBe(0);
    expect(network.sent.filter(ofType('replicate'))).toHaveLength(2);
  });

  it('is removed everywhere by PERSIST', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.write('n1', 'k', setTo('v', { expiry: 2_000_000_000_000 }));
    network.settle();
    network.write('n2', 'k', { kind: 'expire', atMs: NEVER, condition: 'expiring' });
    network.settle();
    for (const name of ALL) expect(network.heldAt(name, 'k')!.expiry?.atMs).toBe(NEVER);
  });
});

describe('DEL', () => {
  it('leaves a tombstone at every replica', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'v');
    const outcomes = network.del('n2', 'k');
    network.settle();
    expect(only(outcomes)).toMatchObject({ status: 'written', applied: true });
    expect(ALL.map(name => network.valueAt(name, 'k'))).toEqual([null, null, null]);
  });

  it.each([0, 1])('leaves none in keyspace %i if every replica reports that it has nothing', db => {
    const network = new TestNetwork({ nodes: 3 });
    const outcomes = network.del('n1', 'k', db);
    network.settle();
    expect(only(outcomes)).toMatchObject({ status: 'written', applied: false });
    expect(ALL.map(name => network.valueAt(name, 'k', db))).toEqual([undefined, undefined, undefined]);
  });

  it.each([0, 1])('of an absent key takes one round trip in keyspace %i', db => {
    const network = new TestNetwork({ nodes: 3 });
    const outcomes = network.del('n1', 'k', db);
    network.settle();
    expect(outcomes).toHaveLength(1);
    expect(network.node('n1').counters.resends).toBe(0);
    expect(network.sent.filter(ofType('read'))).toHaveLength(2);
  });

  it.each([0, 1])('leaves one in keyspace %i if a replica did not respond, since that one may have the key', db => {
    const network = new TestNetwork({ nodes: 3 });
    network.plant('n3', 'k', 'v', db);
    network.kill('n3');
    network.advance(40);
    const outcomes = network.del('n1', 'k', db);
    network.advance(600);
    expect(only(outcomes)).toMatchObject({ status: 'written', applied: false });
    expect(network.valueAt('n1', 'k', db)).toBe(null);
    network.bringBack('n3');
    network.advance(1000);
    expect(ALL.map(name => network.valueAt(name, 'k', db))).toEqual([null, null, null]);
  });

  it('at R=1 finds and deletes a value that its coordinator does not have', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.plant('n3', 'k', 'v', 0);
    const outcomes = network.del('n1', 'k', 0);
    network.settle();
    expect(only(outcomes)).toMatchObject({ status: 'written', applied: true });
    expect(ALL.map(name => network.valueAt(name, 'k', 0))).toEqual([null, null, null]);
  });
});
