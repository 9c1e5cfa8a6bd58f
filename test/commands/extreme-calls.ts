import type { RegisteredCommand } from '../../src/commands/core/registered-command.ts';
import { TABLE } from '../../src/commands/execution/command-lookup.ts';
import { parseUsage, type UsageArgument } from '../../src/commands/syntax/argument-syntax.ts';
import type { Random } from '../../src/lib/ports/random.ts';
import { randomChance, randomElement } from '../../src/lib/random.ts';
import { argumentsNamed } from '../compatibility/odd-arguments.ts';

export type Call = readonly Buffer[];

/** These end the process or the connection, or stop it from replying, whatever their arguments. */
const LEFT_OUT = /^(?:shutdown|quit|sync|psync|monitor|client\|(?:reply|pause))$/;

export const COMMANDS: readonly RegisteredCommand[] = TABLE.all
  .flatMap(command => command.subcommands?.all ?? [command])
  .filter(({ fullName }) => !LEFT_OUT.test(fullName));

/** Creates a key for each group of commands. Those that a keyspace lacks fail. */
export const SET_UP: readonly Call[] = [
  'DEL string hash set sorted-set geo list stream hyperloglog other',
  'SET string 10',
  'HSET hash a 1 b 2',
  'SADD set a b',
  'ZADD sorted-set 1 a 2 b',
  'GEOADD geo 1 1 a 2 2 b',
  'RPUSH list 1 2 3 4',
  'PFADD hyperloglog a',
  'XADD stream 1-1 a 1',
  'XADD stream 2-1 a 1',
  'XGROUP CREATE stream a 0',
  'XREADGROUP GROUP a a COUNT 1 STREAMS stream >',
].map(line => callOf(line.split(' ')));

export const LIBRARY =
  "#!lua name=a\nredis.register_function{function_name='a', callback=function(keys, args) return args end, flags={'no-writes'}}";

/** Usages that `COMMAND DOCS` leaves out or simplifies. */
const USAGES: Readonly<Record<string, string>> = {
  bitfield: 'key [GET (encoding offset)] [OVERFLOW SAT] [SET (encoding offset value)] [INCRBY (encoding offset value)]',
  'client|kill':
    '[ID client-id] [TYPE PUBSUB] [USER username] [ADDR address] [LADDR address] [SKIPME YES] ID client-id',
  'coterie|groups': 'BOOTSTRAP db',
  'acl|dryrun': 'default-user command key',
  move: 'key destination-db',
  restore: 'newkey milliseconds serialized-value REPLACE [ABSTTL] [IDLETIME seconds|FREQ frequency]',
  set: 'key value [NX|XX|IFEQ value|IFDNE value] [GET] [EX seconds|PX milliseconds|EXAT seconds|PXAT milliseconds]',
  xadd: 'key [NOMKSTREAM] [ACKED] [(MAXLEN|MINID) tilde count [LIMIT count]] new-id field value',
  xidmprecord: 'key producer message entry-id',
  xclaim: 'key group consumer count id [IDLE count] [TIME count] [RETRYCOUNT count] [FORCE] [LASTID id]',
  xtrim: 'key (MAXLEN|MINID) tilde count [LIMIT count]',
  'xgroup|create': 'key new-group id [MKSTREAM] [ENTRIESREAD count]',
  'xgroup|setid': 'key group id [ENTRIESREAD count]',
};

/** Valid arguments by name, where `1` is none or finds nothing. */
const VALID: readonly (readonly [RegExp, string])[] = [
  [/^(?:field|member1?|group(?:name)?|consumer(?:name)?|function|library-name)$/, 'a'],
  [/^entry-id$/, '1-1'],
  [/^member2$/, 'b'],
  [/^(?:newkey|dst|dest(?:key|ination)|username)$/, 'other'],
  [/^(?:cursor|min-idle-time)$/, '0'],
  [/^(?:client-id|seconds|milliseconds|last-id|new-id|entries_added)$/, '999999'],
  [/^timeout$/, '0.01'],
  [/^(?:db|index1)$/, '3'],
  [/^(?:destination-db|index2)$/, '4'],
  [/^serialized-value$/, argumentsNamed('serialized-value')[0]!],
  [/^protover$/, '3'],
  [/^encoding$/, 'u8'],
  [/^tilde$/, '~'],
  [/pattern$/, '*'],
  [/^script$/, 'return ARGV'],
  [/^function-code$/, LIBRARY],
  [/^parameter$/, 'slowlog-max-len'],
  [/^command/, 'get'],
  [/^rule$/, 'on'],
  [/^default-user$/, 'default'],
];

const SMALL = [
  ...['', ' ', '\0', '\r\n', '\xff', '-', '+', '(', '[', '*', '$', '>', '#', '{}', '\\'],
  ...[
    '0',
    '-0',
    '-1',
    '00',
    '0.5',
    '1e308',
    '-1e308',
    '1e309',
    '5e-324',
    '1e-400',
    '1e4932',
    '0x1p1024',
    'inf',
    '-inf',
    'nan',
  ],
  ...[31n, 32n, 53n, 63n, 64n].flatMap(bits =>
    [2n ** bits - 1n, 2n ** bits, -(2n ** bits), 1n - 2n ** bits].map(String),
  ),
  ...['18446744073709551615-18446744073709551615', '18446744073709551615-*', '#9223372036854775807', 'i64', 'u64'],
  ...[
    '9'.repeat(400),
    `0.${'0'.repeat(5_000)}1`,
    `1e${'9'.repeat(400)}`,
    `0x${'f'.repeat(400)}p-9999`,
    '*a'.repeat(400),
  ],
].map(text => Buffer.from(text, 'latin1'));

