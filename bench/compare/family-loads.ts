/** Loads for each family of commands, on small and on large values. None makes the data grow without bound. */
import { type CommandSet, commandLoad, type PairedLoad } from '../harness/paired.ts';
import type { Commands } from '../harness/pipeline-clients.ts';
import { onEach } from './command-sets.ts';

const SMALL_KEYS = 8_000;
const SMALL_ELEMENTS = 10;
const LARGE_ELEMENTS = 10_000;
const ELEMENTS_PER_FILL = 100;
const LONG_STRING = Array.from({ length: 20_000 }, (_, i) => (7 * i).toString(36).padStart(5, '0')).join('');

/** A command in which `K` stands for one of many small keys, and `#` for its number. */
type Line = string;
/** The command that adds these elements to a key. */
type Add = (key: string, elements: readonly number[]) => readonly string[];

const range = (from: number, count: number): readonly number[] => Array.from({ length: count }, (_, i) => from + i);
const add =
  (name: string, wordsOf: (element: number) => readonly (string | number)[]): Add =>
  (key, elements) => [name, key, ...elements.flatMap(wordsOf).map(String)];

const ADD = {
  string: key => ['SET', key, '1234567'],
  hash: add('HSET', n => [`e${n}`, n]),
  list: add('RPUSH', n => [(n * 7_919) % LARGE_ELEMENTS]),
  set: add('SADD', n => [`e${n}`]),
  zset: add('ZADD', n => [((n * 7_919) % LARGE_ELEMENTS) / 4, `e${n}`]),
  geo: add('GEOADD', n => [13 + (n % 100) / 100, 52 + Math.floor(n / 100) / 100, `e${n}`]),
  hyperloglog: add('PFADD', n => [`e${n}`]),
} as const satisfies Record<string, Add>;

/** Each pipeline runs the lines in turn, on the same key and number. */
function commandsOf(lines: readonly Line[], count: number): Commands {
  const wordOf = (word: string, n: number): string =>
    word === 'LONG' ? LONG_STRING : word.replace(/^K(?=\d|$)/, `key:${n}:`).replace('#', String(n));
  const { at } = onEach(count, n => [String(n)]);
  return {
    count: count * lines.length,
    at: i => lines[i % lines.length]!.split(' ').map(word => wordOf(word, Number(at(Math.floor(i / lines.length))))),
  };
}

function small(fill: Add | Line, ...lines: Line[]): PairedLoad {
  const filling =
    typeof fill === 'string'
      ? commandsOf([fill], SMALL_KEYS)
      : onEach(SMALL_KEYS, n => fill(`key:${n}:`, range(0, SMALL_ELEMENTS)));
  const set = { fill: filling, commands: commandsOf(lines, SMALL_KEYS) };
  return { ...commandLoad(set, { pipeline: 16, connections: 10 }), minOperations: 200_000 };
}

/** On the keys `a` and `b`. Collections share half of their elements. */
function large(fill: Add | Commands, line: Line): PairedLoad {
  const fills = LARGE_ELEMENTS / ELEMENTS_PER_FILL;
  const fillOf = (addTo: Add, i: number): readonly string[] =>
    addTo(i < fills ? 'a' : 'b', range(ELEMENTS_PER_FILL * (i < fills ? i : i - fills / 2), ELEMENTS_PER_FILL));
  const set: CommandSet = {
    fill: typeof fill === 'function' ? { count: 2 * fills, at: i => fillOf(fill, i) } : fill,
    commands: commandsOf([line], 100),
  };
  return { ...commandLoad(set, { connections: 10 }), operationsPerTurn: 20 };
}

const LONG_STRINGS = commandsOf(['SET a LONG', 'SET b LONG'], 1);
/** These commands are so short that a few seconds would measure mostly V8's compilers. */
const onLongStrings = (line: Line): PairedLoad => ({ ...large(LONG_STRINGS, line), minOperations: 10_000 });
const LONG_STREAM = commandsOf(['XADD a * field # other value'], LARGE_ELEMENTS);
const TEN_KEYS = range(0, 10).map(i => `K${i}`);
const MSET = `MSET ${TEN_KEYS.map(key => `${key} 1234567`).join(' ')}`;

