import { expect, it } from 'vitest';
import { decodeRedisIndexes } from '../../../src/protocol/rdb/redis-indexes.ts';
import { Schema } from '../../../src/search/schema/schema.ts';
import { valuesOf } from './redis-records.ts';

const FLAT = 'v VECTOR FLAT 6 TYPE FLOAT64 DIM 3 DISTANCE_METRIC IP';
const GRAPH = 'TYPE FLOAT32 DIM 3 DISTANCE_METRIC COSINE M 8 EF_CONSTRUCTION 90 EF_RUNTIME 7';

it.each([
  [17, 't 1 3 0 0 2.5', 't TEXT WEIGHT 2.5 NOSTEM SORTABLE'],
  [18, 't 1 title 1 8 0 0 1', 'title AS t TEXT WEIGHT 1 PHONETIC dm:en'],
  [19, 'v 0 16 0 0  0 1 3 1 100 1024', FLAT],
  [20, 'v 0 16 0 0 12  1 0 3 2 100 8 90 7', `v VECTOR HNSW 12 ${GRAPH}`],
  [21, 'v 0 16 0 0 24  0 1 3 1 0 100 1024', FLAT],
  [22, 'v 0 16 0 0 12  2 1 0  0 3 2 0 100 8 90 7', `v VECTOR HNSW 12 ${GRAPH}`],
  [22, 's 0 32 0 0', 's GEOSHAPE FLAT'],
  [23, 's 0 32 0 0 1', 's GEOSHAPE SPHERICAL'],
  [24, "t 0 8 0x340 0 7 ';", 't TAG SEPARATOR ; CASESENSITIVE WITHSUFFIXTRIE INDEXEMPTY INDEXMISSING'],
  [25, 'v 0 16 0 0 12  2 1 0  0 3 2 0 8 90 7 0', `v VECTOR HNSW 12 ${GRAPH}`],
  [
    26,
    'v 0 16 0 0 6  2 3 0  3 3 0 0 0 32 200 0 10 0.01',
    'v VECTOR SVS-VAMANA 6 TYPE FLOAT16 DIM 3 DISTANCE_METRIC L2',
  ],
  [27, 'v 0 16 0 0 24  0 1 3 1 0', FLAT],
  [27, 'v 0 16 0 0 12  2 1 0  0 3 2 0 8 90 7 0.5 1', `v VECTOR HNSW 14 ${GRAPH} EPSILON 0.5`],
])('version %i: the field %s is %s', (version, field, expected) => {
  const values = valuesOf(`1 1 i 0x53 1 ${field} HASH 1 p: 0 0 0 0 1 0 ${version >= 24 ? 0 : ''} 0 1 alias`);
  const args = `ON HASH PREFIX 1 p: SCORE 1 LANGUAGE english SCHEMA ${expected}`.split(' ');
  expect(decodeRedisIndexes(values, version)).toEqual({
    decoded: [{ index: { db: 0, name: 'i', args, aliases: ['alias'] }, synonyms: 0 }],
  });
});

const FULL = `full 0x118a 3  t 1 $.t 8 0 0 6 '\0  n 1 $.n 2 0x25 0  $.g 0 4 0 0
  JSON 2 a: b: 1 @n>1 1 $.l 1 $.s 0 0.5 9 1  2 'der 'die  1 auto 2 x y  0  2 one two`;

it('the options of an index become arguments that FT.CREATE accepts', () => {
  const { index, synonyms } = decodeRedisIndexes(valuesOf(`1 1 ${FULL}`), 27).decoded[0]!;
  expect(index.args.join(' ')).toBe(
    'ON JSON PREFIX 2 a: b: FILTER @n>1 LANGUAGE_FIELD $.l SCORE_FIELD $.s SCORE 0.5 LANGUAGE german ' +
      'NOOFFSETS NOFREQS NOHL MAXTEXTFIELDS STOPWORDS 2 der die ' +
      'SCHEMA $.t AS t TAG $.n AS n NUMERIC SORTABLE UNF NOINDEX $.g GEO',
  );
  expect([index.aliases, synonyms, new Schema(index.args).fields.length]).toEqual([['one', 'two'], 1, 3]);
});

it('an index that cannot be decoded is named, and those before it are kept', () => {
  const values = valuesOf(`1 3 ${FULL} odd 0x53 1 f 0 64 0 0`);
  expect(decodeRedisIndexes(values, 27)).toMatchObject({
    decoded: [{ index: { name: 'full' } }],
    failure: { name: 'odd', reason: 'the field type 64 is unknown', following: 1 },
  });
  expect(decodeRedisIndexes(values, 28)).toEqual({
    decoded: [],
    failure: { name: 'full', reason: expect.stringContaining('version is 28'), following: 2 },
  });
  for (const length of values.keys()) expect(decodeRedisIndexes(values.slice(0, length), 27).failure).toBeDefined();
});
