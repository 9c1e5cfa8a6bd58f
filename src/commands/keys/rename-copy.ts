import { DEFAULT_DATABASES } from '../../protocol/redis/databases.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { requireMemory, requireString } from '../../types/dataset/require-memory.ts';
import { type DatasetCommand, TWO_KEYS } from '../core/command.ts';
import type { DatabaseAccess } from '../core/context.ts';
import { isKeyword, NO_SUCH_DATABASE, parseDatabase } from '../syntax/arguments.ts';
import { SAME_OBJECT, SYNTAX_ERROR } from '../syntax/errors.ts';

const NO_SUCH_KEY = 'ERR no such key';
const TWO_KEY_DEFAULTS = {
  scope: 'dataset',
  keys: TWO_KEYS,
  laterKeyFlags: ['OW', 'update'],
  group: 'generic',
} as const;

const RENAME: DatasetCommand = {
  ...TWO_KEY_DEFAULTS,
  name: 'rename',
  crdt: true,
  usage: 'key newkey',
  flags: ['write'],
  keyFlags: ['RW', 'access', 'delete'],
  summary: 'Rename a key, overwriting the destination',
  run({ args, keys, reply }) {
    const [, from, to] = args;
    if (keys.find(from!) === undefined) return reply.error(NO_SUCH_KEY);
    if (!from!.equals(to!)) keys.move(from!, to!);
    reply.ok();
  },
};

const RENAMENX: DatasetCommand = {
  ...RENAME,
  name: 'renamenx',
  flags: ['write', 'fast'],
  laterKeyFlags: ['OW', 'insert'],
  summary: 'Rename a key unless the destination exists',
  run({ args, keys, reply }) {
    const [, from, to] = args;
    if (keys.find(from!) === undefined) return reply.error(NO_SUCH_KEY);
    if (keys.find(to!) !== undefined) return reply.integer(0);
    keys.move(from!, to!);
    reply.integer(1);
  },
};

const COPY: DatasetCommand = {
  ...TWO_KEY_DEFAULTS,
  name: 'copy',
  crdt: true,
  event: 'copy_to',
  usage: 'source destination [DB destination-db] [REPLACE]',
  flags: ['write', 'denyoom'],
  keyFlags: ['RO', 'access'],
  databasesIn: args => args.filter((_, i) => i > 3 && isKeyword(args[i - 1]!, 'db')),
  summary: "Copy a key's value and expiry to another key",
  run({ args, keys, databases, reply }) {
    const [from, to] = [args[1]!, args[2]!];
    const { db, replaces } = parseCopyOptions(args.slice(3), databases);
    if (db !== undefined) {
      if (databases === undefined || keys.logVersion < SINCE.databases)
        return reply.error('ERR COPY cannot copy to another database');
      if (!databases.has(db)) return reply.error(NO_SUCH_DATABASE);
    }
    const isLocal = db === undefined || db === databases!.selected;
    if (isLocal && from.equals(to)) return reply.error(SAME_OBJECT);
    const found = keys.find(from);
    if (found === undefined) return reply.integer(0);
    if (found.type === 'string') requireString(keys, found.length);
    else requireMemory(keys, found.length);
    const exists = (): boolean => keys.find(to) !== undefined;
    if (!replaces && (isLocal ? exists() : databases!.in(db, exists))) return reply.integer(0);
    if (isLocal) keys.copy(from, to, () => reply.integer(1));
    else databases!.copy(from, db, to, () => reply.integer(1));
  },
};

/** @throws CommandError */
function parseCopyOptions(
  options: readonly Buffer[],
  databases: DatabaseAccess | undefined,
): { readonly db: number | undefined; readonly replaces: boolean } {
  let db: number | undefined;
  let replaces = false;
  for (let i = 0; i < options.length; i++) {
    if (isKeyword(options[i]!, 'replace')) replaces = true;
    else if (!isKeyword(options[i]!, 'db') || i === options.length - 1) throw new CommandError(SYNTAX_ERROR);
    else {
      const parsed = parseDatabase(options[++i]!);
      if (typeof parsed === 'string') throw new CommandError(parsed);
      if (parsed >= DEFAULT_DATABASES && !databases?.has(parsed)) throw new CommandError(NO_SUCH_DATABASE);
      db = parsed;
    }
  }
  return { db, replaces };
}

export const RENAME_COPY_COMMANDS: readonly DatasetCommand[] = [RENAME, RENAMENX, COPY];
