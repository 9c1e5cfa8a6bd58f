import type { Peer } from '../../cluster/peers/peer.ts';
import { authorize } from '../../commands/acl/authorization.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { User, Users } from '../../commands/permissions/users.ts';
import { MONITOR } from '../feeds/monitors.ts';
import type { Session } from './session.ts';

/**
 * The error for clients if users cannot be changed now. Without a majority, a node might not know that the client's own
 * permissions have been revoked.
 *
 * @param peers the members, including this node.
 */
export function refusalOfUserChanges(peers: readonly Peer[]): string | undefined {
  if (reachesMajority(peers)) return undefined;
  return `UNAVAILABLE a change of users needs a majority: ${countReached(peers)} of ${peers.length} nodes reachable`;
}

export function reachesMajority(peers: readonly Peer[]): boolean {
  return 2 * countReached(peers) > peers.length;
}

function countReached(peers: readonly Peer[]): number {
  return peers.filter(({ linked, alive }) => linked && alive).length;
}

/**
 * Applies user changes to the connected clients.
 *
 * @param changed see `UsersHost.changed`.
 * @param cutOffMs when this node last reached no majority. Of a user's changes until then, it sees only the last.
 */
export function enforceChanges(
  changed: ReadonlyMap<User, number>,
  cutOffMs: number,
  users: Users,
  sessions: Iterable<Session>,
): void {
  for (const session of sessions) {
    const { connection } = session;
    const { user, login, openedMs } = connection;
    const changedMs = changed.get(user);
    if (changedMs === undefined || !connection.authenticated) continue;
    // As in Redis, a client stays connected when its password changes, unless this node may have accepted it only
    // because it lagged.
    const mayBeLate = changedMs <= cutOffMs || changedMs < (login?.atMs ?? openedMs);
    const isLate = mayBeLate && !user.rules.admits(login?.hashes ?? []);
    if (isLate || users.get(user.name) !== user || !mayKeepListening(session)) session.kick();
    else checkBlockedCommand(session);
  }
}

/** Unblocks the client with an error if the user may no longer run its blocking command. */
function checkBlockedCommand({ connection, context, recorder }: Session): void {
  const error = connection.blocked && authorize(context, recorder.latency!.command, context.args);
  if (error !== undefined) connection.blocked!.unblock(error);
}

/** Whether the user's permissions still cover the client's subscriptions and `MONITOR`. */
function mayKeepListening({ connection: { user, isMonitor, subscriptions } }: Session): boolean {
  const { permissions } = user.rules;
  if (isMonitor && permissions.denialOf(knownCommand(MONITOR)!, MONITOR, undefined)) return false;
  return subscriptions?.areWithin(permissions) ?? true;
}
