import { describe, expect, it } from 'vitest';
import { withSettings } from '../../src/search/query-settings.ts';
import { hitFromValue, hitToValue } from '../../src/search/results/hit.ts';
import { PartWriter } from '../../src/search/results/part.ts';
import { READ_INDEX } from '../../src/search/shard-operations.ts';
import type { Value } from '../../src/search/value.ts';
import { fitsVersion } from '../../src/strong/member/group-version.ts';
import type { Reply } from '../protocol/resp/reference-reply-decoder.ts';
import { ShardedNodes } from '../strong/shards/sharded-nodes.ts';
import { requestOf } from '../strong/test-machine.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { SearchReplica } from './replica.ts';

// By the frequency of "owl" the order is a, b, c. The distances from the vector A are 0 for d, 1 for c, 4 for b.
const SETUP = [
  'FT.CREATE i SCHEMA t TEXT g TAG v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2',
  'HSET a t owl,owl,owl,elk g x',
  'HSET b t owl,owl g x v C',
  'HSET c t owl,elk,elk g y v B',
  'HSET d t elk g x v A',
];

const hybrid = (rest: string): string =>
  `FT.HYBRID i SEARCH owl SCORER DISMAX YIELD_SCORE_AS ts VSIM @v $v ${rest} PARAMS 2 v A`;

function shown(reply: Reply): string {
  if (!Array.isArray(reply)) return String(reply);
  return `${reply[1]}: ${(reply[3] as string[][]).map(row => row.join(' ')).join(', ')}`;
}

const LINEAR = 'COMBINE LINEAR 4 ALPHA 1 BETA 10';
const CASES = [
  ['KNN 2 K 2 COMBINE RRF 2 CONSTANT 1 LIMIT 0 1', '4: ts 1 __key c __score 0.583333333333'],
  [`${LINEAR} LIMIT 1 2`, '4: ts 1 __key c __score 6, ts 2 __key b __score 4'],
  ['COMBINE LINEAR 4 WINDOW 1 YIELD_SCORE_AS s', '2: ts 3 __key a s 0.9, __key d s 0.7'],
  [`RANGE 2 RADIUS 1 FILTER @g:{y} YIELD_SCORE_AS vs ${LINEAR} LOAD 1 @g`, '3: ts 1 g y vs 0.5, ts 3 g x, ts 2 g x'],
  [`${LINEAR} FILTER @__score<5 APPLY @ts*2 AS n LIMIT 0 1`, '2: ts 2 __key b __score 4 n 4'],
  [`${LINEAR} GROUPBY 1 @g REDUCE SUM 1 @__score AS s SORTBY 1 @s`, '2: g y s 6, g x s 17'],
  ['LIMIT 0 0', '4: '],
  ['KNN 2 EF_RUNTIME 5', '-Missing required argument K'],
  ['FILTER "*=>[KNN 1 @v $v]"', '-Vector expressions are not allowed in FT.HYBRID VSIM FILTER'],
] as const;

describe('FT.HYBRID', () => {
  const replica = new SearchReplica(SETUP);

  it.for(CASES)('%s', ([rest, expected]) => expect(shown(replica.ask(hybrid(rest)))).toBe(expected));

  function wrongWith(shards: number): readonly unknown[] {
    const client = new ShardedNodes({ shards }).client('n1');
    client.pipeline(SETUP);
    return CASES.filter(([rest, expected]) => shown(client.ask(hybrid(rest))) !== expected);
  }

  it('ranks among the hits of all shards', SLOW, () => expect(wrongWith(3)).toEqual([]));

  it("whose hits lack the distances by which shards' parts are merged is noticed", SLOW, () => {
    const { add } = PartWriter.prototype;
    plant(PartWriter.prototype, 'add', {
      value(value: Value) {
        const hit = hitFromValue(value);
        return add.call(this, hitToValue(hit.key, { ...hit, distance: 0 }, hit.row));
      },
    });
    expect(wrongWith(1)).toEqual([]);
    expect(wrongWith(3)).not.toEqual([]);
  });

  it('is not sent to a shard that may have a node without it', () => {
    expect(fitsVersion(5, requestOf(`${READ_INDEX} ${hybrid('NOSORT')}`))).toBe(false);
    expect(fitsVersion(5, requestOf(`${READ_INDEX} FT.SEARCH i *`))).toBe(true);
  });
});

describe('Scorers', () => {
  it('DISMAX adds the frequencies in an intersection, and takes the highest in a union', () => {
    const replica = new SearchReplica(SETUP);
    expect(replica.find('owl elk', 'WITHSCORES SCORER DISMAX')).toBe('a 4 c 3');
    expect(replica.find('owl|elk', 'WITHSCORES SCORER DISMAX')).toBe('a 3 b 2 c 2 d 1');
  });

  it.for([1, 3])('BM25STD.NORM divides by the best match of %i shards, also on another page', SLOW, shards => {
    const client = new ShardedNodes({ shards }).client('n1');
    client.pipeline(SETUP);
    for (const query of ['owl|elk', '"(owl|elk)=>[KNN 2 @v $v]"']) {
      const scores = (options: string): number[] =>
        (client.ask(`FT.SEARCH i ${query} NOCONTENT WITHSCORES PARAMS 2 v A DIALECT 2 ${options}`) as Reply[])
          .filter((_, i) => i > 0 && i % 2 === 0)
          .map(Number);
      const raw = scores('');
      for (const [i, score] of raw.entries())
        expect(scores(`SCORER BM25STD.NORM LIMIT ${i} 1`)).toEqual([score / Math.max(...raw)]);
      expect(scores('SCORER BM25STD.TANH')).toEqual(raw.map(score => Math.tanh(score / 4)));
    }
  });
});

it('a reply warns if search-max-prefix-expansions has left out terms', () => {
  const args = "FT.HYBRID i SEARCH w'???' VSIM @v $v PARAMS 2 v A".split(' ').map(each => Buffer.from(each));
  const sent = withSettings(args, 'ft.hybrid', name => (name === 'search-max-prefix-expansions' ? '1' : undefined));
  expect(new SearchReplica(SETUP).ask(sent.map(String))).toContainEqual([
    'Max prefix expansions limit was reached (SEARCH)',
  ]);
});
