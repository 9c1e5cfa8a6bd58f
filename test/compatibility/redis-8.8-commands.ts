import { SeededRandom } from '../../src/lib/seeded-random.ts';

/** In the year 2096. Both servers generate the same IDs after it, and no key or message expires. */
export const AT_MS = 4_000_000_000_000;

const DIGEST_OF_V = 'f7042be43fb80714';
const MISTAKES = ['x', '', '0', '-1', '2', 'NX', 'IDS', 'ACKED', 'FORCE', 'ENX', 'PERSIST', 'SATURATE', 'IFEQ'];

/** `<name>` stands for one of these choices, and `{a|b}` for one of its own. */
const CHOICES: Readonly<Record<string, string>> = {
  key: 'a|a|b|b|c|h',
  value: 'v|v|5|-3|2.5|abcdefg|inf|9223372036854775807',
  integer: '0|1|-2|7|10|9223372036854775807|-9223372036854775808',
  float: '0|0.5|-1.25|10|3|inf|-inf',
  time: `||PXAT ${AT_MS}|exat ${AT_MS / 1000 + 1}|PXAT ${AT_MS + 5}|PX 0`,
  comparison: `IFEQ <value>|ifne <value>|IFDEQ ${DIGEST_OF_V}|IFDNE ${DIGEST_OF_V.toUpperCase()}`,
  stream: 's|s|s|s|s|s|s|s|s|s|s|s|h|missing',
  group: 'g|g|g|g|other|other|missing',
  id: `${AT_MS}-{1|2|3|4|5|6|7|8|9}`,
  ids: 'IDS 1 <id>|ids 2 <id> <id>|IDS 3 <id> <id> <id>',
  policy: '|KEEPREF|delref|ACKED|ACKED',
  trim: 'MAXLEN {3|6|9}|MINID <id>',
};

const STRINGS = [
  'SET {a|b|c} <value> <time>',
  'SET <key> <value> <comparison> {|GET} {<time>|KEEPTTL}',
  'DELEX <key> {|<comparison>|<comparison>|IFDEQ abc}',
  'DIGEST <key>',
  'MSETEX {1|2 <key> <value>} <key> <value> {|NX|XX} {<time>|KEEPTTL}',
  'INCREX <key> {|BYINT <integer>} {|SATURATE} {|LBOUND <integer>} {|UBOUND <integer>} {<time>|PERSIST|PXAT 1} {||ENX}',
  'INCREX {f|f|f|h} BYFLOAT <float> {|SATURATE} {|LBOUND <float>} {|UBOUND <float>} <time>',
  'BITOP {DIFF|diff1|ANDOR|ONE} c {a|b} {|<key>|a b|b c a}',
  '{ZUNION|ZINTER|ZUNIONSTORE out|ZINTERSTORE out} 2 y z {|WEIGHTS 2 0.5} AGGREGATE COUNT {|WITHSCORES}',
  'HSCAN h 0 {|MATCH f*|MATCH novalues} {NOVALUES|novalues COUNT 5}',
];

const STREAMS = [
  'XADD s <policy> {||<trim>} * f v',
  'XADD s {IDMPAUTO p|IDMP {p|q} {i|j|k}} <policy> {||<trim>} * {f v|f v g w|g w f v}',
  'XTRIM <stream> {<trim> <policy>|MAXLEN ~ 5 {|LIMIT 2} {DELREF|ACKED}}',
  'XREADGROUP GROUP <group> {c|d} {|COUNT 1|COUNT 3} {|CLAIM 0|CLAIM 1000000} {|||NOACK} STREAMS <stream> {>|>|>|>|0|+}',
  'XREADGROUP GROUP <group> c COUNT 2 {|CLAIM 1000000} STREAMS s >',
  'XREAD {|COUNT 2} STREAMS {s|s|h} +',
  'XNACK <stream> <group> {SILENT|fail|FATAL} <ids> {||RETRYCOUNT 5} {|FORCE}',
  'XCLAIM s <group> d {0|1000000|9000000000000} <id> {|TIME 0|TIME 5|TIME 7} {|JUSTID}',
  'XAUTOCLAIM s <group> c {1000000|9000000000000} 0 COUNT 1',
  'XACKDEL <stream> <group> <policy> <ids>',
  'XDELEX <stream> <policy> <ids>',
  'XCFGSET <stream> {|IDMP-DURATION {100|200}} {|IDMP-MAXSIZE {2|100}}',
  'XACK s <group> <id>',
  'XPENDING s <group> {|- + 20|IDLE 1000000 - + 20}',
];

const SUBJECTS = {
  strings: {
    setUp: ['HSET h f v', 'ZADD y 3 m 4 n', 'SADD z n o'],
    templates: STRINGS,
    checks: ['MGET a b c f', 'PEXPIRETIME a', 'PEXPIRETIME b', 'PEXPIRETIME f', 'ZRANGE out 0 -1 WITHSCORES'],
  },
  streams: {
    setUp: [
      'HSET h f v',
      ...[1, 2, 3, 4, 5].map(sequence => `XADD s ${AT_MS}-${sequence} f v`),
      'XGROUP CREATE s g 0',
      'XGROUP CREATE s other 0',
      `XIDMPRECORD s p i ${AT_MS}-1`,
    ],
    templates: STREAMS,
    checks: ['XINFO STREAM s FULL COUNT 0'],
  },
} as const;

/** Random calls of what Redis has added since 7.2, some with a mistake, and reads of the resulting state. */
export function redis88Commands(subject: keyof typeof SUBJECTS, seed: number, count: number): string[][] {
  const random = new SeededRandom(seed);
  const below = (bound: number): number => random.uint32() % bound;
  const pick = <T>(choices: readonly T[]): T => choices[below(choices.length)]!;
  const expand = (line: string): string[] => {
    const next = line
      .replaceAll(/<(\w+)>/g, (_, name: string) => `{${CHOICES[name]}}`)
      .replaceAll(/\{([^{}]*)\}/g, (_, choices: string) => pick(choices.split('|')));
    return next === line ? line.split(' ').filter(Boolean) : expand(next);
  };
  const withMistake = (args: string[]): string[] =>
    args.toSpliced(2 + below(args.length - 1), below(2), ...(below(3) === 0 ? [] : [pick(MISTAKES)]));
  const { setUp, templates, checks } = SUBJECTS[subject];
  const commands = setUp.map(expand);
  for (let i = 1; i <= count; i++) {
    const args = expand(pick(templates));
    commands.push(below(6) === 0 && !isFragile(args) ? withMistake(args) : args);
    if (i % 5 === 0) commands.push(...checks.map(expand));
  }
  return commands;
}

/** Whether a mistake could make the result depend on time, or hit a reply in which Coterie follows Redis 7.2. */
function isFragile([name, ...rest]: readonly string[]): boolean {
  if (/^(SET|HSCAN|XREAD|XREADGROUP|XCLAIM|XAUTOCLAIM|XPENDING)$/.test(name!)) return true;
  return rest.some(word => /^(PX|PXAT|exat|~)$/.test(word));
}
