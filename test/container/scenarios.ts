import { LIBRARY } from '../../src/protocol/rdb/file-items.ts';
import { Payload } from '../../src/protocol/rdb/payload.ts';
import { countOf, ENCODING, stringOf } from '../../src/protocol/rdb/value-output.ts';
import {
  batches,
  type Case,
  destroying,
  expand,
  MIB,
  once,
  type Scenario,
  script,
  times,
  transaction,
  upTo,
} from './cases.ts';

const MILLION = 1_000_000;

/** A mebibyte that takes an eightieth of that in a payload. */
const compressed = (index: number): Buffer => Buffer.from(stringOf(Buffer.from(String(index).padEnd(MIB))));

function sealed(payload: Payload): string {
  payload.addBlocks(0, payload.blocks);
  return payload.seal().toString('latin1');
}

const LARGE_VALUES: Scenario = {
  name: 'large-values',
  isCache: true,
  data: () => [],
  cases: [
    ...upTo(
      48 * MIB,
      'SET|SETNX|GETSET|APPEND|DELIFEQ|LPUSH|SADD|PFADD|PUBLISH|SPUBLISH to <bytes>',
      'SETEX|PSETEX|HSETNX|ZINCRBY to 99999 <bytes>',
      'XADD to * f <bytes>',
      'JSON.SET to $ "<bytes>"',
      'ECHO|PING <bytes>',
    ),
    ...upTo(500 * MIB, 'SETRANGE to # x', 'SETBIT to #0 1', 'BITFIELD to SET u8 #0 1', 'BF.RESERVE to 0.01 #'),
    ...upTo(16 * MIB, 'BF.ADD|BF.EXISTS to <bytes>'),
    {
      name: 'RESTORE of compressed members',
      maxSize: 200,
      commands: mib => [
        ['RESTORE', 'to', '0', sealed(Payload.of(ENCODING.setTable, [countOf(mib), ...times(mib, compressed)]))],
      ],
    },
  ],
};

const MANY_ARGUMENTS: Scenario = {
  name: 'many-arguments',
  isCache: true,
  data: () => ['HSET h 1 1', 'SADD s 1', 'XGROUP CREATE x g 0 MKSTREAM'].map(line => line.split(' ')),
  cases: [
    ...upTo(
      MILLION,
      'MGET|DEL|UNLINK|EXISTS|TOUCH|WATCH|PFCOUNT (%)...',
      'LPUSH|RPUSH|LPUSHX|RPUSHX|SADD|SREM|SMISMEMBER|ZREM|ZMSCORE|HDEL|HMGET|GEOHASH|GEOPOS|PFADD|PFMERGE|BF.MEXISTS to (%)...',
      'BITOP OR to (%)...',
      'SINTER (s)...',
      'ZINTER # (s)...',
      'BLPOP|BRPOP|BZPOPMIN|BZPOPMAX (%)... 0.01',
      'HTTL|HPTTL|HEXPIRETIME|HPEXPIRETIME|HPERSIST h FIELDS # (%)...',
      'HEXPIRE|HPEXPIRE|HEXPIREAT|HPEXPIREAT h 9999999999 FIELDS # (f%)...',
      'XDEL x (%)...',
      'XACK x g (%)...',
      'XDELEX x IDS # (%)...',
      'XACKDEL x g IDS # (%)...',
      'XNACK x g FAIL IDS # (%)...',
      'SCRIPT EXISTS (%)...',
      'EVAL return 0 (%)...',
      'COMMAND INFO (set)...',
      'COMMAND DOCS (set)...',
      'COMMAND GETKEYS DEL (%)...',
      'COMMAND GETKEYSANDFLAGS DEL (%)...',
      'PUBSUB NUMSUB (%)...',
      'PUBSUB SHARDNUMSUB (%)...',
    ),
    ...upTo(MILLION / 2, 'HSET|HMSET|ZADD to (% %)...', 'HSETEX to EX 999 FIELDS # (% %)...', 'XADD to * (% %)...'),
    ...upTo(330_000, 'GEOADD to (1 1 %)...', 'BITFIELD_RO to (GET u8 %)...'),
    ...upTo(MILLION, 'BF.MADD to (1)...', 'BF.INSERT to ITEMS (1)...'),
    transaction(MILLION, 'INCR to'),
    ...destroying(upTo(MILLION / 2, 'MSET|MSETNX (% %)...', 'MSETEX # (% %)... EX 999')),
    ...destroying(upTo(330_000, 'JSON.MSET (% $ 1)...')),
    ...upTo(MILLION, 'SUBSCRIBE|PSUBSCRIBE|SSUBSCRIBE|UNSUBSCRIBE|PUNSUBSCRIBE|SUNSUBSCRIBE ({a}%)...'),
  ],
};

