import type { RingMember } from '../../../src/cluster/ring/ring.ts';
import { tokensOf } from '../../../src/cluster/ring/tokens.ts';
import { SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';

/**
 * The reference implementation of the ring, straight from its definition: sorts every token by its distance from the
 * slot, then walks lap by lap. Only the positions of the tokens come from the real ring.
 *
 * @returns the names of the first `n` members of the slot's preference list.
 */
export function referenceReplicas(members: readonly RingMember[], tokens: number, slot: number, n: number): string[] {
  const from = slot * (2 ** 32 / SLOT_COUNT);
  const circle = members
    .flatMap(member =>
      Array.from(tokensOf(member.name, Math.max(1, Math.round(member.weight * tokens))), token => ({
        member,
        distance: (token - from + 2 ** 32) % 2 ** 32,
      })),
    )
    .sort((a, b) => a.distance - b.distance || (a.member.name < b.member.name ? -1 : 1));
  const list: string[] = [];
  while (list.length < members.length) {
    const zonesOfLap = new Set<string>();
    for (const { member } of circle) {
      if (list.includes(member.name) || zonesOfLap.has(member.zone)) continue;
      zonesOfLap.add(member.zone);
      list.push(member.name);
    }
  }
  return list.slice(0, n);
}
