import { DEFAULT_USER } from '../../commands/permissions/users.ts';
import type { Config } from '../../config/config.ts';
import type { UsersByName } from '../../node/users/configured-users.ts';
import { needsPassword } from '../../node/users/needs-password.ts';
import { busSecretsOf, requirepassOf, SET_CLUSTER_SECRET } from '../bus/bus-guard.ts';
import { aclFileOf } from '../config/system-acl-file.ts';
import { Failure } from '../process/failure.ts';

/**
 * A node that joins can read and write everything. So without `cluster-secret`, the bus takes its secret from what
 * clients must present, and `BusGuard` follows the later changes.
 *
 * @param isAlone whether the node needs no peers. Only its data directory tells for certain.
 * @returns the secret, which is empty if clients need nothing either. Undefined if no node may be admitted.
 * @throws Failure if the node must link to others, and the bus would then be a way around the clients' credentials.
 */
export async function busSecretOf(config: Config, isAlone = config.join.length === 0): Promise<string | undefined> {
  const given = config.clusterSecret || requirepassOf(config);
  if (given !== '') return given;
  const found = await configuredUsers(config);
  // An unusable ACL file is reported later.
  const users: UsersByName = typeof found === 'string' ? new Map() : found;
  const [secret] = busSecretsOf(users.get(DEFAULT_USER));
  const { port, tlsPort, tls } = config;
  const needsCertificate =
    port === undefined && tls?.authClients === 'yes' && tlsPort !== undefined && tls.cluster !== 'yes';
  if (!needsCertificate && secret !== undefined) return secret;
  if (!needsCertificate && !needsPassword(users)) return isAlone && servesOnlyThisMachine(config) ? undefined : '';
  if (isAlone && config.redisConf === undefined) return undefined;
  const credential = needsCertificate ? 'a certificate' : 'a password';
  throw new Failure(2, `clients need ${credential}, but any node could join without one: ${SET_CLUSTER_SECRET}`);
}

/** `coterie server` has closed the bus of such a node already, unless it has `accept-nodes yes`. */
function servesOnlyThisMachine({ redisConf, port, tlsPort, 'protected-mode': isProtected }: Config): boolean {
  return redisConf === undefined && (isProtected || (port ?? tlsPort) === undefined);
}

/** The users of the ACL file or the `user` directives, or why they are unusable. */
export async function configuredUsers(config: Config): Promise<UsersByName | string> {
  const file = aclFileOf(config);
  if (file === undefined) return new Map();
  // These load all commands, which otherwise happens while the disk is being opened.
  const { readUsers } = await import('../../node/users/configured-users.ts');
  const { TABLE } = await import('../../commands/execution/command-lookup.ts');
  return readUsers(file, TABLE);
}