const COPIES = transaction(20_000, 'COPY k %');

const STRINGS: Scenario = {
  name: 'strings',
  data: () => [expand('SETRANGE large # x', 22 * MIB), expand('SET k <bytes>', 11_000)],
  cases: [
    ...once(
      'GET|GETEX|DIGEST|BITCOUNT|DUMP large',
      'GETRANGE|SUBSTR large 1 -1',
      'BITPOS large 1',
      'DELEX large IFDEQ 0000000000000000',
    ),
    ...once(
      'COPY large to',
      'BITOP NOT to large',
      'SETBIT large 0 1',
      'LCS k k IDX',
      'RENAME large to; RENAMENX to large',
    ),
    ...upTo(20_000, 'MGET (k)...'),
    transaction(20_000, 'GET k'),
    transaction(20_000, 'GETEX k EX 9999'),
    ...destroying([
      // A transaction that exhausts the working memory keeps its copies, and `maxmemory` would refuse the next size.
      { ...COPIES, commands: size => [expand('DEL (%)...', COPIES.maxSize, 0), ...COPIES.commands(size)] },
      ...once('GETDEL large'),
    ]),
  ],
};

const KEYS: Scenario = {
  name: 'keys',
  data: () => batches(MILLION, 'MSET (% 1)...'),
  cases: [
    ...once(
      'KEYS *',
      'MULTI; KEYS *; EXEC',
      'SCAN 0 COUNT 9999999',
      'SAVE|BGSAVE|BGREWRITEAOF',
      'SWAPDB 0 1; SWAPDB 0 1',
    ),
    ...destroying([script(MILLION, "for i = 1, n do redis.call('DEL', i) end"), ...once('FLUSHDB|FLUSHALL')]),
  ],
};

const LONG_KEYS: Scenario = {
  name: 'long-keys',
  data: () => batches(8_000, `SET ({a}%${'x'.repeat(10_000)} 1)...`, 1),
  cases: once('KEYS *', 'SCAN 0 COUNT 10000', 'MULTI; SCAN 0 COUNT 10000; EXEC', 'RANDOMKEY'),
};

const LISTS: Scenario = {
  name: 'lists',
  data: () => batches(3 * MILLION, 'RPUSH k (1234567890)...'),
  cases: [
    ...upTo(
      3 * MILLION,
      'LRANGE k 0 #',
      'LPOS k 1234567890 COUNT #',
      'SORT_RO k BY nosort LIMIT 0 #',
      'SORT k BY nosort LIMIT 0 # STORE to',
    ),
    ...once('SORT k', 'DUMP k', 'COPY k to', 'LINSERT k BEFORE none x', 'MOVE k 1; SELECT 1; MOVE k 0'),
    ...destroying([...upTo(3 * MILLION, 'BLMPOP 0 1 k RIGHT COUNT #'), ...once('LREM k 0 1234567890', 'LTRIM k 0 0')]),
  ],
};

const LARGE_ELEMENTS: Scenario = {
  name: 'large-elements',
  data: () => batches(400, `RPUSH k (${'x'.repeat(200_000)})...`, 1),
  cases: [
    ...['LINDEX k 0', 'LMOVE k k LEFT RIGHT', 'BLMOVE k k LEFT RIGHT 0', 'RPOPLPUSH k k', 'BRPOPLPUSH k k 0'].map(
      line => transaction(640, line),
    ),
    ...destroying([...upTo(400, 'LPOP|RPOP k #', 'LMPOP 1 k LEFT COUNT #'), ...upTo(48 * MIB, 'LSET k 0 <bytes>')]),
  ],
};

