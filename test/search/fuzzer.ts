import { assert } from '../../src/lib/assert.ts';
import { createCommand, Dice, hashFieldsOf } from './model.ts';
import { SearchReplica } from './replica.ts';

const FRAGMENTS = [
  ...'()[]{}|-~*%@$:;"\'\\ ,.+!=<>^/\0é',
  ...`=> && || -inf 1e999 -1 0 1.5 99999999999 $v @v @n @tags @title @place w' KNN AS km VECTOR_RANGE ismissing( the
  =>{$weight:0} =>{$inorder:true} NULL exists( split( case( format( LIMIT SORTBY GROUPBY REDUCE LOAD PARAMS $..*`.split(
    /\s+/,
  ),
];

const STAGES = [
  'LOAD 3 @n AS m APPLY (@n+1)*2^@m%3 AS x FILTER @x>1||!exists(@tags) SORTBY 2 @x DESC MAX 5',
  'APPLY split(@tags) AS t GROUPBY 2 @t @n REDUCE TOLIST 1 @title REDUCE QUANTILE 2 @n 0.5 LIMIT 1 4',
  'LOAD * FILTER exists(@n) APPLY format("%s%s",timefmt(@n,"%F"),substr("abc",1,-1)) AS x',
  'GROUPBY 0 REDUCE FIRST_VALUE 4 @n BY @title DESC REDUCE RANDOM_SAMPLE 2 @n 3 REDUCE STDDEV 1 @n',
];

const SEARCHES = [
  'WITHSCORES SLOP 1 INORDER INFIELDS 1 body',
  'SORTBY tags DESC RETURN 3 n AS x LIMIT 1 2',
  'FILTER n 0 (4 INKEYS 1 a:1',
  'WITHSCORES SCORER DISMAX HIGHLIGHT TAGS < > SUMMARIZE FRAGS 2 LEN 3',
  'WITHSCORES SCORER BM25STD.NORM SUMMARIZE FIELDS 1 body LEN 1',
];

const HYBRIDS = [
  'YIELD_SCORE_AS t VSIM @v $v KNN 2 K 3 FILTER 3 * POLICY ADHOC LOAD 2 @n @__score SORTBY 2 @t DESC LIMIT 1 3',
  'VSIM @v $v RANGE 2 RADIUS 99 COMBINE LINEAR 4 ALPHA 1 BETA 2 GROUPBY 1 @n REDUCE MAX 1 @__score AS m',
];

/** Runs damaged commands. The replica rethrows all but a `CommandError`. @returns how many have succeeded. */
export function fuzz(seed: number, count: number): number {
  const dice = new Dice(seed);
  const writes = Array.from({ length: 10 }, (_, i) => [
    `HSET a:${i} ${hashFieldsOf(dice.doc())}`,
    `JSON.SET b:${i} $ '${JSON.stringify(dice.doc())}'`,
  ]);
  const log = { info() {}, warn() {}, error: (message: string) => assert(false, message) };
  const replica = new SearchReplica([createCommand('HASH'), createCommand('JSON'), ...writes.flat()], { log });
  let succeeded = 0;
  for (let i = 0; i < count; i++) {
    const index = dice.pick(['HASH', 'JSON'] as const);
    const query = dice.condition().text + dice.pick(['', '=>[KNN 3 @v $v EF_RUNTIME 5 AS d]']);
    const options = (choices: readonly string[]): string[] =>
      `${dice.pick(choices)} PARAMS 2 v AA DIALECT ${1 + dice.below(2)}`.split(' ');
    const args = dice.pick([
      ['FT.SEARCH', index, query, ...options(SEARCHES)],
      ['FT.AGGREGATE', index, query, ...options(STAGES)],
      ['FT.HYBRID', index, 'SEARCH', dice.condition().text, ...options(HYBRIDS).slice(0, -2)],
      createCommand(index).split(' ').with(1, 'new'),
    ]);
    const queryAt = args[0] === 'FT.HYBRID' ? 3 : 2;
    for (const fragment of dice.some(FRAGMENTS, 3)) {
      const at = queryAt + dice.below(2) * dice.below(args.length - queryAt);
      const from = dice.below(args[at]!.length + 1);
      args[at] =
        dice.below(8) === 0 ? fragment : args[at]!.slice(0, from) + fragment + args[at]!.slice(from + dice.below(3));
    }
    try {
      const reply = replica.ask(args, dice.pick([2, 3]));
      if (!String(reply).startsWith('-')) succeeded++;
      if (reply === 'OK') for (const line of ['FT.INFO new', 'FT.DROPINDEX new']) replica.ask(line);
    } catch (cause) {
      throw new Error(`Seed ${seed} fails: ${JSON.stringify(args)}`, { cause });
    }
  }
  return succeeded;
}
