import { describe, expect, it } from 'vitest';
import type { Transaction } from '../../../src/commands/core/key-operation.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { Transactions } from '../../../src/records/transactions/transactions.ts';
import { plant } from '../../support/plant.ts';
import { defaultNodes } from '../transactions/transaction-nodes.ts';
import type { CrdtNodes } from './crdt-nodes.ts';

/** Runs the commands on the node of the next follow-up, just before that. */
function beforeFollowUp(
  nodes: CrdtNodes,
  db: number,
  lines: readonly string[],
  alter: Partial<Transaction> = {},
): void {
  const { run } = Transactions.prototype;
  const client = nodes.at(db === 2 ? 'n1' : nodes.ownersOf('a', db)[0]!, db);
  const intervening: typeof run = function (this: Transactions, operation, rules) {
    if (operation.kind !== 'transaction' || operation.observed === undefined) return run.call(this, operation, rules);
    for (const line of lines) client.call(line);
    return run.call(this, { ...operation, ...alter }, rules);
  };
  plant(Transactions.prototype, 'run', { value: intervening });
}

describe.each([0, 1, 2])('RENAME across slots in database %i', db => {
  /** @returns the values of the fields f and g under the old name, and under the new one. */
  function rename(setup: string, meanwhile: readonly string[], alter?: Partial<Transaction>): readonly string[] {
    const nodes = defaultNodes();
    const client = nodes.client('n1', `SELECT ${db}`, 'HSET a g 1', setup);
    beforeFollowUp(nodes, db, meanwhile, alter);
    expect(client.call('RENAME a b')).toBe('+OK');
    nodes.advance(1_000);
    return [...nodes.replies(db, 'HGETALL a'), ...nodes.replies(db, 'HMGET b f g')];
  }

  it.each([
    ['HINCRBY a f 100', [], ''],
    ['HINCRBY a f 100', ['HINCRBY a f 3'], 'f 3'],
    ['HSET a f 100', ['HINCRBY a f 3', 'HINCRBY a f 4'], 'f 7'],
    ['HSET a f 100', ['HSET a f 7'], 'f 7'],
    ['HINCRBY a f 100', ['HSET a f 7', 'HINCRBY a f 1'], 'f 8'],
    ['HINCRBY a f 100', ['HDEL a f', 'HINCRBY a f 2'], 'f 2'],
    ['HSET a f 100', ['HEXPIRE a 100 FIELDS 1 f'], ''],
    ['HSET a f 100', ['HSET a new 5'], 'new 5'],
  ])('after %s, leaves of %j: "%s"', (setup, meanwhile, left) => {
    expect(rename(setup, meanwhile)).toEqual([left, '100 1']);
  });

  it('loses an increment with a planted bug that deletes the whole source', () => {
    expect(rename('HINCRBY a f 100', ['HINCRBY a f 3'], { observed: undefined })).toEqual(['', '100 1']);
  });

  it('spares a string that has replaced the source', () => {
    const nodes = defaultNodes();
    const client = nodes.client('n1', `SELECT ${db}`, 'HSET a f 1');
    beforeFollowUp(nodes, db, ['SET a text']);
    expect(client.pipeline(['RENAME a b', 'GET a', 'HGET b f'])).toBe('+OK $4 text $1 1');
  });
});

it.each([1, 2, 3, 4])('RENAME in a mirror drains each increment of other nodes once, seed %i', seed => {
  const [nodes, random] = [defaultNodes(), new SeededRandom(seed)];
  const [job, ...writers] = ['n1', 'n2', 'n3'].map(name => nodes.at(name, 2));
  const countIn = (key: string): number => Number(job!.ask(`HGET ${key} f`) ?? 0);
  let [sent, drained] = [0, 0];
  for (let round = 0; round < 60; round++) {
    for (; random.uint32() % 3 > 0; sent++) writers[random.uint32() % 2]!.call('HINCRBY a f 1');
    nodes.advance(20 * (random.uint32() % 5));
    job!.pipeline(['HINCRBY a g 1', `RENAME a b${round}`]);
    drained += countIn(`b${round}`);
  }
  nodes.advance(2_000);
  expect(drained + countIn('a')).toBe(sent);
});