const HASHES: Scenario = {
  name: 'hashes',
  data: () => batches(10_000, `HSET k (% ${'x'.repeat(6_000)})...`, 10),
  cases: [
    ...once('HGETALL|HKEYS|HVALS|DUMP k', 'HSCAN k 0 COUNT 10000'),
    ...upTo(100_000, 'HRANDFIELD k -# WITHVALUES', 'HMGET k (1)...', 'HGETEX k EX 9999 FIELDS # (1)...'),
    transaction(100_000, 'HGET k 1'),
    ...upTo(10_000, 'HGETDEL k FIELDS # (%)...'),
  ],
};

const SETS: Scenario = {
  name: 'sets',
  data: () => batches(1.5 * MILLION, 'SADD k (a-member-of-a-set-%)...'),
  cases: [
    ...once(
      'SMEMBERS|SUNION|SINTER|SDIFF k',
      'SUNIONSTORE|SINTERSTORE|SDIFFSTORE to k',
      'SINTERCARD 2 k k',
      'SSCAN k 0 COUNT 9999999',
    ),
    ...once('SORT k ALPHA LIMIT 0 1', 'ZUNION 1 k'),
    ...upTo(4 * MILLION, 'SRANDMEMBER k -#'),
    ...upTo(1.5 * MILLION - 1, 'SPOP k #'),
  ],
};

const EVERYWHERE = 'FROMLONLAT 0 0 BYRADIUS 30000 km';
const DETAILS = '30000 km WITHCOORD WITHDIST WITHHASH COUNT #';

const SORTED_SETS: Scenario = {
  name: 'sorted-sets',
  data: () => batches(MILLION, 'ZADD k (%000000000 %)...'),
  cases: [
    ...upTo(MILLION, 'ZRANGE|ZREVRANGE k 0 # WITHSCORES', 'ZRANGESTORE to k 0 #', 'ZRANDMEMBER k # WITHSCORES'),
    ...once(
      'ZRANGEBYSCORE k -inf inf WITHSCORES',
      'ZREVRANGEBYSCORE k inf -inf WITHSCORES',
      'ZRANGEBYLEX k - +',
      'ZREVRANGEBYLEX k + -',
    ),
    ...once(
      'ZUNION|ZINTER|ZDIFF 1 k WITHSCORES',
      'ZUNIONSTORE|ZINTERSTORE|ZDIFFSTORE to 1 k',
      'ZINTERCARD 2 k k',
      'ZDIFF 5 k k a b c',
      'ZSCAN k 0 COUNT 9999999',
    ),
    ...upTo(MILLION, `GEOSEARCH k ${EVERYWHERE} COUNT #`, `GEOSEARCHSTORE to k ${EVERYWHERE} COUNT #`),
    ...upTo(
      MILLION / 2,
      `GEORADIUS|GEORADIUS_RO k 0 0 ${DETAILS}`,
      `GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO k 1 ${DETAILS}`,
    ),
    ...destroying(upTo(MILLION, 'ZPOPMIN|ZPOPMAX k #', 'ZMPOP 1 k MIN COUNT #', 'BZMPOP 0 1 k MAX COUNT #')),
    ...once('ZREMRANGEBYRANK k 0 300000', 'ZREMRANGEBYSCORE k 0 6e14', 'ZREMRANGEBYLEX k - +'),
  ],
};

const STREAMS: Scenario = {
  name: 'streams',
  *data() {
    yield* batches(300_000, `XADD k (% f ${'x'.repeat(100)})...`, 1);
    yield 'XGROUP CREATE k g 0'.split(' ');
  },
  cases: [
    ...upTo(
      300_000,
      'XRANGE k - + COUNT #',
      'XREVRANGE k + - COUNT #',
      'XREAD COUNT # STREAMS k k 0 0',
      'XREADGROUP GROUP g a COUNT # STREAMS k >',
    ),
    ...upTo(
      300_000,
      'XREADGROUP GROUP g a COUNT # STREAMS k k 0 0',
      'XPENDING k g - + #',
      'XINFO STREAM k FULL COUNT #',
      'XAUTOCLAIM k g b 0 0 COUNT #',
      'XCLAIM k g b 0 (1)...',
    ),
    ...once('DUMP k', 'XGROUP DELCONSUMER k g b', 'XGROUP DESTROY k g', 'XTRIM k MAXLEN 1 DELREF'),
  ],
};

