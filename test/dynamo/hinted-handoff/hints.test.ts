import { describe, expect, it } from 'vitest';
import { type Hint, toHint } from '../../../src/dynamo/hinted-handoff/hint-queue.ts';
import type { HintJournal } from '../../../src/dynamo/hinted-handoff/hints.ts';
import { SLOT_COUNT, slotOf } from '../../../src/protocol/redis/slots.ts';
import { NEVER } from '../../../src/storage/records/record.ts';
import { SLOW } from '../../support/long.ts';
import { about, between, EVENTUAL, ofType, only, QUORUM, setTo, TestNetwork, WRITTEN } from '../test-network.ts';

const NEVER_SYNC = { intervalMs: Number.MAX_SAFE_INTEGER, timeoutMs: 1 };
const isSync = (type: string): boolean => type.startsWith('sync');

/** Three nodes without anti-entropy, so that a missed write can only arrive by a hint. */
function withoutAntiEntropy(options: Partial<ConstructorParameters<typeof TestNetwork>[0]> = {}): TestNetwork {
  const network = new TestNetwork({ nodes: 3, antiEntropy: NEVER_SYNC, ...options });
  network.lost = ({ type }) => isSync(type);
  return network;
}

/** n3 is back, and n1 has `count` hints for it, of values of `bytes` bytes each. */
function backWithLarge(count: number, bytes: number): TestNetwork {
  const network = withoutAntiEntropy({ hints: { replayRate: 1_000_000, maxAgeMs: 1_000_000 } });
  network.kill('n3');
  const value = 'v'.repeat(bytes);
  for (let i = 0; i < count; i++) network.set('n1', `k${i}`, value, 0);
  network.settle();
  network.bringBack('n3');
  return network;
}

function hintsOf(network: TestNetwork, name = 'n1') {
  return network.node(name).engine.hints;
}

