import { describe, expect, it, vi } from 'vitest';
import { advanced, withoutMember } from '../../../src/cluster/topology/topology.ts';
import { SLOT_COUNT, slotOf } from '../../../src/protocol/redis/slots.ts';
import { SLOW } from '../../support/long.ts';
import { DB, finish, joining, movingKey } from '../joining.ts';
import { between, only, QUORUM, setTo, TestNetwork, type TestNode } from '../test-network.ts';

/** A node that does not own a key holds an old record of it. The disks flush only when the test triggers it. */
function withLeftover() {
  const keyspaces = [{ ...QUORUM, durability: 'batched' }] as const;
  const network = new TestNetwork({ nodes: 4, keyspaces, antiEntropy: { intervalMs: 600_000 } });
  const key = 'k';
  const [owner] = network.replicasOf(key) as [string];
  const [outsider] = network.othersThan(key) as [string];
  network.plant(outsider, key, 'older');
  return { network, key, owner, outsider };
}

/** The owner gets a newer record, and then the outsider's record. */
function give(network: TestNetwork, owner: string, outsider: string, key: string): void {
  network.plant(owner, key, 'newer');
  const { cluster, engine } = network.node(outsider);
  const { messages, epoch, send } = engine.context;
  const record = network.heldAt(outsider, key)!;
  send(cluster.peerOf(owner)!, messages.encodeReplicate(0, epoch, DB, Buffer.from(key), record));
  network.settle();
}

function holdForDead({ cluster }: TestNode, name: string): void {
  cluster.peerOf(name)!.alive = false;
}

/** A key's slot has moved to n4, and its former owner still holds the record, because its offers are held up. */
function heldByFormerOwner() {
  const { network, merge } = joining();
  network.adopt(merge);
  const moving = movingKey(network);
  network.store(moving.stays[0], moving.key, 'v');
  finish(network, merge);
  network.hold(message => message.type === 'syncOpen' && message.from === moving.leaves);
  return { network, ...moving };
}

