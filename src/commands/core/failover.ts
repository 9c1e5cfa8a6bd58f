import type { NodeName } from '../../lib/ports/outbox.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { ClusterPort } from '../ports/cluster.ts';
import type { ReplicationPort, ServerGroup } from '../ports/replication.ts';
import { ADMIN_DEFAULTS } from './command.ts';
import type { CommandContext } from './context.ts';
import { replyOutcome } from './replies.ts';

/*
 * Planned failovers transfer the leadership of Raft groups. `FAILOVER` and its forms in `SENTINEL` and `CLUSTER` differ
 * in which groups they choose. Unlike in Redis they reply when the new leaders serve, and the options that would give
 * up writes change nothing.
 */

export type FailoverPorts = ClusterPort & ReplicationPort;
type Context = CommandContext<FailoverPorts>;

const DEFAULT_TIMEOUT_MS = 10_000;

export const FAILOVER_DEFAULTS = {
  ...ADMIN_DEFAULTS,
  name: 'failover',
  flags: ['admin', 'noscript', 'stale'],
  isBarrier: true,
  logVersion: SINCE.plannedFailovers,
} as const;

/** The voters other than the leader. */
export function followersOf({ leader, members }: ServerGroup): readonly NodeName[] {
  return members.flatMap(({ node, isVoter }) => (isVoter && node !== leader ? node : []));
}

/** Whether there are groups, and each has a live follower. @param to the only one that counts. */
export function haveSuccessors({ server }: Context, groups: readonly ServerGroup[], to?: NodeName): boolean {
  const live = server.membership.nodes(0).filter(({ name, status }) => status === 'alive' && name === (to ?? name));
  return groups.length > 0 && groups.every(group => live.some(({ name }) => followersOf(group).includes(name)));
}

/** Replies when all groups have new leaders, or with the first error. */
export function failOver(
  { connection, server }: Context,
  groups: readonly ServerGroup[],
  to?: NodeName,
  timeoutMs = DEFAULT_TIMEOUT_MS,
): void {
  const fill = server.deferReply(connection);
  const errors: (string | undefined)[] = [];
  const done = (error: string | undefined): void => {
    if (errors.push(error) === groups.length) fill(reply => replyOutcome(reply, errors.find(Boolean)));
  };
  for (const group of groups) server.failOver(group, to, timeoutMs, done);
}
