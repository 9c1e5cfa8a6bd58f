import { createClient } from 'redis';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { run } from '../cli/server-process.ts';
import { PRESET, sharedCluster } from './test-cluster.ts';

const cluster = sharedCluster(1, PRESET);
let port: number;

beforeAll(async () => {
  port = cluster.port;
  await run(
    port,
    'FT.CREATE words PAYLOAD_FIELD p SCHEMA t TEXT WEIGHT 2 v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2',
    'HSET a t cat,dog,dog,dog p secret',
    'HSET b v x',
    'FT.CREATE json ON JSON SCHEMA $.tags[*] AS tags TAG',
    'JSON.SET j $ {"tags":["x","y"]}',
  );
});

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
  ['FT.CONFIG HELP minprefix', [['MINPREFIX', 'Description', 'The setting search-min-prefix', 'Value', '1']]],
  ['FT.CONFIG SET TIMEOUT soon', '-SEARCH_PARSE_ARGS Could not convert argument to expected type'],
  ['FT.CONFIG SET NOGC', '-SEARCH_OPTION_BAD Not modifiable at runtime'],
  ['FT.CONFIG SET GC_POLICY fork', '-SEARCH_OPTION_BAD Not modifiable at runtime'],
  ['CONFIG SET search-no-gc no', 'OK'],
  ['FT.CONFIG GET gc_policy', [['GC_POLICY', 'fork']]],
  ['FT.CONFIG SET ON_OOM panic', '-SEARCH_PARSE_ARGS Invalid ON_OOM value'],
  ['COMMAND LIST FILTERBY PATTERN ft.se*', ['FT.SEARCH']],
  ['FT.SEARCH words cat LOAD 3 @p AS q', [1, 'a', ['q', 'secret', 't', 'cat,dog,dog,dog']]],
  ['FT.SEARCH words * NOCONTENT LOAD 1 @__key SORTBY __key DESC', [2, 'b', 'a']],
  ['FT._REPLAY FT.ALTER words', 'ALTER must be followed by SCHEMA'],
  ['FT._REPLAY FT.ALIASADD x', 'Unknown index name (or name is an alias itself)'],
  ['FT._REPLAY FT.DROPINDEX words DD', 'Unknown argument `DD`'],
])('%s replies %j', async (command, reply) => expect(await run(port, command)).toEqual([reply]));

it.for([
  ['FT.CONFIG SET TIMEOUT', 'wrong number of arguments'],
  ['FT.CONFIG SET _NUMERIC_RANGES_PARENTS 7', 'between 0 and 2'],
  ['FT.CONFIG SET _MAX_TRIM_DELAY_MS 7', 'must be greater than'],
  ['CONFIG SET search-no-gc yes', 'immutable'],
] as const)('%s fails with "%s"', async ([command, error]) =>
  expect(String(await run(port, command))).toContain(error),
);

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

it('FT.HYBRID and HIGHLIGHT answer in RESP3', async () => {
  const client = await createClient({ RESP: 3, socket: { host: '127.0.0.1', port } }).connect();
  onTestFinished(() => client.destroy());
  const ask = (line: string) => client.sendCommand(line.split(' '));
  expect(await ask('FT.HYBRID words SEARCH cat VSIM @v $v LOAD 1 @__key PARAMS 2 v x')).toEqual({
    total_results: 2,
    results: [{ __key: 'a' }, { __key: 'b' }],
    warnings: [],
    execution_time: expect.any(Number),
  });
  expect(await ask('FT.SEARCH words cat HIGHLIGHT')).toMatchObject({
    results: [{ extra_attributes: { t: '<b>cat</b>,dog,dog,dog' } }],
  });
  expect(await ask('FT.CONFIG GET timeout')).toEqual({ TIMEOUT: '5000' });
  expect(await ask('FT.INFO words')).toMatchObject({
    attributes: [{ WEIGHT: 2 }, {}],
    index_definition: { default_score: 1 },
  });
});

it('WITHCOUNT counts the rows after a LIMIT', async () => {
  const lines = ['WITHOUTCOUNT', 'WITHCOUNT', 'WITHCOUNT FILTER 1'].map(
    each => `FT.AGGREGATE words * ${each} LIMIT 0 1`,
  );
  expect(await run(port, ...lines)).toEqual([1, 2, 2].map(count => [count, []]));
});

it('FT.DROP deletes the documents, unless it has KEEPDOCS', async () => {
  const create = 'FT.CREATE i SCHEMA t TEXT';
  const lines = [create, 'FT.DROP i KEEPDOCS', 'DBSIZE', create, 'FT.DROP i', 'DBSIZE', 'FT._LIST'];
  expect(await run(port, 'SELECT 9', 'HSET k t x', ...lines)).toEqual(['OK', 1, 'OK', 'OK', 1, 'OK', 'OK', 0, []]);
});

