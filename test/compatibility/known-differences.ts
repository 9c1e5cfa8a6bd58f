import { createCommandTable } from '../../src/commands/all-commands.ts';
import { valueIn } from '../protocol/rdb/value-in.ts';
import type { Exchange } from './comparison.ts';
import type { Difference } from './document.ts';
import { elements, split, textOf } from './replies.ts';
import { CALL, PROTECTED_CALL } from './scripts.ts';

const TABLE = createCommandTable();

export interface KnownDifference extends Difference {
  /** The full names of the commands whose entries in the command reference show the reason. */
  readonly commands?: readonly string[];
  /** Whether the servers have different keys afterwards, so that later replies differ, too. */
  readonly changesKeys?: boolean;
  covers(call: Call): boolean;
}

/** An exchange with its parsed command. */
export interface Call extends Exchange {
  /** The full name of the command, such as `client|info`, also if a script or function has called it. */
  readonly name: string;
  readonly isScripted: boolean;
}

export function callOf({ args, redis, coterie }: Exchange, isScripted = false): Call {
  const isByScript = args[1] === CALL || args[1] === PROTECTED_CALL;
  const isByFunction = /^fcall/i.test(args[0]!) && /^p?call$/i.test(args[1] ?? '');
  if (args.length > 3 && (isByScript || isByFunction)) return callOf({ args: args.slice(3), redis, coterie }, true);
  const [name, subcommand] = args.map(word => word.toLowerCase()) as [string, string?];
  const isContainer = TABLE.lookup(Buffer.from(name, 'latin1'))?.subcommands !== undefined;
  return {
    args,
    redis,
    coterie,
    isScripted,
    name: isContainer && subcommand !== undefined ? `${name}|${subcommand}` : name,
  };
}

/** Whether the call leaves the keys alone, whatever its reply. A read that is refused in `MULTI` aborts the writes. */
export function isLoneRead({ name, redis }: Call): boolean {
  return TABLE.lookup(Buffer.from(name, 'latin1'))?.isPureRead === true && !redis.startsWith('+QUEUED');
}

/**
 * Replies that differ from those of Redis 7.2. `npm run compatibility` writes `docs/using/compatibility.md` from this list.
 */
