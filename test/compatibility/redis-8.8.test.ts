import { describe, expect, it } from 'vitest';
import { hasRedis8, REDIS_8 } from '../commands/redis-8.ts';
import { seedRange } from '../sim/seed-range.ts';
import { SLOW } from '../support/long.ts';
import type { Exchange } from './comparison.ts';
import { AT_MS, redis88Commands } from './redis-8.8-commands.ts';
import { split, textOf } from './replies.ts';
import { sharedComparison } from './shared-comparison.ts';

/** Puts keyspace events last, and masks times, Redis's internal sizes and the lag, which Coterie derives differently. */
function comparable([name]: readonly string[], replies: string): string {
  const text = split(replies)
    .toSorted((a, b) => Number(a.startsWith('>')) - Number(b.startsWith('>')))
    .join('')
    .replaceAll('\r\n', ' ');
  if (name === 'XREADGROUP' || name === 'XPENDING') return text.replaceAll(/:\d+ (:\d+)/g, 'idle $1');
  if (name === 'HOTKEYS') return text.replaceAll(/(-[um]s) :\d+/g, '$1');
  if (name !== 'XINFO') return text;
  return text.replaceAll(/:\d{13} /g, 'time ').replaceAll(/(radix-tree-\w+|entries-read|lag) \S+/g, '$1');
}