it.for([
  ['DEFAULT_DIALECT 2', 'FT.SEARCH words $w NOCONTENT PARAMS 2 w cat', [1, 'a']],
  ['DEFAULT_SCORER dismax', 'FT.SEARCH words dog NOCONTENT WITHSCORES', [1, 'a', '6']],
  ['MAXSEARCHRESULTS 1', 'FT.SEARCH words * NOCONTENT SCORER DOCSCORE', [2, 'a']],
  ['MAXAGGREGATERESULTS 1', 'FT.AGGREGATE words *', [1, []]],
  ['MINPREFIX 3', 'FT.SEARCH words ca*', [0]],
  ['MAXEXPANSIONS 1', "FT.SEARCH words w'???' NOCONTENT WITHSCORES SCORER DISMAX DIALECT 2", [1, 'a', '2']],
] as const)('FT.CONFIG SET %s takes effect, also in a transaction', async ([setting, query, expected]) => {
  const [[[name, standard]]] = (await run(port, `FT.CONFIG GET ${setting.split(' ')[0]}`)) as [[[string, string]]];
  const restore = `FT.CONFIG SET ${name} ${standard.replace('unlimited', '-1')}`;
  const replies = await run(port, `FT.CONFIG SET ${setting}`, query, 'MULTI', query, 'EXEC', restore);
  expect(replies).toEqual(['OK', expected, 'OK', 'QUEUED', [expected], 'OK']);
});

it.for([
  ['ignore', /^1,a$/, /^total_results,2,/],
  ['FAIL', /^-SEARCH_OOM/, /^-SEARCH_OOM/],
  ['return', /^0$/, /^total_results,0,.*insufficient memory,/],
] as const)('search-on-oom %s applies only above maxmemory', async ([policy, ofSearch, ofHybrid]) => {
  onTestFinished(async () => void (await run(port, 'CONFIG SET maxmemory 0 search-on-oom ignore', 'DEL large')));
  const search = 'FT.SEARCH words cat NOCONTENT';
  const before = await run(port, `CONFIG SET search-on-oom ${policy}`, search, 'SETRANGE large 2000000 x');
  expect(before).toEqual(['OK', [1, 'a'], 2_000_001]);
  await run(port, 'CONFIG SET maxmemory 1mb');
  expect(String(await run(port, search))).toMatch(ofSearch);
  expect(String(await run(port, 'FT.HYBRID words SEARCH cat VSIM @v $v PARAMS 2 v x'))).toMatch(ofHybrid);
});

it('search-index-cursor-limit applies to each index, under any of its names', async () => {
  onTestFinished(
    async () => void (await run(port, 'CONFIG SET search-index-cursor-limit 4096', 'SELECT 8', 'FLUSHDB')),
  );
  const ask = async (...lines: readonly string[]) => (await run(port, 'SELECT 8', ...lines)).at(-1);
  const open = (index: string) => ask(`FT.AGGREGATE ${index} * WITHCURSOR COUNT 1`);
  await ask('FT.CREATE i SCHEMA t TEXT', 'FT.CREATE j SCHEMA t TEXT', 'FT.ALIASADD alias i', 'HSET k t x');
  await ask('CONFIG SET search-index-cursor-limit 1');
  const [, id] = (await open('i')) as [unknown, number];
  expect(await open('alias')).toContain('INDEX_CURSOR_LIMIT of 1');
  expect(await open('j')).toHaveLength(2);
  expect(await ask('FT.CURSOR GC i 0')).toBe(0);
  expect(String(await ask('FT.INFO i'))).toContain('index_capacity,1,index_total,1');
  expect(String(await ask('MULTI', 'FT.INFO i', 'EXEC'))).toContain('num_docs,1');
  expect(String(await ask(`FT.CURSOR DEL i ${id}`, 'FT.INFO i'))).toContain('index_total,0');
});

it('a setting that would change answers, and is not implemented, is refused', async () => {
  const replies = await run(port, 'CONFIG SET search-on-timeout return', 'CONFIG SET search-workers 4');
  expect(replies.map(String)).toEqual([expect.stringContaining("only 'fail' is supported"), 'OK']);
});

it("a new user has Redis's categories", async () => {
  const replies = await run(
    port,
    'ACL SETUSER u on nopass ~* +@read',
    'AUTH u any',
    'FT.SEARCH words x',
    'FT.INFO words',
  );
  expect(replies.map(String)).toEqual(['OK', 'OK', '0', expect.stringContaining('NOPERM')]);
});