export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  {
    example: ['MEMORY PURGE'],
    reason: 'Some administrative commands are [not supported](#unsupported-commands).',
    changesKeys: true,
    covers: ({ coterie }) => /^-ERR (?:unknown command|Unknown Redis command|Invalid command specified)/.test(coterie),
  },
  {
    db: 0,
    example: ['MSETNX a 1 b 2'],
    reason:
      'Outside `strong` keyspaces, scripts and atomic commands are [confined to one slot](leaderless.md#scripts-and-transactions).',
    changesKeys: true,
    covers: ({ coterie }) => /CROSSSLOT|non local key/.test(coterie),
  },
  {
    db: 0,
    example: ['WATCH k'],
    reason: 'Lists, streams, functions and `WATCH` need a linearizable (`strong`) keyspace.',
    changesKeys: true,
    covers: ({ coterie }) => coterie.includes(' is linearizable: SELECT 3, or start the nodes with --preset redis'),
  },
  {
    example: ['MOVE a 0'],
    commands: ['move', 'swapdb', 'copy'],
    reason: '`MOVE`, `SWAPDB`, `COPY … DB` and `SELECT` in a script stay within one `strong` keyspace.',
    changesKeys: true,
    covers: ({ redis, coterie }) =>
      /^-ERR (?:COPY cannot copy to another database|DB index is out of range)/.test(coterie) &&
      (!isError(redis) || redis.endsWith(' objects are the same\r\n')),
  },
  {
    example: ['CONFIG SET tls-auth-clients no'],
    commands: ['config|set'],
    reason:
      'Only [some settings](../operating/operations.md#change-a-setting) can change at runtime, some for all nodes.',
    changesKeys: true,
    covers: ({ name }) => name === 'config|set',
  },
  {
    example: ['CONFIG GET disable-thp'],
    reason: 'Coterie has no such setting.',
    covers: ({ name, redis, coterie }) =>
      name === 'config|get' &&
      !isError(coterie) &&
      elements(coterie).every(element => elements(redis).includes(element)),
  },
  {
    example: ['CLUSTER KEYSLOT k'],
    reason: 'Unless `cluster-enabled` is `no`, a node serves both cluster and standalone clients.',
    covers: ({ redis }) => redis.endsWith('ERR This instance has cluster support disabled\r\n'),
  },
  {
    example: ['SCRIPT HELP'],
    reason: '`HELP` lists only the supported subcommands.',
    covers: ({ name, redis, coterie }) => name.endsWith('|help') && !isError(redis) && !isError(coterie),
  },
  {
    example: ['SET k v', 'EXPIREAT k 9007199254741'],
    commands: ['expire', 'expireat', 'pexpire', 'pexpireat'],
    reason: 'Expiry times are limited to the year 287396.',
    changesKeys: true,
    covers: ({ coterie, redis }) =>
      (!isError(redis) || redis.startsWith('-WRONGTYPE')) && coterie.startsWith('-ERR invalid expire time in '),
  },
  {
    example: ['MULTI', 'SELECT 0'],
    commands: ['multi'],
    reason:
      "An atomic transaction stays within one keyspace, and [cannot change the connection's protocol, user or subscriptions](strong.md#transactions).",
    changesKeys: true,
    covers: ({ redis, coterie }) => !isError(redis) && coterie.includes(' cannot run in a transaction'),
  },
  {
    example: [`EVAL "return redis.call('COMMAND', 'GETKEYS', 'GET', 'k')" 0`],
    reason: 'Scripts get only [what is the same on all replicas](strong.md#scripts).',
    changesKeys: true,
    covers: ({ name, coterie, isScripted }) =>
      coterie.startsWith('-ERR This Redis command is not allowed from script') ||
      (isScripted && /^(?:info|object\|idletime)$/.test(name)),
  },
  {
    example: ['SET f 1e25', 'INCRBYFLOAT f 1'],
    commands: ['incrbyfloat', 'hincrbyfloat'],
    reason: 'Sums are exact; Redis rounds to a 64-bit mantissa.',
    changesKeys: true,
    covers: ({ name, args, redis, coterie }) =>
      (/^h?incrbyfloat$/.test(name) || args[1]?.includes("'INCRBYFLOAT'") === true) &&
      isNear(Number(textOf(redis)), Number(textOf(coterie))),
  },
  {
    db: 3,
    example: ['ZADD z 1 b 2 a', 'ZLEXCOUNT z [b [c'],
    reason: 'The result is unspecified in both servers unless all scores are equal.',
    changesKeys: true,
    covers: ({ name, args, redis, coterie }) =>
      name.startsWith('z') && /lex/i.test(args.join(' ')) && !isError(redis) && !isError(coterie),
  },
  {
    db: 3,
    example: [`ZADD z -0 ${'x'.repeat(65)}`, `ZSCORE z ${'x'.repeat(65)}`],
    reason: 'Redis preserves negative zero only in large sorted sets.',
    covers: ({ name, redis, coterie }) => name.startsWith('z') && withoutMinusZero(redis) === withoutMinusZero(coterie),
  },
  {
    example: ['ZINCRBY z 1e23 a'],
    reason: 'Both texts are the same double. Coterie always writes the shortest, and rounds ties to even.',
    covers: ({ redis, coterie }) => withShortestNumbers(redis) === withShortestNumbers(coterie),
  },
  {
    db: 0,
    example: ['ZINCRBY z 1e-20 a', 'ZSCORE z a'],
    commands: ['zincrby'],
    reason: 'Outside strong keyspaces, `ZINCRBY` stores 17 decimal places.',
    changesKeys: true,
    covers: ({ name, redis, coterie }) =>
      name.startsWith('z') && redis.replaceAll('$5\r\n1e-20', '$1\r\n0').replaceAll(',1e-20', ',0') === coterie,
  },
  {
    example: ['RPUSH l a', 'LSET l 4294967296 b'],
    commands: ['lset'],
    reason: 'Redis truncates the index to 32 bits.',
    changesKeys: true,
    covers: ({ name, args, redis }) => name === 'lset' && Math.abs(Number(args[2])) >= 2 ** 31 && !isError(redis),
  },
  {
    example: ['RPUSH l a', 'OBJECT ENCODING l'],
    commands: ['object|encoding', 'dump'],
    reason:
      '`OBJECT ENCODING` and `DUMP` use the encodings of Redis 7.0, whose payloads both versions accept. The payload of a stream lacks the time at which each consumer was last active.',
    covers: () => false,
  },
  {
    db: 3,
    example: ['RPUSH l a b c d e f g h', 'SORT l BY weight_* ALPHA LIMIT 0 3'],
    commands: ['sort', 'sort_ro'],
    reason: 'The sort is stable. In Redis, the order of ties is unspecified.',
    changesKeys: true,
    covers: call => isSortWith('by', call) && elements(call.redis).length === elements(call.coterie).length,
  },
  {
    db: 3,
    example: ['RPUSH l "a\\x00z" "a\\x00b"', 'SORT l ALPHA'],
    commands: ['sort', 'sort_ro'],
    reason:
      '`ALPHA` compares all bytes. Unless it stores the result, Redis uses its locale and stops at the first NUL.',
    changesKeys: true,
    covers: call => isSortWith('alpha', call) && call.redis.includes('\0'),
  },
  {
    db: 3,
    example: ['RPUSH large 1e999', 'RPUSH l 1.5', 'SORT large', 'SORT l'],
    reason: 'After an out-of-range number, Redis often rejects valid ones.',
    changesKeys: true,
    covers: ({ name, redis, coterie }) =>
      /^sort/.test(name) && redis.includes("scores can't be converted") && !isError(coterie),
  },
  {
    example: ['RESTORE k 0 "\\x00\\x01v\\x0c\\x00\\x5a\\x7e\\xfa\\x72\\xe3\\x12\\x14\\x87"'],
    commands: ['restore'],
    reason: '`RESTORE` also accepts payloads from [later versions](import.md#other-tools).',
    changesKeys: true,
    covers: ({ name, redis, coterie }) => name === 'restore' && redis.includes(' DUMP payload ') && !isError(coterie),
  },
  {
    example: [
      'GEOADD g 13.361389 38.115556 Palermo 15.087269 37.502669 Catania',
      'GEOSEARCHSTORE near g FROMMEMBER Palermo BYRADIUS 200 km STOREDIST',
      'ZSCORE near Catania',
    ],
    commands: ['geosearchstore'],
    reason:
      'Coterie has its own sine function, so that all replicas agree. Displayed distances, with four decimals, are equal.',
    changesKeys: true,
    covers: ({ name, redis, coterie }) =>
      name.startsWith('z') && withShorterNumbers(redis) === withShorterNumbers(coterie),
  },
  {
    example: [
      'GEOADD g 1 1 a 1 1 b 1 1 c 1 1 d 1 1 e 1 1 f 1 1 g 1 1 h',
      'GEOSEARCH g FROMLONLAT 1 1 BYRADIUS 1 km COUNT 3',
    ],
    reason: 'In Redis, the order of equidistant members is unspecified.',
    changesKeys: true,
    covers: ({ name, args, redis, coterie }) =>
      /^geo(?:search|radius)/.test(name) &&
      args.some(word => /^count$/i.test(word)) &&
      elements(redis).length === elements(coterie).length,
  },
  {
    example: ['PFADD h a b c', 'PFCOUNT h', 'BITCOUNT h 8 15'],
    commands: ['pfcount'],
    reason: 'Reads never write, so `PFCOUNT` does not cache the cardinality in the value.',
    covers: ({ name, redis }) => name === 'pfcount' && redis.startsWith('-ERR Write commands are not allowed'),
  },
  {
    db: 3,
    example: [
      'XADD s 1-1 f v',
      'XGROUP CREATE s g 0',
      'WATCH s',
      'XREADGROUP GROUP g c STREAMS s >',
      'MULTI',
      'PING',
      'EXEC',
    ],
    commands: ['watch'],
    reason: 'Consumer group state is part of the stream, so `WATCH` detects changes to it.',
    changesKeys: true,
    covers: ({ name, redis, coterie }) => name === 'exec' && !isError(redis) && /^(?:_|\*-1)\r\n$/.test(coterie),
  },
  {
    example: [
      'XADD s 1-1 f v',
      'XGROUP CREATE s g $ ENTRIESREAD 0',
      `EVAL "local group = redis.call('XINFO', 'GROUPS', 's')[1] return {group[11], group[12]}" 0`,
    ],
    commands: ['xinfo|groups'],
    reason:
      'At either end of a stream, `entries-read` and `lag` are derived from the stream, regardless of `ENTRIESREAD`.',
    covers: ({ name, redis, coterie }) =>
      /^xinfo\|(?:groups|stream)$/.test(name) && withoutReadCounters(redis) === withoutReadCounters(coterie),
  },
  {
    example: ['MULTI', 'OBJECT IDLETIME k', 'SET k v', 'EXEC'],
    commands: ['exec'],
    reason: "`INFO`, `PUBLISH` and other commands of the client's node run after a transaction's writes.",
    covers: ({ name, redis, coterie }) => name === 'object|idletime' && !isError(redis) && !isError(coterie),
  },
];

