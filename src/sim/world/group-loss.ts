import type { TopologyAgent } from '../../cluster/ring-changes/agent.ts';
import { targetOf } from '../../cluster/topology/topology.ts';
import { regionQuotas } from '../../raft/host/region-quotas.ts';
import { votersWanted } from '../../raft/host/voters.ts';

/**
 * Whether the placement group survives the loss of any one member's log: it has a leader, its latest configuration is
 * committed and has the full number of voters, and all voters are running.
 *
 * Until then, only the leader's log may have the configuration that replaces a lost voter. The other members still use
 * the previous configuration, in which they cannot form a majority without the leader.
 *
 * @param agents the agents of all running nodes.
 */
export function survivesLogLoss(agents: readonly TopologyAgent[]): boolean {
  const ids = new Set(agents.map(({ group }) => group.id));
  return agents.some(({ group, topology }) => {
    if (!group.leads) return false;
    const { configurations, commit } = group.raft!.log;
    const { voters } = configurations.latest;
    const { wanted } = regionQuotas(targetOf(topology), votersWanted(topology.members.length));
    const isAgreed = !configurations.hasUncommitted(commit);
    return isAgreed && voters.length >= wanted && voters.every(voter => ids.has(voter));
  });
}
