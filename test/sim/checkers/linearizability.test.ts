import { describe, expect, test } from 'vitest';
import type { Random } from '../../../src/lib/ports/random.ts';
import { randomBelow, randomElement } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { type ClientOperation, checkLinearizability, type Reply } from '../../../src/sim/checkers/linearizability.ts';
import { outcomeOf } from '../../../src/sim/checkers/linearizability-history.ts';
import { ModelRedis } from '../../../src/sim/checkers/linearizability-model.ts';
import { formatOperation } from '../../../src/sim/checkers/linearizability-report.ts';
import { SLOW } from '../../support/long.ts';
import { atomicHistory } from '../atomic-history.ts';
import { clientHistory } from '../client-history.ts';

const verdictOn = (text: string): string => checkLinearizability(clientHistory(text)).verdict;

describe('a history is linearizable', () => {
  test.each([
    ['nothing happened', ''],
    [
      'a read overlaps a write: the old value',
      `a  0-10 SET k 1 → OK
       a 20-40 SET k 2 → OK
       b 25-35 GET k → 1`,
    ],
    [
      'a read overlaps a write: the new value',
      `a  0-10 SET k 1 → OK
       a 20-40 SET k 2 → OK
       b 25-35 GET k → 2`,
    ],
    [
      'two writes take effect in the opposite order of their replies',
      `a  0-10 SET k 1 → OK
       b  0-20 SET k 2 → OK
       c 30-40 GET k → 1`,
    ],
    [
      'a write without a reply is seen late',
      `a  0-    SET k 1
       b 10-20  SET k 2 → OK
       b 30-40  GET k → 2
       b 50-60  GET k → 1`,
    ],
    [
      'a write without a reply is never seen',
      `a  0-    SET k 1
       b 10-20  GET k → nil`,
    ],
    [
      'an INDETERMINATE write takes effect after its reply',
      `a  0-10  INCR n → -INDETERMINATE the leader is gone
       b 20-30  GET n → nil
       b 40-50  INCR n → :2`,
    ],
    [
      'two of three indeterminate increments took effect',
      `a  0-    INCR n
       b  0-    INCR n
       c  0-    INCR n
       d 10-20  GET n → 1
       d 30-40  INCR n → :3`,
    ],
    [
      'an indeterminate deletion explains SET NX',
      `a  0-10  SET k 1 → OK
       b 20-    DEL k
       c 30-40  SET k 2 NX → OK
       c 50-60  GET k → 2`,
    ],
    [
      'a value that is never read explains the number of deleted keys',
      `a  0-    SET k secret
       b 10-20  DEL k → :1`,
    ],
    [
      'an unavailable write did not happen',
      `a  0-10  SET k 1 → -UNAVAILABLE no leader
       b 20-30  GET k → nil`,
    ],
    ['a transaction sees its own writes', `a  0-10  MULTI; SET k 5; INCR k; GET k; EXEC → [OK, :6, 6]`],
    [
      'a transaction is aborted because a watched key has changed',
      `a  0-10  WATCH k → OK
       b 20-30  SET k 1 → OK
       a 40-50  MULTI; SET k 2; EXEC → nil
       b 60-70  GET k → 1`,
    ],
    [
      'a watched key may have been changed by a write without a reply',
      `a  0-10  WATCH k → OK
       b 20-    SET k 1
       a 40-50  MULTI; SET k 2; EXEC → nil`,
    ],
    [
      'a write in a lost pipeline explains a deletion',
      `a  0-20  WATCH x → OK
       a  5-    MULTI; SET k 1; EXEC
       b  6-15  DEL k → :1`,
    ],
    [
      'two indeterminate writes explain one reply',
      `a  0-    SET x 1
       b  0-    SET y 1
       c 10-20  DEL x y → :2`,
    ],
    [
      'commands in a pipeline take effect one after the other',
      `a  0-10  SET k 1 → OK
       a  0-10  APPEND k 2 → :2
       a  0-10  GET k → 12`,
    ],
    [
      'each error has its reason',
      `a  0-10  SET k word → OK
       a 20-30  INCR k → -ERR value is not an integer or out of range
       a 40-50  RENAME none k → -ERR no such key`,
    ],
    [
      'a client waits for an element',
      `a  0-50  BLPOP q 1 → [q, x]
       b 20-30  RPUSH q x → :1
       b 40-45  RPUSH q y → :1`,
    ],
    [
      'a client waits in vain, although there was something before and after',
      `a  0-10  RPUSH q x → :1
       b  5-90  BLPOP q 0.1 → nil
       a 20-30  LPOP q → x
       a 40-50  RPUSH q y → :1`,
    ],
    [
      'an element that was taken for a client comes back when the client has gone',
      `a  0-10  RPUSH q x → :1
       b  5-    BLPOP q 1
       a 20-30  LPOP q → nil
       a 40-50  LPOP q → x`,
    ],
    [
      'a key expires late, and its copy too',
      `a  0-10  SET k 1 → OK
       a 20-21  PEXPIRE k 100 → :1
       a 22-23  COPY k other → :1
       a 150-151 MGET k other → [1, 1]
       a 160-161 MGET k other → [nil, nil]`,
    ],
  ])('%s', (_, text) => {
    expect(checkLinearizability(clientHistory(text))).toEqual({ verdict: 'linearizable', explanation: '' });
  });
});

