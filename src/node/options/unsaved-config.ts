import { type ConfigPorts, settingsOf } from '../../commands/core/redis-tunables.ts';
import type { UserRules } from '../../commands/permissions/user-rules.ts';
import { DEFAULT_USER } from '../../commands/permissions/users.ts';
import type { ClusterUsers } from '../users/cluster-users.ts';
import type { UsersByName } from '../users/configured-users.ts';

/** What differs from the configuration file. */
export interface ConfigChanges {
  readonly settings: ReadonlyMap<string, string>;
  /** By name, in latin1. Undefined for a deleted user. */
  readonly users: ReadonlyMap<string, UserRules | undefined>;
  readonly defaultUser: UserRules;
  /** Whether the default user's passwords are among the changes. */
  readonly hasNewPasswords: boolean;
  /** The value of the last `CONFIG SET requirepass` on this node. It may have been replaced since. */
  readonly password: Buffer | undefined;
}

/** Tracks what differs from the configuration file, for `CONFIG REWRITE`. Create it before anything changes. */
export class UnsavedConfig {
  /** See `ConfigChanges.password`. */
  password: Buffer | undefined;
  readonly #server: ConfigPorts;
  readonly #users: ClusterUsers;
  readonly #write: (changes: ConfigChanges) => string | undefined;
  #savedSettings: ReadonlyMap<string, string>;
  #savedUsers: UsersByName;

  /** @param write returns the reason for a failure. */
  constructor(server: ConfigPorts, users: ClusterUsers, write: (changes: ConfigChanges) => string | undefined) {
    this.#server = server;
    this.#users = users;
    this.#write = write;
    this.#savedSettings = settingsOf(server);
    this.#savedUsers = users.rulesByName();
  }

  /** Implements `SettingsPort.rewriteConfig`. */
  save(): string | undefined {
    const [settings, users, saved] = [settingsOf(this.#server), this.#users.rulesByName(), this.#savedUsers];
    const names = [...new Set([...saved.keys(), ...users.keys()])].sort();
    const defaultUser = users.get(DEFAULT_USER)!;
    const failure = this.#write({
      settings: new Map([...settings].filter(([name, value]) => value !== this.#savedSettings.get(name))),
      users: new Map(
        names.filter(name => users.get(name)?.text !== saved.get(name)?.text).map(name => [name, users.get(name)]),
      ),
      defaultUser,
      hasNewPasswords: defaultUser.passwordRules !== saved.get(DEFAULT_USER)!.passwordRules,
      password: this.password,
    });
    if (failure === undefined) [this.#savedSettings, this.#savedUsers] = [settings, users];
    return failure;
  }
}
