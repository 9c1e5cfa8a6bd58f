import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { hasRedis8, REDIS_8 } from '../commands/redis-8.ts';
import { seedCount } from '../support/long.ts';
import { elements, split, textOf } from './replies.ts';
import { sharedComparison } from './shared-comparison.ts';

const SEEDS = seedCount(400, 4);
const COMMANDS_PER_SEED = 120;

/** In the year 2033. Absolute times give both servers the same expiries. */
const AT_MS = 2_000_000_000_000;
/** In one slot, so that `COPY` and `RENAME` are atomic in every keyspace. */
const [H, G] = ['{key}h', '{key}g'];
const FIELDS = ['a', 'b', 'c', 'd'];
const MISTAKES = ['FIELDS', 'NX', 'GT', 'FNX', 'KEEPTTL', 'PERSIST', 'PXAT', 'x', '', '0', '-1', '70368744177664'];

/** Commands on two hashes and a string. No field expires while they run, unless its time is in the past. */
function randomCommands(seed: number): string[][] {
  const random = new SeededRandom(seed);
  const below = (bound: number): number => random.uint32() % bound;
  const pick = <T>(choices: readonly T[]): T => choices[below(choices.length)]!;
  const key = (): string => (below(30) === 0 ? 'string' : pick([H, G]));
  const value = (): string => (below(40) === 0 ? 'v'.repeat(5_000) : pick(['1', '2.5', 'text', '']));
  const names = (): string[] => Array.from({ length: 1 + below(3) }, () => pick(FIELDS));
  const fields = (list = names()): string[] => ['FIELDS', `${list.length}`, ...list];
  const pairs = (list = names()): string[] => ['FIELDS', `${list.length}`, ...list.flatMap(name => [name, value()])];
  const ms = (): string => `${below(6) === 0 ? below(2) : AT_MS + 500 * below(5)}`;
  const seconds = (): string => `${below(6) === 0 ? below(2) : AT_MS / 1000 + below(3)}`;
  const condition = (): string[] => pick([[], [], ['NX'], ['xx'], ['GT'], ['LT']]);
  const expiry = (other: string): string[] => pick([[], [other], ['PXAT', ms()], ['exat', seconds()], ['PX', '0']]);
  const inAnyOrder = (first: string[], second: string[]) => (below(5) ? [...first, ...second] : [...second, ...first]);
  const ofExpiry = (): string[] =>
    pick([
      ['HPEXPIREAT', key(), ms(), ...inAnyOrder(condition(), fields())],
      ['HEXPIREAT', key(), seconds(), ...condition(), ...fields()],
      [pick(['HPERSIST', 'HGETDEL']), key(), ...fields()],
      [pick(['HEXPIRETIME', 'HPEXPIRETIME']), key(), ...fields()],
      ['HGETEX', key(), ...inAnyOrder(expiry('PERSIST'), fields())],
      ['HSETEX', key(), ...pick([[], [], ['FNX'], ['FXX']]), ...inAnyOrder(expiry('KEEPTTL'), pairs())],
    ]);
  const other = (): string[] =>
    pick([
      ['HSET', key(), ...pairs().slice(2)],
      ['HSET', key(), ...pairs().slice(2)],
      [pick(['HSETNX', 'HINCRBY', 'HINCRBYFLOAT']), key(), pick(FIELDS), '1'],
      [pick(['HDEL', 'HMGET']), key(), ...names()],
      [pick(['HLEN', 'EXISTS']), key()],
      pick([
        ['COPY', H, G, 'REPLACE'],
        ['RENAME', G, H],
        ['HEXPIRE', key(), '0', ...condition(), ...fields()],
      ]),
    ]);
  const withMistake = (args: string[]): string[] =>
    args.toSpliced(2 + below(args.length - 1), below(2), ...(below(3) === 0 ? [] : [pick(MISTAKES)]));
  const commands = Array.from({ length: COMMANDS_PER_SEED }, () =>
    below(3) === 0 ? other() : below(5) === 0 ? withMistake(ofExpiry()) : ofExpiry(),
  );
  const check = [H, G].flatMap(each => [
    ['HMGET', each, ...FIELDS],
    ['HPEXPIRETIME', each, ...fields(FIELDS)],
  ]);
  return [['SET', 'string', 'x'], ...commands.flatMap((args, i) => (i % 10 === 9 ? [args, ...check] : [args]))];
}

/** The reply and the events apart. Coterie's errors quote at most 128 bytes of an argument. */
function parted(text: string): { readonly reply: string; readonly events: readonly string[] } {
  const isEvent = (part: string): boolean => part.startsWith('>');
  const parts = split(text);
  return {
    reply: parts
      .filter(part => !isEvent(part))
      .join('')
      .replace(/^(-ERR unknown argument: .{128}).*/, '$1'),
    events: parts.filter(isEvent).map(part => elements(part).slice(2).map(textOf).join(' ')),
  };
}

describe.runIf(hasRedis8())('Hash fields that expire, compared with Redis 8.8,', () => {
  const shared = sharedComparison(REDIS_8);

  it.each([3, 0, 2])('have the same replies and keyspace events in random commands, in database %i', async db => {
    const begin = [
      // Only strong keyspaces have the events `new` and `keymiss`.
      ['CONFIG', 'SET', 'notify-keyspace-events', db === 3 ? 'EAnm' : 'EA'],
      ['PSUBSCRIBE', `__keyevent@${db}__:*`],
    ];
    for (let seed = 1; seed <= SEEDS; seed++)
      for (const { args, redis, coterie } of await shared.comparison.run([...begin, ...randomCommands(seed)], db, '3'))
        expect({ seed, args, ...parted(coterie) }).toEqual({ seed, args, ...parted(redis) });
  });

  it.each([3, 0, 2])('have the same replies in RESP2, in scripts, and to relative times, in database %i', async db => {
    const lines = [
      'HSET h a 1 b 2 c 3 d 4',
      'HEXPIRE h 1000 FIELDS 2 a x',
      'HPEXPIRE h 2000000 FIELDS 1 b',
      'HGETEX h EX 3000 FIELDS 2 c x',
      'HSETEX h PX 4000000 FIELDS 1 e 5',
      'OBJECT ENCODING h',
      'HTTL h FIELDS 6 a b c d e x',
      'HPTTL h FIELDS 2 d x',
      'HTTL missing FIELDS 1 a',
      "EVAL return(redis.call('HTTL',KEYS[1],'FIELDS',2,'d','x')) 1 h",
      'HEXPIRE h 99999999999999 FIELDS 1 a',
      'HPEXPIREAT h 70368744177663 FIELDS 1 a',
      'HPEXPIRETIME h FIELDS 1 a',
      ...(db === 3 ? ['MOVE h 3'] : []),
    ];
    const commands = lines.map(line => line.split(' '));
    // A slow machine may let some seconds pass.
    const rounded = (reply: string) => reply.replaceAll(/:(\d{3,4})\r/g, (_, ttl) => `:${Math.round(ttl / 100)}00\r`);
    for (const { args, redis, coterie } of await shared.comparison.run(commands, db, '2'))
      expect({ args, reply: rounded(coterie) }).toEqual({ args, reply: rounded(redis) });
  });
});
