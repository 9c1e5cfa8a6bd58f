import { describe, expect, it } from 'vitest';
import { applyOn, testMachine, transactionOf } from '../strong/test-machine.ts';
import { SearchReplica } from './replica.ts';
import { Searcher } from './searcher.ts';

const hashes = new SearchReplica([
  'FT.CREATE i SCHEMA t TEXT g TAG street TAG SORTABLE code TAG CASESENSITIVE SORTABLE n NUMERIC v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2',
  String.raw`HSET a t 'gate-17 e\-mail 2\.5' g 'x-y,dark red' street Straße code b n 1.50 v A`,
  String.raw`HSET b t 'gate-18 2.5' g 'c:\dir,costs $5' street STRASSE code C n 1700000000.123456 v B`,
  String.raw`HSET c t 'frost \-17 info' street allee code a n -2`,
]);

const documents = new SearchReplica([
  'FT.CREATE i ON JSON SCHEMA $.g AS g TAG $.g AS split TAG SEPARATOR ,',
  `JSON.SET a $ '{"g":"kim ","rank":10,"id":9007199254740993}'`,
  `JSON.SET b $ '{"g":"kim","rank":9}'`,
]);

function found(replica: SearchReplica, query: string, p = '', dialect = '2'): string {
  const reply = replica.ask(['FT.SEARCH', 'i', query, 'NOCONTENT', 'PARAMS', '2', 'p', p, 'DIALECT', dialect]);
  return Array.isArray(reply) ? reply.slice(1).sort().join(' ') : String(reply);
}

describe('A query', () => {
  it.for([
    ['@t:(gate-17)', ''],
    ['-17', 'c'],
    ['frost -1*', 'c'],
    ['gate -(17)', 'b'],
    ['gate - 17', 'b'],
    ['-info', 'a b'],
    ['@t:2.5', 'a b'],
    ['@n:[- 2 + 1.5]', 'a c'],
    ['""', ''],
  ])('%s finds "%s" in both dialects', ([query, keys]) => {
    for (const dialect of ['1', '2']) expect(found(hashes, query!, '', dialect)).toBe(keys);
  });

  it.for([
    ['$p', 'e\\-mail', 'a'],
    ['$p*', 'e\\-m', 'a'],
    ['%$p%', 'e\\-meil', 'a'],
    ["w'$p'", 'f?o*', 'c'],
    ['@g:{$p}', 'x\\-y', 'a'],
    ['@g:{$p}', 'c:\\dir', 'b'],
    ['@g:{ $p }', 'costs $5', 'b'],
    ['@g:{$p|x-y}', '', 'a'],
    ['@g:{costs $5}', '', 'b'],
    ['@g:{$p red}', 'dark', 'a'],
    ['@g:{dark $p}', 'red', 'a'],
    ["@g:{w'$p'}", 'x?y', 'a'],
    ['(the)=>[KNN 1 @v $p]', 'B', 'b'],
  ])('%s with the parameter %s finds "%s"', ([query, p, keys]) => expect(found(hashes, query!, p)).toBe(keys));

  it.for([
    ['@g:{kim }', 'b'],
    ['@g:{kim\\ }', 'a'],
    ['@g:{"kim "}', 'a'],
    ['@g:{$p}', 'a'],
    ['@split:{kim}', 'a b'],
  ])('%s finds "%s" in JSON', ([query, keys]) => expect(found(documents, query!, 'kim ')).toBe(keys));

  it('returns the distance of KNN before that of a range', () => {
    const query = '@v:[VECTOR_RANGE 9 $p]=>{$yield_distance_as:r}=>[KNN 1 @v $p AS k]';
    expect(String(hashes.ask(`FT.SEARCH i '${query}' RETURN 2 r k PARAMS 2 p A DIALECT 2`))).toBe('1,a,k,0,r,0');
  });

  it.for(['@n:[(1]', '@n<=(1', '@n<>1'])('%s is refused', query =>
    expect(found(hashes, query)).toContain('Syntax error'),
  );

  it.for([
    ['SORTBY code NOCONTENT', '3,b,c,a'],
    ['SORTBY street NOCONTENT', '3,c,a,b'],
    ['FILTER n "" 2 NOCONTENT FORMAT STRING', '1,a'],
    ['FILTER unknown 0 2', '0'],
    ['RETURN 1 n', '3,a,n,1.5,b,n,1700000000.123456,c,n,-2'],
    ['RETURN 4 code AS n n LIMIT 0 1', '3,a,n,b'],
  ])('with %s returns %s', ([options, reply]) => expect(String(hashes.ask(`FT.SEARCH i * ${options}`))).toBe(reply));
});

