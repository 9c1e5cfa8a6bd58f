import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Request } from '../../src/engine-host/strong-request.ts';
import { NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { identityOf } from '../../src/search/aggregate/reducers.ts';
import { parseExpression } from '../../src/search/expression/parse-expression.ts';
import { TermIndex } from '../../src/search/index/term-index.ts';
import { READ_INDEX } from '../../src/search/shard-operations.ts';
import type { Reply } from '../protocol/resp/reference-reply-decoder.ts';
import { applyOn, requestOf } from '../strong/test-machine.ts';
import { SearchReplica } from './replica.ts';
import { Searcher } from './searcher.ts';

const DOCUMENTS = 300;
const ALL = `FT.SEARCH i * LIMIT 0 ${DOCUMENTS}`;

/** Each reading of the clock advances it by `stepMs`, which makes all steps slow. */
const clock = { ms: 0, stepMs: 0, monotonicMs: (): number => (clock.ms += clock.stepMs) };

function slowDown(): void {
  clock.stepMs = 20;
  onTestFinished(() => {
    clock.stepMs = 0;
  });
}

const replica = new SearchReplica(
  ['FT.CREATE i SCHEMA t TEXT', ...Array.from({ length: DOCUMENTS }, (_, i) => `HSET d${i} t "red w${i}"`), ALL],
  { monotonicMs: clock.monotonicMs },
);

function searchOf(line: string): Request {
  return { ...requestOf(`${READ_INDEX} ${line}`), isRead: true };
}

describe('A replica', () => {
  it('runs only as many searches of an entry as its budget allows', () => {
    const replies = applyOn(replica.machine, Array(500).fill(searchOf(ALL)));
    expect(replies.indexOf('')).toBeGreaterThan(1);
  });

  it.for([true, false])('ends an entry at a search that precedes a write (replying: %s)', wantsReplies => {
    applyOn(replica.machine, [searchOf(ALL), requestOf('SET k v')], { wantsReplies });
    expect(replica.ask('EXISTS k')).toBe(0);
  });

  it('ends an entry at a transaction with a search', () => {
    const replies = applyOn(replica.machine, Array(2).fill({ ...requestOf(ALL), watched: [] }));
    expect(replies.indexOf('')).toBe(1);
  });

  it('bounds the bytes that an expression handles for each row', () => {
    const row = new Map([['t', 'x'.repeat(1 << 20)]]);
    const [short, long] = [40, 70].map(depth => parseExpression(`${'to_str('.repeat(depth)}@t${')'.repeat(depth)}`));
    for (let i = 0; i < 2; i++) expect(short!.evaluate(row)).toHaveLength(1 << 20);
    expect(() => long!.evaluate(row)).toThrow('ERR an expression reads and produces at most');
  });

  it('sends a search with few but slow steps through the log, and pauses between them', () => {
    const { machine } = replica;
    const requests = [searchOf(ALL)];
    const read = (): unknown => machine.read(requests, { nowMs: 0, expiresKeys: false }, NEWEST_VERSION);
    expect(read()).toBeDefined();
    slowDown();
    expect(read()).toBeUndefined();
    const resume = vi.spyOn(machine, 'resume');
    applyOn(machine, requests);
    expect(resume.mock.calls.length).toBeGreaterThan(3);
  });

  it('does not look up all terms of a prefix in each document to compare positions', () => {
    const lookUp = vi.spyOn(TermIndex.prototype, 'payloadOf');
    onTestFinished(() => lookUp.mockRestore());
    expect(replica.ask('FT.SEARCH i "red w1*" INORDER LIMIT 0 0')).toEqual([111]);
    expect(replica.ask('FT.SEARCH i "w1* red" INORDER LIMIT 0 0')).toEqual([0]);
    expect(lookUp.mock.calls.length).toBeLessThan(1_000);
  });

  it('finds and scores a word with very many occurrences', () => {
    const lines = ['FT.CREATE i SCHEMA t TEXT', 'HSET a t "x y"', `HSET b t "${'x '.repeat(600)}"`];
    expect(new SearchReplica(lines).find('@t:x')).toBe('b a');
  });
});

describe("The client's node", () => {
  it('ends a time slice of slow steps early, and lets only short commands overtake', () => {
    const searcher = new Searcher(replica, clock);
    slowDown();
    searcher.start(ALL);
    clock.stepMs = 0;
    searcher.start(ALL);
    searcher.start('FT.SEARCH i * LIMIT 0 0');
    expect(searcher.replies).toEqual([[DOCUMENTS]]);
    searcher.finish();
    expect(searcher.replies).toHaveLength(3);
  });

  it('does not count the turns of other aggregations towards a timeout', () => {
    const searcher = new Searcher(replica, clock);
    slowDown();
    searcher.start(ALL);
    for (let i = 0; i < 50; i++) searcher.start('FT.AGGREGATE i * GROUPBY 0 REDUCE COUNT 0 AS n TIMEOUT 3000');
    searcher.finish();
    expect(searcher.replies.filter(reply => (reply as Reply[])[0] !== DOCUMENTS)).toEqual(
      Array(50).fill([1, ['n', String(DOCUMENTS)]]),
    );
  });

  it("keeps no view of a batch's replies in a cursor", () => {
    const searcher = new Searcher(replica, clock);
    searcher.start('FT.AGGREGATE i * LOAD 1 t WITHCURSOR COUNT 1');
    searcher.parts[0]!.fill(0);
    searcher.start('FT.CURSOR READ i 1');
    expect(searcher.replies[1]).toEqual([[1, ['t', 'red w1']], 1]);
  });

  it('groups long strings by keys that V8 hashes', () => {
    const keys = ['a', 'b', 'a'].map(end => String(identityOf('x'.repeat(20_000) + end)));
    expect(new Set(keys).size).toBe(2);
    expect(keys[0]!.length).toBeLessThan(16_384);
  });
});
