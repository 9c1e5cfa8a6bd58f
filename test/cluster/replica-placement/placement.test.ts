import { describe, expect, it } from 'vitest';
import { Placement } from '../../../src/cluster/replica-placement/placement.ts';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';
import { namesTo, TestRings } from '../../dynamo/rings.ts';
import { SLOW } from '../../support/long.ts';

function place(members: number, replicas: number, self = 'n1') {
  const rings = new TestRings(self).settled(namesTo(members));
  const { ring, peers } = rings.owners;
  return { ring, peers, placement: runAllSteps(Placement.make(rings, replicas)) };
}

describe('Placement', () => {
  const { ring, peers, placement } = place(5, 3);

  it("gives every slot the ring's preference list", () => {
    for (let slot = 0; slot < SLOT_COUNT; slot += 37) {
      const expected = [...ring.replicasOf(slot, 3)].map(index => peers[index]);
      expect(placement.replicasOf(slot)).toEqual(expected);
    }
  });

  it('shares one array among slots with the same list', () => {
    const lists = new Set(Array.from({ length: SLOT_COUNT }, (_, slot) => placement.replicasOf(slot)));
    expect(lists.size).toBeLessThanOrEqual(5 * 4 * 3);
  });

  it('knows which slots this node holds, alone and with each peer, in ascending order', SLOW, () => {
    const [self, other] = [peers[0]!, peers[1]!];
    const shared: number[] = [];
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      const list = placement.replicasOf(slot);
      expect(placement.ownsSlot(slot)).toBe(list.includes(self));
      if (list.includes(self) && list.includes(other)) shared.push(slot);
    }
    expect([...placement.sharedSlots().get(other)!]).toEqual(shared);
    expect(shared.length).toBeGreaterThan(0);
  });

  it('computes the same list of shared slots at both ends', () => {
    const there = place(5, 3, 'n2');
    expect(placement.sharedSlots().get(peers[1]!)).toEqual(there.placement.sharedSlots().get(there.peers[0]!));
  });

  it('has no more replicas than the ring has members', () => {
    expect(place(2, 3).placement.replicaCount).toBe(2);
    expect(placement.replicaCount).toBe(3);
  });

  it('treats a slot that does not exist as neither held nor written here', () => {
    for (const slot of [SLOT_COUNT, 65_535])
      expect([placement.ownsSlot(slot), placement.isWrittenHere(slot), placement.isInBothSets(slot)]).toEqual([
        ...[false, false, false],
      ]);
  });
});
