// The names that Redis 8.8 or Valkey 9 knows, and Coterie lacks. A configuration that uses one is not a mistake, so it
// is told apart from a typo. The servers' own names are generated; those of the bundled modules are listed here.

import GENERATED from './absent-names.json' with { type: 'json' };

/** The types of RedisTimeSeries and RedisBloom that are not built in, by the prefix of their commands. */
const MODULE_CATEGORIES = { ts: 'timeseries', cf: 'cuckoo', cms: 'cms', topk: 'topk', tdigest: 'tdigest' };

const SEARCH_COMMANDS =
  `add aliaslist del dictadd dictdel dictdump explain explaincli get mget profile spellcheck sugadd
  sugdel sugget suglen synadd syndump synupdate`
    .split(/\s+/)
    .map(name => `ft.${name}`);

/** Only an experimental build of Redis has it. */
const EXPERIMENTAL = 'sflush';

const COMMANDS: ReadonlySet<string> = new Set([...GENERATED.commands, ...SEARCH_COMMANDS, EXPERIMENTAL]);
const CATEGORIES: ReadonlySet<string> = new Set([...GENERATED.categories, ...Object.values(MODULE_CATEGORIES)]);

/** @param name in lower case. A subcommand is `command|subcommand`. */
export function isAbsentCommand(name: string): boolean {
  return COMMANDS.has(name) || Object.hasOwn(MODULE_CATEGORIES, /^([a-z]+)\.[a-z_]+$/.exec(name)?.[1] ?? '');
}

/** @param name of an ACL category, without its `@`. */
export function isAbsentCategory(name: string): boolean {
  return CATEGORIES.has(name);
}

/** @param letter of `notify-keyspace-events`. */
export function isAbsentEventClass(letter: string): boolean {
  return GENERATED.eventClasses.includes(letter);
}
