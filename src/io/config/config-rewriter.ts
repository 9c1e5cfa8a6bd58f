import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { TABLE } from '../../commands/execution/command-lookup.ts';
import { isRuleOfRedis } from '../../commands/permissions/redis-rules.ts';
import type { UserRules } from '../../commands/permissions/user-rules.ts';
import { DEFAULT_USER } from '../../commands/permissions/users.ts';
import type { Config, RedisConf } from '../../config/config.ts';
import { decodeRedisConf } from '../../config/config-text.ts';
import { rewriteDirectives } from '../../config/redis/rewrite.ts';
import { redisAccepts } from '../../config/redis/translate.ts';
import { SETTINGS } from '../../config/schema.ts';
import type { ConfigChanges } from '../../node/options/unsaved-config.ts';
import { hashOfPassword, readUsers, withDefaultUser } from '../../node/users/configured-users.ts';
import { DEFAULT_USER_LINE } from '../../node/users/user-directives.ts';
import { type BusGuard, busSecretsOf, SET_CLUSTER_SECRET } from '../bus/bus-guard.ts';
import { replaceFile } from '../replace-file.ts';
import { aclFileOf } from './system-acl-file.ts';

const LISTS = ['save', 'shutdown-on-sigterm', 'shutdown-on-sigint', 'client-output-buffer-limit'];

type Directives = Map<string, string[][]>;

type BusState = Pick<BusGuard, 'admits' | 'followsPassword'>;

/** A directive that may have a password, its hash or a key. */
const SECRET_LINE = /^[ \t]*(user|[a-z-]*(pass|password|auth|secret))[ \t]/im;

const NO_BUS_SECRET = `the next start would have no password for other nodes to join with: ${SET_CLUSTER_SECRET}`;

/**
 * Implements `NodePorts.rewriteConfig`. The file is small, so I/O is synchronous, as in Redis.
 *
 * The next start must find exactly the current passwords. `ConfigEdits` would take any difference for an edit.
 */
export class ConfigRewriter {
  readonly #bus: BusState;
  /** The `requirepass` that the next start will find. */
  #requirepass: string;
  #hasDefaultLine: boolean;

  constructor({ redisConf }: Config, bus: BusState) {
    this.#bus = bus;
    this.#requirepass = redisConf?.requirepass ?? '';
    this.#hasDefaultLine = /^user default( |$)/m.test(redisConf?.users ?? '');
  }

  /** Writes all of the changes or none. @returns the reason for a failure. */
  rewrite(config: Config, changes: ConfigChanges, hasPeers: boolean): string | undefined {
    const { redisConf } = config;
    if (redisConf?.file === undefined) return 'The server is running without a config file';
    const directives: Directives = new Map();
    const password = this.#passwordFor(config, changes);
    const problem =
      addSettings(directives, config, changes.settings) ??
      this.#addUsers(directives, config, redisConf, changes, password) ??
      (this.#losesBusSecret(config, password, changes.defaultUser)
        ? closeBus(directives, config, hasPeers)
        : this.#keepBusOpen(directives, config, hasPeers)) ??
      this.#write(redisConf.file, directives);
    return problem && `Rewriting config file: ${problem}`;
  }

  /** Why `ACL SAVE` must not write this default user to the `aclfile`; undefined if it may. */
  refusalOfAclSave(config: Config, defaultUser: UserRules, hasPeers: boolean): string | undefined {
    const needsBus = hasPeers || config.join.length > 0;
    return needsBus && this.#losesBusSecret(config, this.#requirepass, defaultUser) ? NO_BUS_SECRET : undefined;
  }

  #addUsers(
    directives: Directives,
    config: Config,
    { passwordVariable, hasPasswordOption, elsewhere }: RedisConf,
    { users, defaultUser, hasNewPasswords }: ConfigChanges,
    password: string,
  ): string | undefined {
    if (password !== this.#requirepass) directives.set('requirepass', password === '' ? [] : [[password]]);
    // A `user default` line overrides a `requirepass` that the file can neither replace nor remove.
    const mayBeOverridden = hasNewPasswords && (hasPasswordOption || (password === '' && elsewhere.has('requirepass')));
    const needsDefaultLine =
      config.aclfile === undefined &&
      (this.#hasDefaultLine || mayBeOverridden || defaultUser.text !== defaultUserWith(password).text);
    const usesVariable = passwordVariable !== '' && (password === '' || needsDefaultLine);
    if (usesVariable && !hasOnlyPassword(defaultUser, passwordVariable))
      return 'COTERIE_PASSWORD or the YAML file would override the password: move it to requirepass in this file';
    if (config.aclfile !== undefined && mayBeOverridden)
      return 'a requirepass outside of this file would override the password: move it here';
    if (config.aclfile !== undefined && hasNewPasswords && password === '' && !isInAclFile(config, defaultUser))
      return "the aclfile lacks the default user's password: first run ACL SAVE, or CONFIG SET requirepass on this node";
    // As in Redis, ACL SAVE writes the users of an ACL file.
    if (config.aclfile !== undefined) return undefined;
    for (const [name, rules] of users) {
      const text = Buffer.from(`${name} ${rules?.text}`, 'latin1');
      const [shown = '', ...words] = text.toString().split(' ');
      const key = `user ${shown}`;
      if (key === DEFAULT_USER_LINE && !needsDefaultLine) continue;
      if (!isUtf8(text)) return `the name or a pattern of the user ${shown} is not UTF-8`;
      // Neither Redis nor Coterie starts if a user is defined twice.
      if (elsewhere.has(key)) return `the user ${shown} is defined outside of this file: move it here`;
      directives.set(key, rules === undefined ? [] : userLines(shown, words, rules));
    }
    return undefined;
  }

  /** Only hashes are shared, so a node knows a new password only if a client has set it there. Empty for none. */
  #passwordFor({ aclfile }: Config, { defaultUser, password, hasNewPasswords }: ConfigChanges): string {
    const given = password !== undefined && isUtf8(password) ? password.toString() : '';
    const valid = [given, this.#requirepass].find(each => defaultUser.hashes.includes(hashOfPassword(each)));
    // `requirepass` replaces all passwords in an ACL file.
    if (aclfile !== undefined && hasNewPasswords) return valid && hasOnlyPassword(defaultUser, valid) ? valid : '';
    // Beside a `user default` line, `requirepass` can still be the cluster secret.
    return valid ?? (hasNewPasswords && defaultUser.needsPassword ? '' : this.#requirepass);
  }

  /** Whether the bus has a password now, and would have none after a start with this `requirepass` and user. */
  #losesBusSecret({ redisConf }: Config, requirepass: string, defaultUser: UserRules): boolean {
    const hasPassword = requirepass !== '' || Boolean(redisConf?.passwordVariable);
    return this.#bus.followsPassword && !hasPassword && busSecretsOf(defaultUser).length === 0;
  }

  /** Without `join`, users or protected mode in the file would close a bus that other nodes use, or may use. */
  #keepBusOpen(directives: Directives, { join }: Config, hasPeers: boolean): undefined {
    const hasUsers = [...directives.keys()].some(key => key.startsWith('user '));
    const { admits } = this.#bus;
    const isInUse = hasPeers ? admits !== undefined : admits === 'by password';
    if (join.length === 0 && isInUse && (hasUsers || (hasPeers && directives.has('protected-mode'))))
      directives.set('accept-nodes', [['yes']]);
  }

  #write(file: string, directives: Directives): string | undefined {
    try {
      const bytes = readFileSync(file);
      const text = isUtf16(bytes) ? decodeRedisConf(bytes) : undefined;
      const before = (typeof text === 'string' ? Buffer.from(text) : bytes)
        .toString('latin1')
        .replace(/^\xef\xbb\xbf/, '');
      const after = rewriteDirectives(before, directives, isForRedis);
      replaceFile(file, Buffer.from(after, 'latin1'), SECRET_LINE.test(after));
    } catch (error) {
      return `${file} cannot be replaced (${(error as NodeJS.ErrnoException).code})`;
    }
    if (directives.has('requirepass')) this.#requirepass = directives.get('requirepass')![0]?.[0] ?? '';
    this.#hasDefaultLine ||= directives.has(DEFAULT_USER_LINE);
    return undefined;
  }
}

