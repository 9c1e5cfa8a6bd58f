import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { isRuleOfRedis } from '../commands/acl/redis-rules.ts';
import type { UserRules } from '../commands/acl/user-rules.ts';
import { DEFAULT_USER } from '../commands/acl/users.ts';
import type { Config, RedisConf } from '../config/config.ts';
import { decodeRedisConf } from '../config/config-text.ts';
import { redisAccepts } from '../config/redis/redis-accepts.ts';
import { rewriteDirectives } from '../config/redis/rewrite.ts';
import { TABLE } from '../data/command-lookup.ts';
import type { ConfigChanges } from '../node/settings/unsaved-config.ts';
import { hashOfPassword, readUsers, withDefaultUser } from '../node/users/configured-users.ts';
import { DEFAULT_USER_LINE } from '../node/users/user-directives.ts';
import type { BusGuard } from './bus-guard.ts';
import { replaceFile } from './replace-file.ts';
import { aclFileOf } from './system-acl-file.ts';

/** Settings that change together with a directive of Redis, which is written in their place. */
const WRITTEN_AS: ReadonlyMap<string, string> = new Map([
  ['log-level', 'loglevel'],
  ['query-buffer-limit', 'client-query-buffer-limit'],
  ['output-buffer-limit', 'client-output-buffer-limit'],
]);
const LISTS = ['save', 'shutdown-on-sigterm', 'shutdown-on-sigint', 'client-output-buffer-limit'];

type Directives = Map<string, string[][]>;

/** Implements `NodePorts.rewriteConfig`. The file is small, so I/O is synchronous, as in Redis. */
export class ConfigRewriter {
  readonly #bus: Pick<BusGuard, 'admits' | 'needsRequirepass'>;
  /** The `requirepass` that the next start will find. */
  #requirepass: string;
  #hasDefaultLine: boolean;

  constructor({ redisConf }: Config, bus: Pick<BusGuard, 'admits' | 'needsRequirepass'>) {
    this.#bus = bus;
    this.#requirepass = redisConf?.requirepass ?? '';
    this.#hasDefaultLine = /^user default( |$)/m.test(redisConf?.users ?? '');
  }

  /** Writes all of the changes or none. @returns the reason for a failure. */
  rewrite(config: Config, changes: ConfigChanges, hasPeers: boolean): string | undefined {
    const { redisConf } = config;
    if (redisConf?.file === undefined) return 'The server is running without a config file';
    const directives: Directives = new Map();
    const problem =
      addSettings(directives, config, changes.settings) ??
      this.#addUsers(directives, config, redisConf, changes) ??
      this.#write(redisConf.file, this.#withOpenBus(directives, config, hasPeers));
    return problem && `Rewriting config file: ${problem}`;
  }

  #addUsers(directives: Directives, config: Config, redisConf: RedisConf, changes: ConfigChanges): string | undefined {
    const { users, defaultUser } = changes;
    const password = this.#passwordFor(changes);
    if (password !== this.#requirepass) {
      if (this.#bus.needsRequirepass)
        return 'nodes before 0.6.0 need the former requirepass as their cluster secret: upgrade and start all nodes first';
      directives.set('requirepass', password === '' ? [] : [[password]]);
    }
    const needsDefaultLine =
      config.aclfile === undefined &&
      (this.#hasDefaultLine ||
        defaultUser.text !== withDefaultUser(new Map(), password, TABLE).get(DEFAULT_USER)!.text);
    if (changes.hasNewPasswords && defaultUser.needsPassword) {
      if (redisConf.hasPasswordVariable && (password === '' || needsDefaultLine))
        return 'COTERIE_PASSWORD or the YAML file would override the password: move it to requirepass in this file';
      if (config.aclfile !== undefined && password === '' && redisConf.elsewhere.has('requirepass'))
        return 'a requirepass outside of this file would override the aclfile: move it here';
      if (config.aclfile !== undefined && !isPasswordSaved(config, password, defaultUser))
        return "the aclfile lacks the default user's password: first run ACL SAVE, or CONFIG SET requirepass on this node";
    }
    // As in Redis, ACL SAVE writes the users of an ACL file.
    if (config.aclfile !== undefined) return undefined;
    for (const [name, rules] of users) {
      const text = Buffer.from(`${name} ${rules?.text}`, 'latin1');
      const [shown = '', ...words] = text.toString().split(' ');
      const key = `user ${shown}`;
      if (key === DEFAULT_USER_LINE && !needsDefaultLine) continue;
      if (!isUtf8(text)) return `the name or a pattern of the user ${shown} is not UTF-8`;
      // Neither Redis nor Coterie starts if a user is defined twice.
      if (redisConf.elsewhere.has(key)) return `the user ${shown} is defined outside of this file: move it here`;
      directives.set(key, rules === undefined ? [] : userLines(shown, words, rules));
    }
    return undefined;
  }