describe('A hint', () => {
  it.each([EVENTUAL, QUORUM])(
    'delivers to a replica that was down exactly the writes that it missed, in db $db',
    ({ db }) => {
      const network = withoutAntiEntropy();
      network.store('n1', 'before', '0', db);
      network.kill('n3');
      network.set('n1', 'a', '1', db);
      network.store('n2', 'b', '2', db);
      network.del('n1', 'before', db);
      network.settle();
      expect([hintsOf(network).size, hintsOf(network, 'n2').size]).toEqual([2, 1]);
      network.sent.length = 0;
      network.bringBack('n3');
      network.advance(100);
      expect(['before', 'a', 'b'].map(key => network.valueAt('n3', key, db))).toEqual([null, '1', '2']);
      expect(network.sent.filter(ofType('hint'))).toHaveLength(3);
      expect(network.sent.filter(between('n3', 'n1', 'hinted'))).toHaveLength(2);
      expect(network.node('n1').counters).toMatchObject({ hintsNoted: 2, hintsReplayed: 2 });
      expect([hintsOf(network).size, hintsOf(network).byteLength]).toEqual([0, 0]);
    },
  );

  it('names a key: the newest record is replayed once, however often the key was written', () => {
    const network = withoutAntiEntropy();
    network.kill('n3');
    for (let i = 1; i <= 100; i++) network.set('n1', 'k', `v${i}`, 0);
    network.settle();
    expect(hintsOf(network).size).toBe(1);
    network.bringBack('n3');
    network.advance(100);
    expect(network.valueAt('n3', 'k', 0)).toBe('v100');
    expect(network.sent.filter(ofType('hint'))).toHaveLength(1);
  });

  it('never counts towards a strict W', () => {
    const network = withoutAntiEntropy();
    network.cut('n1', 'n3');
    const outcomes = network.set('n1', 'k', 'v', 1, 3);
    network.advance(600);
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason: '2 of 3 replicas acknowledged in 500 ms' });
    expect(hintsOf(network).size).toBe(1);
  });

  it('is recorded for each replica that has not acknowledged a write when the write times out', () => {
    const network = withoutAntiEntropy();
    network.lost = ({ from, to, type }) => isSync(type) || (from === 'n1' && to === 'n3' && type === 'replicate');
    const outcomes = network.set('n1', 'k', 'v', 1, 3);
    network.advance(560);
    expect(only(outcomes).status).toBe('unavailable');
    expect(network.valueAt('n3', 'k')).toBe('v');
    expect(network.node('n1').counters).toMatchObject({ hintsNoted: 1, hintsReplayed: 1 });
  });

  it('is recorded when the queue of a link is full', () => {
    const network = withoutAntiEntropy();
    network.isRefused = between('n1', 'n3', 'replicate');
    network.store('n1', 'k', 'v', 0);
    expect(network.valueAt('n3', 'k', 0)).toBeUndefined();
    network.advance(100);
    expect(network.valueAt('n3', 'k', 0)).toBe('v');
  });

  it.each(['dead', 'suspect'])(
    'is recorded for a replica that is %s, even if the link still accepts messages',
    state => {
      const network = withoutAntiEntropy();
      const peer = network.node('n1').cluster.peerOf('n3')!;
      if (state === 'dead') peer.alive = false;
      else peer.suspect = true;
      network.lost = about('n3');
      network.store('n1', 'k', 'v', 0);
      expect(hintsOf(network).size).toBe(1);
    },
  );

  it('is replayed again if it is not confirmed or its link breaks', () => {
    const network = withoutAntiEntropy();
    network.kill('n3');
    network.store('n1', 'k', 'v', 0);
    network.bringBack('n3');
    network.lost = ({ type }) => isSync(type) || type === 'hint';
    network.advance(900);
    expect(network.sent.filter(ofType('hint'))).toHaveLength(1);
    network.advance(300);
    expect(network.sent.filter(ofType('hint'))).toHaveLength(2);
    network.cut('n1', 'n3');
    network.lost = ({ type }) => isSync(type);
    network.heal('n1', 'n3');
    network.advance(100);
    expect(network.valueAt('n3', 'k', 0)).toBe('v');
    expect([hintsOf(network).size, network.node('n1').counters.hintsReplayed]).toEqual([0, 1]);
  });

  it('is retransmitted with the newest record, and not at all once that has been removed', () => {
    const network = withoutAntiEntropy();
    network.kill('n3');
    for (const key of ['changed', 'removed']) network.set('n1', key, 'old', 0);
    network.bringBack('n3');
    network.lost = ({ type }) => isSync(type) || type === 'hint';
    network.advance(100);
    network.plant('n1', 'changed', 'new', 0);
    const [{ store }, key] = [network.keyspace('n1', 0), Buffer.from('removed')];
    store.remove(slotOf(key), store.hashOf(key), key);
    network.lost = ({ type }) => isSync(type);
    network.advance(1_200);
    expect(['changed', 'removed'].map(key => network.valueAt('n3', key, 0))).toEqual(['new', undefined]);
    expect(network.node('n1').engine.hintReplay.hasDeliverable).toBe(false);
  });

  it('that is never confirmed gives its place in the window to others', () => {
    const network = withoutAntiEntropy();
    network.kill('n3');
    const keys = Array.from({ length: 129 }, (_, i) => `k${i}`);
    for (const key of keys) network.set('n1', key, 'v', 0);
    network.bringBack('n3');
    network.lost = ({ type }) => isSync(type) || type === 'hinted';
    network.advance(11_000);
    expect(keys.filter(key => network.valueAt('n3', key, 0) !== 'v')).toEqual([]);
  });

  it('stays in flight when the link to another peer breaks', () => {
    const network = withoutAntiEntropy();
    for (const name of ['n2', 'n3']) network.kill(name);
    network.set('n1', 'k', 'v', 0);
    for (const name of ['n2', 'n3']) network.bringBack(name);
    network.hold(ofType('hint'));
    network.advance(100);
    network.cut('n1', 'n3');
    network.advance(100);
    expect(network.sent.filter(between('n1', 'n2', 'hint'))).toHaveLength(1);
  });

  it('for two keys with the same hash returns to the queue once', () => {
    const network = withoutAntiEntropy();
    const keyspace = network.keyspace('n1', 0);
    for (const key of ['a', 'b']) keyspace.store.putValue(1, 2, Buffer.from(key), Buffer.from('v'), 3, 0, NEVER);
    hintsOf(network).store(network.node('n1').cluster.peerOf('n3')!, keyspace, 1, 2);
    network.hold(ofType('hint'));
    network.advance(100);
    expect([network.sent.filter(ofType('hint')).length, hintsOf(network).size]).toEqual([2, 0]);
    network.cut('n1', 'n3');
    expect(hintsOf(network).size).toBe(1);
  });

  it('completes even if the peer holds something newer', () => {
    const network = withoutAntiEntropy();
    network.cut('n1', 'n3');
    network.set('n1', 'k', 'old', 0);
    network.nowMs += 5;
    network.cut('n2', 'n3');
    network.store('n3', 'k', 'new', 0);
    network.heal('n1', 'n3');
    network.advance(100);
    expect(network.valueAt('n3', 'k', 0)).toBe('new');
    expect(hintsOf(network).size).toBe(0);
  });

  it('for a key whose record has been removed is discarded', () => {
    const network = withoutAntiEntropy();
    network.kill('n3');
    network.store('n1', 'k', 'v', 0);
    const { store } = network.keyspace('n1', 0);
    const key = Buffer.from('k');
    store.remove(slotOf(key), store.hashOf(key), key);
    network.bringBack('n3');
    network.advance(100);
    expect(network.sent.filter(ofType('hint'))).toEqual([]);
    expect(hintsOf(network).size).toBe(0);
  });

  it('is replayed to a replica that is rebuilding, too', () => {
    const network = withoutAntiEntropy();
    network.kill('n3');
    network.store('n1', 'k', 'v');
    network.restartEmpty('n3');
    network.advance(100);
    expect(network.valueAt('n3', 'k')).toBe('v');
  });

  it('is replayed at no more than the configured rate, with a limited number in flight', () => {
    const network = withoutAntiEntropy({ hints: { replayRate: 100 } });
    network.kill('n3');
    for (let i = 0; i < 300; i++) network.set('n1', `k${i}`, 'v', 0);
    // Unused allowance does not accumulate beyond the burst.
    network.advance(10_000);
    network.bringBack('n3');
    network.advance(1000);
    const sent = network.sent.filter(ofType('hint')).length;
    expect(sent).toBeGreaterThan(80);
    expect(sent).toBeLessThanOrEqual(111);
    network.advance(3000);
    expect(hintsOf(network).size).toBe(0);

    const quick = withoutAntiEntropy({ hints: { replayRate: 1_000_000 } });
    quick.kill('n3');
    for (let i = 0; i < 300; i++) quick.set('n1', `k${i}`, 'v', 0);
    quick.settle();
    quick.bringBack('n3');
    quick.hold(({ type }) => type === 'hint');
    quick.advance(500);
    expect(quick.sent.filter(ofType('hint'))).toHaveLength(128);
  });

  it('is replayed at a rate of two a second', () => {
    const network = withoutAntiEntropy({ hints: { replayRate: 2 } });
    network.kill('n3');
    for (let i = 0; i < 5; i++) network.set('n1', `k${i}`, 'v', 0);
    network.bringBack('n3');
    network.advance(1_000);
    expect(network.sent.filter(ofType('hint'))).toHaveLength(2);
    network.advance(2_000);
    expect(hintsOf(network).size).toBe(0);
  });

  it('with a large value is replayed with few others: at most 1 MiB and one value in flight', SLOW, () => {
    const network = backWithLarge(200, 100_000);
    network.hold(({ type }) => type === 'hint');
    network.advance(500);
    expect(network.sent.filter(ofType('hint'))).toHaveLength(11);
    network.release();
    network.advance(1000);
    expect(hintsOf(network).size).toBe(0);
  });

  it('with a large value is not resent repeatedly over a slow link', SLOW, () => {
    const network = backWithLarge(1, 10_000_000);
    network.hold(({ type }) => type === 'hint');
    network.advance(10_000);
    expect(network.sent.filter(ofType('hint'))).toHaveLength(1);
    network.advance(190_000);
    expect(network.sent.filter(ofType('hint')).length).toBeLessThanOrEqual(4);
    network.release();
    network.advance(100);
    expect(hintsOf(network).size).toBe(0);
  });

  it('that the link refuses stays, and is tried once in each tick', () => {
    const network = withoutAntiEntropy();
    network.kill('n3');
    const keys = Array.from({ length: 10 }, (_, i) => `k${i}`);
    for (const key of keys) network.set('n1', key, 'v', 0);
    network.bringBack('n3');
    let tries = 0;
    network.isRefused = ({ type }) => type === 'hint' && ++tries > 0;
    network.advance(100);
    expect([tries, hintsOf(network).size]).toEqual([5, 10]);
    network.isRefused = () => false;
    network.advance(100);
    expect(keys.filter(key => network.valueAt('n3', key, 0) !== 'v')).toEqual([]);
  });

  it('is replayed to all peers that are back, each with its share of the rate', () => {
    const network = withoutAntiEntropy();
    for (const name of ['n2', 'n3']) network.kill(name);
    for (let i = 0; i < 100; i++) network.set('n1', `k${i}`, 'v', 0);
    for (const name of ['n2', 'n3']) network.bringBack(name);
    network.advance(60);
    const [second, third] = ['n2', 'n3'].map(name => network.sent.filter(between('n1', name, 'hint')).length);
    expect(second).toBeGreaterThan(20);
    expect(second).toBe(third);
  });
});