function isSortWith(option: string, { name, args, redis, coterie }: Call): boolean {
  const hasOption = args.some(word => word.toLowerCase() === option);
  return /^sort/.test(name) && hasOption && !isError(redis) && !isError(coterie);
}

/** Commands whose replies are facts about a server, its commands and clients, or random. */
const FACTS =
  /^(?:info|lolwut|time|lastsave|randomkey|role|module\|list|memory\|(?:usage|stats)|slowlog\|(?:get|len)|object\|(?:encoding|refcount)|client\|(?:info|list)|command|command\|(?:count|list|info|docs))$/;
/** Commands whose replies depend on the moment. */
const TIMES = /^(?:p?ttl|p?expiretime)$/;
/** More than any pause of a busy machine between two commands. */
const TOLERANCE_MS = 30_000;
/** Commands whose replies have no order. */
const UNORDERED =
  /^(?:keys|function\|list|pubsub\|(?:shard)?channels|config\|get|h(?:getall|keys|vals)|s(?:members|inter|union|diff))$/;
/** The first byte of the payload of a stream. */
const STREAM_TYPE = 19;
/** Commands that return random elements. */
const RANDOM = /^(?:srandmember|spop|hrandfield|zrandmember)$/;

/** Whether the replies are equal, or differ only as two replies of Redis itself may. */
export function areEquivalent({ name, args, redis, coterie }: Call): boolean {
  if (redis === coterie) return true;
  // The sign of NaN depends on the CPU in Redis, and not in Coterie.
  if (redis.endsWith('nan\r\n') && coterie.endsWith('nan\r\n')) return true;
  // Redis counts a key that has expired until it accesses it.
  if (name === 'memory|usage' && /^(?:\$-1|_)/.test(coterie)) return true;
  // Which of several conflicting libraries Redis names depends on the seed of its hash table.
  if (name === 'function|restore')
    return [redis, coterie].every(reply => /^-ERR Library \w+ already exists/.test(reply));
  if (isError(redis) || isError(coterie) || redis[0] !== coterie[0]) return false;
  if (name === 'dbsize') return Number(textOf(redis)) > Number(textOf(coterie));
  if (TIMES.test(name)) return Math.abs(Number(textOf(redis)) - Number(textOf(coterie))) < TOLERANCE_MS;
  if (/unsubscribe$/.test(name)) return sortedNames(redis) === sortedNames(coterie);
  // The messages of several subscriptions.
  if (/^(?:s?publish|exec)$/.test(name)) return inAnyOrder(redis) === inAnyOrder(coterie);
  if (UNORDERED.test(name)) return sorted(redis) === sorted(coterie);
  if (name === 'dump') {
    const [theirs, ours] = [payloadOf(redis), payloadOf(coterie)];
    // Streams have times in them, and in Redis 7.2 one more for each consumer.
    return ours[0] === STREAM_TYPE
      ? theirs.length >= ours.length && (theirs.length - ours.length) % 8 === 0
      : valueIn(theirs) === valueIn(ours);
  }
  // The libraries are in another order, which also changes the checksum.
  if (name === 'function|dump') return redis.length === coterie.length;
  if (name === 'xpending') return withoutIdleTimes(redis, 2) === withoutIdleTimes(coterie, 2);
  if (name === 'xinfo|consumers') return withoutConsumerTimes(redis) === withoutConsumerTimes(coterie);
  if (name === 'xinfo|stream') return withoutTimes(redis) === withoutTimes(coterie);
  if (RANDOM.test(name)) return elements(redis).length === elements(coterie).length;
  if (/^[hsz]?scan$/.test(name)) return args[name === 'scan' ? 1 : 2] !== '0' || areEquivalentPages(redis, coterie);
  return FACTS.test(name);
}

