import { benchmarkKey, digitsOf } from '../harness/fill.ts';
import type { CommandSet } from '../harness/paired.ts';
import type { Commands } from '../harness/pipeline-clients.ts';

const KEYS = 100_000;
const SMALL_HASHES = 4_000;
const FIELDS = 5;
const VALUE = 'x'.repeat(64);
/** A prime, so that consecutive commands visit all keys in no order that favours a cache. */
const STRIDE = 7_919;

/** @param at gets the key's number, and the command's. */
export function onEach(count: number, at: (key: number, index: number) => readonly string[]): Commands {
  return { count, at: index => at((index * STRIDE) % count, index) };
}

const SET = onEach(KEYS, key => ['SET', benchmarkKey(key), VALUE]);
const GET = onEach(KEYS, key => ['GET', benchmarkKey(key)]);
const INCR = onEach(KEYS, key => ['INCR', `counter:${digitsOf(key)}`]);
const HSET = onEach(KEYS, key => ['HSET', 'bench:hash', `field:${digitsOf(key)}`, VALUE]);
const zadd = (factor: number) => onEach(KEYS, (key, i) => ['ZADD', 'bench:zset', `${i * factor}`, `member:${key}`]);

const smallHash = (key: number): string => `session:${digitsOf(key)}`;
const SMALL_HASH_FILL = onEach(SMALL_HASHES, key => [
  ...['HSET', smallHash(key)],
  ...Array.from({ length: FIELDS }, (_, field) => [`field:${field}`, `value:${field}`]).flat(),
]);

/** All keys exist, and no command makes the data grow. */
export const COMMAND_SETS = {
  SET: { fill: SET, commands: SET },
  GET: { fill: SET, commands: GET },
  MIX: { fill: SET, commands: { count: KEYS, at: i => (Math.random() < 0.5 ? GET : SET).at(i) } },
  INCR: { fill: INCR, commands: INCR },
  HSET: { fill: HSET, commands: HSET },
  HGET: { fill: HSET, commands: onEach(KEYS, key => ['HGET', 'bench:hash', `field:${digitsOf(key)}`]) },
  LPUSH: {
    commands: onEach(1_600, i => (i === 0 ? ['LTRIM', 'bench:list', '0', '9999'] : ['LPUSH', 'bench:list', VALUE])),
  },
  // Each pipeline of 16 pushes what it pops.
  RPOP: {
    commands: onEach(16, i => (i === 0 ? ['LPUSH', 'bench:list', ...Array(15).fill(VALUE)] : ['RPOP', 'bench:list'])),
  },
  // Each pass reverses the order of the members.
  ZADD: { fill: zadd(-1), commands: { count: 2 * KEYS, at: i => zadd(i < KEYS ? 1 : -1).at(i % KEYS) } },
  'A transaction of two SETs': {
    fill: SET,
    commands: { count: KEYS, at: i => (i % 4 === 0 ? ['MULTI'] : i % 4 === 3 ? ['EXEC'] : SET.at(i)) },
  },
  'HSET of a small hash': {
    fill: SMALL_HASH_FILL,
    commands: onEach(FIELDS * SMALL_HASHES, (n, i) => [
      ...['HSET', smallHash(n % SMALL_HASHES)],
      ...[`field:${Math.floor(n / SMALL_HASHES)}`, `value:${i}`],
    ]),
  },
  'HGETALL of a small hash': {
    fill: SMALL_HASH_FILL,
    commands: onEach(SMALL_HASHES, key => ['HGETALL', smallHash(key)]),
  },
} as const satisfies Record<string, CommandSet>;