describe('a history is not linearizable', () => {
  test.each([
    ['a read is refused as stale', 'a 0-10 GET k → -STALE the session has seen later data'],
    [
      'stale read',
      `a  0-10  SET k 1 → OK
       a 20-30  SET k 2 → OK
       b 40-50  GET k → 1`,
    ],
    [
      'a read goes back behind an earlier one',
      `a  0-10  SET k 1 → OK
       a 20-90  SET k 2 → OK
       b 30-40  GET k → 2
       c 50-60  GET k → 1`,
    ],
    [
      'a write without a reply comes and goes',
      `a  0-10  SET k 1 → OK
       b 20-    SET k 2
       c 30-40  GET k → 2
       c 50-60  GET k → 1`,
    ],
    [
      'lost update',
      `a  0-10  INCR n → :1
       b 20-30  INCR n → :1`,
    ],
    [
      'an increment is counted twice',
      `a  0-10  INCR n → :1
       b 20-30  GET n → 2`,
    ],
    [
      'an increment without a reply is counted twice',
      `a  0-    INCR n
       b 20-30  GET n → 2`,
    ],
    [
      'torn MSET',
      `a  0-10  MSET x 1 y 1 → OK
       a 20-90  MSET x 2 y 2 → OK
       b 30-40  MGET x y → [2, 1]`,
    ],
    [
      'torn MSET without a reply, in two reads',
      `a  0-10  MSET x 1 y 1 → OK
       a 20-    MSET x 2 y 2
       b 30-40  GET x → 2
       b 50-60  GET y → 1`,
    ],
    [
      'a refused write happened',
      `a  0-10  SET k 1 → -UNAVAILABLE no leader
       b 20-30  GET k → 1`,
    ],
    [
      'an acknowledged write is lost',
      `a  0-10  SET k 1 → OK
       b 20-30  GET k → nil`,
    ],
    [
      'a value that was never written',
      `a  0-10  SET k 1 → OK
       b 20-30  GET k → 7`,
    ],
    [
      'two clients get one lock',
      `a  0-20  SET lock a NX → OK
       b  0-20  SET lock b NX → OK`,
    ],
    ['MSETNX finds a key that is not there', `a  0-10  MSETNX x 1 y 1 → :0`],
    [
      'RENAME leaves the old key',
      `a  0-10  SET x 1 → OK
       a 20-30  RENAME x y → OK
       b 40-50  GET x → 1`,
    ],
    [
      'a transaction runs although a watched key has changed',
      `a  0-10  WATCH k → OK
       b 20-30  SET k 1 → OK
       a 40-50  MULTI; SET k 2; EXEC → [OK]`,
    ],
    [
      'a transaction is aborted without a reason',
      `a  0-10  WATCH k → OK
       a 40-50  MULTI; SET k 2; EXEC → nil`,
    ],
    [
      'another client sees half of a transaction',
      `a  0-90  MULTI; SET x 1; SET y 1; EXEC → [OK, OK]
       b 10-20  GET x → 1
       b 30-40  GET y → nil`,
    ],
    [
      'a pipeline is out of order',
      `a  0-10  SET k 1 → OK
       a  0-10  GET k → nil`,
    ],
    [
      'two pipelines over two keys miss each other',
      `a  0-10  SET x 1 → OK
       a  0-10  GET y → nil
       b  0-10  SET y 1 → OK
       b  0-10  GET x → nil`,
    ],
    [
      'two clients get one element',
      `a  0-10  RPUSH q x → :1
       b 20-30  BLPOP q 1 → [q, x]
       c 20-30  LPOP q → x`,
    ],
    [
      'a client waits in vain, although there was something all the time',
      `a  0-10  RPUSH q x → :1
       b 20-90  BLPOP q 0.1 → nil`,
    ],
    [
      'an element comes back twice',
      `a  0-10  RPUSH q x → :1
       b  5-    BLPOP q 1
       a 20-30  LPOP q → x
       a 40-50  LPOP q → x`,
    ],
    [
      'a moved element is in both sets',
      `a  0-10  SADD s x → :1
       a 20-30  SMOVE s t x → :1
       b 40-50  SMEMBERS s → [x]`,
    ],
    [
      'a hash has half of the fields that one command has set',
      `a  0-90  HSET h a 1 b 2 → :2
       b 20-30  HGETALL h → [a, 1]`,
    ],
    [
      'members with equal scores are out of order',
      `a  0-10  ZADD z 1 a 1 b → :2
       a 20-30  ZRANGE z 0 -1 WITHSCORES → [b, 1, a, 1]`,
    ],
    [
      'a key expires too early',
      `a  0-10  SET k 1 → OK
       a 20-21  PEXPIRE k 100 → :1
       a 90-91  GET k → nil`,
    ],
  ])('%s', (_, text) => {
    expect(verdictOn(text)).toBe('not linearizable');
  });
});