function payloadOf(reply: string): Buffer {
  return Buffer.from(textOf(reply), 'latin1');
}

/** Whether two first pages have the same keys, if they are also the last ones. */
function areEquivalentPages(redis: string, coterie: string): boolean {
  const [theirCursor, theirKeys] = elements(redis);
  const [ourCursor, ourKeys] = elements(coterie);
  const areLast = theirCursor === '$1\r\n0\r\n' && ourCursor === theirCursor;
  return !areLast || sorted(theirKeys!) === sorted(ourKeys!);
}

/** @param index of the time since an entry was delivered, or a consumer seen, in each element. */
function withoutIdleTimes(reply: string, index: number): string {
  return elements(reply)
    .map(element =>
      element[0] === '*' || element[0] === '%' ? elements(element).toSpliced(index, 1).join('') : element,
    )
    .join('');
}

/** Keeps only whether each consumer was ever active. */
function withoutConsumerTimes(reply: string): string {
  return reply.replaceAll(/(?<=\n(?:idle|inactive)\r\n):\d+/g, '');
}

/** Rewrites doubles of 16 or 17 digits, and those with an exponent, which may be their shorter form. */
export function withShortestNumbers(reply: string): string {
  return reply.replaceAll(
    /(?:\$\d+\r\n|,)(-?[\d.]{17,18}(?:e[+-]\d+)?|-?[\d.]+e[+-]\d+)(?=\r\n)/g,
    (_, number) => `,${Number(number)}`,
  );
}