describe('A record of a slot that the node no longer owns', () => {
  it('is offered to the owners and then dropped', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    for (let i = 0; i < 200; i++) network.set('n1', `key:${i}`, 'v');
    network.advance(200);
    const { key, slot, leaves, stays } = movingKey(network);
    // Only the old owner has this write, which no other node has acknowledged.
    network.plant(leaves, key, 'late', DB);
    finish(network, merge);
    expect(network.node(leaves).engine.handoff.any).toBe(true);
    network.advance(3_000);
    expect(network.node(leaves).engine.handoff.any).toBe(false);
    expect(network.keyspace(leaves, DB).store.accounts.recordsIn(slot)).toBe(0);
    for (const name of [...stays, 'n4']) expect(network.valueAt(name, key)).toBe('late');
    let elsewhere = 0;
    for (const name of network.nodes.keys()) {
      const { store, placement } = network.keyspace(name, DB);
      for (let each = 0; each < SLOT_COUNT; each++)
        if (!placement.ownsSlot(each)) elsewhere += store.accounts.recordsIn(each);
    }
    expect(elsewhere).toBe(0);
  });

  it('is dropped with at most 256 slots in each tick, and counts as left until then', SLOW, () => {
    const { network, merge } = joining();
    network.adopt(merge);
    for (let i = 0; i < 3_000; i++) network.plant('n1', `key:${i}`, 'v', DB);
    finish(network, merge);
    const { store, placement } = network.keyspace('n1', DB);
    const leftovers = network.node('n1').engine.handoff;
    const held = () => store.slots.intersect(placement.foreignSlots).length;
    expect(held()).toBeGreaterThan(300);
    for (let before = held(); before > 0; before = held()) {
      expect([leftovers.any, leftovers.slots]).toEqual([true, before]);
      network.advance(20);
      expect(before - held()).toBeLessThanOrEqual(256);
    }
    expect(leftovers.any).toBe(false);
  });

  it('is kept by a node that is no longer a member, and offered to no node', () => {
    const { network } = joining();
    network.store('n1', 'k', 'v');
    const forgotten = withoutMember(network.topology, 'n3', true);
    network.adopt(forgotten);
    network.adopt(advanced(forgotten), ['n1', 'n2', 'n3']);
    network.adopt(advanced(advanced(forgotten)), ['n1', 'n2', 'n3']);
    expect([network.node('n3').engine.handoff.any, network.valueAt('n3', 'k')]).toEqual([false, 'v']);
  });

  it('is dropped, and does not replace a newer record of the owners', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, slot, leaves, stays } = movingKey(network);
    network.store(stays[0], key, 'old');
    network.hold(message => message.type === 'syncOpen' && message.from === leaves);
    finish(network, merge);
    network.store(stays[0], key, 'new');
    network.release();
    network.advance(10_000);
    expect(network.node(leaves).engine.handoff.any).toBe(false);
    expect(network.keyspace(leaves, DB).store.accounts.recordsIn(slot)).toBe(0);
    for (const name of [...stays, 'n4']) expect(network.valueAt(name, key)).toBe('new');
  });

  it.each(['set', 'expire'] as const)('is dropped even if the owners keep writing the key: %s', kind => {
    const { network, key, slot, leaves, stays } = heldByFormerOwner();
    const leftovers = network.node(leaves).engine.handoff;
    network.release();
    expect(leftovers.any).toBe(true);
    for (let i = 0; i < 250; i++) {
      const atMs = 4_000_000_000_000 + i;
      network.write(stays[0], key, kind === 'set' ? setTo(`${i}`) : { kind, atMs, condition: 'always' });
      network.advance(20);
    }
    expect([leftovers.any, network.keyspace(leaves, DB).store.accounts.recordsIn(slot)]).toEqual([false, 0]);
    for (const name of [...stays, 'n4']) expect(network.valueAt(name, key)).toBe(kind === 'set' ? '249' : 'v');
  });

  it("is dropped even if only the expiry of the owner's record is newer", () => {
    const { network, key, slot, leaves, stays } = heldByFormerOwner();
    const outcomes = network.write(stays[0], key, { kind: 'expire', atMs: 4_000_000_000_000, condition: 'always' });
    network.settle();
    expect(only(outcomes)).toMatchObject({ status: 'written', applied: true });
    network.release();
    network.advance(10_000);
    expect(network.keyspace(leaves, DB).store.accounts.recordsIn(slot)).toBe(0);
    expect(network.heldAt('n4', key)?.expiry?.atMs).toBe(4_000_000_000_000);
  });

  it('is dropped even if it has expired at the owners, which have dropped the value', () => {
    const { network, key, slot, leaves, stays } = heldByFormerOwner();
    const atMs = network.node(stays[0]).engine.context.clock.wallMs() + 1_000;
    network.write(stays[0], key, { kind: 'expire', atMs, condition: 'always' });
    network.advance(3_000);
    for (const name of [...stays, 'n4']) expect(network.valueAt(name, key)).toBeNull();
    network.release();
    network.advance(10_000);
    expect(network.keyspace(leaves, DB).store.accounts.recordsIn(slot)).toBe(0);
    for (const name of [...stays, 'n4']) expect(network.valueAt(name, key)).not.toBe('v');
  });

  it('does not block others when one owner does not accept it', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    for (let i = 0; i < 200; i++) network.set('n1', `key:${i}`, 'v');
    network.advance(200);
    finish(network, merge);
    const { engine } = network.node('n1');
    const before = engine.handoff.slots;
    // n2 does not respond, so the slots that it shares with other owners go to those.
    network.lost = between('n1', 'n2');
    network.advance(20_000);
    expect(before).toBeGreaterThan(0);
    expect(engine.handoff.slots).toBe(0);
  });

  it('can be offered to one owner in two keyspaces at the same time', () => {
    const network = new TestNetwork({ nodes: 4, antiEntropy: { intervalMs: 600_000, timeoutMs: 60_000 } });
    const merge = withoutMember(network.topology, 'n4', false);
    network.adopt(merge);
    finish(network, merge);
    for (const db of [0, DB]) network.plant('n4', 'k', 'late', db);
    network.node('n4').engine.handoff.ringChanged();
    network.advance(2_000);
    for (const db of [0, DB]) expect(network.valueAt('n1', 'k', db)).toBe('late');
    expect(network.node('n4').engine.handoff.any).toBe(false);
  });

  it('is accepted by an owner that is configured with another number of replicas', () => {
    const network = new TestNetwork({ nodes: 4 });
    const [outsider] = network.othersThan('k') as [string];
    network.kill(outsider);
    network.restartEmpty(outsider, [{ ...QUORUM, replicas: 2 }]);
    network.plant(outsider, 'k', 'late');
    const leftovers = network.node(outsider).engine.handoff;
    leftovers.ringChanged();
    network.advance(2_000);
    expect([leftovers.any, network.valueAt(outsider, 'k')]).toEqual([false, undefined]);
    expect(network.replicasOf('k').map(name => network.valueAt(name, 'k'))).toContain('late');
  });

  it.each([
    ['its link breaks', (network: TestNetwork, name: string) => network.kill(name)],
    ['membership holds it for dead', (network: TestNetwork, name: string) => holdForDead(network.node('n1'), name)],
  ])('is offered to another owner if, before the offer has begun, %s', (_, lose) => {
    const { network, merge } = joining();
    network.adopt(merge);
    for (let i = 0; i < 200; i++) network.set('n1', `key:${i}`, 'v');
    network.advance(200);
    finish(network, merge);
    const { cluster, engine } = network.node('n1');
    const offer = vi.spyOn(engine.antiEntropy, 'offer');
    cluster.tick();
    lose(network, offer.mock.calls[0]![1].name);
    network.advance(20_000);
    expect(offer.mock.calls.length).toBeGreaterThan(1);
    expect(engine.handoff.slots).toBe(0);
  });

  it('is not accepted by another node that does not own the slot either', () => {
    const network = new TestNetwork({ nodes: 5, antiEntropy: { intervalMs: 600_000, timeoutMs: 200 } });
    const [here, there] = network.othersThan('k') as [string, string];
    network.plant(there, 'k', 'v');
    const { placement, store } = network.keyspace(there);
    const key = Buffer.from('k');
    network.keyspace(here).store.put(slotOf(key), store.hashOf(key), key, network.heldAt(there, 'k')!);
    const owned = Array.from({ length: SLOT_COUNT }, (_, slot) => slot).find(slot => placement.ownsSlot(slot))!;
    const slots = Uint16Array.of(owned, slotOf(key)).sort();
    const { cluster, engine } = network.node(here);
    const ended: unknown[] = [];
    engine.antiEntropy.offer(network.keyspace(here), cluster.peerOf(there)!, slots, wanted => ended.push(wanted));
    network.advance(400);
    expect(ended).toEqual([undefined]);
  });

  it("is dropped as soon as an owner has a newer one on disk, and the node's clock rises above that", () => {
    const { network, key, owner, outsider } = withLeftover();
    network.node(owner).wallOffsetMs = 1_500;
    give(network, owner, outsider, key);
    expect(network.valueAt(outsider, key)).toBe('older');
    network.node(owner).disk.follow();
    network.settle();
    expect(network.valueAt(outsider, key)).toBeUndefined();
    const { stamps } = network.node(outsider).engine.context;
    expect(stamps.last).toBeGreaterThanOrEqual(network.heldAt(owner, key)!.dot.stamp);
  });

  it("is kept if the owner's newer record has a timestamp too far ahead, and that one is not stored when it is due", () => {
    const { network, key, owner, outsider } = withLeftover();
    const { context } = network.node(outsider).engine;
    context.clock.judged({ state: 'ok', offsetMs: 0, latestMs: 0 }, 0);
    network.node(owner).wallOffsetMs = 4_000;
    give(network, owner, outsider, key);
    network.node(owner).disk.follow();
    network.settle();
    expect([network.valueAt(outsider, key), context.quarantine.size]).toEqual(['older', 1]);
    network.advance(4_000);
    expect([network.keyspace(outsider).fallbackBytes, context.quarantine.size]).toEqual([0, 0]);
  });

  it('is kept if a former owner sent a newer one at an earlier epoch, because no other node may have that', () => {
    const { network, key, leaves, stays } = heldByFormerOwner();
    network.plant(stays[0], key, 'newer');
    const { cluster, engine } = network.node(stays[0]);
    const { messages, epoch, send } = engine.context;
    const record = network.heldAt(stays[0], key)!;
    send(cluster.peerOf(leaves)!, messages.encodeReplicate(0, epoch - 1, DB, Buffer.from(key), record));
    network.settle();
    expect(network.valueAt(leaves, key)).toBe('v');
  });

  it('is kept while no owner can be reached, and no tombstone is collected meanwhile', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, leaves, stays } = movingKey(network);
    network.store(stays[0], key, 'v');
    network.hold(message => message.from === leaves && message.type === 'syncOpen');
    finish(network, merge);
    network.del(stays[0], key);
    network.advance(30_000);
    expect([network.valueAt(leaves, key), network.valueAt(stays[0], key)]).toEqual(['v', null]);
    network.release();
    network.advance(40_000);
    expect([network.valueAt(leaves, key), network.valueAt(stays[0], key)]).toEqual([undefined, undefined]);
  });
});
