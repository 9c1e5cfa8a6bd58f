import { describe, expect, it, vi } from 'vitest';
import { sum } from '../../../src/lib/sum.ts';
import { SharedBudget } from '../../../src/node/sessions/shared-budget.ts';
import { type Client, LinkedNodes } from '../linked-nodes.ts';

const MIB = 1 << 20;
const CLIENTS = 60;
const VALUE = 'v'.repeat(MIB);

/** Clients of one node of four. The string `s` and the hash `{s}h` are long. */
function crowd(db: number, isOwner: boolean) {
  const nodes = new LinkedNodes({}, undefined, 4);
  const writer = nodes.client('n1', `SELECT ${db}`, `SET s ${VALUE}`, `HSET {s}h f ${VALUE}`);
  const owners = nodes.ownersOf('s', db);
  const name = [...nodes.nodes.keys()].find(each => owners.includes(each) === isOwner)!;
  const clients = Array.from({ length: CLIENTS }, () => nodes.client(name, `SELECT ${db}`));
  nodes.defersSoon = true;
  return { nodes, writer, clients, budget: nodes.node(name).clients.budget };
}

/** Sends the line through all clients at once. @returns the most bytes that became replies before any client read. */
function mostUnread(nodes: LinkedNodes, clients: readonly Client[], line: string): number {
  let most = 0;
  for (const client of clients) client.send(line);
  let left = clients;
  for (let round = 0; round < CLIENTS; round++) {
    nodes.settle();
    const done = left.filter(({ session }) => !session.isWaiting);
    most = Math.max(most, sum(done.map(({ session }) => session.output.byteLength)));
    for (const client of done) expect(client.received().includes(VALUE)).toBe(true);
    left = left.filter(client => !done.includes(client));
    for (const { session } of left) session.resume();
  }
  expect(left).toHaveLength(0);
  return most;
}

describe('Many clients that ask for a long reply at once', () => {
  it.each([
    [1, true, 'HGETALL {s}h'],
    [1, true, 'GET s'],
    [1, false, 'HVALS {s}h'],
    [0, false, 'GET s'],
    [0, false, 'HGETALL {s}h'],
    [0, false, 'GETEX s EX 100'],
  ])('get it a few at a time: database %d, on an owner: %s, %s', (db, isOwner, line) => {
    const { nodes, clients } = crowd(db, isOwner);
    expect(mostUnread(nodes, clients, line)).toBeLessThan(30 * MIB);
  });

  it('would fill the memory without the limits (planted bug)', () => {
    const { nodes, clients } = crowd(0, false);
    vi.spyOn(SharedBudget.prototype, 'limitOfSoleReply').mockReturnValue(2 * MIB);
    expect(mostUnread(nodes, clients, 'HGETALL {s}h')).toBeGreaterThan(CLIENTS * MIB);
  });

  it('run a script once, although its first reply was too long', () => {
    const { nodes, writer, clients } = crowd(0, false);
    const script = `"redis.call('incr', KEYS[2]) return redis.call('get', KEYS[1])"`;
    expect(mostUnread(nodes, clients, `EVAL ${script} 2 s {s}n`)).toBeLessThan(30 * MIB);
    expect(writer.call('INCR {s}n')).toBe(`:${CLIENTS + 1}`);
  });

  it('collect the copies of a few cross-slot commands at a time', () => {
    const { nodes, writer, clients, budget } = crowd(1, true);
    for (const key of ['a', 'b', 'c']) writer.call(`SET ${key} ${VALUE}`);
    const hold = vi.spyOn(budget, 'hold');
    for (const client of clients) client.send('BITOP AND d a b c');
    let most = 0;
    for (let round = 0; round < 10 * CLIENTS && clients.some(({ session }) => session.isWaiting); round++) {
      nodes.advance(1);
      most = Math.max(most, sum(hold.mock.calls.map(([bytes]) => bytes)));
      for (const { session } of clients) session.resume();
    }
    expect(new Set(clients.map(client => client.received()))).toEqual(new Set([`:${MIB}`]));
    expect(most).toBeLessThan(30 * MIB);
    expect(sum(hold.mock.calls.map(([bytes]) => bytes))).toBe(0);
  });

  it('delay no short reply, and give their turns back when they leave', () => {
    const { nodes, clients, budget } = crowd(0, false);
    const [short, last] = [clients.pop()!, clients.pop()!];
    for (const client of [...clients, last]) client.send('GET s');
    nodes.settle();
    expect(short.call('STRLEN s')).toBe(`:${MIB}`);
    expect(last.session.isWaiting).toBe(true);
    for (const { session } of clients) session.close();
    for (let round = 0; round < CLIENTS; round++) {
      for (const { session } of [...clients, last]) session.resume();
      nodes.settle();
    }
    expect(last.received().includes(VALUE)).toBe(true);
    expect(budget).toMatchObject({ connections: 0, cost: 0 });
  });
});

it('A connection that must read its replies first does not hold up the line', () => {
  const budget = new SharedBudget();
  let isCongested = true;
  const slow = { isCongested: () => isCongested, wake: vi.fn() };
  const other = { isCongested: () => false, wake: vi.fn() };
  expect([budget.tryRepeat(MIB, slow), budget.tryRepeat(MIB, other)]).toEqual([false, true]);
  isCongested = false;
  budget.wakeNext();
  expect(slow.wake).toHaveBeenCalledOnce();
  expect([budget.tryRepeat(MIB, other), budget.tryRepeat(MIB, slow)]).toEqual([false, true]);
});