function withoutReadCounters(reply: string): string {
  return withoutTimes(reply).replaceAll(/(?<=\n(?:entries-read|lag)\r\n)[^\r]*/g, '');
}

/** Without Unix times, and without the number of nodes of a stream that was trimmed. */
function withoutTimes(reply: string): string {
  return reply.replaceAll(/:1\d{12}\r\n|(?<=radix-tree-(?:keys|nodes)\r\n):\d+/g, '');
}

/** Whether two numbers differ no more than by rounding to 64 binary digits. */
function isNear(a: number, b: number): boolean {
  return Math.abs(a - b) <= Math.abs(a) * 1e-15;
}

function withoutMinusZero(reply: string): string {
  return reply.replaceAll('$2\r\n-0\r\n', '$1\r\n0\r\n').replaceAll(',-0\r\n', ',0\r\n');
}

/** With 12 digits of each decimal number that has many. */
function withShorterNumbers(reply: string): string {
  return reply.replaceAll(/(?:\$\d+\r\n)?(\d+\.\d{8,})/g, (_, number) => Number(number).toPrecision(12));
}

function isError(reply: string): boolean {
  return reply.startsWith('-');
}

/** The channels that are left, without the numbers that remain. */
function sortedNames(replies: string): string {
  return split(replies)
    .map(reply => elements(reply).slice(0, 2).join(''))
    .toSorted()
    .join('');
}

function inAnyOrder(replies: string): string {
  return split(replies).toSorted().join('');
}

function sorted(reply: string): string {
  return elements(reply).toSorted().join('');
}