describe.runIf(hasRedis8())('What Redis has added since 7.2, compared with Redis 8.8,', () => {
  const shared = sharedComparison(REDIS_8);

  /** @returns the last command with its replies. */
  async function expectSame(
    lines: readonly (string | readonly string[])[],
    protocol = '2',
    label = '',
  ): Promise<Exchange> {
    const commands = lines.map(line => (typeof line === 'string' ? line.split(' ') : line));
    const exchanges = await shared.comparison.run(commands, 3, protocol);
    for (const { args, redis, coterie } of exchanges)
      expect(comparable(args, coterie), `${label} ${args.join(' ').slice(0, 200)}`).toBe(comparable(args, redis));
    return exchanges.at(-1)!;
  }

  it.for(['2', '3'])('includes HOTKEYS, in RESP%s', async protocol => {
    const invalid = [
      '0',
      '2 CPU',
      '2 NET NET',
      '1 X',
      '1 CPU COUNT 65',
      '1 CPU DURATION 0',
      '1 CPU SAMPLE 0',
      '1 CPU COUNT',
    ];
    const [start, stop, get, reset] = [
      'HOTKEYS START METRICS 1 NET COUNT 2',
      'HOTKEYS STOP',
      'HOTKEYS GET',
      'HOTKEYS RESET',
    ] as const;
    const traffic = ['SET a 12345678', 'GET a', 'MGET a b', 'INCR b', 'GET c', 'PING'];
    await expectSame(
      invalid.map(options => `HOTKEYS START METRICS ${options}`),
      protocol,
    );
    await expectSame([get, stop, start, start, reset, ...traffic, get, stop, 'GET a', get, reset, get], protocol);
  });

  it.for(['strings', 'streams'] as const)('has the same replies and keyspace events for %s', SLOW, async subject => {
    const events = ['CONFIG SET notify-keyspace-events EAnm', 'PSUBSCRIBE __keyevent@3__:*'];
    for (const seed of seedRange(500, 8)) {
      const [protocol, begin] = seed % 2 === 0 ? ['2', []] : ['3', events];
      await expectSame([...begin, ...redis88Commands(subject, seed, 60)], protocol, `seed ${seed}:`);
    }
  });

  it('has the same replies to rare calls', async () => {
    await expectSame([
      'XADD s 4000000000000-1 f v',
      'XADD s * f v',
      'XGROUP CREATE s g 0',
      ...['s p i 1', 's  i 1', 's p  1', 's  i x', 't  i x', 't  i 1', 't p i 1'].map(rest => `XIDMPRECORD ${rest}`),
      ...[1, 1, 2].map(sequence => `XIDMPRECORD s p i ${AT_MS}-${sequence}`),
      'XADD s IDMP p i IDMPAUTO p * f v',
      'XCFGSET s IDMP-MAXSIZE 1 IDMP-MAXSIZE 1',
      'XCFGSET s IDMP-DURATION 86401',
      'XREAD CLAIM 1 STREAMS s 0',
      'XREAD BLOCK 0 STREAMS s t + +',
      ...['x', '-1'].map(time => `XREADGROUP GROUP g c CLAIM ${time} STREAMS s >`),
      'XNACK s g FAIL FORCE IDS 2 4000000000000-2 4000000000000-1',
      'XREADGROUP GROUP g c COUNT 1 CLAIM 100000 STREAMS s s > >',
      'XINFO STREAM s',
      ...['x', '0', '100000'].map(age => `CLIENT KILL MAXAGE ${age}`),
      'COMMAND GETKEYS MSETEX 2 a 1 b 2 NX',
      ...['', ' IFEQ v'].map(rest => `COMMAND GETKEYSANDFLAGS DELEX k${rest}`),
      'COMMAND INFO delex digest increx xdelex xackdel xnack xcfgset xidmprecord',
      ...['EX 5 EX 5', 'BYINT 1 BYFLOAT 1', 'LBOUND 1 LBOUND 1', 'EX x'].map(rest => `INCREX n ${rest}`),
      'SET n inf',
      ...['IFDEQ abc', 'NX IFNE a', 'IFNE a IFEQ b', 'IFEQ a IFEQ b', 'IFNE'].map(rest => `SET n v ${rest}`),
      'INCREX n BYFLOAT 1',
      "EVAL return({redis.REDIS_VERSION,redis.call('INCREX','m','BYFLOAT','0.5')}) 0",
    ]);
  });

  it('has the same replies for values that take several time slices', SLOW, async () => {
    const ids = Array.from({ length: 2_500 }, (_, i) => `${i + 1}`);
    await expectSame([
      'SETRANGE a 5000000 end',
      'SETRANGE b 4090 across-blocks',
      'SETRANGE c 4094 others',
      ...['DIFF', 'DIFF1', 'ANDOR', 'ONE'].flatMap(operation => [`BITOP ${operation} d b a c`, 'DIGEST d']),
      ['MSETEX', '1250', ...ids, 'NX'],
      'DBSIZE',
      ['EVAL', "for i = 1, 2500 do redis.call('XADD', 's', i, 'f', 'v') end", '0'],
      'XGROUP CREATE s g 0',
      'XREADGROUP GROUP g c COUNT 2200 STREAMS s >',
      ['XNACK', 's', 'g', 'FAIL', 'IDS', '1500', ...ids.slice(0, 1_500).reverse()],
      'XREADGROUP GROUP g d CLAIM 0 STREAMS s >',
      ['XACK', 's', 'g', ...ids.filter((_, i) => i % 3 > 0)],
      'XTRIM s MAXLEN 1450 ACKED',
      ['XACKDEL', 's', 'g', 'ACKED', 'IDS', '1200', ...ids.slice(0, 1_200)],
      'XTRIM s MAXLEN 10 DELREF',
      'XINFO STREAM s FULL',
    ]);
  });

  it('restores the producers and released entries that either has dumped', SLOW, async () => {
    const duplicate = 'XADD s IDMPAUTO auto * a 1 b 2 a 1 c 3';
    for (const seed of seedRange(50, 2)) {
      const lines = [duplicate, 'XADD s * f v', 'XGROUP CREATE s late 0', 'XREADGROUP GROUP late c STREAMS s >'];
      const release = `XNACK s late FAIL IDS 9 ${[9, 1, 8, 2, 7, 3, 6, 4, 5].map(n => `${AT_MS}-${n}`).join(' ')}`;
      const commands = [
        ...redis88Commands('streams', seed, 20),
        ...[...lines, release, 'DUMP s'].map(line => line.split(' ')),
      ];
      const dumps = (await shared.comparison.run(commands, 3, '2')).at(-1)!;
      const reads = [
        duplicate,
        'XREADGROUP GROUP late c COUNT 2 CLAIM 1000000 STREAMS s >',
        'XINFO STREAM s FULL COUNT 0',
      ];
      const restore = async (dump: string): Promise<string> => {
        const { args, redis } = await expectSame([['RESTORE', 's', '0', textOf(dump)], ...reads]);
        return comparable(args, redis);
      };
      expect(await restore(dumps.coterie)).toBe(await restore(dumps.redis));
    }
  });
});
