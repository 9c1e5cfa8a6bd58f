import { randomUUID } from 'node:crypto';
import type { UserRules } from '../../commands/permissions/user-rules.ts';
import { DEFAULT_USER } from '../../commands/permissions/users.ts';
import type { Config } from '../../config/config.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { SharedSettings } from '../../node/settings/shared-settings.ts';
import { hashOfPassword, type UsersByName, withoutLineBreak } from '../../node/users/configured-users.ts';
import { needsPassword } from '../../node/users/needs-password.ts';
import type { BusSecret } from './handshake.ts';

export const SET_CLUSTER_SECRET =
  'set the same cluster-secret on all nodes (in a running cluster, first with cluster-secret-optional yes)';

/** The shared setting that holds the members' key. */
const MEMBER_KEY = 'bus-key';

/** What clients must present. */
interface ClientAccess {
  readonly defaultUser: UserRules;
  readonly needsPassword: boolean;
}

/** The state of a node that decides which peers its bus admits. */
export interface GuardedNode {
  access(): ClientAccess;
  /** The default user as the configuration defines it. */
  configuredDefault(): UserRules;
  settings(): Pick<SharedSettings, 'entries' | 'set'>;
  /** Whether the node has other members, or has been told to join some. */
  needsPeers(): boolean;
  hasCluster(): boolean;
}

/** A node that joins bypasses all permissions, so only the passwords of a user who has all of them can be secrets. */
export function busSecretsOf(user: UserRules | undefined): readonly string[] {
  if (user === undefined || !user.permissions.isUnrestricted || !user.admits(user.hashes)) return [];
  return user.hashes.map(hash => `password:${hash}`);
}

/** The configured password without trailing line breaks; empty for none. */
export function requirepassOf({ redisConf, password }: Pick<Config, 'redisConf' | 'password'>): string {
  return redisConf?.requirepass ?? withoutLineBreak(Buffer.from(password)).toString();
}

/**
 * Keeps the bus from being a way around the clients' password, while there is no `cluster-secret`
 * (decision 0041). `io/startup/bus-secret.ts` checks the configuration before the start.
 *
 * If the node starts with a password, the bus admits:
 *
 * - any node with a current password of the default user;
 * - members with a random key that the cluster shares, so that one that has missed a change of the password can return.
 *
 * If it starts without one, the bus is open, and a password that is set later cannot close it:
 *
 * - A single node accepts the password, and from then on no peers.
 * - A node with peers refuses the command (`refusalOfUsers`).
 * - A node that finds the password on its disk, or learns it while it joins, exits.
 * - If an earlier release sets the password while this node runs, the node logs an error. Exiting would let one command
 *   stop all upgraded nodes.
 */
export class BusGuard {
  #kind: 'fixed' | 'password' | 'open';
  #configured: string;
  readonly #requirepass: string;
  readonly #isOptional: boolean;
  readonly #node: GuardedNode;
  readonly #log: Log;
  readonly #unknownToPeers = randomUUID();
  #hasStarted = false;
  #hasLogged = false;

  constructor(
    config: Pick<Config, 'clusterSecret' | 'hasClusterSecret' | 'cluster-secret-optional' | 'password' | 'redisConf'>,
    node: GuardedNode,
    log: Log,
  ) {
    const { clusterSecret, hasClusterSecret } = config;
    if (hasClusterSecret) this.#kind = 'fixed';
    else this.#kind = clusterSecret === '' ? 'open' : 'password';
    this.#configured = clusterSecret;
    this.#requirepass = requirepassOf(config);
    this.#isOptional = config['cluster-secret-optional'];
    this.#node = node;
    this.#log = log;
  }

  /** Drops the random secret of `Config.isBusClosed`. Call this before the first handshake. */
  open(): void {
    this.#kind = 'open';
    this.#configured = '';
  }