it('FT.INFO shows implied options, and counts numbers as records', () => {
  const info = String(
    new SearchReplica(['FT.CREATE i NOOFFSETS SCHEMA n NUMERIC SORTABLE', 'HSET a n 1']).ask('FT.INFO i'),
  );
  for (const part of ['NOOFFSETS,NOHL', 'SORTABLE,UNF', 'num_records,1']) expect(info).toContain(part);
});

it.for([
  ['FT.CREATE i ASYNC NOSCOREIDX SCHEMA t TEXT', '-Unknown argument `ASYNC`', '+OK'],
  ['FT.CREATE i SCHEMA t TEXT SORTABLE weight NUMERIC', '-Bad arguments for WEIGHT', '+OK'],
  ['FT.CREATE i SCHEMA g TAG separator AS s TEXT', '-Tag separator must', '+OK'],
  ['FT.CREATE i SCHEMA t TEXT SORTABLE WEIGHT 2 NOSTEM tag TAG', '+OK', '+OK'],
  ['FT.CREATE i ON JSON SCHEMA $[ TEXT', 'Error occurred', '-SEARCH_PATH_BAD'],
  ['FT.CREATE i FILTER abs() SCHEMA t TEXT', '-Invalid number of arguments', '-SEARCH_EXPR'],
  ['FT.DROPINDEX i NOW', '-Unknown argument', '-SEARCH_ARG_UNRECOGNIZED'],
] as const)('%s gets %s in version 5, and then %s', ([line, before, after]) => {
  expect(applyOn(testMachine(), [transactionOf(line)], { version: 5 })[0]).toContain(before);
  expect(applyOn(testMachine(), [transactionOf(line)], { version: 6 })[0]).toContain(after);
});

it.for([
  ['FT.SEARCH i * FILTER n 1 many', 'Bad upper range: many'],
  ['FT.SEARCH i * DIALECT 5', 'DIALECT requires'],
  ['FT.SEARCH i "gate @n:{x}" DIALECT 2', 'SEARCH_SYNTAX Expected a TAG field at offset 5 near n'],
  ['FT.AGGREGATE i * FILTER @x', 'SEARCH_PROP_NOT_FOUND Property not loaded nor in pipeline: `x`'],
  ['FT.AGGREGATE i * GROUPBY 1 @x', 'No such property `x`'],
])('%s fails with %s', ([line, error]) => expect(hashes.ask(line!)).toContain(error));

it('a stem does not match in a named NOSTEM field, nor a fuzzy term an empty value in dialect 1', () => {
  const writes = ['HSET a s walk', 'HSET b t walk', 'HSET c t walking', 'HSET d s ""'];
  const replica = new SearchReplica(['FT.CREATE i SCHEMA s TEXT INDEXEMPTY t TEXT NOSTEM', ...writes]);
  expect(found(replica, '@s|t:walking')).toBe('a c');
  expect(['1', '2'].map(dialect => found(replica, '%x%', '', dialect))).toEqual(['', 'd']);
});

it('FT.HYBRID checks the size of its vector once the index has a document', () => {
  const replica = new SearchReplica(['FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2']);
  const query = 'FT.HYBRID i SEARCH * VSIM @v $p PARAMS 2 p long';
  expect(String(replica.ask(query))).toContain('total_results,0');
  replica.ask('HSET a v A');
  expect(replica.ask(query)).toContain('blob size (4)');
});

