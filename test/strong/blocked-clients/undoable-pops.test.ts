import { describe, expect, it, vi } from 'vitest';
import { CONFIRM, HAND_OVER, PUT_BACK } from '../../../src/strong/machine/blocked-clients/legacy-deliveries.ts';
import { MAY_HAVE_LOST } from '../../../src/strong/machine/blocked-clients/undo-parts.ts';
import { UNDO_POP, UNDOABLE_POP } from '../../../src/strong/machine/blocked-clients/undoable-pops.ts';
import type { StateMachine } from '../../../src/strong/machine/state-machine.ts';
import { INTERNAL_INDEX } from '../../../src/types/dataset/databases.ts';
import { runOn, testMachine } from '../test-machine.ts';

const POP = [UNDOABLE_POP, 'n1/1', 'BLPOP', 'jobs', '0'];
const UNDO = [UNDO_POP, 'n1/1'];

it.each([
  ['once', [POP, UNDO]],
  ['twice', [POP, UNDO, UNDO]],
  ['before it arrives', [UNDO, POP]],
])('A pop that is undone %s leaves the list as it was', (_, commands) => {
  const machine = testMachine();
  for (const command of [['RPUSH', 'jobs', 'a', 'b'], ...commands]) runOn(machine, command);
  expect(runOn(machine, ['LRANGE', 'jobs', '0', '-1'])).toBe('*2\r\n$1\r\na\r\n$1\r\nb\r\n');
});

it('An undone pop returns its element to the database to which SWAPDB has moved the list', () => {
  const machine = testMachine();
  for (const command of [['RPUSH', 'jobs', 'a', 'b'], POP]) runOn(machine, command);
  machine.databases.swap(0, 1);
  runOn(machine, UNDO);
  machine.databases.swap(0, 1);
  expect(runOn(machine, ['LRANGE', 'jobs', '0', '-1'])).toBe('*2\r\n$1\r\na\r\n$1\r\nb\r\n');
});

it('FLUSHALL in another database keeps the last element of a list from returning', () => {
  const machine = testMachine();
  for (const command of [['RPUSH', 'jobs', 'a'], POP]) runOn(machine, command);
  machine.databases.swap(0, 1);
  for (const command of [['FLUSHALL'], UNDO]) runOn(machine, command);
  expect(machine.databases.keyCount).toBe(0);
});

it('A replica that is being discarded does not read its records, whose pages may be missing', () => {
  const machine = testMachine();
  for (const command of [['RPUSH', 'jobs', 'x'.repeat(10_000)], POP]) runOn(machine, command);
  machine.databases.at(INTERNAL_INDEX).collections.clear();
  for (const dataset of machine.databases.all) dataset.clear();
  expect(machine.databases.isEmpty).toBe(true);
});

describe('A key that now has another type', () => {
  it('fails the undo of a pop', () => {
    const machine = testMachine();
    for (const command of [['RPUSH', 'jobs', 'a'], POP, ['SET', 'jobs', 'x']]) runOn(machine, command);
    expect(runOn(machine, UNDO)).toMatch(/^-WRONGTYPE [^\r]+\r\n$/);
  });

  it('is logged when a redelivery drops its element', () => {
    const warn = vi.fn();
    const machine = testMachine({ firstDb: 3, log: { info: () => {}, warn, error: () => {} } });
    const pop = POP.with(0, HAND_OVER);
    for (const command of [['RPUSH', 'jobs', 'a'], pop, ['SET', 'jobs', 'x'], [PUT_BACK, 'n1/1']])
      runOn(machine, command);
    const reason = expect.stringMatching(/^WRONGTYPE/);
    expect(warn.mock.calls).toEqual([[MAY_HAVE_LOST, { db: 3, key: 'jobs', reason }]]);
  });
});

const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i));
const scored = (members: readonly string[]): string[] => members.flatMap((member, i) => [String(i), member]);
const LONG = numbers(6).map(each => each.padEnd(400_000, '.'));

describe.each([
  ['An undone', UNDOABLE_POP, UNDO],
  ['A redelivered', HAND_OVER, [PUT_BACK, 'n1/1']],
])('%s pop', (_, recording, undo) => {
  const popOn = (machine: StateMachine, pop: string): string => runOn(machine, [recording, 'n1/1', ...pop.split(' ')]);

  it.each([
    ['BLMPOP 0 1 jobs LEFT COUNT 20500', ['RPUSH', 'jobs', ...numbers(21_000)], 'LRANGE'],
    ['BLMPOP 0 2 none jobs RIGHT COUNT 5', ['RPUSH', 'jobs', ...LONG], 'LRANGE'],
    ['BZMPOP 0 1 jobs MAX COUNT 10001', ['ZADD', 'jobs', ...scored(numbers(10_001))], 'ZRANGE'],
    ['BZMPOP 0 1 jobs MIN COUNT 5', ['ZADD', 'jobs', ...scored(LONG)], 'ZRANGE'],
  ])('of any size returns all elements in order: %s', (pop, fill, range) => {
    const machine = testMachine();
    runOn(machine, fill);
    const before = runOn(machine, [range, 'jobs', '0', '-1']);
    expect(popOn(machine, pop)).toMatch(/^\*2\r/);
    expect(runOn(machine, undo)).toBe('+OK\r\n');
    expect(runOn(machine, [range, 'jobs', '0', '-1']) === before).toBe(true);
    expect(machine.databases.keyCount).toBe(1);
    expect(machine.databases.at(INTERNAL_INDEX).bytes).toBeLessThan(100);
  });

  it('keeps the score that a client has set since', () => {
    const machine = testMachine();
    runOn(machine, ['ZADD', 'jobs', '1', 'a', '2', 'b']);
    popOn(machine, 'BZMPOP 0 1 jobs MIN COUNT 2');
    for (const command of [['ZADD', 'jobs', '9', 'a'], undo]) runOn(machine, command);
    expect(runOn(machine, ['ZMSCORE', 'jobs', 'a', 'b'])).toBe('*2\r\n$1\r\n9\r\n$1\r\n2\r\n');
  });

  it.each([
    ['recreates its key with the old TTL', ['PING'], ':500\r\n'],
    ['leaves the TTL of a key that a client has recreated', ['RPUSH', 'jobs', 'b'], ':-1\r\n'],
  ])('%s', (_, meanwhile, ttl) => {
    const machine = testMachine();
    runOn(machine, ['RPUSH', 'jobs', 'a']);
    runOn(machine, ['EXPIRE', 'jobs', '500']);
    popOn(machine, 'BLPOP none jobs 0');
    for (const command of [meanwhile, undo]) runOn(machine, command);
    expect(runOn(machine, ['TTL', 'jobs'])).toBe(ttl);
  });
});

it.each([
  ['0.4.0', [[CONFIRM, 'n1/1']]],
  [
    '0.3.0',
    [
      ['HDEL', 'coterie:unconfirmed', 'n1/1'],
      [PUT_BACK, '2#n1/1', '1#n1/1'],
    ],
  ],
])('A large delivery that a node of %s confirms leaves nothing behind', (_, commands) => {
  const machine = testMachine();
  runOn(machine, ['RPUSH', 'jobs', ...numbers(2_500)]);
  runOn(machine, [HAND_OVER, 'n1/1', 'BLMPOP', '0', '1', 'jobs', 'LEFT', 'COUNT', '2500']);
  expect(runOn(machine, ['HLEN', 'coterie:unconfirmed'])).toBe(':3\r\n');
  for (const command of commands) runOn(machine, command);
  expect(machine.databases.isEmpty).toBe(true);
});
