import { describe, expect, it } from 'vitest';
import { LayoutCodec } from '../../../src/dynamo/wire/layout.ts';
import { ROOT_BLOCK } from '../../../src/dynamo/wire/merkle-tree.ts';
import {
  SyncCompare,
  SyncDiffering,
  SyncOpen,
  SyncPage,
  SyncPageReply,
  SyncRoot,
} from '../../../src/dynamo/wire/sync-messages.ts';
import type { Encoded } from '../../../src/engine-host/wire/message-type.ts';
import { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { randomChance } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { SLOW } from '../../support/long.ts';
import { ANTI_ENTROPY, about, between, type Envelope, EVENTUAL, ofType, QUORUM, TestNetwork } from '../test-network.ts';
import { onTheWire } from '../wire.ts';

const ALL = ['n1', 'n2', 'n3'];
const isSync = (message: Envelope) => message.type.startsWith('sync');

function oneKeyspace(nodes = 3): TestNetwork {
  return new TestNetwork({ nodes, keyspaces: [EVENTUAL] });
}

/** Lets every pair of nodes complete a round. */
function round(network: TestNetwork, delivery = {}): void {
  network.advance(ANTI_ENTROPY.intervalMs + 100, delivery);
}

function values(network: TestNetwork, key: string) {
  return ALL.map(name => network.valueAt(name, key, 0));
}

describe('Anti-entropy', () => {
  it('costs equal replicas one small message each way', () => {
    const network = oneKeyspace();
    for (let i = 0; i < 500; i++) network.set('n1', `key ${i}`, 'v', 0);
    network.settle();
    network.sent.length = 0;
    round(network);
    const from1to2 = network.sent.filter(between('n1', 'n2'));
    expect(from1to2.map(message => message.type).sort()).toEqual(['syncOpen', 'syncRoot']);
    expect(network.sent).toHaveLength(12);
    // The response also has two marks and a floor, for sessions.
    for (const { type, bytes } of network.sent) expect(bytes.length).toBeLessThan(type === 'syncRoot' ? 80 : 40);
  });

  it('has not caught up while it has missed the rounds with a replica that is only suspect', () => {
    const network = oneKeyspace();
    const { cluster, engine } = network.node('n1');
    round(network);
    const caughtUpMs = () => engine.antiEntropy.caughtUpMs(engine.context.keyspaces.get(0)!);
    const before = caughtUpMs();
    cluster.peerOf('n3')!.suspect = true;
    round(network);
    expect(caughtUpMs()).toBe(before);
    cluster.peerOf('n3')!.alive = false;
    expect(caughtUpMs()).toBeGreaterThan(before);
  });

  it('repairs every key that differs: missing on either side, older, deleted, with another expiry', () => {
    const network = oneKeyspace(2);
    for (let i = 0; i < 300; i++) network.set('n1', `same ${i}`, 'v', 0);
    network.settle();
    network.plant('n1', 'missing there', 'a', 0);
    network.plant('n2', 'missing here', 'b', 0);
    network.plant('n1', 'both', 'old', 0);
    network.plant('n2', 'gone', 'old', 0);
    network.lost = () => true;
    network.write('n2', 'same 7', { kind: 'expire', atMs: 2_000_000_000_000, condition: 'always' }, 0);
    network.advance(40);
    network.lost = () => false;
    network.plant('n2', 'both', 'new', 0);
    network.plant('n1', 'gone', undefined, 0);
    network.sent.length = 0;
    round(network);
    for (const name of ['n1', 'n2']) {
      const seen = ['missing there', 'missing here', 'both', 'gone'].map(key => network.valueAt(name, key, 0));
      expect(seen).toEqual(['a', 'b', 'new', null]);
      expect(network.heldAt(name, 'same 7', 0)!.expiry?.atMs).toBe(2_000_000_000_000);
    }
    // The other 299 keys were not sent.
    expect(network.sent.filter(ofType('replicate')).length).toBeLessThan(12);
  });

  it('sends the records that differ, not all of the slot, even if all keys share one slot', () => {
    const network = oneKeyspace(2);
    const value = 'v'.repeat(200);
    for (let i = 0; i < 3000; i++) network.set('n1', `{one}${i}`, value, 0);
    network.settle();
    network.plant('n1', '{one}17', 'changed', 0);
    network.plant('n2', '{one}2018', 'changed', 0);
    network.sent.length = 0;
    network.advance(ANTI_ENTROPY.intervalMs + 20);
    for (const name of ['n1', 'n2']) {
      expect([network.valueAt(name, '{one}17', 0), network.valueAt(name, '{one}2018', 0)]).toEqual([
        'changed',
        'changed',
      ]);
    }
    const bytes = network.sent.reduce((sum, message) => sum + message.bytes.length, 0);
    expect(bytes).toBeLessThan(10_000);
  });

  it('divides a slot into pages, including tombstones and empty values', SLOW, () => {
    const network = oneKeyspace(2);
    for (let i = 0; i < 5000; i++) {
      network.plant('n2', `{one}${'k'.repeat(50)}${i}`, [undefined, '', 'value'][i % 3], 0);
    }
    network.sent.length = 0;
    network.advance(ANTI_ENTROPY.intervalMs + 100);
    expect(network.keyspace('n1', 0).store.accounts.tombstoneCount).toBe(
      network.keyspace('n2', 0).store.accounts.tombstoneCount,
    );
    expect(network.keyspace('n1', 0).store.accounts.keyCount).toBe(network.keyspace('n2', 0).store.accounts.keyCount);
    const pages = network.sent.filter(ofType('syncPageReply'));
    expect(pages.length).toBeGreaterThan(3);
    for (const { bytes } of pages) expect(bytes.length).toBeLessThan(256 * 1024);
  });

  it('sends large values, each alone in its page', () => {
    const network = oneKeyspace(2);
    const large = 'x'.repeat(100_000);
    for (let i = 0; i < 6; i++) network.plant('n2', `{one}${i}`, large + i, 0);
    network.advance(ANTI_ENTROPY.intervalMs + 100);
    for (let i = 0; i < 6; i++) expect(network.valueAt('n1', `{one}${i}`, 0)).toBe(large + i);
    const pages = network.sent.filter(ofType('syncPageReply'));
    for (const { bytes } of pages) expect(bytes.length).toBeLessThan(110_000);
  });

  it('continues after lost pages and lost responses', SLOW, () => {
    const network = oneKeyspace(2);
    for (let i = 0; i < 2000; i++) network.plant('n2', `{one}${i}`, 'v'.repeat(100), 0);
    const random = new SeededRandom(1);
    network.lost = message => isSync(message) && randomChance(random, 0.4);
    network.advance(12 * ANTI_ENTROPY.intervalMs);
    expect(network.keyspace('n1', 0).store.accounts.keyCount).toBe(2000);
    expect(network.node('n1').counters.resends + network.node('n2').counters.resends).toBeGreaterThan(0);
  });

  it('resends the opening message soon if it or its response was lost', () => {
    for (const type of ['syncOpen', 'syncRoot'] as const) {
      const network = oneKeyspace(2);
      network.plant('n2', 'k', 'v', 0);
      let lost = 0;
      network.lost = message => message.type === type && lost++ < 2;
      network.advance(ANTI_ENTROPY.intervalMs + ANTI_ENTROPY.timeoutMs / 2);
      expect([lost > 2, network.valueAt('n1', 'k', 0)]).toEqual([true, 'v']);
    }
  });

  it('treats a duplicate response as a sign of life', () => {
    const network = oneKeyspace(2);
    network.plant('n2', 'k', 'v', 0);
    network.hold(({ type }) => type === 'syncDiffering');
    network.advance(ANTI_ENTROPY.intervalMs + 20);
    const root = network.sent.findLast(message => message.type === 'syncRoot' && message.to === 'n1')!;
    const rounds = network.node('n1').counters.syncRounds;
    for (let waitedMs = 0; waitedMs < 3 * ANTI_ENTROPY.timeoutMs; waitedMs += ANTI_ENTROPY.timeoutMs / 2) {
      network.deliverAgain(root);
      network.advance(ANTI_ENTROPY.timeoutMs / 2);
    }
    network.release();
    network.settle();
    expect([network.node('n1').counters.syncRounds, network.valueAt('n1', 'k', 0)]).toEqual([rounds, 'v']);
  });

  it('works with duplicate messages in any order', SLOW, () => {
    for (let seed = 1; seed <= 5; seed++) {
      const network = oneKeyspace();
      for (let i = 0; i < 200; i++) network.plant(ALL[i % 3]!, `{s${i % 5}}${i}`, `v${i}`, 0);
      round(network, { copies: 2, seed });
      round(network, { copies: 2, seed });
      for (let i = 0; i < 200; i++) expect(values(network, `{s${i % 5}}${i}`)).toEqual(Array(3).fill(`v${i}`));
    }
  });

  it('exchanges a slot once, even if its messages are duplicated', SLOW, () => {
    const pages = [1, 3].map(copies => {
      const network = oneKeyspace(2);
      for (let i = 0; i < 3000; i++) network.plant('n2', `{one}${i}`, 'v'.repeat(100), 0);
      network.sent.length = 0;
      network.advance(ANTI_ENTROPY.intervalMs + 20, { copies });
      return network.sent.filter(between('n1', 'n2', 'syncPage')).length;
    });
    expect(pages[1]).toBe(pages[0]);
  });

  it('restarts when its link broke in the middle of a round', () => {
    const network = oneKeyspace(2);
    for (let i = 0; i < 3000; i++) network.plant('n2', `{one}${i}`, 'v'.repeat(100), 0);
    let pages = 0;
    network.lost = message => message.type === 'syncPageReply' && ++pages > 1;
    network.advance(ANTI_ENTROPY.intervalMs + 20);
    const half = network.keyspace('n1', 0).store.accounts.keyCount;
    expect(half).toBeGreaterThan(0);
    expect(half).toBeLessThan(3000);
    network.cut('n1', 'n2');
    network.lost = () => false;
    network.heal('n1', 'n2');
    network.advance(40);
    expect(network.keyspace('n1', 0).store.accounts.keyCount).toBe(3000);
  });

  it('sends a peer newer records, but not those that it has just received from it', () => {
    const network = oneKeyspace(2);
    network.plant('n2', 'newer here', 'old', 0);
    network.plant('n1', 'newer there', 'old', 0);
    network.advance(20);
    network.plant('n1', 'newer here', 'a', 0);
    network.plant('n2', 'newer there', 'b', 0);
    network.lost = between('n2', 'n1', 'syncOpen');
    round(network);
    for (const name of ['n1', 'n2']) {
      expect(['newer here', 'newer there'].map(key => network.valueAt(name, key, 0))).toEqual(['a', 'b']);
    }
    expect(network.sent.filter(ofType('replicate'))).toHaveLength(1);
  });

  it('distinguishes keys with the same hash', SLOW, () => {
    const network = oneKeyspace(2);
    const { store } = network.keyspace('n1', 0);
    const byHash = new Map<number, Buffer>();
    const pairs: [Buffer, Buffer][] = [];
    for (let i = 0; pairs.length < 3; i++) {
      const key = Buffer.from(`{one}${i}`);
      const hash = store.hashOf(key);
      const twin = byHash.get(hash);
      if (twin !== undefined) pairs.push([twin, key]);
      byHash.set(hash, key);
    }
    // Three pairs of keys: one key on each side; both here and one there; both on both sides, one of them newer there.
    const [[a, b], [c, d], [e, f]] = pairs as [[Buffer, Buffer], [Buffer, Buffer], [Buffer, Buffer]];
    network.plant('n1', a, 'a', 0);
    network.plant('n2', b, 'b', 0);
    for (const [key, value] of [
      [c, 'c'],
      [d, 'd'],
      [e, 'e'],
      [f, 'f'],
    ] as const) {
      network.plant('n1', key, value, 0);
    }
    network.advance(40);
    network.plant('n2', c, 'c new', 0);
    network.plant('n2', e, 'e new', 0);
    network.plant('n2', f, 'f new', 0);
    round(network);
    for (const name of ['n1', 'n2']) {
      const seen = [a, b, c, d, e, f].map(key => network.valueAt(name, key.toString(), 0));
      expect(seen).toEqual(['a', 'b', 'c new', 'd', 'e new', 'f new']);
    }
  });

  it('rejects a round of another epoch, and a comparison of another length', () => {
    const network = oneKeyspace(2);
    const messages = new LayoutCodec(new RecordCodec(network.node('n1').engine.context.actors));
    const open = (epoch: number) => {
      network.sent.length = 0;
      const bytes = Buffer.from(
        messages.encode(SyncOpen, { round: 1, epoch, db: 0, root: [1, 2], owners: 2, offered: undefined }).head,
      );
      network.deliverAgain({ from: 'n1', to: 'n2', type: 'syncOpen', bytes });
      return network.sent.length;
    };
    expect([open(2), open(1)]).toEqual([0, 1]);
    network.plant('n2', 'k', 'v', 0);
    network.lost = ofType('syncDiffering');
    network.keyspace('n1', 0).beginRebuild();
    network.advance(ANTI_ENTROPY.intervalMs + 20);
    const compare = network.sent.findLast(between('n1', 'n2', 'syncCompare'))!;
    const answer = (children: number[]) => {
      const round = compare.bytes.readDoubleBE(1);
      const bytes = Buffer.from(messages.encode(SyncDiffering, { round, db: 0, sequence: 1, children }).head);
      network.deliverAgain({ from: 'n2', to: 'n1', type: 'syncDiffering', bytes });
      return network.keyspace('n1', 0).rebuild.slotsLeft;
    };
    expect([answer([]), answer([0, 0])]).toEqual([16_384, 16_384]);
    // Four of the root's sixteen children can contain slots.
    expect(answer([0b1110])).toBe(3 * 4096);
  });

  it('treats digests as equal only if both words are', () => {
    const network = oneKeyspace(2);
    const messages = new LayoutCodec(new RecordCodec(network.node('n1').engine.context.actors));
    const isEqual = (root: readonly [number, number]) => {
      const { head } = messages.encode(SyncOpen, { round: 1, epoch: 1, db: 0, root, owners: 2, offered: undefined });
      network.deliverAgain({ from: 'n1', to: 'n2', type: 'syncOpen', bytes: Buffer.from(head) });
      return messages.decode(SyncRoot, onTheWire({ head: network.sent.at(-1)!.bytes, body: undefined })).equal;
    };
    expect([isEqual([0, 0]), isEqual([0, 1]), isEqual([1, 0])]).toEqual([true, false, false]);
  });

  it('continues with the last hash of a slot if a response ended right before it', () => {
    const network = oneKeyspace(2);
    const { cluster, engine } = network.node('n1');
    const messages = new LayoutCodec(new RecordCodec(engine.context.actors));
    network.plant('n2', 'k', 'v', 0);
    network.lost = ofType('syncPageReply');
    engine.antiEntropy.syncSoon(cluster.peerOf('n2')!);
    network.advance(20);
    const isPage = between('n1', 'n2', 'syncPage');
    const asked = () =>
      messages.decode(SyncPage, onTheWire({ head: network.sent.findLast(isPage)!.bytes, body: undefined }));
    const { round: id, slot, toHash } = asked();
    const reply = { round: id, db: 0, slot, fromHash: 0, nextHash: toHash, wanted: [], records: [] };
    const bytes = Buffer.from(messages.encode(SyncPageReply, reply).head);
    network.deliverAgain({ from: 'n2', to: 'n1', type: 'syncPageReply', bytes });
    expect(asked()).toMatchObject({ round: id, slot, fromHash: toHash, toHash });
  });

  it('answers no offer and no comparison for an unknown keyspace, and no comparison of another epoch', () => {
    const network = oneKeyspace(2);
    const messages = new LayoutCodec(new RecordCodec(network.node('n1').engine.context.actors));
    const answers = (type: 'syncOpen' | 'syncCompare', { head }: Encoded) => {
      network.sent.length = 0;
      network.deliverAgain({ from: 'n1', to: 'n2', type, bytes: Buffer.from(head) });
      return network.sent.length;
    };
    const open = (db: number, offered?: Uint16Array) =>
      answers('syncOpen', messages.encode(SyncOpen, { round: 1, epoch: 1, db, root: [1, 2], owners: 2, offered }));
    const blocks = [{ block: ROOT_BLOCK, digests: [[1, 2] as const] }];
    const compare = (db: number, epoch: number) =>
      answers('syncCompare', messages.encode(SyncCompare, { round: 1, epoch, db, sequence: 1, blocks }));
    expect([open(0), open(9), open(9, Uint16Array.of(1))]).toEqual([1, 1, 0]);
    expect([compare(0, 1), compare(9, 1), compare(0, 2)]).toEqual([1, 0, 0]);
  });

  it('counts nothing as merged from a node with another number of replicas, and logs that once', () => {
    const network = new TestNetwork({ nodes: 4, keyspaces: [EVENTUAL] });
    network.store('n1', 'k', 'v', 0);
    network.restartEmpty('n4', [{ ...EVENTUAL, replicas: 2 }]);
    const { rebuild } = network.keyspace('n4', 0);
    const { slotsLeft } = rebuild;
    round(network);
    expect([slotsLeft > 0, rebuild.slotsLeft]).toEqual([true, slotsLeft]);
    expect(network.logged.filter(({ node }) => node === 'n1')).toEqual([
      {
        node: 'n1',
        event: expect.stringContaining('a node has a different replica count'),
        fields: { node: 'n4', keyspace: 'eventual', replicas: 3, there: 2 },
      },
    ]);
    network.restartEmpty('n4');
    round(network);
    expect(network.keyspace('n4', 0).rebuild.slotsLeft).toBe(0);
  });

  it('allows a burst of at most 0.1 s of its rate, with three pages in flight', () => {
    const network = new TestNetwork({ nodes: 2, keyspaces: [EVENTUAL], antiEntropy: { bytesPerSecond: 200_000 } });
    network.advance(5_000);
    for (let i = 0; i < 2000; i++) network.plant('n2', `key ${i}`, 'v'.repeat(500), 0);
    const { cluster, engine, counters } = network.node('n1');
    network.hold(({ type, to }) => type === 'syncPageReply' && to === 'n1');
    engine.antiEntropy.syncSoon(cluster.peerOf('n2')!);
    network.advance(40);
    expect(network.sent.filter(({ type, from }) => type === 'syncPage' && from === 'n1')).toHaveLength(3);
    network.release();
    network.advance(20);
    expect(counters.syncBytes).toBeGreaterThan(19_000);
    expect(counters.syncBytes).toBeLessThan(20_000 + 0.06 * 200_000 + 3 * 600);
  });

  it('sends a few large values at a time, and the next when those have arrived', SLOW, () => {
    const network = oneKeyspace(2);
    for (let i = 0; i < 200; i++) network.plant('n1', `{one}${i}`, 'v'.repeat(100_000), 0);
    network.lost = between('n2', 'n1', 'syncOpen');
    network.hold(between('n1', 'n2', 'replicate'));
    const { cluster, engine } = network.node('n1');
    engine.antiEntropy.syncSoon(cluster.peerOf('n2')!);
    network.advance(500);
    // For each of three pages at most 1 MiB and one more value.
    expect(network.sent.filter(ofType('replicate')).length).toBeLessThanOrEqual(3 * 11);
    network.release();
    network.advance(1000);
    expect(network.sent.filter(ofType('replicate'))).toHaveLength(200);
    expect(network.keyspace('n2', 0).store.accounts.keyCount).toBe(200);
  });

  it('does not time out while large values are in flight to the peer', () => {
    const network = oneKeyspace(2);
    for (let i = 0; i < 4; i++) network.plant('n1', `{one}${i}`, 'v'.repeat(1_100_000), 0);
    network.lost = between('n2', 'n1', 'syncOpen');
    network.hold(ofType('replicate'));
    const sentRecords = () => network.sent.filter(ofType('replicate')).length;
    const outcomes: (string | undefined)[] = [];
    network.node('n1').engine.antiEntropy.sync(network.keyspace('n1', 0), reason => outcomes.push(reason));
    for (let value = 1; value <= 4; value++) {
      network.advance(2500);
      expect(sentRecords()).toBe(value);
      network.releaseSome();
    }
    network.advance(100);
    expect([outcomes, sentRecords()]).toEqual([[undefined], 4]);
    expect(network.keyspace('n2', 0).store.accounts.keyCount).toBe(4);
  });

  it('requests a large value once, and waits for it', () => {
    const network = new TestNetwork({ nodes: 2, antiEntropy: { timeoutMs: 40 } });
    network.plant('n2', 'k', 'v'.repeat(8 << 20), 0);
    network.lost = between('n2', 'n1', 'syncOpen');
    network.hold(between('n2', 'n1', 'syncPageReply'));
    const { cluster, engine } = network.node('n1');
    engine.antiEntropy.syncSoon(cluster.peerOf('n2')!);
    network.advance(400);
    network.release();
    expect(network.valueAt('n1', 'k', 0)).toHaveLength(8 << 20);
    expect(network.sent.filter(ofType('syncPage'))).toHaveLength(1);
  });

  it('begins a round as soon as a link is up', () => {
    const network = oneKeyspace(2);
    network.cut('n1', 'n2');
    network.plant('n1', 'k', 'v', 0);
    round(network);
    network.heal('n1', 'n2');
    network.advance(20);
    expect(network.valueAt('n2', 'k', 0)).toBe('v');
  });
});

describe('A node that rebuilds its data', () => {
  it('keeps to its rate, and after a break requests only what is missing', SLOW, () => {
    const network = new TestNetwork({ nodes: 2, keyspaces: [EVENTUAL], antiEntropy: { bytesPerSecond: 200_000 } });
    for (let i = 0; i < 2000; i++) network.plant('n2', `key ${i}`, 'v'.repeat(500), 0);
    network.kill('n1');
    network.advance(5000);
    network.restartEmpty('n1');
    const { counters } = network.node('n1');
    network.advance(60);
    // The allowed burst is 0.1 s of the rate; the pages in flight come on top.
    expect(counters.syncBytes).toBeLessThan(20_000 + 12_000 + 3 * 600);
    network.advance(940);
    expect(counters.syncBytes).toBeGreaterThan(150_000);
    expect(counters.syncBytes).toBeLessThan(220_000 + 3 * 600);
    const before = counters.syncRecords;
    network.cut('n1', 'n2');
    network.heal('n1', 'n2');
    network.advance(6000);
    expect(network.keyspace('n1', 0).rebuild.slotsLeft).toBe(0);
    expect(network.keyspace('n1', 0).store.accounts.keyCount).toBe(2000);
    expect([before > 250, counters.syncRecords]).toEqual([true, 2000]);
    // Only records that were in flight at the break were sent again.
    expect(counters.syncBytes).toBeLessThan(2016 * 600);
  });

  it('is complete when it has merged every slot from N−W+1 other replicas, and then finds everything', SLOW, () => {
    const network = new TestNetwork({ nodes: 3 });
    for (let i = 0; i < 400; i++) network.set('n1', `key ${i}`, `v${i}`);
    network.settle();
    network.kill('n2');
    network.restartEmpty('n2');
    expect(network.keyspace('n2').rebuild.slotsLeft).toBe(16_384);
    network.advance(200);
    expect(network.keyspace('n2').rebuild.slotsLeft).toBe(0);
    for (let i = 0; i < 400; i++) expect(network.valueAt('n2', `key ${i}`)).toBe(`v${i}`);
    expect(network.node('n2').counters.slotsRefilled).toBe(2 * 16_384);
  });

  it(
    'is not complete after merging from one of two: a write acknowledged by the lost and the absent replica may be missing',
    SLOW,
    () => {
      const network = new TestNetwork({ nodes: 3 });
      network.lost = about('n1');
      network.store('n2', 'k', 'v');
      network.lost = () => false;
      network.kill('n2');
      network.cut('n1', 'n3');
      network.restartEmpty('n2');
      network.cut('n2', 'n3');
      network.advance(3000);
      expect(network.keyspace('n2').rebuild.slotsLeft).toBe(16_384);
      network.heal('n2', 'n3');
      network.advance(3000);
      expect(network.keyspace('n2').rebuild.slotsLeft).toBe(0);
      expect(network.valueAt('n2', 'k')).toBe('v');
    },
  );

  it('does not count a slot of which only some parts were compared', () => {
    const network = oneKeyspace(2);
    for (let i = 0; i < 3000; i++) network.set('n1', `{one}${i}`, 'v', 0);
    network.settle();
    for (let i = 0; i < 3000; i += 60) network.plant('n2', `{one}${i}`, 'changed', 0);
    network.keyspace('n1', 0).beginRebuild();
    let pages = 0;
    network.lost = message => message.type === 'syncPageReply' && message.to === 'n1' && ++pages > 3;
    network.advance(ANTI_ENTROPY.intervalMs + 1000);
    expect(pages).toBeGreaterThan(3);
    expect(network.node('n1').counters.syncRecords).toBeGreaterThan(0);
    expect(network.keyspace('n1', 0).rebuild.slotsLeft).toBe(1);
    network.lost = () => false;
    network.advance(4000);
    expect(network.keyspace('n1', 0).rebuild.slotsLeft).toBe(0);
    for (let i = 0; i < 3000; i += 60) expect(network.valueAt('n1', `{one}${i}`, 0)).toBe('changed');
  });

  it('does not time out while it waits for its own rate limit', () => {
    const network = new TestNetwork({ nodes: 2, keyspaces: [EVENTUAL], antiEntropy: { bytesPerSecond: 20_000 } });
    for (let i = 0; i < 300; i++) network.plant('n2', `{one}${i}`, 'v'.repeat(1000), 0);
    network.kill('n1');
    network.restartEmpty('n1');
    network.advance(3000);
    const { counters } = network.node('n1');
    const [held, rounds] = [network.keyspace('n1', 0).store.accounts.keyCount, counters.syncRounds];
    expect(held).toBeGreaterThan(50);
    expect(held).toBeLessThan(200);
    // The next page is sent up to one tick later than the rate allows.
    let isHeld = false;
    network.hold(message => {
      isHeld ||= message.type === 'syncPageReply' && message.to === 'n1';
      return isHeld;
    });
    for (let i = 0; i < 500 && !isHeld; i++) network.advance(20);
    network.advance(100);
    network.release();
    expect(network.keyspace('n1', 0).store.accounts.keyCount).toBeGreaterThan(held);
    expect(counters.syncRounds).toBe(rounds);
  });

  it('does not count a slot of which only some pages arrived', () => {
    const network = oneKeyspace(2);
    for (let i = 0; i < 2000; i++) network.plant('n2', `{one}${i}`, 'v'.repeat(200), 0);
    network.kill('n1');
    let pages = 0;
    network.lost = message => message.type === 'syncPageReply' && ++pages > 2;
    network.restartEmpty('n1');
    network.advance(1000);
    expect(network.keyspace('n1', 0).store.accounts.keyCount).toBeGreaterThan(0);
    expect(network.keyspace('n1', 0).rebuild.slotsLeft).toBe(1);
    network.lost = () => false;
    network.advance(4000);
    expect(network.keyspace('n1', 0).rebuild.slotsLeft).toBe(0);
    expect(network.keyspace('n1', 0).store.accounts.keyCount).toBe(2000);
  });

  it('does not count records that arrived while its disk refused writes, and begins no round until the disk accepts them', () => {
    const network = new TestNetwork({ nodes: 2, keyspaces: [{ ...EVENTUAL, durability: 'batched' }] });
    network.plant('n2', 'k', 'v', 0);
    network.kill('n1');
    network.hold(between('n2', 'n1', 'syncPageReply'));
    network.restartEmpty('n1');
    network.advance(40);
    const { disk } = network.node('n1');
    disk.refusal = 'MISCONF full';
    network.release();
    network.sent.length = 0;
    network.advance(2 * ANTI_ENTROPY.intervalMs);
    expect(network.sent.filter(between('n1', 'n2', 'syncOpen'))).toEqual([]);
    disk.refusal = undefined;
    disk.follow();
    expect(network.keyspace('n1', 0).rebuild.slotsLeft).toBeGreaterThan(0);
    network.advance(1000);
    disk.follow();
    expect([network.keyspace('n1', 0).rebuild.slotsLeft, network.valueAt('n1', 'k', 0)]).toEqual([0, 'v']);
  });

  it('is sent no records while its disk refuses writes', () => {
    const network = new TestNetwork({ nodes: 2, keyspaces: [{ ...EVENTUAL, durability: 'batched' }] });
    network.plant('n1', 'k', 'v', 0);
    const stamp = network.node('n1').engine.context.stamps.last;
    network.node('n2').disk.refusal = 'MISCONF full';
    network.advance(ANTI_ENTROPY.intervalMs);
    network.plant('n1', 'later', 'v', 0);
    network.advance(2 * ANTI_ENTROPY.intervalMs);
    expect(network.sent.filter(between('n1', 'n2', 'syncOpen'))).not.toEqual([]);
    expect(network.sent.filter(between('n1', 'n2', 'replicate'))).toEqual([]);
    // So sessions must remember what they have seen of it.
    const { marks } = network.keyspace('n1', 0).vectors;
    expect(marks.sharedUpTo()).toBeLessThan(stamp);
    network.node('n2').disk.refusal = undefined;
    network.advance(3 * ANTI_ENTROPY.intervalMs);
    expect(network.valueAt('n2', 'k', 0)).toBe('v');
    expect(marks.sharedUpTo()).toBeGreaterThanOrEqual(stamp);
  });

  it('still has every acknowledged quorum write after all nodes were lost one after the other', SLOW, () => {
    const network = new TestNetwork({ nodes: 3 });
    for (let i = 0; i < 50; i++) network.set(ALL[i % 3]!, `key ${i}`, `v${i}`);
    network.settle();
    for (const name of ['n1', 'n2', 'n3', 'n1']) {
      network.kill(name);
      network.advance(100);
      network.restartEmpty(name);
      network.advance(600);
      expect(network.keyspace(name).rebuild.slotsLeft).toBe(0);
    }
    for (let i = 0; i < 50; i++) {
      const outcomes = network.get(ALL[i % 3]!, `key ${i}`);
      network.settle();
      expect(outcomes).toEqual([{ status: 'read', value: `v${i}` }]);
    }
  });
});

describe('A sync that is requested', () => {
  function asked(network: TestNetwork) {
    const outcomes: (string | undefined)[] = [];
    network.sent.length = 0;
    network.node('n1').engine.antiEntropy.sync(network.keyspace('n1'), reason => outcomes.push(reason));
    network.advance(20);
    return outcomes;
  }

  it("fails at once if this node's disk refuses writes", () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [{ ...QUORUM, durability: 'sync' }] });
    network.node('n1').disk.refusal = 'MISCONF full';
    expect(asked(network)).toEqual(["this node's disk refuses writes"]);
  });

  it('makes this node equal to the other replicas, in that keyspace only', () => {
    const network = new TestNetwork({ nodes: 3 });
    for (const [name, key] of [
      ['n1', 'a'],
      ['n2', 'b'],
      ['n3', 'c'],
    ] as const)
      for (const db of [0, 1]) network.plant(name, key, key, db);
    expect(asked(network)).toEqual([undefined]);
    expect(['b', 'c'].map(key => [network.valueAt('n1', key), network.valueAt('n1', key, 0)])).toEqual([
      ['b', undefined],
      ['c', undefined],
    ]);
    expect([network.valueAt('n2', 'a'), network.valueAt('n3', 'a')]).toEqual(['a', 'a']);
    expect(network.sent.filter(ofType('syncOpen'))).toHaveLength(2);
  });

  it('fails with the reason why a replica was not compared', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.lost = about('n3');
    const outcomes = asked(network);
    expect(outcomes).toEqual([]);
    network.advance(2_000);
    expect(outcomes).toEqual(['n3 did not answer']);
    network.lost = () => false;
    network.keyspace('n2').beginRebuild();
    expect(asked(network)).toEqual(['n2 is rebuilding']);
  });
});