it('the path $name is that key, or else $.name', () => {
  const writes = [`JSON.SET a $ '{"g":"x"}'`, `JSON.SET b $ '{"g":"x","$g":"y"}'`];
  const replica = new SearchReplica(['FT.CREATE i ON JSON SCHEMA $g AS g TAG', ...writes]);
  expect([found(replica, '@g:{x}'), found(replica, '@g:{y}')]).toEqual(['a', 'b']);
});

describe('An aggregation', () => {
  const lastColumn = (replica: SearchReplica, steps: string): string =>
    (replica.ask(`FT.AGGREGATE i * ${steps}`) as string[][])
      .slice(1)
      .map(row => row.at(-1))
      .join(' ');

  it.for([
    ['GROUPBY 1 @street', 'strasse allee'],
    ['LOAD 1 @street SORTBY 1 @street MAX 1', 'STRASSE'],
    ['GROUPBY 1 @code', 'b C a'],
    ['APPLY @n/0 AS x', 'inf inf -inf'],
    ['GROUPBY 0 REDUCE SUM 1 @code', 'nan'],
    [`APPLY 'split("1,3")' AS x GROUPBY 0 REDUCE COUNT_DISTINCT 1 @x`, '1'],
    [`APPLY 'split("1,3")' AS x GROUPBY 0 REDUCE QUANTILE 2 @x 1`, '3'],
    [`LIMIT 0 1 APPLY 'split("1,3,5")' AS x GROUPBY 0 REDUCE STDDEV 1 @x`, '2'],
    [`LIMIT 0 1 APPLY 'timefmt(parsetime("99-3  7", "%y-%m %H"))' AS x`, '1999-02-28T07:00:00Z'],
    ['LIMIT 0 1 SORTBY 1 @code MAX 0', 'C a b'],
    ['FILTER @n<0 LOAD 1 @code', 'a'],
    [`APPLY 'split(format("x,%s", @code))' AS x SORTBY 1 @x`, 'x,C x,a x,b'],
    ['LIMIT 0 0 SORTBY 1 @code MAX 1', ''],
  ])('with %s yields "%s"', ([steps, values]) => expect(lastColumn(hashes, steps!)).toBe(values));

  it('sorts the numbers of JSON as numbers, and keeps the digits of a large one', () => {
    expect(lastColumn(documents, 'LOAD 3 $.rank AS r SORTBY 1 @r')).toBe('9 10');
    expect(lastColumn(documents, 'LOAD 1 $.id LIMIT 0 1')).toBe('9007199254740993');
  });

  it('groups as the shards of 0.6.0 do while the cluster may have any', () => {
    const lines = ['FT.CREATE i SCHEMA g TAG SORTABLE', 'HSET a g Teal', 'FT.AGGREGATE i * GROUPBY 1 @g'];
    expect(applyOn(testMachine(), [transactionOf(...lines)], { version: 5 })[0]).toContain('Teal');
  });

  it('returns sort keys', () => {
    expect(hashes.ask('FT.AGGREGATE i * WITHSORTKEYS SORTBY 1 @n MAX 1')).toEqual([3, '#-2', ['n', '-2']]);
  });

  it('cannot order text and a number', () => {
    expect(hashes.ask('FT.AGGREGATE i * FILTER @code>1')).toContain('Error converting string');
  });

  it('counts the rows of each read of a cursor', () => {
    const searcher = new Searcher(documents, { monotonicMs: () => 0 });
    for (const line of ['FT.AGGREGATE i * WITHCURSOR COUNT 1', 'FT.CURSOR READ i 1', 'FT.CURSOR READ i 1']) {
      searcher.start(line);
      searcher.finish();
    }
    expect(searcher.replies).toEqual([
      [[1, []], 1],
      [[1, []], 1],
      [[0], 0],
    ]);
  });
});
