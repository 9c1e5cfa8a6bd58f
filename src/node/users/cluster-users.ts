import { lineOf, shownLineOf } from '../../commands/acl/acl-file.ts';
import type { CommandTable } from '../../commands/dispatch/command-table.ts';
import { MAX_RULE_BYTES, UserRules } from '../../commands/permissions/user-rules.ts';
import { DEFAULT_USER, type Login, type User, type Users } from '../../commands/permissions/users.ts';
import { toUtf8 } from '../../lib/own-bytes.ts';
import type { AclFile } from '../../lib/ports/acl-file.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Log } from '../../lib/ports/log.ts';
import { sha256Hex } from '../../lib/sha.ts';
import { compareStamps, type SettingEntry } from '../messages/setting-messages.ts';
import type { Overridable } from '../settings/config-edits.ts';
import type { SharedSettings } from '../settings/shared-settings.ts';
import { AclLog } from './acl-log.ts';
import { readUsers, type UsersByName, withDefaultUser, withoutLineBreak } from './configured-users.ts';
import { needsPassword } from './needs-password.ts';
import { DEFAULT_USER_LINE, directivesOfUser, REQUIREPASS, userOfDirective } from './user-directives.ts';

/**
 * Names of shared settings: the prefix for users, and the last `ACL LOAD`, whose value is a hash of the file's users.
 * The latter sorts first, so a node receives it before the empty entries, which would otherwise count as deletions.
 */
const USER = 'user:';
const LOADED = 'aclfile';

/** The limit on the rules of changed users, since every node sends all of them on each new link. */
const MAX_CHANGED_BYTES = 4 << 20;

/** The prefix of a successful `useFile` response. */
const OK_PREFIX = 'OK ';

type Done = (error?: string) => void;

export interface UsersHost {
  readonly self: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly table: CommandTable;
  /** The `password` setting. */
  readonly password: string;
  readonly file: AclFile | undefined;
  readonly settings: Pick<SharedSettings, 'entries' | 'set'>;
  /** The error for clients if users cannot be changed now. */
  refusalOfChanges(): string | undefined;
  /** See `NodePorts.refusalOfUsers`. */
  refusalOfUsers(proposed: () => UsersByName): string | undefined;
  /** See `NodePorts.refusalOfAclSave`. */
  refusalOfSave?(): string | undefined;
  memberCount(): number;
  /** Calls `useFile` on every reachable node. `done` gets the responses, or an error for clients. */
  queryFiles(action: 'check' | 'save', done: (responses: readonly string[] | string) => void): void;
  /**
   * Called when these users' rules have changed, or they were deleted.
   *
   * @param users each with the local monotonic time of the change, which may have been made on another node.
   */
  changed(users: ReadonlyMap<User, number>): void;
}

/**
 * The cluster's ACL users. Each node starts with those from its `aclfile` and `password`. Changes by `ACL SETUSER` and
 * `DELUSER` override them. These are shared settings, so the last change replaces a user as a whole. `ACL LOAD` is a
 * shared setting too: a node that receives it rereads its file and discards all earlier changes.
 */
export class ClusterUsers implements Users, Overridable {
  readonly table: CommandTable;
  readonly log: AclLog;
  readonly #host: UsersHost;
  readonly #users = new Map<string, { readonly name: string; rules: UserRules }>();
  #configured: UsersByName;
  #needsPassword: boolean;