const CONSUMERS: Scenario = {
  name: 'consumers',
  *data() {
    yield 'XADD k 1 f v'.split(' ');
    yield* batches(400_000, 'XGROUP CREATE k (% 0)...', 1);
    yield* batches(400_000, 'XGROUP CREATECONSUMER k 1 (%)...', 1);
    yield* batches(100_000, 'XIDMPRECORD k (% m 1)...', 1);
  },
  cases: once(
    'XINFO GROUPS k',
    'XINFO CONSUMERS k 1',
    'XINFO STREAM k FULL',
    'DUMP k',
    'XDELEX k DELREF IDS 1 1',
    'XCFGSET k IDMP-MAXSIZE 1',
  ),
};

const json = (maxSize: number, name: string, text: (size: number) => string): Case => ({
  name: `JSON.SET of ${name}`,
  maxSize,
  commands: size => [['JSON.SET', 'to', '$', text(size)]],
});

/** Each key has an array of a million such values. */
const JSON_VALUES = { objects: '{"n":1}', arrays: '[1,2]', strings: '"s"', booleans: 'true' };

const JSON_DOCUMENTS: Scenario = {
  name: 'json',
  data: () =>
    Object.entries(JSON_VALUES).map(([key, text]) => ['JSON.SET', key, '$', `[${times(MILLION, () => text)}]`]),
  cases: [
    ...upTo(
      MILLION,
      'JSON.GET|JSON.RESP|JSON.TYPE|JSON.OBJKEYS|JSON.OBJLEN objects $[#::-1]',
      'JSON.DEBUG MEMORY objects $[:#]',
      'JSON.NUMINCRBY|JSON.NUMMULTBY|JSON.NUMPOWBY|JSON.SET objects $[:#]..n 1',
      'JSON.MERGE objects $[:#] {"n":null,"m":1}',
      'JSON.ARRINDEX|JSON.ARRAPPEND arrays $[:#] 3',
      'JSON.ARRINSERT|JSON.ARRTRIM arrays $[:#] 1 2',
      'JSON.ARRLEN|JSON.ARRPOP|JSON.CLEAR arrays $[#::-1]',
      'JSON.STRAPPEND strings $[:#] "x"',
      'JSON.STRLEN strings $[:#]',
      'JSON.TOGGLE booleans $[:#]',
    ),
    ...upTo(30, 'JSON.MGET (objects)... $', 'JSON.GET objects INDENT <bytes>'),
    ...upTo(1_000, `JSON.GET objects ($${'.a'.repeat(500)}%)...`),
    json(4 * MILLION, 'members that repeat', size => `{${times(size, i => `"${i >> 1}":0`)}}`),
    json(3 * MILLION, 'numbers that grow', size => `[${times(size, () => '1e15')}]`),
    ...once('JSON.DEL objects $[?(@.m)]', 'JSON.FORGET booleans $[::-1]'),
  ],
};

/** A table with `n` references to a string of 100 kB. */
const REFERENCES = "local s, t = string.rep('x', 1e5), {} for i = 1, n do t[i] = s end";
const FULL_MEMORY = 'local all = {} for i = 1, 700 do all[i] = {unpack({}, 1, 4000)} end';
const library = (name: string, functions: number): string =>
  `#!lua name=${name}\nlocal f = function() return redis.call('LRANGE', 'k', 0, 200) end
  for i = 1, ${functions} do redis.register_function{function_name = '${name}_' .. i, callback = f, flags = {'no-writes'}} end`;

