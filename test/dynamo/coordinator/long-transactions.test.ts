import { describe, expect, it, vi } from 'vitest';
import { Transactions } from '../../../src/records/transactions/transactions.ts';
import { leaderlessOf } from '../../../src/sim/checkers/stored-keyspace.ts';
import { SlowLinks } from '../../node/slow-links.ts';
import { SLOW } from '../../support/long.ts';

const NEXT = `local n = (tonumber(redis.call('get', KEYS[1])) or 0) + 1 redis.call('set', KEYS[1], n) return n`;
const SHORT = `EVAL "${NEXT}" 1 k`;
const LONG = `EVAL "${NEXT}" 1 k long`;

describe.each([0, 1])('a script that keeps its owner silent in database %i', db => {
  /** While the first owner runs a `LONG` script, the other nodes go on, and their client sends a `SHORT` one. */
  function cluster(runMs: number) {
    const nodes = new SlowLinks();
    const [first, second, third] = nodes.ownersOf('k') as [string, string, string];
    const at = (name: string) => nodes.client(name, `SELECT ${db}`);
    const others: ReturnType<typeof at>[] = [];
    const { run } = Transactions.prototype;
    vi.spyOn(Transactions.prototype, 'run').mockImplementation(function (this: Transactions, transaction, rules) {
      const effect = run.call(this, transaction, rules);
      if (transaction.kind === 'write' || transaction.call || transaction.commands[0]!.length === 4) return effect;
      const [node, lost] = [nodes.node(first), nodes.lost];
      nodes.nodes.delete(first);
      nodes.lost = () => false;
      nodes.hold(({ to }) => to === first);
      // A read finds the silent owner out, without becoming a write of unknown outcome.
      at(second).send('EVAL_RO "return 1" 1 k');
      nodes.advance(60);
      others.push(at(second));
      others.at(-1)!.send(SHORT);
      nodes.advance(runMs - 60);
      nodes.nodes.set(first, node);
      nodes.lost = lost;
      nodes.resend();
      return effect;
    });
    return { nodes, first, third, at, others };
  }

  it.each([400, 1_500])('for %i ms is repeated once, and shares its result with no other', runMs => {
    const { nodes, first, at, others } = cluster(runMs);
    const replies = [at(first).call(LONG), at(first).call(LONG)];
    nodes.advance(500);
    replies.push(...others.map(client => client.received()));
    expect(replies.sort()).toEqual([':1', ':2', ':3', ':4', ':5']);
  });

  it('completes for a client on another node', () => {
    const { third, at } = cluster(500);
    expect(at(third).call(LONG)).toBe(':2');
  });

  it('fails without a change if no pause is long enough', () => {
    const { first, at, others } = cluster(10_400);
    expect(at(first).call(LONG)).toMatch(/^-UNAVAILABLE the transaction would block its owner for over 10 s/);
    expect([others.length, at(first).call(SHORT)]).toEqual([1, ':2']);
  });
});

it('a transaction whose records take long to store announces that first, for a while', SLOW, () => {
  const nodes = new SlowLinks();
  const [first, second] = nodes.ownersOf('k') as [string, string];
  const run = vi.spyOn(Transactions.prototype, 'run');
  const script = `EVAL "for i = 1, 4500 do redis.call('hset', KEYS[1], i, 1) end return 1" 1 k`;
  expect([nodes.client(first).call(script), run.mock.calls.length]).toEqual([':1', 2]);
  nodes.advance(10_100);
  nodes.nodes.delete(first);
  const [client, frozenMs] = [nodes.client(second), nodes.nowMs];
  expect(client.call('EVAL_RO "return 1" 1 k')).toBe(':1');
  expect(nodes.nowMs - frozenMs).toBeLessThan(400);
});

it.each(['SADD', 'DEL'])('so does a %s of many members', SLOW, name => {
  const nodes = new SlowLinks();
  const [first] = nodes.ownersOf('k') as [string];
  const members = Array.from({ length: 4_500 }, (_, i) => i);
  // Only incremented members need a tombstone each.
  const script = `"for i = ARGV[1], ARGV[1] + 1499 do redis.call('zincrby', KEYS[1], 1, i) end"`;
  for (const from of name === 'DEL' ? [0, 1_500, 3_000] : []) nodes.client(first).call(`EVAL ${script} 1 k ${from}`);
  const { firstOwners } = leaderlessOf(nodes.node(first))!;
  expect(firstOwners.pauseMs).toBe(0);
  expect(nodes.client(first).call(name === 'DEL' ? 'DEL k' : `SADD k ${members.join(' ')}`)).toMatch(/^:(1|4500)$/);
  expect(firstOwners.pauseMs).toBeGreaterThan(250);
});
