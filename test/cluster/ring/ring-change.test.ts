import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Ring, type RingMember } from '../../../src/cluster/ring/ring.ts';
import { SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';
import { SLOW } from '../../support/long.ts';
import { aMemberList, aSlot, aTokenNumber, members, namesAt } from './members.ts';
import { referenceReplicas } from './reference-ring.ts';

/** The elements of `a` that are not in `b`. */
function without(a: readonly string[], b: readonly string[]): string[] {
  return a.filter(name => !b.includes(name));
}

/** A member list, one of its members, and the list without it: a leave, or read backwards a join. */
const aChange = aMemberList
  .filter(list => list.length > 1)
  .chain(list => fc.tuple(fc.constant(list), fc.constantFrom(...list)))
  .map(([full, changed]) => ({ full, changed: changed.name, rest: full.filter(each => each !== changed) }));

describe('a join or a leave', () => {
  test(
    'changes the replicas of a slot only by that member, in exchange for one other if the list is full',
    SLOW,
    async () => {
      await fc.assert(
        fc.property(aChange, aTokenNumber, aSlot, fc.integer({ min: 1, max: 9 }), (change, tokens, slot, n) => {
          const withIt = namesAt(new Ring(change.full, { tokens }), slot, n);
          const withoutIt = namesAt(new Ring(change.rest, { tokens }), slot, n);
          const holds = withIt.includes(change.changed);
          expect(without(withIt, withoutIt)).toEqual(holds ? [change.changed] : []);
          expect(without(withoutIt, withIt)).toHaveLength(holds && n <= change.rest.length ? 1 : 0);
        }),
        { numRuns: 400 },
      );
    },
  );

  test("does not change a slot's list, order included, if the member is not on it", SLOW, async () => {
    await fc.assert(
      fc.property(aChange, aTokenNumber, aSlot, fc.integer({ min: 1, max: 9 }), (change, tokens, slot, n) => {
        const withIt = namesAt(new Ring(change.full, { tokens }), slot, n);
        if (withIt.includes(change.changed)) return;
        expect(namesAt(new Ring(change.rest, { tokens }), slot, n)).toEqual(withIt);
      }),
      { numRuns: 400 },
    );
  });

  test('changes exactly the slots that the reference ring changes', () => {
    const tokens = 64;
    const before = members(6, undefined, 2);
    const after = members(7, undefined, 2);
    const [ring, grown] = [new Ring(before, { tokens }), new Ring(after, { tokens })];
    for (let slot = 0; slot < SLOT_COUNT; slot += 97) {
      const changes = namesAt(ring, slot, 3).join() !== namesAt(grown, slot, 3).join();
      const mustChange = referenceReplicas(after, tokens, slot, 3).includes('n7');
      expect(changes).toBe(mustChange);
    }
  });

  test(
    'keeps the order of the other members if all are in one zone, or no two on the list share one',
    SLOW,
    async () => {
      const inOneZone = (list: readonly RingMember[]) => list.map(each => ({ ...each, zone: '' }));
      const inTheirOwn = (list: readonly RingMember[]) => list.map(each => ({ ...each, zone: each.name }));
      await fc.assert(
        fc.property(
          aChange,
          aTokenNumber,
          aSlot,
          fc.integer({ min: 1, max: 9 }),
          fc.constantFrom(inOneZone, inTheirOwn),
          (change, tokens, slot, n, zoned) => {
            const withIt = namesAt(new Ring(zoned(change.full), { tokens }), slot, n);
            const withoutIt = namesAt(new Ring(zoned(change.rest), { tokens }), slot, n);
            expect(withIt.filter(name => withoutIt.includes(name))).toEqual(
              withoutIt.filter(name => withIt.includes(name)),
            );
          },
        ),
      );
    },
  );

  test('moves only the replicas that the new member gets', () => {
    const [ring, grown] = [new Ring(members(10)), new Ring(members(11))];
    const joiner = grown.indexOf('n11');
    let moved = 0;
    let held = 0;
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      moved += without(namesAt(grown, slot, 3), namesAt(ring, slot, 3)).length;
      if (grown.table(3).rankOf(slot, joiner) >= 0) held++;
    }
    expect(moved).toBe(held);
    expect(held / (SLOT_COUNT * (3 / 11))).toBeGreaterThan(0.93);
    expect(held / (SLOT_COUNT * (3 / 11))).toBeLessThan(1.07);
  });
});

describe('a growing weight', () => {
  test('moves slots to its member, and no replica between the others', SLOW, async () => {
    await fc.assert(
      fc.property(aChange, aTokenNumber, aSlot, fc.integer({ min: 1, max: 9 }), (change, tokens, slot, n) => {
        const heavier = change.full.map(each =>
          each.name === change.changed ? { ...each, weight: each.weight * 2 } : each,
        );
        const light = namesAt(new Ring(change.full, { tokens }), slot, n);
        const heavy = namesAt(new Ring(heavier, { tokens }), slot, n);
        for (const name of without(heavy, light)) expect(name).toBe(change.changed);
      }),
      { numRuns: 200 },
    );
  });
});
