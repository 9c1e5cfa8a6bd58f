import { parseUsage, type UsageArgument } from './argument-syntax.ts';
import {
  COMMAND_FLAGS,
  type CommandFacts,
  type CommandSpec,
  type Description,
  type KeyPositions,
} from './description.ts';
import REDIS_FACTS from './redis-facts.json' with { type: 'json' };
import { type ReplyData, type ReplyFields, SimpleString } from './reply-map.ts';

const MODULE_CATEGORIES = ['json', 'bloom', 'search'] as const;

/** @param target an ACL rule without its `+` or `-`. */
export function isModuleCategory(target: string): boolean {
  return MODULE_CATEGORIES.some(category => target === `@${category}`);
}

/** The order in which Redis lists ACL categories (acl.c, `ACLCommandCategories`). */
export const CATEGORIES = [
  'keyspace',
  'read',
  'write',
  'set',
  'sortedset',
  'list',
  'hash',
  'string',
  'bitmap',
  'hyperloglog',
  'geo',
  'stream',
  'pubsub',
  'admin',
  'fast',
  'slow',
  'blocking',
  'dangerous',
  'connection',
  'transaction',
  'scripting',
  ...MODULE_CATEGORIES,
] as const;

/** The groups whose category has another name. Groups such as `server` have none. */
const CATEGORY_OF_GROUP: Readonly<Record<string, string>> = {
  generic: 'keyspace',
  'sorted-set': 'sortedset',
  transactions: 'transaction',
};

/** What a search command has beside `search`. Its flags imply nothing, because it belongs to a module in Redis. */
const SEARCH_CATEGORIES: Readonly<Record<string, readonly string[]>> = {
  'ft._list': ['admin', 'slow'],
  'ft._replay': ['write', 'slow', 'dangerous'],
  'ft.aggregate': ['read'],
  'ft.config': ['admin'],
  'ft.cursor': ['read'],
  'ft.drop': ['write', 'slow', 'dangerous'],
  'ft.dropindex': ['write', 'slow', 'dangerous'],
  'ft.hybrid': ['read'],
  'ft.search': ['read'],
  'ft.tagvals': ['read', 'slow', 'dangerous'],
};

/** The command's categories in Redis. */
export function categoriesOf(command: CommandSpec): string[] {
  if (command.definition.group !== 'search') return impliedCategoriesOf(command);
  return [...(SEARCH_CATEGORIES[command.fullName.split('|')[0]!] ?? []), 'search'];
}

/** The command's categories, including those implied by its flags (server.c, `setImplicitACLCategories`). */
export function impliedCategoriesOf(command: CommandSpec): string[] {
  const { group, categories = [CATEGORY_OF_GROUP[group] ?? group] } = command.definition;
  const isAdmin = command.has('admin');
  const all = new Set([
    ...categories,
    ...(command.has('readonly') && !categories.includes('scripting') ? ['read'] : []),
    ...(command.has('write') ? ['write'] : []),
    ...(isAdmin ? ['admin', 'dangerous'] : []),
    command.has('fast') ? 'fast' : 'slow',
    ...(command.has('blocking') ? ['blocking'] : []),
  ]);
  return CATEGORIES.filter(category => all.has(category));
}

/** The name in the replies of `COMMAND` and `ACL CAT`. Redis's search module registers its commands in upper case. */
export function listedNameOf({ fullName, definition }: CommandSpec): string {
  return definition.group === 'search' ? fullName.toUpperCase() : fullName;
}

const FACTS_OF_REDIS: Readonly<Record<string, CommandFacts>> = REDIS_FACTS.commands;

/** Redis's metadata for the command, overridden by the command's own. */
export function factsOf({ fullName, definition }: CommandSpec): CommandFacts {
  return { ...FACTS_OF_REDIS[fullName], ...definition };
}

/** A command in the format of `COMMAND` and `COMMAND INFO` (server.c, `addReplyCommandInfo`). */
export function commandInfo(command: CommandSpec, isClusterEndpoint = false): ReplyData {
  const { fullName, arity, keys, subcommands } = command;
  // Redis's tips make a cluster client send commands such as `DBSIZE` to every master.
  const { tips } = (isClusterEndpoint && FACTS_OF_REDIS[fullName]) || factsOf(command);
  return [
    listedNameOf(command),
    arity,
    setOfNames(COMMAND_FLAGS.filter(flag => command.has(flag))),
    keys.first,
    keys.last,
    keys.step,
    setOfNames(categoriesOf(command).map(category => `@${category}`)),
    new Set(tips),
    new Set(keySpecifications(command)),
    subcommands?.all.map(each => commandInfo(each, isClusterEndpoint)) ?? new Set(),
  ];
}