describe('A hint that cannot be kept', () => {
  it('because there are too many is counted, logged once, and replaced by anti-entropy', SLOW, () => {
    const network = new TestNetwork({ nodes: 3, hints: { maxBytes: 200_000 }, antiEntropy: NEVER_SYNC });
    network.kill('n3');
    const keys = Array.from({ length: 10_000 }, (_, i) => `k${i}`);
    for (const key of keys) network.set('n1', key, 'v', 0);
    network.settle();
    const { hintsNoted, hintsOverflowed } = network.node('n1').counters;
    expect(hintsNoted).toBe(8192);
    expect(hintsNoted + hintsOverflowed).toBe(10_000);
    expect(hintsOf(network).byteLength).toBeLessThanOrEqual(200_000);
    expect(network.logged.filter(({ event }) => event.startsWith('hints were dropped'))).toMatchObject([
      { node: 'n1', fields: { node: 'n3', reason: 'hint-max-bytes is reached' } },
    ]);
    network.bringBack('n3');
    network.advance(20_000);
    expect(keys.filter(key => network.valueAt('n3', key, 0) !== 'v')).toEqual([]);
    expect(hintsOf(network).size).toBe(0);
  });

  it('because it is too old is dropped, counted, and replaced by anti-entropy', () => {
    const network = new TestNetwork({ nodes: 3, hints: { maxAgeMs: 5_000 }, antiEntropy: NEVER_SYNC });
    network.kill('n3');
    network.set('n1', 'a', '1', 0);
    network.advance(4_000);
    network.set('n1', 'b', '2', 0);
    network.advance(3_000);
    expect(network.node('n1').counters.hintsExpired).toBe(1);
    expect(hintsOf(network).size).toBe(1);
    expect(network.logged.map(({ fields }) => fields)).toEqual([{ node: 'n3', reason: 'hint-max-age is reached' }]);
    network.bringBack('n3');
    network.advance(1_000);
    expect(['a', 'b'].map(key => network.valueAt('n3', key, 0))).toEqual(['1', '2']);
  });

  it('is dropped at its maximum age even if it was requeued after later ones', () => {
    const network = withoutAntiEntropy({ hints: { maxAgeMs: 10_000 } });
    network.kill('n3');
    network.set('n1', 'old', '1', 0);
    network.advance(5_000);
    network.lost = ({ type }) => isSync(type) || type === 'hint';
    network.bringBack('n3');
    network.advance(100);
    const keyspace = network.keyspace('n1', 0);
    hintsOf(network).store(network.node('n1').cluster.peerOf('n3')!, keyspace, 1, 1);
    network.kill('n3');
    expect(hintsOf(network).size).toBe(2);
    network.advance(7_000);
    expect([network.node('n1').counters.hintsExpired, hintsOf(network).size]).toEqual([1, 1]);
  });

  it('is logged once while its peer is down, and replaced by one round', () => {
    const network = new TestNetwork({ nodes: 3, hints: { maxAgeMs: 1_000 }, antiEntropy: NEVER_SYNC });
    network.kill('n3');
    for (const key of ['a', 'b']) {
      network.set('n1', key, 'v', 0);
      network.advance(3_000);
    }
    expect([network.node('n1').counters.hintsExpired, network.logged.length]).toEqual([2, 1]);
    network.sent.length = 0;
    network.bringBack('n3');
    network.advance(1_000);
    expect(['a', 'b'].map(key => network.valueAt('n3', key, 0))).toEqual(['v', 'v']);
    // One in each of the two keyspaces.
    expect(network.sent.filter(between('n1', 'n3', 'syncOpen'))).toHaveLength(2);
  });

  it('is confirmed by its own peer only', () => {
    const network = withoutAntiEntropy();
    network.kill('n3');
    network.set('n1', 'k', 'v', 0);
    network.bringBack('n3');
    network.lost = ({ type }) => isSync(type) || type === 'hinted';
    network.advance(100);
    const answer = network.sent.find(between('n3', 'n1', 'hinted'))!;
    network.lost = ({ type }) => isSync(type);
    network.deliverAgain({ ...answer, from: 'n2' });
    expect(network.node('n1').counters.hintsReplayed).toBe(0);
    network.deliverAgain(answer);
    expect(network.node('n1').counters.hintsReplayed).toBe(1);
  });

  it('triggers an anti-entropy round as soon as its peer is reachable, even if the link never broke', () => {
    const network = new TestNetwork({ nodes: 3, hints: { maxBytes: 100 }, antiEntropy: NEVER_SYNC });
    network.isRefused = between('n1', 'n3', 'replicate');
    network.store('n1', 'k', 'v', 0);
    expect(network.node('n1').counters).toMatchObject({ hintsNoted: 0, hintsOverflowed: 1 });
    network.isRefused = () => false;
    network.advance(200);
    expect(network.valueAt('n3', 'k', 0)).toBe('v');
  });
});

