import { describe, expect, it } from 'vitest';
import { Scanner } from '../../src/search/query/scanner.ts';
import { LANGUAGES } from '../../src/search/text/stems.ts';
import { seedRange } from '../sim/seed-range.ts';
import { applyOn, transactionOf } from '../strong/test-machine.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { fuzz } from './fuzzer.ts';
import { createCommand, Dice } from './model.ts';
import { SearchReplica } from './replica.ts';

const shop = new SearchReplica([
  'FT.CREATE i SCHEMA name TEXT WEIGHT 5 note TEXT tag TAG INDEXEMPTY price NUMERIC',
  'HSET a name "Red shoes" note "for running\\nand walking" tag "a-b, New York" price 10',
  'HSET b name "Blue shoes" note "not red, but VOILÀ" tag "x|y" price 30.5',
  'HSET c name "Red hat of wool" note "it\'s version 1.5" tag "" price 20',
]);

describe('Queries', () => {
  it.for([
    ['-red shoes', 'c', ''],
    ['@name:blue red', '', 'b'],
    ['@price:[0 15] | @price:[25 inf] @name:blue', 'b', 'a b'],
    ['blue shoes | wool', 'b c', 'b c'],
    ['@size:{x}', '', '-Unknown 0 at field near offset size'],
  ])('%s has a meaning in each dialect', ([query, ...meanings]) => {
    expect([1, 2].map(dialect => shop.find(query!, `DIALECT ${dialect}`).split(' ').sort().join(' '))).toEqual(
      meanings,
    );
  });

  it.for([
    ['red', 'a c b'],
    ['shoes ~blue', 'b a'],
    ['hat | (running)=>{$weight: 9}', 'a c'],
    ['runs walk', 'a'],
    ['"runs"', ''],
    ['"hat of wool"', 'c'],
    ['"shoes running"', ''],
    ['the', ''],
    ['voilà', 'b'],
    ['%voila%', 'b'],
    ["w'v?r*n'", 'c'],
    ["it's 1.5", 'c'],
    ['@tag:{a-b} @tag:{a\\-b} @tag:{ new york } @tag:{"New York"}', 'a'],
    ['@tag:{x\\|y}', 'b'],
    ['@tag:{""}', 'c'],
    ['@price!=20 @price<=30.5', 'a b'],
  ])('%s finds "%s", in that order', ([query, keys]) => expect(shop.find(query!)).toBe(keys));

  it('take a parameter as text, and not as syntax', () => {
    expect(shop.find('@tag:{$t}', 'PARAMS 2 t x|y DIALECT 2')).toBe('b');
    expect(shop.find('$t', 'PARAMS 2 t red|blue DIALECT 2')).toBe('');
  });

  it.for([
    ['try', 'a'],
    ['ΟΔΟΣ*', 'a'],
    ['@g:{new\\ *}', 'a'],
    ['@g:{*\\ york}', 'a'],
    ['@g:{ new* }', 'a b'],
  ])('%s finds "%s" among similar words', ([query, keys]) => {
    const documents = ['HSET a t "tried ΟΔΟΣΤΡΩΜΑ" g "New York"', 'HSET b t tree g newyork'];
    expect(new SearchReplica(['FT.CREATE i SCHEMA t TEXT g TAG', ...documents]).find(query!)).toBe(keys);
  });

  it('score by BM25', () => {
    const replica = new SearchReplica(['FT.CREATE i SCHEMA t TEXT', 'HSET a t "x x y"', 'HSET b t z']);
    const [, , score] = replica.ask('FT.SEARCH i x NOCONTENT WITHSCORES') as string[];
    expect(Number(score)).toBeCloseTo((Math.LN2 * 2 * 2.2) / (2 + 1.2 * (0.25 + (0.75 * 3) / 2)));
  });

  it('have a stemmer for each language', () => {
    for (const language of LANGUAGES) expect(shop.find('wool', `LANGUAGE ${language}`)).toBe('c');
    const replica = new SearchReplica(['FT.CREATE i LANGUAGE_FIELD in SCHEMA t TEXT', 'HSET a t Häuser in German']);
    expect(replica.find('haus', 'LANGUAGE german')).toBe('a');
  });

  it('reply with maps in RESP3', () => {
    const result = ['id', 'b', 'extra_attributes', ['cost', '30.5'], 'values', []];
    expect(shop.ask('FT.SEARCH i blue RETURN 3 price AS cost', 3)).toEqual([
      'attributes',
      [],
      'format',
      'STRING',
      'results',
      [result],
      'total_results',
      1,
      'warning',
      [],
    ]);
  });

  it('agree with a scan of many documents, also once most are deleted', SLOW, () => {
    const dice = new Dice(1);
    const docs = Array.from({ length: 6_000 }, () => ({ ...dice.doc(), n: dice.below(9) }));
    const replica = new SearchReplica([createCommand('JSON')]);
    applyOn(replica.machine, [
      transactionOf(...docs.map((doc, i) => ['JSON.SET', `a:${i}`, '$', JSON.stringify(doc)])),
    ]);
    const fullBytes = replica.machine.databases.at(0).indexBytes;
    for (const kept of [docs.length, 60]) {
      replica.ask(['DEL', 'none', ...docs.splice(kept).map((_, i) => `a:${kept + i}`)]);
      for (const { text, matches } of Array.from({ length: 20 }, () => dice.condition(2)))
        expect(replica.ask(`FT.SEARCH JSON '${text}' LIMIT 0 0 PARAMS 2 v AA DIALECT 2`), text).toEqual([
          docs.filter(matches).length,
        ]);
    }
    expect(replica.machine.databases.at(0).indexBytes).toBeLessThan(fullBytes / 20);
  });
});

