import * as fc from 'fast-check';
import type { Ring, RingMember } from '../../../src/cluster/ring/ring.ts';
import { SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';

export function member(name: string, zone = '', weight = 1): RingMember {
  return { name, zone, weight };
}

/** `count` members of weight 1 with names by `name`, distributed over `zones` zones in turn. */
export function members(
  count: number,
  name: (node: number) => string = node => `n${node + 1}`,
  zones = 1,
): RingMember[] {
  return Array.from({ length: count }, (_, node) => member(name(node), `zone-${node % zones}`));
}

/** One to eight members with all kinds of names and unequal weights, in up to four zones. */
export const aMemberList = fc.uniqueArray(
  fc.record({
    name: fc.oneof(
      fc.integer({ min: 1, max: 12 }).map(node => `n${node}`),
      fc.string({ minLength: 1, maxLength: 12 }),
    ),
    zone: fc.constantFrom('a', 'b', 'c', 'd'),
    weight: fc.constantFrom(0.25, 0.5, 1, 1, 1, 2, 3),
  }),
  { minLength: 1, maxLength: 8, selector: ({ name }) => name },
);

/** From one token a member, where a walk must go around the whole ring, to enough that members share slots. */
export const aTokenNumber = fc.constantFrom(1, 2, 7, 64, 300);

export const aSlot = fc.oneof(fc.constantFrom(0, 1, SLOT_COUNT - 1), fc.integer({ min: 0, max: SLOT_COUNT - 1 }));

export function namesAt(ring: Ring, slot: number, n: number): string[] {
  return Array.from(ring.replicasOf(slot, n), index => ring.members[index]!.name);
}