/** The start, the repeated middle and the end of a huge argument. */
const HUGE: readonly (readonly [string, string, string?])[] = [
  ['', '\0'],
  ['', ' ', '1'],
  ['', 'x'],
  ['', '*a'],
  ['-', '9'],
  ['(', '9'],
  ['1.', '0'],
  ['1-', '0'],
  ['1e', '0'],
  ['0x', 'f'],
];
/** Of the random extremes. Huge ones take most of a test's time. */
const HUGE_SHARE = 0.1;
const HUGE_PATTERN: (typeof HUGE)[number] = ['', 'a', '*'];
const HUGE_CODE: typeof HUGE = [
  ['#!lua name=', 'a', '\nreturn 1'],
  ['#!lua ', 'a ', '\nreturn 1'],
  ['return ', '('],
  ["return '", 'a', "'"],
];

/** A script that only a kill ends in time. A log line costs many steps, but no CPU. */
export const ENDLESS = Buffer.from("while redis.call('EXISTS', 'none') == 0 do redis.log(redis.LOG_NOTICE, '') end");

/** Makes calls of a command that are valid but for one extreme argument. */
export class ExtremeCalls {
  readonly #random: Random;
  readonly #digits: Buffer;
  readonly #huge: readonly Buffer[];
  /** Further extremes, by the name of the argument. */
  readonly #special: Readonly<Record<string, readonly Buffer[]>>;

  constructor(random: Random, hugeBytes: number) {
    const build = ([start, middle, end = '']: (typeof HUGE)[number]): Buffer => {
      const bytes = Buffer.alloc(hugeBytes, middle, 'latin1');
      bytes.write(start);
      bytes.write(end, hugeBytes - end.length);
      return bytes;
    };
    this.#random = random;
    this.#digits = build(['', '1']);
    this.#huge = HUGE.map(build);
    const code = HUGE_CODE.map(build);
    this.#special = { script: [...code, ENDLESS], 'function-code': code, pattern: [build(HUGE_PATTERN)] };
  }

  /** Each argument of each option is in turn a huge number, and `count` random extremes. */
  *of(command: RegisteredCommand, count: number): Generator<Call> {
    const name = command.fullName.split('|');
    const seen = new Set<string>();
    yield callOf(name).with(-1, this.#digits);
    const usage = parseUsage(USAGES[command.fullName] ?? command.definition.usage ?? 'value');
    // The first calls have the fewest options, which may exclude each other.
    for (let round = 0; round < 40; round++) {
      const words = usage.flatMap(argument => this.#wordsOf(argument, command, round / 60));
      const valid = callOf([...name, ...words.map(({ text }) => text)]);
      for (const [i, { role }] of words.entries()) {
        const place = `${words[i - 1]?.role} ${role}`;
        if (seen.has(place)) continue;
        seen.add(place);
        for (const extreme of this.#extremesFor(role, count)) yield valid.with(name.length + i, extreme);
      }
    }
  }

  #extremesFor(role: string, count: number): readonly Buffer[] {
    const pick = (): Buffer => this.#pick(randomChance(this.#random, HUGE_SHARE) ? this.#huge : SMALL);
    const random = role === 'keyword' ? [] : Array.from({ length: count }, pick);
    return [this.#digits, ...random, ...(this.#special[role] ?? [])];
  }

  #wordsOf(
    argument: UsageArgument,
    command: RegisteredCommand,
    optionChance: number,
  ): { role: string; text: string }[] {
    const { name, type, token, parts, isOptional } = argument;
    if (isOptional && !randomChance(this.#random, optionChance)) return [];
    const keyword = token === undefined ? [] : [{ role: type === 'pure-token' ? 'keyword' : token, text: token }];
    if (type === 'pure-token') return keyword;
    if (parts === undefined) return [...keyword, { role: name, text: validOf(argument, command) }];
    const chosen = type === 'oneof' ? [this.#pick(parts)] : parts;
    return [...keyword, ...chosen.flatMap(part => this.#wordsOf(part, command, optionChance))];
  }

  #pick<T>(items: readonly T[]): T {
    return randomElement(this.#random, items)!;
  }
}

function validOf({ name, type }: UsageArgument, { fullName, definition: { group } }: RegisteredCommand): string {
  const [, text] = VALID.find(([pattern]) => pattern.test(name)) ?? [];
  if (text !== undefined) return text;
  if (name === 'numkeys' && group === 'scripting') return '0';
  if (type !== 'key') return fullName.includes('lex') && /^(?:min|max)$/.test(name) ? '[a' : '1';
  if (fullName.startsWith('sort')) return 'list';
  return ['hash', 'set', 'sorted-set', 'geo', 'list', 'stream', 'hyperloglog'].includes(group) ? group : 'string';
}

export function callOf(words: readonly string[]): Call {
  return words.map(word => Buffer.from(word, 'latin1'));
}

/** For a test's report. */
export function describeCall(call: Call): string {
  const shown = (argument: Buffer): string => JSON.stringify(argument.toString('latin1', 0, 24));
  return call.map(argument => shown(argument) + (argument.length > 24 ? `…(${argument.length})` : '')).join(' ');
}
