import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { hasRedis72 } from '../commands/redis-process.ts';
import { SLOW, seedCount } from '../support/long.ts';
import { areEquivalent, type Call, callOf, KNOWN_DIFFERENCES } from './known-differences.ts';
import { RandomCommands } from './random-commands.ts';
import { elements, split, textOf } from './replies.ts';
import { sharedComparison } from './shared-comparison.ts';

const SEEDS = seedCount(1_000, 10);
const GROUPS = [
  undefined,
  'string',
  'generic',
  'hash',
  'list',
  'set',
  'sorted-set',
  'stream',
  'bitmap',
  'geo',
  'hyperloglog',
];

/** The replies to a command, and the events that came with them, such as `__keyevent@3__:set a`. */
function parted(text: string): { readonly reply: string; readonly events: readonly string[] } {
  const parts = split(text);
  const isEvent = (part: string): boolean => part.startsWith('>4\r\n$8\r\npmessage\r\n');
  return {
    reply: parts.filter(part => !isEvent(part)).join(''),
    events: parts.filter(isEvent).map(part => elements(part).slice(2).map(textOf).join(' ')),
  };
}

/** Coterie writes a key that the command names twice only once. */
function isWrittenTwice({ name, args }: Call): boolean {
  return name === 'mset' && new Set(args.filter((_, i) => i % 2 === 1)).size < (args.length - 1) / 2;
}

describe.runIf(hasRedis72())('Random commands publish the keyspace events of Redis 7.2', () => {
  const shared = sharedComparison();

  /** Compares the events of one seed, until a command has left different keys. @returns how many there were. */
  async function compare(seed: number, group: string | undefined, selection: string): Promise<number> {
    const begin = [
      ['CONFIG', 'SET', 'notify-keyspace-events', selection],
      ['PSUBSCRIBE', '__key*@3__:*'],
    ];
    const commands = new RandomCommands(seed, 3, true, group).sequence();
    let count = 0;
    for (const { args, redis, coterie } of (await shared.comparison.run([...begin, ...commands], 3, '3')).slice(2)) {
      const [theirs, ours] = [parted(redis), parted(coterie)];
      const call = callOf({ args, redis: theirs.reply, coterie: ours.reply });
      const isKnown = !areEquivalent(call) && KNOWN_DIFFERENCES.some(each => each.covers(call) && each.changesKeys);
      // A key was given a time in the past. Redis removes it when it is next accessed.
      const hasExpired = ours.events.some(event => /:expired | expired$/.test(event));
      if (isKnown || hasExpired || isWrittenTwice(call)) return count;
      expect({ seed, group, args, events: ours.events }).toEqual({ seed, group, args, events: theirs.events });
      count += ours.events.length;
      if (call.name === 'spop' && call.redis !== call.coterie) return count;
    }
    return count;
  }

  it.each(['KEA', 'En'])('of the classes %s, in the same order', SLOW, async selection => {
    let events = 0;
    for (const group of GROUPS)
      for (let seed = 1; seed <= SEEDS; seed++) events += await compare(seed, group, selection);
    expect(events).toBeGreaterThan(GROUPS.length * SEEDS);
  });

  it('of the class m, when they look for a key that does not exist', async () => {
    const lines = [
      ...['GET a', 'MGET a b a', 'EXISTS a', 'TTL a', 'TYPE a', 'HGET a f', 'LRANGE a 0 1', 'SUNION a b', 'SORT a'],
      ...['GETSET a 1', 'GETDEL b', 'GETEX b', 'SET b 1 GET', 'COPY x y', 'SINTERSTORE a x y', 'OBJECT ENCODING x'],
      ...['LPOP x', 'DEL x', 'INCR x', 'EXPIRE y 1', 'SET y 1 XX'],
    ];
    const begin = ['CONFIG SET notify-keyspace-events KEm', 'PSUBSCRIBE __key*@3__:*'];
    const commands = [...begin, ...lines].map(line => line.split(' '));
    const exchanges = (await shared.comparison.run(commands, 3, '3')).slice(2);
    const eventsOf = (of: 'redis' | 'coterie') =>
      exchanges.map(exchange => `${exchange.args.join(' ')}: ${parted(exchange[of]).events}`);
    expect(eventsOf('coterie')).toEqual(eventsOf('redis'));
  });

  it('that CONFIG SET selects, and CONFIG GET shows', async () => {
    const random = new SeededRandom(1);
    const letters = 'Ag$lshzxeKEtmdn';
    const pick = (): string => letters[random.uint32() % letters.length]!;
    const selections = ['', 'A', 'KEA', 'nA', letters, letters.slice(1), 'Kq', 'k', 'K E', 'gg'];
    for (let i = 0; i < 50; i++) selections.push(Array.from({ length: random.uint32() % 12 }, pick).join(''));
    const commands = selections.flatMap(selection => [
      ['CONFIG', 'SET', 'notify-keyspace-events', selection],
      ['CONFIG', 'GET', 'notify-keyspace-events'],
    ]);
    for (const { args, redis, coterie } of await shared.comparison.run(commands, 0, '2'))
      expect({ args, reply: coterie }).toEqual({ args, reply: redis });
  });
});
