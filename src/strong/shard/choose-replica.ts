import type { NodeName } from '../../lib/ports/outbox.ts';
import type { ReplicaReport } from '../member/recovery-messages.ts';

/** What the members of the cluster have of one Raft group. */
export interface Survey {
  /** Not empty: the node that asks is a member too. */
  readonly reports: ReadonlyMap<NodeName, ReplicaReport>;
  /** Members that are down, and have not been forgotten. */
  readonly unreachable: readonly NodeName[];
}

export type Choice = { readonly error: string } | { readonly node: NodeName; readonly generation: number };

const ADD_FORCE = 'to give those up, add the word FORCE';

/**
 * Chooses the node that bootstraps a group again, and the number of the new generation. The most up-to-date log wins, as
 * in an election (Raft, §5.4.1). The choice does not depend on who asks, so concurrent recoveries agree.
 *
 * @param isForced whether to give up the writes of members that are down. It never gives up those of a live one.
 */
export function chooseReplica(survey: Survey, isForced: boolean): Choice {
  const error = obstacleIn(survey) ?? (isForced ? undefined : riskIn(survey));
  if (error !== undefined) return { error };
  const ranked = [...survey.reports].sort(([a, ofA], [b, ofB]) => compareReplicas(ofB, ofA) || (a < b ? -1 : 1));
  return { node: ranked[0]![0], generation: Math.max(...ranked.map(([, { generation }]) => generation)) + 1 };
}

export function hasLeaderError(leader: NodeName): string {
  return `ERR the keyspace has a leader, ${leader}: it needs no new group`;
}

export function stillApplying(node: NodeName): string {
  return `${node} starts the new group once it has applied its log: COTERIE KILLSCRIPT on that node stops a script that does not end`;
}

function obstacleIn({ reports }: Survey): string | undefined {
  for (const { leader } of reports.values()) if (leader !== null) return hasLeaderError(leader);
  for (const [node, { isBootstrapping }] of reports) if (isBootstrapping) return `UNAVAILABLE ${stillApplying(node)}`;
  for (const [node, { needsRestart }] of reports)
    if (needsRestart) return `ERR ${node} was receiving a snapshot, and has its data only on disk: restart it first`;
  return undefined;
}

/** Why a new group may lose writes that could still be saved. */
function riskIn({ reports, unreachable }: Survey): string | undefined {
  if (unreachable.length > 0) return `ERR ${unreachable.join(' and ')} may come back, with later writes: ${ADD_FORCE}`;
  const logs = [...reports.values()].flatMap(({ log }) => log ?? []);
  const running = new Set(logs.filter(({ hasFailed }) => !hasFailed).map(({ member }) => member));
  if (logs.some(({ voters }) => 2 * voters.filter(id => running.has(id)).length > voters.length))
    return 'ERR a majority of the voters has its data: wait for an election, or add the word FORCE';
  return undefined;
}

/** Positive if `a` is better. Without any log, the latest shard map decides. */
function compareReplicas(a: ReplicaReport, b: ReplicaReport): number {
  const rankOf = ({ log, generation, mapVersion }: ReplicaReport): readonly number[] =>
    log === null ? [0, 0, 0, mapVersion] : [generation, log.lastTerm, log.lastIndex, mapVersion];
  const ofB = rankOf(b);
  return rankOf(a).reduce((order, rank, i) => order || rank - ofB[i]!, 0);
}
