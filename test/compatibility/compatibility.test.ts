import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { hasRedis72 } from '../commands/redis-process.ts';
import { SLOW, seedCount } from '../support/long.ts';
import { compatibilityDocument } from './document.ts';
import { areEquivalent, callOf } from './known-differences.ts';
import { compareScripts, compareSeed, PROTOCOLS, SUBJECTS } from './search.ts';
import { sharedComparison } from './shared-comparison.ts';

const SEEDS = seedCount(2_000, 25);
/** Each has 50 scripts. */
const SCRIPT_SEEDS = seedCount(2_000, 20);

/** Sequences that only a rare seed generates. Arguments are separated by spaces. */
const RARE: Readonly<Record<string, readonly string[]>> = {
  'names with a NUL': [
    'CLIENT SETNAME 1\0\xff\n',
    'CLIENT GETNAME',
    'CLIENT SETNAME \n\0',
    'HELLO 3 SETNAME \0\xff',
    'CLIENT GETNAME',
    'CLIENT SETINFO lib-ver 1\0',
  ],
  'wrong options of REPLCONF': [
    'REPLCONF \x80\0\xff x',
    `REPLCONF ${'x'.repeat(300)} x`,
    'REPLCONF rdb-filter-only \x80\0\xff',
  ],
};

describe.runIf(hasRedis72())('Random commands', () => {
  const shared = sharedComparison();

  for (const subject of SUBJECTS) {
    const what = subject.group === undefined ? '' : `mostly of the group ${subject.group} `;
    it.each(PROTOCOLS)(
      `${what}in database ${subject.db} get the replies of Redis 7.2 in RESP%s`,
      subject.group === undefined ? {} : SLOW,
      async protocol => {
        let commands = 0;
        for (let seed = 1; seed <= SEEDS; seed++) {
          const outcome = await compareSeed(shared.comparison, seed, subject, protocol);
          expect({ seed, difference: outcome.difference }).toEqual({ seed, difference: undefined });
          commands += outcome.commands;
        }
        // Most commands of a sequence, which has about 25.
        expect(commands).toBeGreaterThan(SEEDS * 12);
      },
    );
  }

  it.each(Object.entries(RARE))('with %s get the replies of Redis 7.2', async (_, lines) => {
    const commands = lines.map(line => line.split(' '));
    const exchanges = await shared.comparison.run(commands, 3, '3');
    expect(exchanges.filter(exchange => !areEquivalent(callOf(exchange)))).toEqual([]);
  });

  it.each(PROTOCOLS)('in scripts get the replies of Redis 7.2 in RESP%s', SLOW, async protocol => {
    for (let seed = 1; seed <= SCRIPT_SEEDS; seed++) {
      const { difference } = await compareScripts(shared.comparison, seed, protocol);
      expect({ seed, difference }).toEqual({ seed, difference: undefined });
    }
  });

  it('differ only as docs/using/compatibility.md says, which `npm run compatibility` writes', SLOW, async () => {
    const written = readFileSync(new URL('../../docs/using/compatibility.md', import.meta.url), 'utf8');
    expect(await compatibilityDocument(shared.comparison)).toBe(written);
  });
});
