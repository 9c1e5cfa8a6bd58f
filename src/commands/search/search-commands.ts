import { SINCE } from '../../protocol/redis/log-version.ts';
import type { IndexCommand } from '../core/command.ts';

/**
 * No script may call these: a replica's index may be incomplete, and its approximate results differ from another's.
 * `src/search` has their implementation.
 */
const READ = {
  scope: 'indexes',
  flags: ['readonly', 'noscript'],
  group: 'search',
  since: '8.0.0',
  complexity: 'O(1)',
  logVersion: SINCE.modules,
  run: ({ args, indexes }) => indexes.run(args, false),
} as const satisfies Partial<IndexCommand>;

const WRITE = {
  ...READ,
  flags: ['write', 'noscript'],
  run: ({ args, indexes }) => indexes.run(args, true),
} as const satisfies Partial<IndexCommand>;
const BUILD = {
  ...WRITE,
  flags: ['write', 'denyoom', 'noscript'],
  complexity: 'O(N) in the background, where N is the number of keys',
} as const;
const QUERY = {
  ...READ,
  complexity: 'O(N) where N is the number of matches of the most selective clause',
} as const;

const QUERY_OPTIONS =
  '[VERBATIM] [SCORER scorer] [TIMEOUT milliseconds] [PARAMS (count (name value)...)] [DIALECT dialect]';

export const SEARCH_COMMANDS: readonly IndexCommand[] = [
  {
    ...BUILD,
    name: 'ft.create',
    usage:
      'name [ON (HASH|JSON)] [PREFIX (count prefix...)] [FILTER expression] [LANGUAGE language] [STOPWORDS (count [word...])] SCHEMA (field [AS alias] (TEXT|TAG|NUMERIC|GEO|VECTOR) [option...])...',
    summary: 'Create an index of hashes or JSON documents',
  },
  {
    ...BUILD,
    name: 'ft.alter',
    usage: 'name SCHEMA ADD (field type [option...])...',
    summary: 'Add fields to an index',
  },
  {
    ...WRITE,
    name: 'ft.dropindex',
    usage: 'name [DD]',
    categories: ['search', 'dangerous'],
    complexity: 'O(1), or with DD O(N) where N is the number of keys',
    summary: 'Delete an index, and with DD its documents',
  },
  {
    ...WRITE,
    name: 'ft.drop',
    usage: 'name [KEEPDOCS]',
    categories: ['search', 'dangerous'],
    complexity: 'O(N) where N is the number of keys, or with KEEPDOCS O(1)',
    logVersion: SINCE.search88,
    summary: 'Delete an index, and without KEEPDOCS its documents',
  },
  { ...WRITE, name: 'ft.aliasadd', usage: 'alias name', summary: 'Give an index another name' },
  { ...WRITE, name: 'ft.aliasupdate', usage: 'alias name', summary: 'Point an alias at an index' },
  { ...WRITE, name: 'ft.aliasdel', usage: 'alias', summary: 'Delete an alias' },
  {
    ...BUILD,
    name: 'ft._replay',
    // A load defines its indexes when its keys may have filled the memory, and drops them before it starts again.
    flags: WRITE.flags,
    usage: 'command name [argument...]',
    categories: ['search', 'dangerous'],
    summary: 'For imports: change an index or alias idempotently, and return OK or the reason for a refusal',
  },
  { ...READ, name: 'ft._list', summary: 'List the indexes of the database' },
  {
    ...READ,
    name: 'ft.info',
    usage: 'name',
    summary: 'Return the definition, size and progress of an index',
  },
  {
    ...READ,
    name: 'ft.tagvals',
    usage: 'name field',
    complexity: 'O(N) where N is the number of tags',
    summary: 'List the distinct tags of a field',
  },
  {
    ...QUERY,
    name: 'ft.search',
    usage: `name query [NOCONTENT] [WITHSCORES] [WITHPAYLOADS] [WITHSORTKEYS] [RETURN (count (field [AS alias])...)] [LOAD (count field...)] [SUMMARIZE [FIELDS (count field...)] [FRAGS count] [LEN count] [SEPARATOR text]] [HIGHLIGHT [FIELDS (count field...)] [TAGS (open close)]] [SORTBY field [ASC|DESC]] [LIMIT (offset count)] [INKEYS (count id...)] [INFIELDS (count field...)] [SLOP slop] [INORDER] [LANGUAGE language] ${QUERY_OPTIONS}`,
    summary: 'Return the documents that match a query',
  },
  {
    ...QUERY,
    name: 'ft.aggregate',
    usage: `name query [WITHCOUNT|WITHOUTCOUNT] [ADDSCORES] [WITHSORTKEYS] [LOAD (count field...)] [GROUPBY (count property...) [REDUCE (function count [argument...] [AS alias])]...] [APPLY expression AS alias] [FILTER expression] [SORTBY (count (property [ASC|DESC])...) [MAX count]] [LIMIT (offset count)] [WITHCURSOR [COUNT count] [MAXIDLE milliseconds]] ${QUERY_OPTIONS}`,
    summary: 'Group, sort and transform the documents that match a query',
  },
  {
    ...QUERY,
    name: 'ft.hybrid',
    usage:
      'name SEARCH query [SCORER scorer] [YIELD_SCORE_AS alias] VSIM (field vector) [(KNN|RANGE) count (option value)...] [FILTER query] [YIELD_SCORE_AS alias] [COMBINE ((RRF|LINEAR) count (option value)...)] [LOAD (count field...)] [GROUPBY (count property...) [REDUCE (function count [argument...] [AS alias])]...] [APPLY expression AS alias] [FILTER expression] [SORTBY (count (property [ASC|DESC])...)] [NOSORT] [LIMIT (offset count)] [TIMEOUT milliseconds] PARAMS (count (name value)...)',
    arity: -3,
    since: '8.4.0',
    logVersion: SINCE.search88,
    summary: 'Combine the best matches of a text query and of a vector query',
  },
  {
    ...READ,
    name: 'ft.cursor',
    usage: '(READ|DEL|GC) name cursor [COUNT count]',
    // Only the node that has opened a cursor knows it.
    tips: ['request_policy:special'],
    summary: 'Continue or end an aggregation, or end all that have timed out',
  },
];