/** A node that accepts others does not start without a secret. @returns the reason if it must accept them. */
function closeBus(directives: Directives, { join, redisConf }: Config, hasPeers: boolean): string | undefined {
  if (hasPeers || join.length > 0 || redisConf!.elsewhere.has('accept-nodes')) return NO_BUS_SECRET;
  directives.set('accept-nodes', []);
  return undefined;
}

function addSettings(directives: Directives, config: Config, changed: ReadonlyMap<string, string>): string | undefined {
  const dataDir = config['data-dir'];
  for (const [name, value] of changed) {
    if (/^db\d+\./.test(name)) {
      if (dataDir === undefined) return `${name} is no directive, and there is no data-dir`;
    } else if (SETTINGS.get(name)?.redis?.names?.some(each => changed.has(each))) directives.set(name, []);
    else directives.set(name, [LISTS.includes(name) ? value.split(' ') : [value]]);
  }
  // Redis has no name for this level.
  if (changed.has('log-level') && config['log-level'] === 'error')
    directives.set('loglevel', []).set('log-level', [['error']]);
  // The default of data-dir depends on these, and the data has not moved.
  if (dataDir !== undefined && (changed.has('dir') || changed.has('dbfilename')))
    directives.set('data-dir', [[dataDir]]);
  return undefined;
}

/** If Redis saw no line for the default user, it would admit everyone. So it gets one with only the passwords. */
function userLines(name: string, words: readonly string[], { flags, hashes }: UserRules): string[][] {
  const line = [name, ...words];
  if (name !== DEFAULT_USER || isForRedis('user', line)) return [line];
  return [[name, ...flags, ...hashes.map(hash => `#${hash}`)], line];
}

function isForRedis(name: string, args: readonly string[]): boolean {
  return name === 'user' ? args.slice(1).every(rule => isRuleOfRedis(rule, TABLE)) : redisAccepts(name, args);
}

/** The default user of a configuration that has only this `requirepass`. */
function defaultUserWith(password: string): UserRules {
  return withDefaultUser(new Map(), password, TABLE).get(DEFAULT_USER)!;
}

function hasOnlyPassword(user: UserRules, password: string): boolean {
  return user.passwordRules === defaultUserWith(password).passwordRules;
}

/** Whether the `aclfile` gives the default user its current passwords. */
function isInAclFile(config: Config, { passwordRules }: UserRules): boolean {
  const inFile = readUsers(aclFileOf(config)!, TABLE);
  return (
    typeof inFile !== 'string' && (inFile.get(DEFAULT_USER) ?? defaultUserWith('')).passwordRules === passwordRules
  );
}

function isUtf16(bytes: Buffer): boolean {
  return ['fffe', 'feff'].includes(bytes.toString('hex', 0, 2));
}