  /** If the file cannot be read, no client can authenticate. */
  constructor(host: UsersHost) {
    this.#host = host;
    this.table = host.table;
    this.log = new AclLog(host.clock);
    this.#configured = this.#readConfigured() ?? new Map([[DEFAULT_USER, UserRules.read('off', host.table)]]);
    for (const [name, rules] of this.#configured) this.#users.set(name, { name, rules });
    this.#needsPassword = needsPassword(this.#configured);
  }

  /** Whether clients need a password for anything. */
  get needsPassword(): boolean {
    return this.#needsPassword;
  }

  /** The default user as the configuration defines it. */
  get configuredDefault(): UserRules {
    return this.#configured.get(DEFAULT_USER)!;
  }

  get default(): User {
    return this.#users.get(DEFAULT_USER)!;
  }

  get(name: string): User | undefined {
    return this.#users.get(name);
  }

  all(): readonly User[] {
    return [...this.#users.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  logIn(name: string, password: Buffer): Login | undefined {
    const forms = name === DEFAULT_USER ? [password, withoutLineBreak(password)] : [password];
    const hashes = password.length > 2 * MAX_RULE_BYTES ? [] : forms.map(sha256Hex);
    const user = this.#users.get(name);
    return user?.rules.admits(hashes) ? { user, hashes, atMs: this.#host.clock.monotonicMs() } : undefined;
  }

  /** Whether a shared setting concerns a user from the file. */
  isConfigured(setting: string): boolean {
    return setting.startsWith(USER) && this.#configured.has(setting.slice(USER.length));
  }

  // Changes

  changeError(changes: ReadonlyMap<string, UserRules | undefined>): string | undefined {
    return this.#host.refusalOfChanges() ?? this.#host.refusalOfUsers(() => this.rulesByName(changes));
  }

  /** The current users, or what they would be after these changes. */
  rulesByName(changes: ReadonlyMap<string, UserRules | undefined> = new Map()): UsersByName {
    const users = new Map(Array.from(this.#users, ([name, { rules }]) => [name, rules]));
    for (const [name, rules] of changes) {
      if (rules === undefined) users.delete(name);
      else users.set(name, rules);
    }
    return users;
  }

  change(users: ReadonlyMap<string, UserRules | undefined>, done: Done): void {
    const values = new Map(Array.from(users, ([name, rules]) => [USER + name, rules?.text ?? '']));
    let bytes = 0;
    for (const [name, { value }] of this.#host.settings.entries) if (!values.has(name)) bytes += value.length;
    const added = [...values.values()].join('').length;
    if (added > 0 && bytes + added > MAX_CHANGED_BYTES)
      return done(`ERR the users that ACL SETUSER has changed have at most ${MAX_CHANGED_BYTES} bytes of rules`);
    const refusal = this.#host.refusalOfUsers(() => this.rulesByName(users));
    if (refusal !== undefined) return done(`ERR ${refusal}`);
    this.#share(values, done);
  }

  #share(values: ReadonlyMap<string, string>, done: Done): void {
    const refusal = this.#host.refusalOfChanges();
    if (refusal !== undefined) return done(refusal);
    this.#host.settings.set(values, unacknowledged => {
      if (unacknowledged.length === 0) done();
      else done(`INDETERMINATE the change is in progress, but ${unacknowledged.join(', ')} did not confirm it in time`);
    });
  }

  /** Applies newly adopted shared settings. */
  adopt(entries: readonly SettingEntry[]): void {
    const load = entries.find(({ name }) => name === LOADED);
    if (load !== undefined) this.#reload(load);
    const stamps = new Map<string, number>();
    if (load !== undefined)
      for (const name of [...this.#users.keys(), ...this.#configured.keys()]) stamps.set(name, load.atMs);
    for (const { name, atMs } of entries) if (name.startsWith(USER)) stamps.set(name.slice(USER.length), atMs);
    const { clock } = this.#host;
    // The wall clock is read first: a stall between the readings must not date a change before its own client's login.
    const offsetMs = -clock.wallMs() + clock.monotonicMs();
    const changed = new Map<User, number>();
    for (const [name, atMs] of stamps) {
      const user = this.#update(name);
      // Timestamps are rounded down to a millisecond.
      if (user !== undefined) changed.set(user, atMs + 1 + offsetMs);
    }
    if (stamps.size > 0) this.#needsPassword = needsPassword(this.rulesByName());
    if (changed.size > 0) this.#host.changed(changed);
  }

  /** @returns the user, if it existed before. */
  #update(name: string): User | undefined {
    const rules = this.#rulesOf(name);
    const user = this.#users.get(name);
    if (rules === undefined) this.#users.delete(name);
    else if (user === undefined) this.#users.set(name, { name, rules });
    // A client that deleted its own user stays connected until it has the reply.
    if (user !== undefined) user.rules = rules ?? UserRules.read('off', this.table);
    return user;
  }

  #rulesOf(name: string): UserRules | undefined {
    const change = this.#changeOf(name);
    if (change === undefined) return this.#configured.get(name);
    return change === '' && name !== DEFAULT_USER ? undefined : UserRules.read(change, this.table);
  }

  #changeOf(name: string): string | undefined {
    const { entries } = this.#host.settings;
    const change = entries.get(USER + name);
    return change !== undefined && compareStamps(change, entries.get(LOADED)) > 0 ? change.value : undefined;
  }

  // The file

  /** `ACL LOAD` applies the edits of an ACL file, so only `password` counts beside one. */
  configuredValues(): ReadonlyMap<string, string> {
    const names = this.#hasAclFile ? [] : [...this.#configured.keys()];
    const values = new Map(
      this.directivesOf(new Map([DEFAULT_USER, ...names].map(name => [name, this.#configured.get(name)]))),
    );
    if (this.#hasAclFile && this.#host.password === '') values.set(REQUIREPASS, '');
    return values as Map<string, string>;
  }

  /** The directives that define these users in a redis.conf, with their values. */
  directivesOf(users: ReadonlyMap<string, UserRules | undefined>): [string, string | undefined][] {
    const all = [...users].flatMap(([name, rules]) => directivesOfUser(name, rules));
    return all.filter(([directive]) => !this.#hasAclFile || directive === REQUIREPASS);
  }

  get #hasAclFile(): boolean {
    return this.#host.file !== undefined && !this.#host.file.isDirectives;
  }

  /** An edit never removes the default user's password: a template or a variable may have dropped it by accident. */
  settingFor(
    directive: string,
    isEdited: (directive: string) => boolean,
  ): Pick<SettingEntry, 'name' | 'value'> | undefined {
    const name = userOfDirective(directive);
    if (name === undefined || this.#changeOf(name) === undefined) return undefined;
    if (this.#hasAclFile && (directive !== REQUIREPASS || this.#host.password === '')) return undefined;
    const configured = this.#configured.get(name);
    if (name !== DEFAULT_USER) return { name: USER + name, value: configured?.text ?? '' };
    const current = this.#rulesOf(name)!;
    const permissions = isEdited(DEFAULT_USER_LINE) && !this.#hasAclFile ? configured! : current;
    const passwords = isEdited(REQUIREPASS) && configured!.needsPassword ? configured! : current;
    const edited = permissions.with(passwords.passwordRules.split(' '));
    if (!(edited instanceof UserRules) || (edited.admits([]) && !current.admits([]))) return undefined;
    return { name: USER + name, value: edited.text };
  }

  /** Tells an operator why the file or the password has no effect. */
  warnOfOverridden(): void {
    const { file, password, log } = this.#host;
    const users = [...this.#configured].filter(([name, { text }]) => (this.#changeOf(name) ?? text) !== text);
    if (users.length === 0 || (file === undefined && password === '')) return;
    const remedy = this.#hasAclFile ? 'ACL LOAD undoes that' : 'CONFIG REWRITE saves them';
    log.warn(`commands have changed these users, which overrides aclfile and password: ${remedy}`, {
      users: users.slice(0, 10).map(([name]) => name),
    });
  }

  #reload(load: SettingEntry): void {
    this.#configured = this.#readConfigured() ?? this.#configured;
    if (this.useFile('check') === load.value) return;
    this.#host.log.warn(
      'the aclfile differs from the last ACL LOAD: give all nodes the same file, and run ACL LOAD again',
    );
  }

  #readConfigured(): UsersByName | undefined {
    const { file, password, log } = this.#host;
    const inFile = file === undefined ? new Map() : readUsers(file, this.table);
    if (typeof inFile !== 'string') return withDefaultUser(inFile, password, this.table);
    log.error('cannot read the aclfile: fix it, and run ACL LOAD', {
      reason: Buffer.from(inFile, 'latin1').toString(),
    });
    return undefined;
  }

  load(done: Done): void {
    this.#useAllFiles('check', done, responses => {
      if (new Set(responses).size > 1)
        return done('ERR the nodes have different users in their aclfile: give all the same file. No change was made');
      // The load overrides these changes, so free their memory.
      const changed = [...this.#host.settings.entries.values()].filter(
        ({ name, value }) => name.startsWith(USER) && value !== '',
      );
      this.#share(new Map([[LOADED, responses[0]!], ...changed.map(({ name }) => [name, ''] as const)]), done);
    });
  }

  save(done: Done): void {
    this.#useAllFiles('save', done, ({ length }) => {
      const count = this.#host.memberCount();
      if (length >= count) return done();
      done(`INDETERMINATE ${length} of ${count} nodes have written their aclfile: run ACL SAVE again when all are up`);
    });
  }

  #useAllFiles(action: 'check' | 'save', failed: Done, succeeded: (responses: readonly string[]) => void): void {
    const refusal = this.#host.refusalOfChanges();
    if (refusal !== undefined) return failed(refusal);
    this.#host.queryFiles(action, responses => {
      if (typeof responses === 'string') return failed(responses);
      const error = responses.find(response => !response.startsWith(OK_PREFIX));
      if (error === undefined) succeeded(responses);
      else failed(`ERR ${error}`);
    });
  }

  useFile(action: 'check' | 'save'): string {
    const { file, self } = this.#host;
    if (file === undefined) return `${self} is not configured to use an ACL file: set aclfile on every node`;
    if (action === 'save') {
      const error = this.#host.refusalOfSave?.() ?? file.write(linesOf(this.all(), lineOf));
      return error === undefined ? OK_PREFIX : toUtf8(`${self} cannot write ${file.path}: ${error}`);
    }
    const users = readUsers(file, this.table);
    if (typeof users === 'string') return `${self} cannot read ${users}. No change was made`;
    const refusal = this.#host.refusalOfUsers(() => users);
    if (refusal !== undefined) return `${refusal}. No change was made`;
    const sorted = [...users.keys()].sort().map(name => ({ name, rules: users.get(name)! }));
    // A node of 0.8.0 must get the same hash.
    return OK_PREFIX + sha256Hex(linesOf(sorted, shownLineOf));
  }
}

function linesOf(users: readonly User[], format: typeof lineOf): Buffer {
  return Buffer.from(users.map(user => `${format(user)}\n`).join(''), 'latin1');
}