/** A command in the format of `COMMAND DOCS`, without Redis's history. */
export function commandDocs(command: CommandSpec): ReplyFields {
  const { summary, group, usage } = command.definition;
  const { since, complexity } = factsOf(command);
  const subcommands = command.subcommands?.all.map(each => [listedNameOf(each), commandDocs(each)]);
  return {
    summary,
    since,
    group,
    complexity,
    arguments: usage && argumentDocs(parseUsage(usage)),
    subcommands: subcommands && Object.fromEntries(subcommands),
  };
}

/** Arguments in the format of `COMMAND DOCS` (server.c, `addReplyCommandArgList`). */
function argumentDocs(usage: readonly UsageArgument[]): ReplyData {
  let keysBefore = 0;
  return usage.map(({ name, type, token, isOptional, isMultiple, parts }) => {
    const flags = [...(isOptional ? ['optional'] : []), ...(isMultiple ? ['multiple'] : [])];
    return {
      name,
      type,
      display_text: parts === undefined ? name : undefined,
      key_spec_index: type === 'key' ? keysBefore++ : undefined,
      token,
      flags: flags.length > 0 ? setOfNames(flags) : undefined,
      arguments: parts && argumentDocs(parts),
    };
  });
}

/** Redis's key specifications: one for all keys, or one for the first and more for the others. */
function keySpecifications({ keys, definition }: CommandSpec): readonly ReplyFields[] {
  const { keyCountAt, keysAfter, keyFlags = [], keyNotes, laterKeyFlags, unknownKeys, optionalKeys } = definition;
  const specify = (flags: readonly string[], search: ReplyFields, notes?: string): ReplyFields => ({
    notes,
    flags: setOfNames(flags),
    ...search,
  });
  const own = (search: ReplyFields): ReplyFields => specify(keyFlags, search, keyNotes);
  if (optionalKeys !== undefined)
    return [own(inRange(keys)), ...optionalKeys.map(key => specify(key.flags, afterKeyword(key, ONE_KEY)))];
  if (unknownKeys !== undefined)
    return [own(inRange(keys)), ...unknownKeys.map(({ flags, notes }) => specify(flags, ANYWHERE, notes))];
  if (keysAfter !== undefined) return [own(afterKeyword(keysAfter, FIRST_HALF))];
  if (keys.first === 0 && keyCountAt === undefined) return [];
  const counted = keyCountAt === undefined ? undefined : afterCount(keyCountAt, definition.keyCountStep);
  if (laterKeyFlags === undefined) return [own(counted ?? inRange(keys))];
  const later = counted ?? inRange({ ...keys, first: keys.first + keys.step });
  return [own(inRange({ ...keys, last: keys.first })), specify(laterKeyFlags, later, keyNotes)];
}

// The `begin_search` and `find_keys` parts of key specs.

const ANYWHERE = { begin_search: { type: 'unknown', spec: {} }, find_keys: { type: 'unknown', spec: {} } };
const ONE_KEY = { lastkey: 0, keystep: 1, limit: 0 };
const FIRST_HALF = { lastkey: -1, keystep: 1, limit: 2 };

function inRange({ first, last, step }: KeyPositions): ReplyFields {
  const spec = { lastkey: last < 0 ? last : last - first, keystep: step, limit: 0 };
  return { begin_search: { type: 'index', spec: { index: first } }, find_keys: { type: 'range', spec } };
}

function afterCount(index: number, keystep = 1): ReplyFields {
  const spec = { keynumidx: 0, firstkey: 1, keystep };
  return { begin_search: { type: 'index', spec: { index } }, find_keys: { type: 'keynum', spec } };
}

function afterKeyword({ keyword, from }: NonNullable<Description['keysAfter']>, range: ReplyFields): ReplyFields {
  const spec = { keyword, startfrom: from };
  return { begin_search: { type: 'keyword', spec }, find_keys: { type: 'range', spec: range } };
}

export function setOfNames(names: readonly string[]): ReplyData {
  return new Set(names.map(name => new SimpleString(name)));
}