describe('The keys with pending hints', () => {
  it('are listed by the names of the peers', () => {
    const network = withoutAntiEntropy();
    network.kill('n3');
    network.write('n1', 'k', setTo('v'), 0);
    const keyspace = network.keyspace('n1', 0);
    const owed = (name: string) =>
      hintsOf(network).peersOwed(keyspace, slotOf(Buffer.from(name)), keyspace.store.hashOf(Buffer.from(name)));
    expect(owed('k')).toEqual(['n3']);
    expect(owed('l')).toEqual([]);
    expect(only(network.set('n1', 'l', 'v', 0))).toEqual(WRITTEN);
    expect(owed('l')).toEqual(['n3']);
  });
});

/** Keeps the hints that remain after all reports. */
class TestJournal implements HintJournal {
  readonly #owed = new Map<string, Set<Hint>>();

  hintAdded(peer: string, hint: Hint): void {
    this.#owed.set(peer, this.of(peer).add(hint));
  }

  hintRemoved(peer: string, hint: Hint): void {
    this.of(peer).delete(hint);
  }

  peerRemoved(peer: string): void {
    this.#owed.delete(peer);
  }

  of(peer: string): Set<Hint> {
    return this.#owed.get(peer) ?? new Set();
  }
}

describe('The journal of hints', () => {
  it('contains exactly the hints that wait or are in flight, of keyspaces on disk', () => {
    const network = withoutAntiEntropy({ keyspaces: [EVENTUAL, { ...QUORUM, durability: 'batched' }] });
    const journal = new TestJournal();
    hintsOf(network).setJournal(journal);
    const { store } = network.keyspace('n1');
    const [a, b] = ['a', 'b'].map(key => toHint(1, slotOf(Buffer.from(key)), store.hashOf(Buffer.from(key))));
    network.kill('n3');
    for (const key of ['a', 'b']) for (const db of [0, 1]) network.set('n1', key, 'old', db);
    network.settle();
    expect(journal.of('n3')).toEqual(new Set([a, b]));
    network.bringBack('n3');
    network.advance(100);
    // n3 has received both records but not flushed them when one is written again and cannot be sent.
    network.isRefused = between('n1', 'n3', 'replicate');
    network.set('n1', 'b', 'new');
    network.node('n3').disk.follow();
    network.settle();
    expect(journal.of('n3')).toEqual(new Set([b]));
    network.advance(100);
    network.node('n3').disk.follow();
    network.settle();
    expect([journal.of('n3').size, network.valueAt('n3', 'b')]).toEqual([0, 'new']);
  });
});