describe('Aggregations', () => {
  it.for([
    ['1 + 2 * 3 ^ 2 - 7 % 4', '16'],
    ['1 / 3', '0.333333333333'],
    ['!(@price > 20) && @name == "Red shoes"', '1'],
    ['case(exists(@note), upper(substr(@name, 4, -1)), @note)', 'SHOE'],
    ['format("%s%% of %s", @price, strlen(@name))', '10% of 9'],
    ['split(@tag)', ['a-b', 'New York']],
    ['timefmt(month(parsetime("2024-2-29 10:30", "%F %R")))', '2024-02-01T00:00:00Z'],
    ['floor(geodistance("0,0", 0, 1) / 1000)', '111'],
  ] as const)('evaluate %s', ([expression, value]) => {
    const [, row] = shop.ask(['FT.AGGREGATE', 'i', 'running', 'APPLY', expression, 'AS', 'x']) as string[][];
    expect(row!.at(-1)).toEqual(value);
  });

  it.for([
    ['SUM 1 @price', '60.5'],
    ['AVG 1 @price', '20.1666666667'],
    ['STDDEV 1 @price', '10.2510162098'],
    ['QUANTILE 2 @price 0.5', '20'],
    ['COUNT_DISTINCT 1 @name', '3'],
    ['FIRST_VALUE 4 @name BY @price DESC', 'Blue shoes'],
    ['TOLIST 1 @price', ['10', '30.5', '20']],
    ['RANDOM_SAMPLE 2 @price 1', [expect.any(String)]],
  ] as const)('reduce by %s', ([reducer, value]) => {
    expect(shop.ask(`FT.AGGREGATE i * GROUPBY 0 REDUCE ${reducer} AS x`)).toEqual([1, ['x', value]]);
  });

  it('group by each element of a list, and sort the groups', () => {
    const steps = `APPLY 'split(@name, " ")' AS w GROUPBY 1 @w REDUCE COUNT 0 AS n FILTER @n>1 SORTBY 2 @w DESC`;
    expect(shop.ask(`FT.AGGREGATE i * ${steps}`)).toEqual([2, ['w', 'shoes', 'n', '2'], ['w', 'Red', 'n', '2']]);
  });
});

describe('Bad input', () => {
  it.for([
    ['FT.DROPINDEX j ""', 'Unknown Index name'],
    ['FT.SEARCH j *', 'No such index j'],
    ['FT.CREATE i SCHEMA t TEXT', 'Index already exists'],
    ['FT.CREATE j TEMPORARY 5 SCHEMA t TEXT', 'TEMPORARY is not supported'],
    ['FT.CREATE j SCHEMA v VECTOR FLAT 2 DIM 2', 'without specifying TYPE'],
    ['FT.ALTER i SCHEMA ADD name TAG', 'Duplicate field in schema - name'],
    ['FT.SEARCH i * EXPLAINSCORE', 'EXPLAINSCORE is not supported'],
    ['FT.SEARCH i * SORTBY size', 'Property `size` not loaded nor in schema'],
    ['FT.SEARCH i "@price:[1"', 'Syntax error at offset 9'],
    [`FT.SEARCH i ${'('.repeat(9_000)}`, 'levels of nesting'],
    [`FT.AGGREGATE i * APPLY ${'!'.repeat(9_000)} AS x`, 'levels of nesting'],
    [`EVAL "return redis.call('FT.SEARCH', 'i', '*')" 0`, 'not allowed from script'],
  ])('gets an error: %#', ([line, error]) => expect(shop.ask(line!)).toContain(error));

  it('in a document leaves that out, and FT.INFO says why', () => {
    const replica = new SearchReplica(['FT.CREATE i SCHEMA n NUMERIC', 'HSET a n 1', 'HSET b n 1', 'HSET b n one']);
    expect(replica.find('*')).toBe('a');
    expect(String(replica.ask('FT.INFO i'))).toContain("Invalid numeric value: 'one',last indexing error key,b");
  });

  it('of more than 16 MiB is refused in a command, and left out in a document', () => {
    const replica = new SearchReplica(['FT.CREATE i SCHEMA t TAG']);
    const huge = 'x'.repeat(16 << 20);
    expect(replica.find(huge)).toContain('a search command has at most');
    expect(replica.ask(['HSET', 'a', 't', huge])).toBe(1);
    expect(String(replica.ask('FT.INFO i'))).toContain('The indexed fields have more than');
  });

  it.for(seedRange(100, 1))('throws nothing, with seed %i', SLOW, seed =>
    expect(fuzz(seed, 2_000)).toBeGreaterThan(80),
  );

  it('that makes the parser throw is found by the fuzzer', () => {
    plant(Scanner.prototype, 'reject', { value: () => undefined });
    expect(() => fuzz(1, 2_000)).toThrow('Seed 1 fails');
  });
});

it('an aggregation knows a JSON field by its path only if that is its name, or has been loaded, as in RediSearch', () => {
  const replica = new SearchReplica([
    'FT.CREATE plain ON JSON SCHEMA $.n NUMERIC',
    'FT.CREATE aliased ON JSON SCHEMA $.n AS n NUMERIC',
    ...[10, 9].map(n => `JSON.SET k${n} $ '{"n":${n}}'`),
  ]);
  for (const query of ['plain *', 'aliased * LOAD 1 $.n'])
    expect(replica.ask(`FT.AGGREGATE ${query} SORTBY 1 @$.n`)).toEqual([2, ['$.n', '9'], ['$.n', '10']]);
  expect(String(replica.ask('FT.AGGREGATE aliased * SORTBY 1 @$.n'))).toContain(
    'Property `$.n` not loaded nor in schema',
  );
});