  /** The secret that a handshake tries first. */
  get secret(): string {
    if (this.#kind === 'password') return this.#secretsOf(this.#node.access())[0] ?? this.#unknownToPeers;
    const isClosed = this.#isExposed() && !(this.#hasStarted && this.#node.needsPeers());
    return isClosed ? this.#unknownToPeers : this.#configured;
  }

  /** A cluster that moves from its password to a `cluster-secret` needs both meanwhile. */
  get otherSecrets(): readonly BusSecret[] {
    if (this.#kind !== 'password' && !this.#isOptional) return [];
    const seen = new Set(['', this.secret]);
    return [
      ...this.#secretsOf(this.#node.access()).map(text => ({ text, isForMembers: false })),
      { text: this.#node.settings().entries.get(MEMBER_KEY)?.value ?? '', isForMembers: true },
    ].filter(({ text }) => !seen.has(text) && seen.add(text));
  }

  /** Whether the node admits peers without a `cluster-secret`, and by what. */
  get admits(): 'by password' | 'any node' | undefined {
    if (this.#kind === 'fixed' || this.#lacksSecret(this.#node.access())) return undefined;
    return this.#kind === 'open' ? 'any node' : 'by password';
  }

  /** Whether the secret comes from a password, so that the next start needs one too. */
  get followsPassword(): boolean {
    return this.#kind === 'password';
  }

  /** Why no command may change the users to these; undefined if one may. A bus that lacks a secret cannot lose it. */
  refusalOfUsers(proposed: () => UsersByName): string | undefined {
    if (this.#kind === 'fixed' || !this.#node.needsPeers()) return undefined;
    if (this.#lacksSecret(this.#node.access())) return undefined;
    const users = proposed();
    const defaultUser = users.get(DEFAULT_USER);
    if (defaultUser === undefined || !this.#lacksSecret({ defaultUser, needsPassword: needsPassword(users) }))
      return undefined;
    return this.#kind === 'open'
      ? `any node could still join this cluster without a password: ${SET_CLUSTER_SECRET}`
      : `the default user's password is the cluster secret, and no node could join with it any more: ${SET_CLUSTER_SECRET}`;
  }

  /** Call this at every tick. @returns the reason if the node must exit. */
  check(): string | undefined {
    if (this.#kind === 'password' && this.#lacksMemberKey()) {
      if (this.#isLockedOut())
        return `a command has left the default user no password that nodes could link with: ${SET_CLUSTER_SECRET}`;
      this.#createMemberKey();
    }
    if (!this.#isExposed()) {
      this.#hasStarted ||= this.#node.hasCluster();
      this.#hasLogged = false;
      return undefined;
    }
    const problem = 'a command has made clients need a password, but any node could join without one';
    const needsPeers = this.#node.needsPeers();
    if (needsPeers && !this.#hasStarted) return `${problem}: ${SET_CLUSTER_SECRET}`;
    if (this.#hasLogged) return undefined;
    this.#hasLogged = true;
    if (needsPeers) this.#log.error(`${problem}: ${SET_CLUSTER_SECRET}`, {});
    else this.#log.warn('clients need a password, so no node can join until this one has a cluster-secret', {});
    return undefined;
  }

  #lacksMemberKey(): boolean {
    return this.#node.hasCluster() && !this.#node.settings().entries.has(MEMBER_KEY);
  }

  /** Whether a key that this node created could never reach the other members. */
  #isLockedOut(): boolean {
    const node = this.#node;
    return !this.#isOptional && node.needsPeers() && this.#lacksSecret(node.access());
  }

  /** The nodes of a new cluster may each create one. The last write wins, while their password still links them. */
  #createMemberKey(): void {
    // Any node may read the shared settings while the secret is optional. So the key waits, unless nothing else will
    // link the members afterwards.
    if (this.#isOptional && !this.#lacksSecret(this.#node.access())) return;
    this.#node.settings().set(new Map([[MEMBER_KEY, randomUUID()]]), () => {});
  }

  /** The secrets that admit any node. If the default user provides none, `requirepass` does, until it is revoked. */
  #secretsOf({ defaultUser: user, needsPassword }: ClientAccess): readonly string[] {
    if (this.#kind === 'open') return [];
    const secrets = busSecretsOf(user);
    if (this.#requirepass === '') return secrets;
    const hash = hashOfPassword(this.#requirepass);
    if (user.hashes.includes(hash)) return [...secrets, this.#requirepass];
    const isRevoked = this.#node.configuredDefault().hashes.includes(hash) && needsPassword;
    return isRevoked || secrets.length > 0 ? secrets : [this.#requirepass];
  }

  #lacksSecret(access: ClientAccess): boolean {
    return access.needsPassword && this.#secretsOf(access).length === 0;
  }

  #isExposed(): boolean {
    return this.#kind === 'open' && this.#node.access().needsPassword;
  }
}
