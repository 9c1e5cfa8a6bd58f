import { DEFAULT_USER } from '../../commands/permissions/users.ts';
import type { UsersByName } from './configured-users.ts';

/**
 * Whether a password grants anything: the default user is locked, or is restricted while another user has a password.
 * A node that joins the cluster bypasses all permissions, so the bus of such a cluster needs a secret.
 */
export function needsPassword(users: UsersByName): boolean {
  const anonymous = users.get(DEFAULT_USER);
  if (anonymous === undefined) return false;
  if (!anonymous.admits([])) return true;
  return !anonymous.permissions.isUnrestricted && [...users.values()].some(({ hashes }) => hashes.length > 0);
}