test('the explanation shows the operations around the reply that no order explains', () => {
  const { explanation } = checkLinearizability(
    clientHistory(`
      a  0-10  SET other 1 → OK
      a 20-30  SET k 1 → OK
      b 32-    SET k 2
      a 40-50  SET k 3 → OK
      c 42-60  GET k → 3
      c 70-80  GET k → 1
      a 90-95  GET k → 3`),
  );
  expect(explanation.split('\n')).toEqual([
    'No order of the operations on k explains the reply marked with >.',
    'In each order that explains the 3 replies before it, it would be 3 or 2.',
    '      20.00–    30.00 ms a: SET k 1 → OK',
    '      32.00–          ms b: SET k 2 → no reply (may happen at any time, or never)',
    '      40.00–    50.00 ms a: SET k 3 → OK',
    '      42.00–    60.00 ms c: GET k → 3',
    '>     70.00–    80.00 ms c: GET k → 1',
  ]);
});

/** Tries every order. */
function hasOrder(left: readonly ClientOperation[], redis = ModelRedis.empty()): boolean {
  const completed = left.filter(each => outcomeOf(each) === 'completed');
  const mayBeNext = (operation: ClientOperation): boolean =>
    !completed.some(
      other =>
        other.repliedMs! < operation.sentMs ||
        (other.connection === operation.connection && left.indexOf(other) < left.indexOf(operation)),
    );
  return (
    completed.length === 0 ||
    left.filter(mayBeNext).some(operation => {
      const state = redis.copy();
      const reply = run(state, operation);
      const isExplained =
        outcomeOf(operation) !== 'completed' || JSON.stringify(reply) === JSON.stringify(operation.reply);
      return (
        isExplained &&
        hasOrder(
          left.filter(each => each !== operation),
          state,
        )
      );
    })
  );
}