  /** Only hashes are shared, so a node knows a new password only if a client has set it there. Empty for none. */
  #passwordFor({ defaultUser, password, hasNewPasswords }: ConfigChanges): string {
    const given = password !== undefined && isUtf8(password) ? password.toString() : '';
    const valid = [given, this.#requirepass].find(each => defaultUser.hashes.includes(hashOfPassword(each)));
    // Beside a `user default` line, `requirepass` can still be the cluster secret.
    return valid ?? (hasNewPasswords && defaultUser.needsPassword ? '' : this.#requirepass);
  }

  /** Without `join`, users or protected mode in the file would close a bus that other nodes use, or may use. */
  #withOpenBus(directives: Directives, { join }: Config, hasPeers: boolean): Directives {
    const hasUsers = [...directives.keys()].some(key => key.startsWith('user '));
    const { admits } = this.#bus;
    const isInUse = hasPeers ? admits !== undefined : admits === 'by password';
    if (join.length === 0 && isInUse && (hasUsers || (hasPeers && directives.has('protected-mode'))))
      directives.set('accept-nodes', [['yes']]);
    return directives;
  }

  #write(file: string, directives: Directives): string | undefined {
    try {
      const bytes = readFileSync(file);
      const text = isUtf16(bytes) ? decodeRedisConf(bytes) : undefined;
      const before = (typeof text === 'string' ? Buffer.from(text) : bytes)
        .toString('latin1')
        .replace(/^\xef\xbb\xbf/, '');
      replaceFile(file, Buffer.from(rewriteDirectives(before, directives, isForRedis), 'latin1'));
    } catch (error) {
      return `${file} cannot be replaced (${(error as NodeJS.ErrnoException).code})`;
    }
    if (directives.has('requirepass')) this.#requirepass = directives.get('requirepass')![0]?.[0] ?? '';
    this.#hasDefaultLine ||= directives.has(DEFAULT_USER_LINE);
    return undefined;
  }
}

function addSettings(directives: Directives, config: Config, changed: ReadonlyMap<string, string>): string | undefined {
  const dataDir = config['data-dir'];
  for (const [name, value] of changed) {
    if (/^db\d+\./.test(name)) {
      if (dataDir === undefined) return `${name} is no directive, and there is no data-dir`;
    } else if (changed.has(WRITTEN_AS.get(name) ?? '')) directives.set(name, []);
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

/** Whether the next start gives the default user its current passwords, from `requirepass` or else the `aclfile`. */
function isPasswordSaved(config: Config, password: string, { hashes }: UserRules): boolean {
  if (password !== '') return true;
  const inFile = readUsers(aclFileOf(config)!, TABLE);
  const saved = typeof inFile === 'string' ? undefined : inFile.get(DEFAULT_USER);
  return saved?.needsPassword === true && saved.hashes.join() === hashes.join();
}

function isUtf16(bytes: Buffer): boolean {
  return ['fffe', 'feff'].includes(bytes.toString('hex', 0, 2));
}
