import { describe, expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import type { AntiEntropy } from '../../../src/dynamo/anti-entropy/anti-entropy.ts';
import { OwnershipHandoff } from '../../../src/dynamo/anti-entropy/ownership-handoff.ts';
import type { OfferCallback } from '../../../src/dynamo/anti-entropy/sync-schedule.ts';
import type { Keyspace } from '../../../src/dynamo/keyspace/keyspace.ts';
import type { ReplicationContext } from '../../../src/dynamo/keyspace/replication-context.ts';

/** A node with records of slots that it does not own, whose owners are given, and the offers that it makes. */
function handoffOf(owners: Readonly<Record<number, string>>) {
  const here = new Peer('here', true);
  const peers = new Map(['a', 'b', 'c'].map(name => [name, new Peer(name, false)]));
  for (const peer of peers.values()) Object.assign(peer, { linked: true, alive: true });
  const held = new Set(Object.keys(owners).map(Number));
  const store = { slots: { intersect: () => [...held] }, dropSlot: (slot: number) => (held.delete(slot) ? 1 : 0) };
  const placement = { replicasOf: (slot: number) => [...owners[slot]!].map(name => peers.get(name)!) };
  const context = {
    here,
    peers: [here, ...peers.values()],
    counters: { recordsHandedOver: 0 },
    keyspaces: new Map([[1, { store, placement } as unknown as Keyspace]]),
  };
  const offers: { readonly to: string; readonly slots: readonly number[]; readonly end: OfferCallback }[] = [];
  const antiEntropy = {
    offer: (_: Keyspace, { name: to }: Peer, slots: Uint16Array, end: OfferCallback) =>
      void offers.push({ to, slots: [...slots], end }),
  };
  const handoff = new OwnershipHandoff(context as unknown as ReplicationContext, antiEntropy as unknown as AntiEntropy);
  handoff.ringChanged();
  const offered = () => offers.map(({ to, slots }) => [to, ...slots]);
  return { handoff, offers, offered, held, context, peer: (name: string) => peers.get(name)! };
}

describe('The slots that a node no longer owns', () => {
  it('are offered to the owner of most of them, then to another, until each is accepted, and dropped', () => {
    const { handoff, offers, offered, held, context } = handoffOf({ 1: 'ab', 2: 'bc', 3: 'ac', 4: 'b' });
    handoff.tick();
    handoff.tick();
    expect(offered()).toEqual([['b', 1, 2, 4]]);
    offers[0]!.end(new Set([2]));
    expect([handoff.slots, handoff.any]).toEqual([4, true]);
    handoff.tick();
    expect([offered()[1], [...held]]).toEqual([
      ['c', 2, 3],
      [2, 3],
    ]);
    offers[1]!.end(new Set());
    handoff.tick();
    expect([[...held], handoff.slots, handoff.any, context.counters.recordsHandedOver]).toEqual([[], 0, false, 4]);
    expect(offers).toHaveLength(2);
  });

  it('are offered 512 at a time, and slots that no owner accepts do not block others', () => {
    const owners = Object.fromEntries(Array.from({ length: 1_200 }, (_, slot) => [slot, slot < 1_000 ? 'a' : 'b']));
    const { handoff, offers, peer } = handoffOf(owners);
    handoff.tick();
    expect(offers[0]!.slots.length).toBeLessThan(600);
    offers[0]!.end(undefined);
    peer('a').linked = false;
    for (let ticks = 0; ticks < 3; ticks++) handoff.tick();
    expect(offers[1]!.to).toBe('b');
  });

  it('are offered in ascending order, as both nodes compare them', () => {
    const owners = Object.fromEntries(Array.from({ length: 700 }, (_, slot) => [slot, 'a']));
    const { handoff, offers } = handoffOf(owners);
    for (let i = 0; i < 4; i++) {
      handoff.tick();
      const { slots, end } = offers[i]!;
      expect(slots).toEqual(slots.toSorted((a, b) => a - b));
      end(undefined);
    }
  });

  it('are offered again after a failed offer, to another owner if there is one', () => {
    const { handoff, offers, offered, held } = handoffOf({ 1: 'ab', 2: 'a' });
    for (let i = 0; i < 3; i++) {
      handoff.tick();
      offers[i]!.end(undefined);
    }
    expect(offered()).toEqual([
      ['a', 1, 2],
      ['b', 1],
      ['a', 1, 2],
    ]);
    expect([...held]).toEqual([1, 2]);
  });

  it('are not offered to nodes that cannot be reached or are rebuilding', () => {
    const { handoff, offered, peer } = handoffOf({ 1: 'abc', 2: 'ab', 3: 'a' });
    peer('a').alive = false;
    peer('b').rebuilding = true;
    handoff.tick();
    expect(offered()).toEqual([['c', 1]]);
    peer('c').alive = false;
    handoff.ringChanged();
    handoff.tick();
    expect(offered()).toHaveLength(1);
  });

  it('are determined again when the ring changes, and results of earlier offers are ignored', () => {
    const { handoff, offers, offered, held } = handoffOf({ 1: 'a' });
    handoff.tick();
    handoff.ringChanged();
    offers[0]!.end(new Set());
    handoff.tick();
    handoff.tick();
    expect([offered(), [...held]]).toEqual([
      [
        ['a', 1],
        ['a', 1],
      ],
      [1],
    ]);
  });
});
