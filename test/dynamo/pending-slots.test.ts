import { describe, expect, it, vi } from 'vitest';
import { advanced, withoutMember } from '../../src/cluster/topology/topology.ts';
import { SLOT_COUNT, slotOf } from '../../src/protocol/redis/slots.ts';
import { SLOW } from '../support/long.ts';
import { DB, joining, movingKey } from './joining.ts';
import { about, between, type Envelope, ofType, only, read, TestNetwork, WRITTEN } from './test-network.ts';

const SYNC_ANSWERS: ReadonlySet<string> = new Set(['syncRoot', 'syncDiffering', 'syncPageReply']);

describe('A node that is to own slots', () => {
  it('merges them from the owners, including tombstones, before it reports that it is done', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, stays } = movingKey(network);
    network.store(stays[0], key, 'v');
    network.del(stays[0], key);
    network.settle();
    network.hold(about('n4'));
    const { cluster } = network.node('n4');
    expect(cluster.progress().left).toBe(cluster.progress().all);
    network.release();
    network.advance(5_000);
    expect(cluster.progress().left).toBe(0);
    expect(network.valueAt('n4', key)).toBeNull();
    expect(network.node('n4').counters.slotsArrived).toBe(cluster.progress().all);
  });

  it('does not wait for a value that has expired, and that the owners have dropped', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, stays } = movingKey(network);
    network.hold(about('n4'));
    network.store(stays[0], key, 'v');
    const atMs = network.node(stays[0]).engine.context.clock.wallMs() + 1_000;
    network.write(stays[0], key, { kind: 'expire', atMs, condition: 'always' });
    network.advance(3_000);
    for (const name of stays) expect(network.valueAt(name, key)).toBeNull();
    network.release();
    network.advance(5_000);
    expect(network.node('n4').cluster.progress().left).toBe(0);
    expect(network.valueAt('n4', key)).not.toBe('v');
  });

  it('gets what W of the owners hold even if one of them is stale', SLOW, () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, slot, stays, leaves } = movingKey(network);
    network.hold(about('n4'));
    network.lost = between(stays[0], stays[1], 'replicate');
    network.store(stays[0], key, 'v');
    network.lost = message => about('n4')(message) && !about(stays[1])(message);
    network.release();
    network.advance(5_000);
    expect(network.keyspace('n4', DB).pendingSlots.isPending(slot)).toBe(true);
    network.lost = message => about('n4')(message) && about(stays[0])(message);
    network.advance(5_000);
    expect(network.valueAt(leaves, key)).toBe('v');
    expect(network.valueAt('n4', key)).toBe('v');
  });

  it(
    'does not count owners that came back without their data after being forgotten, or that are rebuilding',
    SLOW,
    () => {
      const network = new TestNetwork({ nodes: 4, antiEntropy: { intervalMs: 600_000 } });
      const [a, b, lost] = network.replicasOf('key') as [string, string, string];
      const [heir] = network.othersThan('key') as [string];
      network.lost = between(a, b, 'replicate');
      const outcomes = network.set(a, 'key', 'v');
      network.settle();
      expect(outcomes).toEqual([WRITTEN]);
      network.kill(lost);
      network.adopt(withoutMember(network.topology, lost, true));
      network.cut(a, heir);
      network.cut(a, b);
      network.node(b).cluster.beginRebuild();
      network.restartEmpty(lost);
      network.cut(a, lost);
      network.advance(5_000);
      const slot = slotOf(Buffer.from('key'));
      expect(network.keyspace(heir, DB).pendingSlots.isPending(slot)).toBe(true);
      expect(network.keyspace(b, DB).rebuild.isPending(slot)).toBe(true);
      network.heal(a, heir);
      network.heal(a, b);
      network.advance(5_000);
      expect([network.valueAt(heir, 'key'), network.valueAt(b, 'key')]).toEqual(['v', 'v']);
      expect(network.keyspace(heir, DB).pendingSlots.slotsLeft).toBe(0);
    },
  );

  it('does not wait for a dead owner if enough others are complete', () => {
    const { network, merge } = joining();
    network.kill('n3');
    network.adopt(merge, ['n1', 'n2', 'n4']);
    network.node('n4').cluster.peerOf('n3')!.alive = false;
    network.advance(5_000);
    for (const name of ['n1', 'n2', 'n4']) expect(network.node(name).cluster.progress().left).toBe(0);
  });

  it('does not wait for the only other owner once that one is dead', () => {
    const network = new TestNetwork({ nodes: 2, antiEntropy: { intervalMs: 600_000 } });
    network.hold(about('n2'));
    network.adopt(withoutMember(network.topology, 'n2', false));
    const { cluster } = network.node('n1');
    network.advance(1_000);
    expect(cluster.progress().left).toBeGreaterThan(0);
    network.kill('n2');
    cluster.peerOf('n2')!.alive = false;
    network.advance(1_000);
    expect(cluster.progress().left).toBe(0);
  });

  it('merges them from all owners in turn while clients write and every response is slow', SLOW, () => {
    for (const answerMs of [400, 3_000]) {
      const { network, merge } = joining();
      network.adopt(merge);
      network.hold(({ to, type }) => to === 'n4' && SYNC_ANSWERS.has(type));
      for (let passed = 0; passed < 40; passed++) {
        for (const name of ['n1', 'n2', 'n3']) network.plant(name, `key:${passed}`, 'v', DB);
        network.advance(answerMs);
        network.releaseSome();
      }
      expect(network.node('n4').cluster.progress().left, `${answerMs} ms`).toBe(0);
    }
  });

  it('merges from the other owners when one does not respond', SLOW, () => {
    for (const silent of ['n1', 'n2', 'n3']) {
      const { network, merge } = joining();
      network.lost = message => message.from === silent && message.to === 'n4';
      network.adopt(merge);
      network.advance(1_000);
      for (const name of ['n1', 'n2', 'n3']) expect(network.sent.some(between('n4', name, 'syncOpen'))).toBe(true);
    }
  });

  it('gets most records from one owner, even if that one was slow for a moment and others were queried', SLOW, () => {
    const { network, merge } = joining();
    for (let i = 1_000; i < 2_500; i++) {
      network.store('n1', `key:${i}`, 'v'.repeat(100));
    }
    network.hold(({ to, type }) => to === 'n4' && SYNC_ANSWERS.has(type));
    network.adopt(merge);
    network.advance(1_500);
    for (const name of ['n1', 'n2', 'n3']) expect(network.sent.some(between('n4', name, 'syncOpen'))).toBe(true);
    const { cluster, counters } = network.node('n4');
    for (let trips = 0; cluster.progress().left > 0; trips++) {
      expect(trips).toBeLessThan(5_000);
      network.releaseSome();
      network.advance(20);
    }
    const { store } = network.keyspace('n4', DB);
    expect(counters.transferBytes / (store.accounts.keyCount * (64 + 'key:1234'.length + 100))).toBeLessThan(1.1);
  });

  it(
    'spends at most a sixteenth of its time on merging, unless transfer-rate is 0 or it has lost its data',
    SLOW,
    () => {
      // n4 leaves a cluster of four nodes, so n1 will own more slots.
      const mergeAt = (transferBytesPerSecond: number, hasLost: boolean) => {
        const network = new TestNetwork({ nodes: 4, antiEntropy: { intervalMs: 600_000, transferBytesPerSecond } });
        for (let i = 0; i < 2_000; i++) for (const name of ['n2', 'n3']) network.plant(name, `key:${i}`, 'v', DB);
        network.adopt(withoutMember(network.topology, 'n4', false));
        const { cluster, engine } = network.node('n1');
        if (hasLost) cluster.beginRebuild();
        // Simulated processing time: each page takes at least 1 ms.
        let workedMs = 0;
        vi.spyOn(engine.context.clock, 'monotonicMs').mockImplementation(() => {
          workedMs += 0.5;
          return network.nowMs + workedMs;
        });
        network.sent.length = 0;
        network.advance(1_000);
        const pages = network.sent.filter(({ to, type }) => to === 'n1' && type === 'syncPageReply').length;
        return { pages, passedMs: 1_000 + workedMs };
      };
      const { pages, passedMs } = mergeAt(64 << 20, false);
      expect(pages).toBeGreaterThan(50);
      expect(pages).toBeLessThan(passedMs / 16 + 10);
      expect(mergeAt(Number.POSITIVE_INFINITY, false).pages).toBeGreaterThan(500);
      expect(mergeAt(64 << 20, true).pages).toBeGreaterThan(500);
    },
  );

  it('is not slowed down by one owner that is always slow', SLOW, () => {
    const { network, merge } = joining();
    for (let i = 0; i < 1_000; i++) {
      network.store('n2', `key:${i}`, 'v');
    }
    const isAnswer = ({ to, type }: Envelope) => to === 'n4' && SYNC_ANSWERS.has(type);
    // The slow owner is the one that is queried first.
    const slow = () => network.sent.find(({ from, type }) => from === 'n4' && type === 'syncOpen')?.to;
    const isSlow = (message: Envelope) => isAnswer(message) && message.from === slow();
    network.lost = isSlow;
    network.hold(isAnswer);
    network.sent.length = 0;
    network.adopt(merge);
    const late: { readonly atMs: number; readonly message: Envelope }[] = [];
    const { cluster } = network.node('n4');
    for (let [passedMs, seen] = [0, 0]; cluster.progress().left > 0; passedMs += 20) {
      expect(passedMs).toBeLessThan(30_000);
      network.advance(20);
      network.releaseSome();
      const sent = network.sent.slice(seen).filter(isSlow);
      seen = network.sent.length;
      late.push(...sent.map(message => ({ atMs: passedMs + 700, message })));
      while (late[0] !== undefined && late[0].atMs <= passedMs) network.deliverAgain(late.shift()!.message);
    }
  });

  it('does not count responses from before the peer knew of the change, and retries', () => {
    const network = new TestNetwork({ nodes: 3 });
    const merge = withoutMember(network.topology, 'n3', false);
    network.hold(message => message.to === 'n1' && message.type === 'syncRoot');
    const { cluster, engine } = network.node('n1');
    for (const peer of cluster.peers) engine.antiEntropy.syncSoon(peer);
    network.advance(20);
    network.adopt(merge, ['n1']);
    network.release();
    expect([cluster.progress().left, cluster.progress().all]).toEqual([2 * SLOT_COUNT, 2 * SLOT_COUNT]);
    network.adopt(merge, ['n2', 'n3']);
    network.advance(3_000);
    expect(cluster.progress().left).toBe(0);
  });

  it('merges them again when the ring returns to it because a future owner is gone: it may have lost them meanwhile', () => {
    const { network, merge, pass } = joining();
    network.adopt(merge);
    network.advance(5_000);
    const { key, slot, stays, leaves } = movingKey(network);
    network.lost = between(stays[0], stays[1], 'replicate');
    const outcomes = network.set(stays[0], key, 'v');
    network.settle();
    expect(outcomes).toEqual([WRITTEN]);
    network.adopt(pass);
    // It no longer owns the slot, so it does not rebuild it.
    network.kill(leaves);
    network.restartEmpty(leaves);
    network.kill('n4');
    const without = withoutMember(pass, 'n4', true);
    const staying = [...stays, leaves];
    network.adopt(without, staying);
    const back = advanced(without);
    expect(back.change).toMatchObject({ phase: 'merge', lost: ['n4'] });
    // Nor has it received the write.
    expect(network.valueAt(leaves, key)).toBeUndefined();
    network.adopt(back, staying);
    expect(network.keyspace(leaves, DB).pendingSlots.isPending(slot)).toBe(true);
    network.advance(5_000);
    expect(network.node(leaves).cluster.progress().left).toBe(0);
    network.adopt(advanced(back), staying);
    network.lost = about(stays[0]);
    const found = network.get(leaves, key);
    network.advance(120);
    expect(only(found)).toEqual(read('v'));
  });

  it('rebuilds slots that it comes to own without having merged them', () => {
    const { network, merge, pass } = joining();
    network.lost = ofType('syncOpen');
    network.adopt(merge);
    const { slot, stays, key } = movingKey(network);
    network.store(stays[0], key, 'v');
    network.adopt(pass);
    const keyspace = network.keyspace('n4', DB);
    expect([keyspace.placement.ownsSlot(slot), keyspace.rebuild.isPending(slot)]).toEqual([true, true]);
    network.lost = () => false;
    network.advance(5_000);
    expect(keyspace.rebuild.slotsLeft).toBe(0);
  });
});
