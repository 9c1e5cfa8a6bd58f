import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { runAllSteps } from '../../src/lib/steps.ts';
import { jsonCommands } from '../../src/tools/json-commands.ts';
import { Meter } from '../../src/types/dataset/meter.ts';
import { splitIntoChunks } from '../../src/types/json/text/chunks.ts';
import { parseJson } from '../../src/types/json/text/parse-json.ts';
import { SearchReplica } from '../search/replica.ts';
import { SLOW } from '../support/long.ts';

function expectRebuilt(replica: SearchReplica, json: string, partBytes: number): void {
  const { text } = runAllSteps(parseJson(Buffer.from(json), new Meter()));
  replica.ask(['JSON.SET', 'whole', '$', json]);
  for (const [name, ...args] of jsonCommands(runAllSteps(splitIntoChunks(text, 0, new Meter())), partBytes))
    replica.ask([name, 'parts', ...args.map(String)]);
  expect(replica.ask('JSON.GET parts')).toBe(replica.ask('JSON.GET whole'));
}

it('a document that is built in parts has the same text', SLOW, async () => {
  const replica = new SearchReplica();
  const documents = fc.dictionary(
    fc.string({ unit: 'binary-ascii' }),
    fc.jsonValue({ stringUnit: 'binary', maxDepth: 3 }),
  );
  await fc.assert(
    fc.property(documents, fc.nat(300), (value, bytes) => expectRebuilt(replica, JSON.stringify(value), bytes)),
  );
});

it('also if a string is divided at any byte', () => {
  const replica = new SearchReplica();
  for (let partBytes = 0; partBytes < 24; partBytes++)
    expectRebuilt(replica, JSON.stringify(['a"é\\u\u0001€\n😀\\']), partBytes);
});

it('also with many children, nulls and empty objects', () => {
  const members = Array.from({ length: 1_500 }, (_, i) => [`m${1_500 - i}`, { a: i % 400 ? {} : null }]);
  expectRebuilt(
    new SearchReplica(),
    JSON.stringify([1, [...Array(9_000).keys()], Object.fromEntries(members)]),
    20_000,
  );
});
