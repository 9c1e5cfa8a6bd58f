import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { hasRedis72 } from '../commands/redis-process.ts';
import { SLOW } from '../support/long.ts';
import { PROTOCOLS } from './search.ts';
import { sharedComparison } from './shared-comparison.ts';

const OPTIONS = [
  'BCAST',
  'bcast',
  'OPTIN',
  'OPTOUT',
  'NOLOOP',
  'PREFIX a',
  'PREFIX b',
  'PREFIX',
  'REDIRECT 0',
  'REDIRECT x',
];
const OTHERS = [
  'CLIENT TRACKINGINFO',
  'CLIENT GETREDIR',
  'CLIENT CACHING YES',
  'CLIENT CACHING no',
  'CLIENT CACHING x',
  'PING',
];

describe.runIf(hasRedis72())('CLIENT TRACKING', () => {
  const shared = sharedComparison();

  async function differences(lines: readonly string[], db: number, protocol: string) {
    const exchanges = await shared.comparison.run(
      lines.map(line => line.split(' ')),
      db,
      protocol,
    );
    return exchanges.filter(({ redis, coterie }) => redis !== coterie);
  }

  it.each(PROTOCOLS)('accepts random options as Redis 7.2 does in RESP%s', SLOW, async protocol => {
    const random = new SeededRandom(1);
    const pick = (items: readonly string[]): string => items[random.uint32() % items.length]!;
    const tracking = (): string => {
      // Redis replies twice to a first prefix that overlaps with a later one.
      const options = new Set(Array.from({ length: random.uint32() % 3 }, () => pick(OPTIONS)));
      return ['CLIENT TRACKING', pick(['ON', 'ON', 'ON', 'OFF', 'x']), ...options].join(' ');
    };
    for (let run = 0; run < 40; run++) {
      const lines = Array.from({ length: 10 }, () => [tracking(), pick(OTHERS), pick(OTHERS)]).flat();
      expect(await differences(lines, 0, protocol)).toEqual([]);
    }
  });

  it.each([0, 3])('sends the invalidation messages of Redis 7.2 for changes in database %d', async db => {
    const lines = ['CLIENT TRACKING ON', 'GET a', 'SET a 1', 'SET a 2', 'MGET a b', 'DEL a', 'INCR b', 'FLUSHDB'];
    expect(await differences(lines, db, '3')).toEqual([]);
  });
});
