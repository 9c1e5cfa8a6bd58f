import { describe, expect, it } from 'vitest';
import type { Peer } from '../../../src/cluster/peers/peer.ts';
import { PlacedSlots } from '../../../src/cluster/replica-placement/placed-slots.ts';
import {
  haveSameOwners,
  isSameReplicaSets,
  OWNS,
  OWNS_IN_OTHER_SET,
  quorumsImply,
  type ReplicaSets,
  SlotReplicaSets,
} from '../../../src/cluster/replica-placement/replica-sets.ts';
import type { Rings } from '../../../src/cluster/replica-placement/rings.ts';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';
import { namesTo, TestRings } from '../../dynamo/rings.ts';

const SELF = 'n1';
const SLOTS = Array.from({ length: SLOT_COUNT / 128 }, (_, i) => i * 128);

/** The rings of a cluster that goes through every kind of change, with up to three replicas of each slot. */
const EPOCHS = (() => {
  const rings = new TestRings(SELF);
  const [three, four] = [namesTo(3), namesTo(4)];
  return {
    settled: rings.settled(three),
    'transfer to a fourth member': rings.changing('merge', three, four, 2),
    'cutover to a fourth member': rings.changing('pass', three, four, 3),
    'transfer to two of three members': rings.changing('merge', three, ['n1', 'n2'], 4),
    'transfer to other members': rings.changing('merge', ['n4', 'n5'], three, 5),
    'settled with two': rings.settled(['n1', 'n2'], 6),
  };
})();

function replicaSetsOf(rings: Rings): SlotReplicaSets {
  return runAllSteps(SlotReplicaSets.make(rings, 3));
}

/** The replica sets of some slots. */
function replicaSetsAt(rings: Rings): ReadonlyMap<number, ReplicaSets> {
  const replicaSets = replicaSetsOf(rings);
  return new Map(SLOTS.map(slot => [slot, replicaSets.of(slot)]));
}

const namesOf = (peers: readonly Peer[]) => peers.map(({ name }) => name);
const marked = ({ writers }: ReplicaSets, bits: number) => namesOf(writers.filter((_, i) => (bits & (1 << i)) !== 0));
const isSameSet = (a: readonly string[], b: readonly string[]) => String(a.toSorted()) === String(b.toSorted());

/** Reference: the same facts computed from names. */
function expectedSets(owners: readonly string[], others: readonly string[], isTransfer: boolean) {
  const writers = [...new Set([...owners, ...others])];
  const onlyOwner = writers.filter(name => !others.includes(name));
  const onlyOther = writers.filter(name => !owners.includes(name));
  const isMoving = !isSameSet(owners, others);
  const mustMerge = others.length < owners.length ? others : onlyOther;
  const transferring = isMoving && isTransfer ? writers.filter(name => mustMerge.includes(name)) : [];
  const flags = (owners.includes(SELF) ? OWNS : 0) | (others.includes(SELF) ? OWNS_IN_OTHER_SET : 0);
  const mustTransfer = transferring.includes(SELF);
  const isCompared = (name: string) => name !== SELF && (owners.includes(SELF) || owners.includes(name));
  const syncPeers = writers.filter(name => writers.includes(SELF) && isCompared(name));
  return { writers, onlyOwner, onlyOther, isMoving, transferring, flags, mustTransfer, syncPeers };
}

describe('The replica sets of a slot', () => {
  it.each(Object.keys(EPOCHS) as (keyof typeof EPOCHS)[])(
    'follow from its preference lists on both rings: %s',
    epoch => {
      const rings = EPOCHS[epoch];
      for (const [slot, replicaSets] of replicaSetsAt(rings)) {
        const listIn = ({ ring, peers }: Rings['owners']) =>
          ring
            .table(3)
            .of(slot)
            .map(index => peers[index]!.name);
        const owners = listIn(rings.owners);
        const expected = expectedSets(
          owners,
          rings.other === undefined ? owners : listIn(rings.other),
          rings.phase === 'merge',
        );
        const { isMoving, flags, mustTransfer } = replicaSets;
        expect({
          writers: namesOf(replicaSets.writers),
          onlyOwner: marked(replicaSets, replicaSets.onlyOwner),
          onlyOther: marked(replicaSets, replicaSets.onlyOther),
          transferring: marked(replicaSets, replicaSets.transferring),
          syncPeers: namesOf(replicaSets.syncPeers),
          ...{ isMoving, flags, mustTransfer },
        }).toEqual(expected);
      }
    },
  );

  it('are compared by their members and by who has to merge the slot', () => {
    const all = Object.values(EPOCHS).flatMap(rings =>
      [...new Set(replicaSetsAt(rings).values())].map(replicaSets => {
        const { writers, onlyOwner, onlyOther, transferring } = replicaSets;
        const [owners, others] = [replicaSets.owners, replicaSets.others].map(list => String(namesOf(list).sort()));
        return { replicaSets, owners, others, facts: String([namesOf(writers), onlyOwner, onlyOther, transferring]) };
      }),
    );
    const wrong = all.flatMap(a =>
      all.filter(b => {
        const suffice = [b.owners, b.others].every(list => list === a.owners || list === a.others);
        return (
          isSameReplicaSets(a.replicaSets, b.replicaSets) !== (a.facts === b.facts) ||
          quorumsImply(a.replicaSets, b.replicaSets) !== suffice ||
          haveSameOwners(a.replicaSets, b.replicaSets) !== (a.owners === b.owners)
        );
      }),
    );
    expect(wrong).toEqual([]);
  });
});

describe('In a new placement a slot', () => {
  function place(rings: Rings, before?: PlacedSlots, isNext = true): PlacedSlots {
    const slots = new PlacedSlots(rings.epoch, replicaSetsOf(rings), before, isNext);
    for (const slot of SLOTS) slots.place(slot);
    return slots;
  }
  const where = (rings: Rings, holds: (replicaSets: ReplicaSets) => boolean) =>
    [...replicaSetsAt(rings)].filter(([, replicaSets]) => holds(replicaSets)).map(([slot]) => slot);

  it('counts as changed if its replica sets did, or if this node has missed an epoch', () => {
    const transfer = EPOCHS['transfer to a fourth member'];
    const before = place(EPOCHS.settled);
    expect([...before.changed]).toEqual(SLOTS);
    expect([...place(transfer, before).changed]).toEqual(where(transfer, ({ isMoving }) => isMoving));
    expect([...place(transfer, before, false).changed]).toEqual(SLOTS);
  });

  it('counts as gained if this node has to merge it, or owns it without having received its writes', () => {
    const last = EPOCHS['transfer to two of three members'];
    const others = EPOCHS['transfer to other members'];
    const mustMerge = where(last, ({ mustTransfer }) => mustTransfer);
    const merging = place(last, place(EPOCHS.settled));
    expect([merging.gained.length, merging.transferring]).toEqual([mustMerge.length, mustMerge.length]);
    expect(mustMerge.length).toBeGreaterThan(0);
    const away = place({ ...others, epoch: 6 }, place(EPOCHS.settled));
    expect([...away.gained]).toEqual(SLOTS);
    const elsewhere = { ...others, phase: 'settled', other: undefined, epoch: 7 } as const;
    const foreign = place(elsewhere, away);
    expect([foreign.foreign.firstFrom(0), foreign.gained.length, foreign.shared.size]).toEqual([0, 0, 0]);
    const back = place(EPOCHS.settled, foreign);
    expect([[...back.gained], back.transferring, back.foreign.firstFrom(0)]).toEqual([SLOTS, 0, -1]);
  });
});
