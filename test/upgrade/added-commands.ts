/** What the recording of log version 5 has beyond that of version 4. */
import { DEFINE_INDEX, LIST_INDEXES } from '../../src/search/shard-operations.ts';
import { Inputs } from '../commands/json/fuzzer.ts';
import { redis88Commands } from '../compatibility/redis-8.8-commands.ts';

export type Commands = readonly (readonly string[])[];

function parse(...lines: readonly string[]): Commands {
  return lines.map(line => line.split(' '));
}

function times<T>(count: number, make: (index: number) => T): readonly T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** The name of each command, and its arguments after the path. */
const JSON_CALLS = parse(
  ...['GET', 'TYPE', 'STRLEN', 'ARRLEN', 'OBJLEN', 'OBJKEYS', 'RESP', 'MGET', 'ARRINDEX 1', 'NUMINCRBY 1.5'],
  ...['NUMMULTBY 3', 'TOGGLE', 'STRAPPEND "z"', 'ARRAPPEND 1 [2]', 'ARRINSERT 0 null', 'ARRPOP', 'ARRTRIM 1 2'],
  ...['MERGE {"a":null,"m":[1]}', 'SET {"a":[1]}', 'MSET [7]', 'CLEAR', 'DEL'],
);

function jsonCall([name, ...rest]: readonly string[], path: string): readonly string[] {
  return [`JSON.${name}`, 'j', path, ...rest];
}

const RANDOM_JSON = times(40, (seed): Commands => {
  const inputs = new Inputs(seed);
  const calls = times(12, () => jsonCall(inputs.one(JSON_CALLS), inputs.path()));
  return [['JSON.SET', 'j', '$', inputs.json(3)], ...calls, ['JSON.GET', 'j']];
}).flat();

function jsonOfLength(count: number, paths: readonly string[]): Commands {
  const items = times(count, i => ({
    n: i % 50,
    s: 'text'.repeat(i % 9),
    b: i % 2 === 0,
    a: [1, { n: 0.5 }, [i % 3]],
  }));
  return [
    ['JSON.SET', 'source', '$', JSON.stringify(items)],
    ...paths.flatMap(path => [
      ...parse('COPY source j REPLACE', `JSON.GET j INDENT _ NEWLINE | ${path} $[0]`),
      ...JSON_CALLS.flatMap(call => [jsonCall(call, path), ['JSON.GET', 'j']]),
    ]),
  ];
}

const BLOOM = parse(
  ...['BF.RESERVE small 0.01 10 EXPANSION 3', 'BF.RESERVE large 0.001 200000', 'BF.RESERVE fixed 0.1 5 NONSCALING'],
  ...['small', 'large', 'fixed', 'new'].flatMap(key => [
    `BF.MADD ${key} ${times(300, String).join(' ')}`,
    ...['ADD x', 'INSERT ITEMS x y', 'EXISTS 7', 'MEXISTS 1 z', 'SCANDUMP 0', 'SCANDUMP 1'].map(
      call => `BF.${call.replace(' ', ` ${key} `)}`,
    ),
    ...['BF.CARD', 'BF.INFO', 'DUMP'].map(name => `${name} ${key}`),
  ]),
);

const FIELD_EXPIRY = [5, 600].flatMap(count =>
  parse(
    `HSET h ${times(count, i => `f${i} ${i}`).join(' ')}`,
    ...['HPEXPIRE h 30 FIELDS 2 f0 f1', 'HSETEX h PX 50 FIELDS 1 g v', 'HGETEX h EX 9 FIELDS 2 f2 f3'],
    ...['HPERSIST h FIELDS 1 f1', 'HPTTL h FIELDS 3 f0 f1 g', 'HGETDEL h FIELDS 1 f3', 'HINCRBY h f0 1', 'HLEN h'],
    ...['DUMP h', 'HGETALL h', 'DEL h'],
  ),
);

const LONG_VALUES = [1_024, 1_100, 4_097, 17_000, 65_536, 262_144, 307_200].flatMap(length => {
  const value = 'abc'.repeat(length).slice(0, length);
  return parse(
    ...[`SET k ${value}`, 'APPEND k tail', 'SETRANGE k 1000 middle', `SETRANGE k ${length + 900} end`, 'GET k'],
    ...[`APPEND k ${value}`, 'SETBIT k 9001 1', 'BITCOUNT k', 'GETRANGE k 990 1030', 'COPY k c', 'GETDEL c'],
    ...[`RPUSH l a ${value} b`, 'LMOVE l l LEFT RIGHT', 'LMOVE l m LEFT RIGHT', 'LRANGE m 0 -1', 'LSET m 0 short'],
    ...[`HSET h f${length} ${value}`, 'HVALS h', `SADD s ${value}`, 'SUNIONSTORE u s', 'SPOP u'],
    ...[`ZADD z 1 ${value}`, 'ZRANGESTORE y z 0 -1', 'ZPOPMAX y', `XADD x * f ${value}`, 'XRANGE x - +'],
    ...['k', 'm', 'h', 's', 'z', 'x'].map(key => `DUMP ${key}`),
  );
});

const INDEXES = [
  'FT.CREATE i PREFIX 1 d: SCHEMA t TEXT g TAG n NUMERIC SORTABLE',
  'FT.CREATE j ON JSON SCHEMA $.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2',
  ...['FT.CREATE i SCHEMA t TEXT', 'FT.ALTER i SCHEMA ADD p GEO', 'FT.ALIASADD a i', 'FT.ALIASUPDATE a j'],
  ...['FT.ALIASDEL a', 'FT.DROPINDEX i'],
].flatMap((line, i) =>
  parse(
    `${DEFINE_INDEX} ${line}`,
    `HSET d:${i} t word n ${i}`,
    `JSON.SET v:${i} $ {"v":[1,${i}]}`,
    `${LIST_INDEXES} FT._LIST`,
  ),
);

const REDIS_8 = [redis88Commands('strings', 1, 150), redis88Commands('streams', 1, 150)];

const ON_KEYS: readonly Commands[] = [
  RANDOM_JSON,
  jsonOfLength(6, ['$', '$[*].*', '$..*', '$..a', '$[?@.n>2].*', '$[3,1,1].*', '$[::-2].a', '..n', '[*].a']),
  jsonOfLength(1_500, ['$[*].n', '$..*', '$[?@.n>40].*', '$[700].a']),
  BLOOM,
  FIELD_EXPIRY,
  LONG_VALUES,
  ...REDIS_8,
];

const SCRIPT = 'return redis.pcall(unpack(ARGV))';
const RUN_LENGTH = 8;

/** Each log is a list of requests. One with several commands is a run. */
export const ADDED_LOGS: readonly (readonly Commands[])[] = [
  ...[...ON_KEYS, INDEXES].map(log => log.map(args => [args])),
  ...ON_KEYS.map(log => log.map(args => [['EVAL', SCRIPT, '0', ...args]])),
  ...[RANDOM_JSON, FIELD_EXPIRY, LONG_VALUES].map(log =>
    times(Math.ceil(log.length / RUN_LENGTH), i => log.slice(RUN_LENGTH * i, RUN_LENGTH * (i + 1))),
  ),
];
