import { nodeOfActor } from '../../lib/identifier.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import type { Configuration, ConfigurationChange, MemberId } from '../../raft/configuration.ts';
import type { VoterPool } from '../../raft/host/voters.ts';

/**
 * The next configuration change towards the voters that the shard map names; undefined if none is possible now. No other
 * node is ever added. A voter that the map does not name stays until it has been replaced, unless it can never return.
 *
 * @param isUp whether the member's node is reachable.
 */
export function plannedStep(
  { voters, learners }: Configuration,
  planned: readonly NodeName[],
  { living, wanted, isGone, regions }: VoterPool,
  isUp: (id: MemberId) => boolean,
): ConfigurationChange | undefined {
  const missing = living.filter(({ id, name }) => planned.includes(name) && !voters.includes(id)).map(({ id }) => id);
  const useless = learners.find(id => !missing.includes(id)) ?? (voters.length > 1 ? voters.find(isGone) : undefined);
  if (useless !== undefined) return { type: 'remove', member: useless };
  if (learners[0] !== undefined) return { type: 'promote', member: learners[0] };
  const leavesMajority = (id: MemberId): boolean =>
    2 * voters.filter(other => other !== id && isUp(other)).length > voters.length - 1;
  const countInRegionOf = (id: MemberId): number =>
    voters.filter(other => regions?.regionOf(other) === regions?.regionOf(id)).length;
  const [surplus] = voters
    .filter(id => voters.length > wanted && !planned.includes(nodeOfActor(id)) && leavesMajority(id))
    .sort((a, b) => Number(isUp(a)) - Number(isUp(b)) || countInRegionOf(b) - countInRegionOf(a));
  if (surplus !== undefined) return { type: 'remove', member: surplus };
  return missing[0] === undefined ? undefined : { type: 'add-learner', member: missing[0] };
}
