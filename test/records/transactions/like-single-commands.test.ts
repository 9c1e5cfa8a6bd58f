import { describe, expect, it, vi } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { TransactionRunner } from '../../../src/records/transactions/transaction-runner.ts';
import { plain } from '../crdt/crdt-nodes.ts';
import { defaultNodes, KEYSPACES, multi, scriptOf } from './transaction-nodes.ts';

const WRITES: readonly number[] = [MessageType.replicate, MessageType.batchedWrites];

describe('Like single commands, a transaction', () => {
  it.each([
    ['SET k 5', ['DEL k', 'INCR k'], 'GET k', '1'],
    ['SET k 5', ['GETDEL k'], 'EXISTS k', ':0'],
    ['SET k 5', ['DEL k', 'SADD k m'], 'TYPE k', '+set'],
    ['PFADD k a b c', ['DEL k', 'PFADD k z'], 'PFCOUNT k', ':1'],
  ])('deletes what its node has missed: %s, then %j', (missed, lines, read, expected) => {
    const nodes = defaultNodes();
    nodes.whileCut(2, (most, alone) => {
      most.call(missed);
      nodes.advance(100);
      multi(alone, ...lines);
    });
    expect(nodes.replies(2, read)).toEqual([expected]);
  });

  it.each([0, 1, 2])('deletes a collection that it replaces with an expired string, in database %i', db => {
    const nodes = defaultNodes();
    const client = nodes.at('n1', db);
    client.pipeline(['SET {t}s v', 'HSET {t}h f v']);
    const restore = "return redis.call('RESTORE', KEYS[2], 1, redis.call('DUMP', KEYS[1]), 'REPLACE', 'ABSTTL')";
    expect(client.call(`EVAL "${restore}" 2 {t}s {t}h`)).toBe('+OK');
    nodes.advance(1_000);
    expect(nodes.replies(db, 'EXISTS {t}h')).toEqual([':0']);
  });

  it('waits for eviction', () => {
    const cache = { maxMemoryBytes: 1 << 20, evictionPolicy: 'volatile-lru' } as const;
    const client = defaultNodes(3, { keyspaces: KEYSPACES.map(policy => ({ ...policy, ...cache })) }).at('n1', 2);
    const value = 'x'.repeat(2_000);
    const lines = Array.from({ length: 750 }, (_, i) => [
      'MULTI',
      `SET m${i} ${value} EX 900`,
      'EXEC',
      scriptOf([`SET s${i} ${value} EX 900`], [`s${i}`]),
    ]);
    const replies = client.pipeline(lines.flat());
    expect([replies.includes('OOM'), replies.split('*1 +OK').length - 1]).toEqual([false, 1_500]);
  });

  it('overwrites keys without a read at W = 1', () => {
    const nodes = defaultNodes();
    const [first, second, third] = nodes.ownersOf('{t}', 1) as [string, string, string];
    nodes.crash(second, third);
    const client = nodes.client(first, 'SELECT 1', 'COTERIE CONSISTENCY WRITE ONE');
    expect(multi(client, 'SET {t}a 1 EX 9', 'INCR {t}a', 'MSET {t}b 1 {t}c 2')).toBe('*3 +OK :2 +OK');
    expect(multi(client, 'INCR {t}a', 'SET {t}a 1')).toMatch(/^\*2 -UNAVAILABLE/);
  });

  it("sees its connection's write to a key that it has not declared", () => {
    const nodes = defaultNodes();
    const [first, second] = nodes.ownersOf('{t}') as [string, string];
    const client = nodes.at(second, 0);
    client.pipeline(['SET {t} v', 'SET {t}k old']);
    nodes.lost = ({ to, bytes }) => to === first && WRITES.includes(bytes[0]!);
    client.call('SET {t}k new');
    expect(plain(client.call(scriptOf(['GET {t}k'], ['{t}'])))).toBe('new');
  });

  it('succeeds while an owner that does not coordinate it is frozen', () => {
    const nodes = defaultNodes();
    const [, second, third] = nodes.ownersOf('{t}') as [string, string, string];
    nodes.kill(third);
    const client = nodes.at(second, 0);
    expect(client.call(scriptOf(['INCR {t}', 'INCR {t}undeclared'], ['{t}']))).toBe('*2 :1 :1');
    const { nowMs } = nodes;
    expect([client.call('APPEND {t}new x'), nodes.nowMs]).toEqual([':1', nowMs]);
  });
});

it('a MULTI that only reads sees all of a script, on a node that has fetched one of its records', () => {
  const nodes = defaultNodes();
  const [, second] = nodes.ownersOf('{t}') as [string, string];
  const writer = nodes.at(second, 0);
  writer.call('MSET {t}a old {t}b old');
  nodes.lost = ({ to, bytes }) => to === second && WRITES.includes(bytes[0]!);
  writer.pipeline([scriptOf(['MSET {t}a new {t}b new'], ['{t}a', '{t}b']), 'GET {t}a']);
  expect(plain(multi(nodes.at(second, 0), 'GET {t}a', 'GET {t}b'))).toBe('new new');
});

it.each([0, 2])('a burst of long scripts runs one in each event-loop iteration in database %i', db => {
  const nodes = defaultNodes();
  const clients = [...nodes.nodes.keys()].flatMap(name => Array.from({ length: 8 }, () => nodes.at(name, db)));
  const script = `EVAL "for i = 1, 1500000 do end return redis.call('incr', KEYS[1])" 1 k`;
  nodes.at('n1', db).call('SET k 0');
  nodes.advance(1_000);
  const runs = vi.spyOn(TransactionRunner.prototype, 'run');
  nodes.areSlow = true;
  const waiting = clients.filter(client => !client.send(script));
  nodes.settle();
  expect(runs.mock.calls.length).toBeLessThanOrEqual(db === 0 ? 2 : 3);
  for (const client of waiting) client.call(script);
  nodes.areSlow = false;
  nodes.advance(2_000);
  expect(clients.map(client => client.received()).join()).not.toContain('UNAVAILABLE');
  expect(nodes.replies(db, 'GET k')).toEqual(['24']);
});
