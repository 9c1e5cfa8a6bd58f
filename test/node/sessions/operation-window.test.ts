import { describe, expect, it } from 'vitest';
import { SharedBudget } from '../../../src/node/sessions/shared-budget.ts';
import { DetachedValue } from '../../../src/storage/operations/detached-value.ts';
import type { Outcome } from '../../../src/storage/operations/outcome.ts';
import { NEVER } from '../../../src/storage/records/record.ts';
import { type Begun, TestSession } from '../test-session.ts';

const MIB = 1 << 20;
const FIELDS = Array.from({ length: 31 }, (_, i) => `f${i} v`).join(' ');
const REPLIED: Outcome = { status: 'replied', reply: Buffer.from(':31\r\n'), expiryAtMs: NEVER };

function connect(budget = new SharedBudget()): TestSession {
  const client = new TestSession({ budget });
  client.execute('SELECT 1');
  client.output();
  return client;
}

/** Sends commands of 64 arguments until one has to wait. @returns how many have started. */
function fill(client: TestSession): number {
  const before = client.begun.length;
  while (client.execute(`HSET k${client.begun.length} ${FIELDS}`));
  return client.begun.length - before;
}

describe('Connections that send bursts', () => {
  it('come to share the budget equally, and leave room for a command of any other', () => {
    const budget = new SharedBudget();
    const clients = Array.from({ length: 4 }, () => connect(budget));
    expect(clients.map(fill)).toEqual([16, 16, 1, 1]);
    for (const { begun } of clients) for (const each of begun.slice(1)) each.complete(REPLIED);
    expect(clients.map(client => 1 + fill(client))).toEqual([8, 8, 8, 8]);
    expect(connect(budget).execute('SET k v')).toBe(true);
  });

  it('return their shares', () => {
    const budget = new SharedBudget();
    const client = connect(budget);
    fill(client);
    for (const each of client.begun) each.complete(REPLIED);
    expect(budget).toMatchObject({ connections: 0, cost: 0 });
  });
});

it('A pipeline of reads fetches long values a few at a time, and replies in order', () => {
  const client = connect();
  const count = 40;
  for (let i = 0; i < count; i++) expect(client.execute(`GET k${i}`)).toBe(true);
  const getsValue = ({ operation }: Begun): boolean => operation.kind === 'read' && operation.maxValueBytes >= MIB;
  const keyOf = ({ operation }: Begun): string => Buffer.from(operation.key).toString();
  let mostInFlight = 0;
  const keys: string[] = [];
  for (let i = 0; i < client.begun.length; i++) {
    mostInFlight = Math.max(mostInFlight, client.begun.slice(i).filter(getsValue).length);
    const read = client.begun[i]!;
    const value = getsValue(read) ? Buffer.from(keyOf(read).padEnd(MIB)) : undefined;
    read.complete({ status: 'read', found: new DetachedValue(MIB, NEVER, value) });
    keys.push(...(client.output().match(/k\d+/g) ?? []));
  }
  expect(mostInFlight).toBe(8);
  expect(keys).toEqual(Array.from({ length: count }, (_, i) => `k${i}`));
});
