import { describe, expect, it } from 'vitest';
import type { Node } from '../../src/node/node.ts';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { leaderlessOf } from '../../src/sim/checkers/stored-keyspace.ts';
import { SimulatedDisk } from '../../src/sim/disk/simulated-disk.ts';
import { EVENTUAL, QUORUM, SLOPPY } from '../dynamo/test-network.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { meetThird, restartThird, run, SYNC, storeOf } from './nodes-with-disks.ts';
import { type Nodes, STORE, three } from './test-nodes.ts';

describe('A node of three that restarts with its disk', () => {
  const DURABLE = { keyspaces: [SYNC, { ...QUORUM, durability: 'batched' as const }] };

  it('has complete sync keyspaces, and rebuilds batched ones after a crash', () => {
    const nodes = three(DURABLE);
    run(nodes, nodes.nodes.get('n1')!, 'SET a 1');
    nodes.advance(2_000);
    nodes.kill('n3');
    const n3 = restartThird(nodes, DURABLE);
    expect(n3.member.isLoading).toBe(false);
    expect(storeOf(n3, 0).rebuild.slotsLeft).toBe(0);
    expect(storeOf(n3, 1).rebuild.slotsLeft).toBeGreaterThan(0);
    meetThird(nodes);
    nodes.advance(8_000);
    expect(n3.cluster!.rebuildingSlots).toBe(0);
  });

  it('has all keyspaces complete after a graceful stop', () => {
    const nodes = three(DURABLE);
    nodes.advance(2_000);
    nodes.nodes.get('n3')!.storage!.close(() => {});
    nodes.advance(20);
    nodes.nodes.delete('n3');
    const n3 = restartThird(nodes, DURABLE);
    expect(n3.cluster!.rebuildingSlots).toBe(0);
  });

  it('replaces its previous process, even if its clock was set back and no message reached it at first', SLOW, () => {
    const nodes = three(DURABLE);
    nodes.kill('n3');
    restartThird(nodes, DURABLE);
    meetThird(nodes);
    nodes.advance(100);
    nodes.kill('n3');
    nodes.wallOffsetsMs.set('n3', -500);
    nodes.lost = ({ from, to }) => from === 'n3' || to === 'n3';
    const n3 = restartThird(nodes, DURABLE);
    nodes.advance(1_000);
    nodes.lost = () => false;
    meetThird(nodes);
    nodes.advance(1_000);
    expect(n3.member.supersededBecause).toBeUndefined();
    expect(['n1', 'n2'].map(name => nodes.nodes.get(name)!.member.isAlive(n3.member.identity()))).toEqual([true, true]);
  });

  it('fails to start if its disk has an I/O error', () => {
    const nodes = three(DURABLE);
    nodes.kill('n3');
    plant(SimulatedDisk.prototype, 'failure', { get: () => ({ kind: 'io', message: 'the disk is gone' }) });
    plant(SimulatedDisk.prototype, 'flush', { value: () => {} });
    expect(restartThird(nodes, DURABLE).storage!.problem).toEqual({ found: 'unusable', reason: 'the disk is gone' });
  });

  it("takes a boot number above its last process's, even if that one had raised its own", SLOW, () => {
    const nodes = three(DURABLE);
    nodes.kill('n3');
    nodes.drives.delete('n3');
    nodes.wallOffsetsMs.set('n3', -60_000);
    const bootNumberOf = (node: Node) => node.member.memberOf('n3')!.bootNumber;
    const n3 = restartThird(nodes, DURABLE);
    meetThird(nodes);
    nodes.advance(8_000);
    const raised = bootNumberOf(nodes.nodes.get('n1')!);
    expect(bootNumberOf(n3)).toBe(raised);
    nodes.kill('n3');
    // No other node can tell it the last boot number.
    nodes.lost = () => true;
    expect(bootNumberOf(restartThird(nodes, DURABLE))).toBe(raised + 1);
  });

  it('gives up a new disk if it crashed with a slow clock before it had outranked its predecessor', SLOW, () => {
    const nodes = three(DURABLE);
    nodes.kill('n3');
    nodes.drives.delete('n3');
    nodes.wallOffsetsMs.set('n3', -3_600_000);
    const first = restartThird(nodes, DURABLE);
    // It is admitted, but hears no rumor about its predecessor.
    nodes.lost = () => first.cluster !== undefined;
    meetThird(nodes);
    nodes.advance(1_000);
    nodes.lost = () => false;
    nodes.wallOffsetsMs.delete('n3');
    const restart = (): Node => {
      nodes.kill('n3');
      const n3 = restartThird(nodes, DURABLE);
      meetThird(nodes);
      nodes.advance(3_000);
      return n3;
    };
    expect(restart().member.supersededBecause).toContain('another node has been started as n3');
    nodes.kill('n3');
    expect(restartThird(nodes, DURABLE).storage!.problem).toMatchObject({ reason: 'another process has replaced n3' });
    nodes.drives.get('n3')!.setAside(STORE);
    const last = restart();
    expect([last.member.supersededBecause, nodes.nodes.get('n1')!.member.isAlive(last.member.identity())]).toEqual([
      undefined,
      true,
    ]);
  });

  it('contacts no other node while its disk is full, because the next process would not know of this one', SLOW, () => {
    const nodes = three(DURABLE);
    nodes.kill('n3');
    const drive = nodes.drives.get('n3')!;
    for (let start = 0; start < 8; start++) {
      drive.isFull = true;
      const n3 = restartThird(nodes, DURABLE);
      meetThird(nodes);
      nodes.advance(1_500);
      expect(run(nodes, n3, 'GET a')).toContain('-LOADING');
      nodes.kill('n3');
    }
    const n3 = restartThird(nodes, DURABLE);
    expect(nodes.logged).toContain('n3: cannot write to the data directory: writes are rejected until it recovers');
    drive.isFull = false;
    nodes.advance(1_500);
    expect(n3.member.isLoading).toBe(false);
    meetThird(nodes);
    nodes.advance(8_000);
    expect([n3.member.supersededBecause, n3.cluster!.rebuildingSlots]).toEqual([undefined, 0]);
  });

  it('rebuilds all slots if an entry was damaged, and gets the entry back', () => {
    const nodes = three(DURABLE);
    run(nodes, nodes.nodes.get('n1')!, 'SET a 1');
    nodes.advance(2_000);
    nodes.kill('n3');
    const store = nodes.drives.get('n3')!.store(STORE);
    store.damage([...store.entries.keys()].find(key => key.startsWith('\x03'))!);
    const n3 = restartThird(nodes, DURABLE);
    expect(storeOf(n3).rebuild.slotsLeft).toBeGreaterThan(0);
    expect(storeOf(n3).store.accounts.keyCount).toBe(0);
    meetThird(nodes);
    nodes.advance(8_000);
    expect(storeOf(n3).rebuild.slotsLeft).toBe(0);
    expect(storeOf(n3).store.accounts.keyCount).toBe(1);
  });

  it('uses a directory whose last batch is torn, but rebuilds all slots, even if it restarts again before that is done', () => {
    const nodes = three(DURABLE);
    run(nodes, nodes.nodes.get('n1')!, 'SET a 1');
    nodes.advance(2_000);
    nodes.kill('n3');
    const store = nodes.drives.get('n3')!.store(STORE);
    store.torn = 'the last batch is truncated';
    const n3 = restartThird(nodes, DURABLE);
    expect([n3.storage!.problem, storeOf(n3).store.accounts.keyCount]).toEqual([undefined, 1]);
    expect(storeOf(n3).rebuild.slotsLeft).toBeGreaterThan(0);
    expect(store.torn).toBeUndefined();
    nodes.kill('n3');
    const again = restartThird(nodes, DURABLE);
    expect(storeOf(again).rebuild.slotsLeft).toBeGreaterThan(0);
    meetThird(nodes);
    nodes.advance(8_000);
    expect(again.cluster!.rebuildingSlots).toBe(0);
  });

  /** All nodes are killed at once, and n3 never returns. */
  function withoutThird(changes: Partial<NodeOptions>, isTorn: boolean): { nodes: Nodes; n1: Node } {
    const nodes = three(changes);
    const before = nodes.nodes.get('n1')!;
    run(nodes, before, 'SET a 1');
    run(nodes, before, 'SET q 2', 1);
    nodes.advance(2_000);
    // Twice, because a node that serves a key must still serve it after the next power cut.
    for (const _ of [1, 2]) {
      for (const name of nodes.nodes.keys()) nodes.kill(name);
      if (isTorn) for (const drive of nodes.drives.values()) drive.store(STORE).torn = 'the last batch is truncated';
      for (const name of ['n1', 'n2']) nodes.add(name, changes);
      nodes.advance(20);
      nodes.link('n1', 'n2');
      nodes.advance(20_000);
    }
    return { nodes, n1: nodes.nodes.get('n1')! };
  }

  it.each([
    ['batched', false],
    ['batched', true],
    ['sync', true],
  ] as const)(
    'serves reads with R = 1 after a power cut from which one node does not return (%s, torn: %s)',
    SLOW,
    (durability, isTorn) => {
      const keyspaces = [
        { ...EVENTUAL, durability },
        { ...QUORUM, durability },
      ];
      const { nodes, n1 } = withoutThird({ keyspaces }, isTorn);
      expect(run(nodes, n1, 'GET a', 0, 1_000)).toBe('$1\r\n1\r\n');
      expect(run(nodes, n1, 'GET b', 0, 1_000)).toBe('$-1\r\n');
      expect(run(nodes, n1, 'DEL a b', 0, 1_000)).toBe(':1\r\n');
    },
  );

  it(
    'serves no batched quorum read after its own crash while it reaches one other node: the third may have its last write',
    SLOW,
    () => {
      const changes = { keyspaces: [{ ...QUORUM, db: 0, durability: 'batched' as const }] };
      const nodes = three(changes);
      // After a power cut of all three, which is over: a later crash is a loss of its own.
      for (const name of ['n1', 'n2', 'n3']) nodes.kill(name);
      for (const name of ['n1', 'n2', 'n3']) nodes.add(name, changes);
      nodes.advance(20);
      nodes.linkAll();
      nodes.advance(3_000);
      nodes.lost = ({ from, to }) => from === 'n2' || to === 'n2';
      expect(run(nodes, nodes.nodes.get('n1')!, 'SET q 1')).toBe('+OK\r\n');
      for (const name of ['n1', 'n2']) nodes.nodes.get(name)!.linkDown('n3');
      nodes.kill('n3');
      nodes.kill('n1');
      nodes.nodes.get('n2')!.linkDown('n1');
      nodes.lost = () => false;
      const n3 = nodes.add('n3', changes);
      nodes.advance(31_000);
      nodes.link('n2', 'n3');
      nodes.advance(3_000);
      expect(run(nodes, n3, 'GET q', 0, 1_000)).toContain('-UNAVAILABLE');
    },
  );

  it('queries all reachable replicas for a read with R = 1 while it lacks the last writes before its crash', () => {
    const changes = { keyspaces: [{ ...EVENTUAL, durability: 'batched' as const }] };
    const nodes = three(changes);
    run(nodes, nodes.nodes.get('n1')!, 'SET a old');
    nodes.advance(2_000);
    nodes.kill('n3');
    run(nodes, nodes.nodes.get('n1')!, 'SET a new');
    nodes.advance(2_000);
    for (const name of ['n1', 'n2']) nodes.kill(name);
    const [, n3] = ['n2', 'n3'].map(name => nodes.add(name, changes));
    nodes.advance(20);
    nodes.link('n2', 'n3');
    expect(run(nodes, n3!, 'GET a', 0, 20)).toBe('$3\r\nnew\r\n');
  });

  it('serves no read with R = 1 and W = N while it lacks the last writes before its crash', SLOW, () => {
    const policy = { ...EVENTUAL, write: 'all', durability: 'batched' } as const;
    const { nodes, n1 } = withoutThird({ keyspaces: [policy, QUORUM] }, false);
    expect(run(nodes, n1, 'GET a', 0, 1_000)).toBe('-UNAVAILABLE 0 of 1 replicas answered in 500 ms\r\n');
  });

  it('serves no read of an in-memory keyspace that it has lost, even if no other node can serve it', SLOW, () => {
    const keyspaces = [EVENTUAL, { ...QUORUM, durability: 'sync' as const }];
    const { nodes, n1 } = withoutThird({ keyspaces }, false);
    expect(run(nodes, n1, 'GET a', 0, 1_000)).toBe('-UNAVAILABLE 0 of 1 replicas answered in 500 ms\r\n');
    expect(run(nodes, n1, 'GET q', 1, 1_000)).toBe('$1\r\n2\r\n');
  });

  it('rebuilds its data with the others if a power cut tears the last batch of all three', SLOW, () => {
    const nodes = three(DURABLE);
    run(nodes, nodes.nodes.get('n1')!, 'SET a 1');
    nodes.advance(2_000);
    for (const name of ['n1', 'n2', 'n3']) nodes.kill(name);
    for (const name of ['n1', 'n2', 'n3']) nodes.drives.get(name)!.store(STORE).torn = 'the last batch is truncated';
    const again = ['n1', 'n2', 'n3'].map(name => nodes.add(name, DURABLE));
    nodes.advance(20);
    nodes.linkAll();
    nodes.advance(20_000);
    expect(again.map(node => node.cluster!.rebuildingSlots)).toEqual([0, 0, 0]);
    expect(run(nodes, again[1]!, 'GET a')).toBe('$1\r\n1\r\n');
    expect(nodes.logged.filter(text => text.includes("placement group's log"))).toEqual([]);
  });

  it(
    'lets a new node join although another has not returned since all were stopped, and sees that one alive when it returns',
    SLOW,
    () => {
      const changes = { keyspaces: [SYNC, { ...QUORUM, durability: 'sync' as const }] };
      const nodes = three(changes);
      run(nodes, nodes.nodes.get('n1')!, 'SET a 1');
      nodes.advance(2_000);
      for (const name of ['n1', 'n2', 'n3']) nodes.kill(name);
      const [n1] = ['n1', 'n2', 'n4'].map(name => nodes.add(name, changes));
      nodes.advance(20);
      for (const [a, b] of [
        ['n1', 'n2'],
        ['n1', 'n4'],
        ['n2', 'n4'],
      ] as const)
        nodes.link(a, b);
      for (let s = 0; s < 90 && n1!.member.ringChanges!.ringStatusOf('n4') !== 'member'; s++) nodes.advance(1_000);
      expect(n1!.member.ringChanges!.ringStatusOf('n4')).toBe('member');
      const isAlive = () => n1!.cluster!.peerOf('n3')!.alive;
      expect(isAlive()).toBe(false);
      nodes.add('n3', changes);
      nodes.advance(20);
      meetThird(nodes);
      nodes.advance(100);
      expect(isAlive()).toBe(true);
    },
  );

  it('does not use a directory with lost entries', () => {
    const nodes = three(DURABLE);
    nodes.advance(2_000);
    nodes.kill('n3');
    nodes.drives.get('n3')!.store(STORE).lost = 'something is gone';
    expect(restartThird(nodes, DURABLE).storage!.problem).toMatchObject({
      found: 'corrupt',
      reason: 'something is gone',
    });
  });

  it('has its hints again, and the records that it keeps as a fallback replica', () => {
    const changes = { keyspaces: [{ ...SLOPPY, db: 0, replicas: 2, durability: 'sync' as const }] };
    const nodes = three(changes);
    nodes.advance(2_000);
    // n3 has no links, and records hints for the records that it cannot send.
    nodes.lost = ({ from, to }) => from === 'n3' || to === 'n3';
    for (const name of ['n1', 'n2']) nodes.nodes.get('n3')!.linkDown(name);
    const n3 = nodes.nodes.get('n3')!;
    for (let i = 0; i < 40; i++) run(nodes, n3, `SET key${i} ${i}`, 0, 20);
    nodes.advance(1_000);
    const { hints } = leaderlessOf(n3)!;
    expect(hints.size).toBeGreaterThan(0);
    const kept = storeOf(n3).fallbackStore.accounts.keyCount;
    expect(kept).toBeGreaterThan(0);
    nodes.kill('n3');
    const again = restartThird(nodes, changes);
    expect(storeOf(again).fallbackStore.accounts.keyCount).toBe(kept);
    expect(leaderlessOf(again)!.hints.holdsFallbackRecords).toBe(hints.holdsFallbackRecords);
    const owed = (node: Node) =>
      Array.from({ length: 40 }, (_, i) => {
        const [keyspace, key] = [storeOf(node), Buffer.from(`key${i}`)];
        return leaderlessOf(node)!.hints.peersOwed(keyspace, slotOf(key), keyspace.store.hashOf(key)).toSorted();
      });
    expect(owed(again)).toEqual(owed(n3));
  });

  it('has its conflict journal again', () => {
    const nodes = three(DURABLE);
    nodes.advance(2_000);
    const n3 = nodes.nodes.get('n3')!;
    const { conflicts } = storeOf(n3);
    const dot = { actor: leaderlessOf(n3)!.context.self, stamp: 5 };
    conflicts.add(Buffer.from('k'), dot, Buffer.from('old'));
    conflicts.add(Buffer.from('k'), { ...dot, stamp: 6 }, undefined);
    nodes.advance(2_000);
    nodes.kill('n3');
    const again = restartThird(nodes, DURABLE);
    const kept = storeOf(again).conflicts.of(Buffer.from('k'));
    expect(kept.map(({ dot, value }) => [dot.stamp, value && String(value)])).toEqual([
      [6, undefined],
      [5, 'old'],
    ]);
  });
});
