import type { ReplyWriter } from '../resp/reply-writer.ts';
import { COMMAND_FLAGS, type Command, type CommandFacts, type Description, type KeyPositions } from './command.ts';
import REDIS_FACTS from './redis-facts.json' with { type: 'json' };
import type { RegisteredCommand } from './registered-command.ts';
import { parseUsage, type UsageArgument } from './usage.ts';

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
] as const;

/** The groups whose category has another name. Groups such as `server` have none. */
const CATEGORY_OF_GROUP: Readonly<Record<string, string>> = {
  generic: 'keyspace',
  'sorted-set': 'sortedset',
  transactions: 'transaction',
};

/** The command's categories, including those implied by its flags (server.c, `setImplicitACLCategories`). */
export function categoriesOf(command: RegisteredCommand): string[] {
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

/** The command's own facts, and for the rest those of Redis. */
export function factsOf({ fullName, definition }: RegisteredCommand): CommandFacts {
  const ofRedis: Readonly<Record<string, CommandFacts>> = REDIS_FACTS.commands;
  return { ...ofRedis[fullName], ...definition };
}

/** Writes a command in the format of `COMMAND` and `COMMAND INFO` (server.c, `addReplyCommandInfo`). */
export function writeCommandInfo(reply: ReplyWriter, command: RegisteredCommand): void {
  const { keys, definition } = command;
  const { tips = [] } = factsOf(command);
  reply.array(10);
  reply.bulkString(command.fullName);
  reply.integer(definition.arity);
  writeSetOfNames(
    reply,
    COMMAND_FLAGS.filter(flag => command.has(flag)),
  );
  reply.integer(keys.first);
  reply.integer(keys.last);
  reply.integer(keys.step);
  writeSetOfNames(
    reply,
    categoriesOf(command).map(category => `@${category}`),
  );
  reply.set(tips.length);
  for (const tip of tips) reply.bulkString(tip);
  writeKeySpecifications(reply, command);
  if (command.subcommands === undefined) reply.set(0);
  else {
    reply.array(command.subcommands.all.length);
    for (const subcommand of command.subcommands.all) writeCommandInfo(reply, subcommand);
  }
}

/** Writes a command in the format of `COMMAND DOCS`, without Redis's history. */
export function writeCommandDocs(reply: ReplyWriter, command: RegisteredCommand): void {
  const { summary, group, usage } = command.definition;
  const { since = '', complexity = '' } = factsOf(command);
  const texts = Object.entries({ summary, since, group, complexity });
  reply.map(texts.length + (usage === undefined ? 0 : 1) + (command.subcommands === undefined ? 0 : 1));
  for (const [name, text] of texts) {
    reply.bulkString(name);
    reply.bulkString(text);
  }
  if (usage !== undefined) {
    reply.bulkString('arguments');
    writeArguments(reply, parseUsage(usage));
  }
  if (command.subcommands === undefined) return;
  reply.bulkString('subcommands');
  reply.map(command.subcommands.all.length);
  for (const subcommand of command.subcommands.all) {
    reply.bulkString(subcommand.fullName);
    writeCommandDocs(reply, subcommand);
  }
}

/** Writes arguments in the format of `COMMAND DOCS` (server.c, `addReplyCommandArgList`). */
function writeArguments(reply: ReplyWriter, usage: readonly UsageArgument[]): void {
  reply.array(usage.length);
  let keysBefore = 0;
  for (const { name, type, token, isOptional, isMultiple, parts } of usage) {
    const flags = [...(isOptional ? ['optional'] : []), ...(isMultiple ? ['multiple'] : [])];
    const texts = Object.entries({ name, type, ...(token === undefined ? {} : { token }) });
    reply.map(texts.length + (type === 'key' ? 1 : 0) + (flags.length > 0 ? 1 : 0) + (parts === undefined ? 0 : 1));
    for (const [field, text] of texts) {
      reply.bulkString(field);
      reply.bulkString(text);
    }
    if (type === 'key') {
      reply.bulkString('key_spec_index');
      reply.integer(keysBefore++);
    }
    if (flags.length > 0) {
      reply.bulkString('flags');
      writeSetOfNames(reply, flags);
    }
    if (parts === undefined) continue;
    reply.bulkString('arguments');
    writeArguments(reply, parts);
  }
}

/** How this call uses one of its keys, as Redis's key flags. @param index 0 for the first key. */
export function writeKeyFlags(
  reply: ReplyWriter,
  command: RegisteredCommand,
  call: readonly Buffer[],
  index: number,
): void {
  writeSetOfNames(reply, command.keyFlags(call, index));
}

/** Redis's key specifications: one for all keys, or one for the first and one for the others. */
function writeKeySpecifications(reply: ReplyWriter, { keys, definition }: RegisteredCommand): void {
  const { keyCountAt, keysBehind, keyFlags = [], laterKeyFlags, unknownKeys, optionalKeys } = definition;
  if (optionalKeys !== undefined) {
    reply.set(1 + optionalKeys.length);
    writeKeySpecification(reply, definition, keyFlags, keys);
    for (const key of optionalKeys) writeKeySpecification(reply, {}, key.flags, { ...key, isSingle: true });
    return;
  }
  if (unknownKeys !== undefined) {
    reply.set(1 + unknownKeys.length);
    writeKeySpecification(reply, definition, keyFlags, keys);
    for (const { notes, flags } of unknownKeys) writeKeySpecification(reply, { keyNotes: notes }, flags, 'unknown');
    return;
  }
  if (keysBehind !== undefined) {
    reply.set(1);
    return writeKeySpecification(reply, definition, keyFlags, keysBehind);
  }
  const isRange = keyCountAt === undefined;
  if (keys.first === 0 && isRange) return reply.set(0);
  reply.set(laterKeyFlags === undefined ? 1 : 2);
  const { last, step } = keys;
  if (laterKeyFlags === undefined)
    return writeKeySpecification(reply, definition, keyFlags, isRange ? keys : keyCountAt);
  const first = keys.first + step;
  writeKeySpecification(reply, definition, keyFlags, { ...keys, last: keys.first });
  writeKeySpecification(reply, definition, laterKeyFlags, isRange ? { first, last, step } : keyCountAt);
}

/** @param place the range of the keys, the index of their number, which comes before them, or the word before them. */
function writeKeySpecification(
  reply: ReplyWriter,
  { keyNotes }: Pick<Description, 'keyNotes'>,
  flags: readonly string[],
  place: KeyPositions | number | (NonNullable<Command['keysBehind']> & { readonly isSingle?: true }) | 'unknown',
): void {
  reply.map(keyNotes === undefined ? 3 : 4);
  if (keyNotes !== undefined) {
    reply.bulkString('notes');
    reply.bulkString(keyNotes);
  }
  reply.bulkString('flags');
  writeSetOfNames(reply, flags);
  reply.bulkString('begin_search');
  if (place === 'unknown') {
    writeTyped(reply, place, {});
    reply.bulkString('find_keys');
    return writeTyped(reply, place, {});
  }
  if (typeof place === 'object' && 'word' in place) {
    writeTyped(reply, 'keyword', { keyword: place.word, startfrom: place.from });
    reply.bulkString('find_keys');
    const isSingle = place.isSingle === true;
    return writeTyped(reply, 'range', { lastkey: isSingle ? 0 : -1, keystep: 1, limit: isSingle ? 0 : 2 });
  }
  writeTyped(reply, 'index', { index: typeof place === 'number' ? place : place.first });
  reply.bulkString('find_keys');
  if (typeof place === 'number') return writeTyped(reply, 'keynum', { keynumidx: 0, firstkey: 1, keystep: 1 });
  const lastkey = place.last < 0 ? place.last : place.last - place.first;
  writeTyped(reply, 'range', { lastkey, keystep: place.step, limit: 0 });
}

function writeTyped(reply: ReplyWriter, type: string, specification: Readonly<Record<string, number | string>>): void {
  reply.map(2);
  reply.bulkString('type');
  reply.bulkString(type);
  reply.bulkString('spec');
  const entries = Object.entries(specification);
  reply.map(entries.length);
  for (const [name, value] of entries) {
    reply.bulkString(name);
    if (typeof value === 'number') reply.integer(value);
    else reply.bulkString(value);
  }
}

function writeSetOfNames(reply: ReplyWriter, names: readonly string[]): void {
  reply.set(names.length);
  for (const name of names) reply.simple(name);
}