const SCRIPTS: Scenario = {
  name: 'scripts',
  data: () => batches(1_000, `RPUSH k (${'x'.repeat(70_000)})...`, 1),
  cases: [
    ...[
      'return t',
      'return #cjson.encode(t)',
      'return #cmsgpack.pack(t)',
      "return redis.call('RPUSH', 'to', unpack(t))",
    ].map(code => script(1_000, `${REFERENCES} ${code}`)),
    script(1_000, `${FULL_MEMORY} ${REFERENCES} return t`),
    script(1_000, `${FULL_MEMORY} ${REFERENCES} return #cjson.encode(t)`),
    ...destroying([script(1_000, "local t = {} for i = 1, n do t[i] = redis.call('LPOP', 'k') end return t")]),
    script(1_000, `${FULL_MEMORY} return #redis.call('LRANGE', 'k', 0, n)`),
    script(3 * MILLION, 'local t = {} for i = 1, n do t[i] = {} end'),
    script(26, 'local t = {1} for i = 1, n do t = {t, t} end return #cjson.encode(t)'),
    script(1_000, "local s = string.rep('x', 1e5) for i = 1, n do redis.call('RPUSH', 'to', s) end"),
    script(1_000, "local s = string.rep('x', 1e5) for i = 1, n do redis.call('PUBLISH', 'to', s) end"),
    transaction(1_000, "EVAL_RO return(redis.call('LRANGE','k',0,9)) 0"),
    ...upTo(32 * MIB, 'EVAL --<bytes> 0'),
    {
      name: 'SCRIPT LOAD of many scripts',
      maxSize: 20_000,
      commands: size => [['SCRIPT', 'FLUSH'], ...times(size, i => ['SCRIPT', 'LOAD', `--${i}`])],
    },
    {
      name: 'FUNCTION LOAD of many functions',
      maxSize: 100,
      commands: size => [['FUNCTION', 'FLUSH'], ...times(size, i => ['FUNCTION', 'LOAD', library(`l${i}`, 1_000)])],
    },
    {
      name: 'FUNCTION RESTORE of compressed libraries',
      maxSize: 1,
      mayBeRefused: true,
      commands: () => [
        [
          'FUNCTION',
          'RESTORE',
          // With 1,000 libraries, `maxmemory` would refuse the payload before it is decompressed.
          sealed(Payload.containing(new Array(400).fill([Buffer.of(LIBRARY), compressed(0)]).flat())),
        ],
      ],
    },
    ...once('FCALL|FCALL_RO l0_1 0', 'FUNCTION LIST WITHCODE', 'FUNCTION DUMP', 'FUNCTION DELETE l0'),
  ],
};

const SEARCH: Scenario = {
  name: 'search',
  *data() {
    yield 'FT.CREATE i PREFIX 1 d: SCHEMA t TAG n NUMERIC w TEXT'.split(' ');
    yield* batches(200_000, 'HSET (d:% t tag% n % w word%)...', 1);
  },
  cases: [
    ...upTo(
      200_000,
      'FT.SEARCH i * TIMEOUT 60000 SORTBY t LIMIT 0 #',
      'FT.SEARCH i word* TIMEOUT 60000 LIMIT 0 #',
      'FT.AGGREGATE i * TIMEOUT 60000 LOAD * SORTBY 1 @t MAX #',
      'FT.AGGREGATE i * TIMEOUT 60000 LIMIT 0 # GROUPBY 1 @t REDUCE TOLIST 1 @w REDUCE COUNT_DISTINCT 1 @n',
    ),
    {
      name: 'FT.AGGREGATE with many cursors',
      maxSize: 8,
      commands: size => times(size, () => 'FT.AGGREGATE i * TIMEOUT 60000 LOAD * WITHCURSOR COUNT 1'.split(' ')),
      mayBeRefused: true,
    },
    ...once(
      'FT.TAGVALS i t',
      'FT.ALTER i SCHEMA ADD t AS u TEXT',
      'FT.CREATE j SCHEMA t TEXT w TAG',
      'FT.DROPINDEX i DD',
    ),
  ],
};

export const SCENARIOS: readonly Scenario[] = [
  LARGE_VALUES,
  MANY_ARGUMENTS,
  STRINGS,
  KEYS,
  LONG_KEYS,
  LISTS,
  LARGE_ELEMENTS,
  HASHES,
  SETS,
  SORTED_SETS,
  STREAMS,
  CONSUMERS,
  JSON_DOCUMENTS,
  SCRIPTS,
  SEARCH,
];