/** By family and title. */
export const FAMILY_LOADS = {
  strings: {
    'SET with EX': small(ADD.string, 'SET K 1234567 EX 1000'),
    INCRBYFLOAT: small(ADD.string, 'INCRBYFLOAT K 0.25'),
    'MSET of 10': small(MSET, MSET),
    'MGET of 10': small(MSET, `MGET ${TEN_KEYS.join(' ')}`),
    'SET of 100 kB': onLongStrings('SET a LONG'),
    'GET of 100 kB': onLongStrings('GET a'),
    'SETRANGE in 100 kB': onLongStrings('SETRANGE a # text'),
  },
  bitmaps: {
    SETBIT: small(ADD.string, 'SETBIT K 9 1', 'SETBIT K 9 0'),
    BITFIELD: small(ADD.string, 'BITFIELD K INCRBY u8 8 1'),
    'BITCOUNT of 100 kB': onLongStrings('BITCOUNT a'),
    'BITOP of 100 kB': onLongStrings('BITOP XOR c a b'),
  },
  keys: {
    EXPIRE: small(ADD.string, 'EXPIRE K 1000'),
    'SET and DEL': small(ADD.string, 'DEL K', 'SET K 1234567'),
    'SCAN of 1,000': large(commandsOf(['SET K 1234567'], SMALL_KEYS), 'SCAN 0 COUNT 1000'),
    'COPY of a hash of 10,000': large(ADD.hash, 'COPY a c REPLACE'),
    'DUMP of a hash of 10,000': large(ADD.hash, 'DUMP a'),
    'SORT of 10,000': large(ADD.list, 'SORT_RO a LIMIT 0 10'),
  },
  hashes: {
    HINCRBY: small(ADD.hash, 'HINCRBY K e5 1'),
    'HGETALL of 10': small(ADD.hash, 'HGETALL K'),
    'HGETALL of 10,000': large(ADD.hash, 'HGETALL a'),
    'HSCAN of 1,000': large(ADD.hash, 'HSCAN a 0 COUNT 1000'),
  },
  lists: {
    LMOVE: small(ADD.list, 'LMOVE K K LEFT RIGHT'),
    'LRANGE of 10': small(ADD.list, 'LRANGE K 0 -1'),
    'LRANGE of 10,000': large(ADD.list, 'LRANGE a 0 -1'),
    'LPOS in 10,000': large(ADD.list, 'LPOS a missing'),
  },
  sets: {
    'SADD and SREM': small(ADD.set, 'SADD K other', 'SREM K other'),
    'SMEMBERS of 10': small(ADD.set, 'SMEMBERS K'),
    'SRANDMEMBER of 1,000': large(ADD.set, 'SRANDMEMBER a 1000'),
    'SINTER of 10,000': large(ADD.set, 'SINTER a b'),
    'SUNIONSTORE of 10,000': large(ADD.set, 'SUNIONSTORE c a b'),
  },
  'sorted-sets': {
    ZINCRBY: small(ADD.zset, 'ZINCRBY K 1.5 e5'),
    'ZRANGE of 10 with scores': small(ADD.zset, 'ZRANGE K 0 -1 WITHSCORES'),
    'ZRANGE of 10,000 with scores': large(ADD.zset, 'ZRANGE a 0 -1 WITHSCORES'),
    'ZUNIONSTORE of 10,000': large(ADD.zset, 'ZUNIONSTORE c 2 a b'),
  },
  streams: {
    'XADD with MAXLEN 10': small('XADD K * field value', 'XADD K MAXLEN 10 * field value'),
    'XADD and XREADGROUP': small(
      'XGROUP CREATE K group 0 MKSTREAM',
      'XADD K MAXLEN 1 * field value',
      'XREADGROUP GROUP group consumer NOACK STREAMS K >',
    ),
    'XRANGE of 1,000': large(LONG_STREAM, 'XRANGE a - + COUNT 1000'),
  },
  geo: {
    GEODIST: small(ADD.geo, 'GEODIST K e1 e5'),
    'GEOSEARCH of 400 in 10,000': large(ADD.geo, 'GEOSEARCH a FROMLONLAT 13.5 52.5 BYRADIUS 10 km ASC'),
  },
  hyperloglog: {
    PFADD: small(ADD.hyperloglog, 'PFADD K e#'),
    'PFCOUNT of two dense': large(ADD.hyperloglog, 'PFCOUNT a b'),
    'PFMERGE of two dense': large(ADD.hyperloglog, 'PFMERGE c a b'),
  },
} as const satisfies Record<string, Record<string, PairedLoad>>;

export type Family = keyof typeof FAMILY_LOADS;
