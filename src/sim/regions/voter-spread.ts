import { regionAt } from '../world/regions.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';

/** The machines of the placement group's running voters, as its leader knows them. Empty without a leader. */
export function placementVoters({ machines }: VirtualWorld): readonly number[] {
  const groups = machines.running().map(({ index, node }) => ({ index, group: node.member.ringChanges?.agent.group }));
  const voters = groups.find(({ group }) => group?.leads)?.group?.configuration?.voters ?? [];
  return groups.filter(({ group }) => group !== undefined && voters.includes(group.id)).map(({ index }) => index);
}

/** Whether no member without a vote is in a region that has two voters fewer than another. */
export function areSpread({ machines, regions }: VirtualWorld, voters: readonly number[]): boolean {
  const votersBeside = (machine: number): number =>
    voters.filter(voter => regionAt(regions, voter) === regionAt(regions, machine)).length;
  const most = Math.max(...voters.map(votersBeside));
  const others = machines.intendedMembers().filter(index => !voters.includes(index));
  return voters.length > 0 && others.every(index => votersBeside(index) + 2 > most);
}