function run(redis: ModelRedis, { connection, command, queued }: ClientOperation): Reply {
  const transaction = Number(connection.slice(1));
  if (command[0] === 'WATCH') return redis.watch(transaction, command.slice(1));
  return command[0] === 'EXEC' ? redis.exec(transaction, queued) : redis.run(command);
}

/** Replaces one reply by another that is plausible. `WATCH` has only one. */
function withOtherReply(random: Random, history: readonly ClientOperation[]): readonly ClientOperation[] {
  const answered = history.filter(({ command, reply }) => reply !== undefined && command[0] !== 'WATCH');
  const changed = randomElement(random, answered);
  return history.map(each => (each === changed ? { ...each, reply: otherReply(random, each.reply!) } : each));
}

function otherReply(random: Random, reply: Reply): Reply {
  if (Array.isArray(reply)) return reply.map((each, i) => (i === 0 ? otherReply(random, each) : each));
  return randomElement(random, [null, 'OK', '1', '2', 0, 1, 2, 3, '<v0.1>', '<v1.1>', '<v2.1>', '<v0.2>'])!;
}

test('the search finds an order of a short history exactly when there is one', SLOW, () => {
  const found = { true: 0, false: 0 };
  for (let seed = 1; seed <= 1_500; seed++) {
    const random = new SeededRandom(seed);
    const history = atomicHistory(random, {
      operations: 4 + randomBelow(random, 3),
      connections: 1 + randomBelow(random, 4),
      keys: 1 + randomBelow(random, 3),
      pipelined: randomElement(random, [0, 0.3, 0.8])!,
      lost: randomElement(random, [0, 0.2, 0.5])!,
      pauseMs: randomElement(random, [0, 5, 20])!,
    });
    for (const each of [history, withOtherReply(random, history)]) {
      const isLinearizable = hasOrder(each);
      const story = `seed ${seed}\n${each.map(formatOperation).join('\n')}`;
      expect(checkLinearizability(each).verdict, story).toBe(isLinearizable ? 'linearizable' : 'not linearizable');
      found[`${isLinearizable}`]++;
    }
  }
  expect(found.true).toBeGreaterThan(1_500);
  expect(found.false).toBeGreaterThan(500);
});

describe('a history of thousands of operations', () => {
  const OPTIONS = { operations: 4_000, connections: 5, keys: 5, pipelined: 0.1, lost: 0.01, pauseMs: 20 };

  test.each([1, 2, 3])('passes when it comes from an atomic server: seed %i', SLOW, seed => {
    const history = atomicHistory(new SeededRandom(seed), OPTIONS);
    expect(checkLinearizability(history)).toEqual({ verdict: 'linearizable', explanation: '' });
  });

  test.each([1, 2, 3])('fails when one of its replies has a value that was never there: seed %i', seed => {
    const history = atomicHistory(new SeededRandom(seed), { ...OPTIONS, lost: 0 });
    const reads = history.filter(({ command }) => command[0] === 'GET');
    const wrong = reads[Math.floor(reads.length / 2)]!;
    const changed = history.map(each => (each === wrong ? { ...each, reply: 'never' } : each));
    const { verdict, explanation } = checkLinearizability(changed);
    expect(verdict).toBe('not linearizable');
    expect(explanation).toMatch(/^>.*GET.* → never$/m);
  });

  test('is undecided when the search would take too long', () => {
    const history = atomicHistory(new SeededRandom(1), OPTIONS);
    const { verdict, explanation } = checkLinearizability(history, 1_000);
    expect(verdict).toBe('undecided');
    expect(explanation).toMatch(/^No result for k0, k1, k2, k3, k4 after 1000 steps\.\nNo order .* was found/);
  });
});