describe('A hint from a previous process', () => {
  it('is restored with its age if this node still has the record on disk', () => {
    const keyspaces = [EVENTUAL, { ...QUORUM, durability: 'batched' }] as const;
    const network = withoutAntiEntropy({ nodes: 4, keyspaces, hints: { maxAgeMs: 3_000 } });
    const peer = network.node('n4').cluster.peerOf('n3')!;
    const { placement } = network.keyspace('n4');
    const slots = Array.from({ length: SLOT_COUNT }, (_, slot) => slot);
    const here = slots.find(slot => placement.isWrittenHere(slot))!;
    const elsewhere = slots.find(slot => !placement.isWrittenHere(slot))!;
    network.kill('n3');
    network.advance(5_000);
    const restore = (db: number, slot: number, ageSeconds = 0) =>
      hintsOf(network, 'n4').restore(peer, toHint(db, slot, 1), ageSeconds);
    expect([restore(0, here), restore(7, here), restore(1, elsewhere)]).toEqual([false, false, false]);
    expect([restore(1, here), restore(1, here, 2), hintsOf(network, 'n4').size]).toEqual([true, true, 2]);
    network.advance(1_000);
    expect(hintsOf(network, 'n4').size).toBe(2);
    network.advance(1_000);
    expect(hintsOf(network, 'n4').size).toBe(1);
  });
});
