import { expect, it } from 'vitest';
import { NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { MatchedText } from '../../src/search/highlight/matched-text.ts';
import { transactionOf } from '../strong/test-machine.ts';
import { plant } from '../support/plant.ts';
import { SearchReplica } from './replica.ts';

const CREATE = 'FT.CREATE i SCHEMA title TEXT body TEXT';
const FILLER = 'one two three four five six seven eight nine';

const replica = new SearchReplica([
  CREATE,
  `HSET k title "The Owls of Åland, hunting" body "An owl ${FILLER} hunts   mice ${FILLER} owl."`,
]);

const CASES = [
  ['owl RETURN 1 title HIGHLIGHT', 'The <b>Owls</b> of Åland, hunting'],
  ['owl RETURN 1 title HIGHLIGHT VERBATIM', 'The Owls of Åland, hunting'],
  ['"åland ~hun*" RETURN 3 title AS t HIGHLIGHT TAGS [ ]', 'The Owls of [Åland], [hunting]'],
  ['"(owl elk)|hunt" RETURN 1 title HIGHLIGHT SCORER DOCSCORE', 'The Owls of Åland, <b>hunting</b>'],
  ['owl RETURN 2 title body HIGHLIGHT FIELDS 1 body', 'The Owls of Åland, hunting'],
  ['owl RETURN 1 body SUMMARIZE LEN 4 SEPARATOR |', 'owl one two|eight nine owl.|'],
  ['owl|hunt|mice RETURN 1 body SUMMARIZE FRAGS 1 LEN 2 HIGHLIGHT', 'nine <b>hunts</b> <b>mice</b> one... '],
  ['åland RETURN 1 body SUMMARIZE FRAGS 1 LEN 2', 'An owl one two'],
] as const;

function firstValueOf(line: string): string {
  const [, , [, value]] = replica.ask(`FT.SEARCH i ${line}`) as [number, string, [string, string]];
  return Buffer.from(value, 'latin1').toString();
}

it.for(CASES)('FT.SEARCH i %s', ([line, expected]) => expect(firstValueOf(line)).toBe(expected));

it('highlighting only the first of the matching terms is noticed', () => {
  const { locate } = MatchedText.prototype;
  plant(MatchedText.prototype, 'locate', {
    value(...[id, field, terms]: Parameters<typeof locate>) {
      return locate.call(this, id, field, [...terms].slice(0, 1));
    },
  });
  expect(CASES.some(([line, expected]) => line.includes('HIGHLIGHT') && firstValueOf(line) !== expected)).toBe(true);
});

it.for(['HIGHLIGHT', 'SUMMARIZE'])('%s of a large field takes many time slices', option => {
  const { machine } = new SearchReplica([CREATE, `HSET k body ${'owl,elk,'.repeat(25_000)}`, 'FT.SEARCH i owl']);
  const slicesOf = (line: string): number => {
    const entry = { version: NEWEST_VERSION, time: { ms: 1_000, offsetMs: 0 }, limitBytes: 0 };
    let slices = 1;
    for (let done = machine.apply({ ...entry, requests: [transactionOf(line)] }, true); !done; slices++)
      done = machine.resume();
    return slices;
  };
  expect(slicesOf(`FT.SEARCH i owl ${option}`)).toBeGreaterThan(slicesOf('FT.SEARCH i owl') + 3);
});
