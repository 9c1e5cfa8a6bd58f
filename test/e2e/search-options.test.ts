import { createClient } from 'redis';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { run } from '../cli/server-process.ts';
import { TestCluster } from './test-cluster.ts';

let cluster: TestCluster;
let port: number;

beforeAll(async () => {
  cluster = await TestCluster.start(1, ['--preset', 'redis']);
  port = cluster.nodes[0]!.port;
  await run(
    port,
    'FT.CREATE words PAYLOAD_FIELD p SCHEMA t TEXT WEIGHT 2 v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2',
    'HSET a t cat,dog,dog,dog p secret',
    'HSET b v x',
    'FT.CREATE json ON JSON SCHEMA $.tags[*] AS tags TAG',
    'JSON.SET j $ {"tags":["x","y"]}',
  );
});
afterAll(() => cluster?.stop());

// "cat" has the weighted frequency 2 and the IDF 2. Its document has the length 8, and the highest frequency 6.
it.each([
  ['TFIDF', 4 / 6],
  ['tfidf.docnorm', 4 / 8],
  ['BM25', 4 / 5],
  ['DOCSCORE', 1],
])('SCORER %s has the formula of Redis', async (scorer, score) => {
  const [reply] = await run(port, `FT.SEARCH words cat NOCONTENT WITHSCORES SCORER ${scorer}`);
  expect(Number((reply as readonly string[])[2])).toBeCloseTo(score, 6);
});

it.each([
  ['FT.SEARCH words * NOCONTENT WITHSCORES SCORER TFIDF.DOCNORM', [2, 'a', '0.125', 'b', '0']],
  ['FT.SEARCH words * WITHPAYLOADS', [2, 'a', 'secret', ['t', 'cat,dog,dog,dog'], 'b', null, ['v', 'x']]],
  ['FT.SEARCH words * WITHPAYLOADS NOCONTENT', [2, 'a', 'secret', 'b', null]],
  ['FT.SEARCH words *=>[KNN\t1\t@v\t$v\tBATCH_SIZE\t5] NOCONTENT PARAMS 2 v y DIALECT 4', [1, 'b']],
  ["FT.SEARCH words (@t:'dogs,cats') NOCONTENT", [1, 'a']],
  ["FT.SEARCH words (@t:'dogs,cats') NOCONTENT DIALECT 2", [0]],
  ['FT.SEARCH json * RETURN 2 tags $.absent DIALECT 3', [1, 'j', ['tags', '["x","y"]']]],
  ['FT.SEARCH json * DIALECT 3', [1, 'j', ['$', '[{"tags":["x","y"]}]']]],
  ['FT.AGGREGATE json * DIALECT 3', '-ERR DIALECT 3 in an aggregation of JSON is not supported'],
  ['FT._REPLAY FT.ALTER words', 'ALTER must be followed by SCHEMA'],
  ['FT._REPLAY FT.ALIASADD x', 'Unknown index name (or name is an alias itself)'],
  ['FT._REPLAY FT.DROPINDEX words DD', 'Unknown argument `DD`'],
])('%s replies %j', async (command, reply) => expect(await run(port, command)).toEqual([reply]));

it.each([2, 3] as const)('node-redis parses the replies in RESP%i', async RESP => {
  const client = await createClient({ RESP: RESP as 2, socket: { host: '127.0.0.1', port } }).connect();
  onTestFinished(() => client.destroy());
  const { ft } = client;
  expect(await ft._list()).toEqual(['words', 'json']);
  expect(await ft.info('words')).toMatchObject({ num_docs: 2, percent_indexed: 1, inverted_sz_mb: Number.NaN });
  expect(await ft.tagVals('json', 'tags')).toEqual(['x', 'y']);
  expect(await ft.search('json', '@tags:{y}')).toMatchObject({ documents: [{ id: 'j', value: { tags: ['x', 'y'] } }] });
  const { cursor } = await ft.aggregateWithCursor('words', '*', { LOAD: '@v', COUNT: 1 });
  expect(await ft.cursorRead('words', cursor as never)).toMatchObject({ results: [{ v: 'x' }] });
});
