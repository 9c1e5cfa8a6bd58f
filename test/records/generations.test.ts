// @module-tag slow
import { describe, expect, it } from 'vitest';
import { PackedRecords } from '../../src/storage/hash-table/packed-records.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { RecordMerger } from '../../src/storage/records/record-merger.ts';
import { asRelease080 } from '../node/test-nodes.ts';
import { plant } from '../support/plant.ts';
import { plantDeletionOfGenerations, plantOneExpiry } from '../support/planted-generations.ts';
import { CrdtNodes } from './crdt/crdt-nodes.ts';

interface Scenario {
  readonly name: string;
  readonly before?: readonly string[];
  /** Commands of the majority, with `>` of the node that is cut off, and pauses in milliseconds. */
  readonly during: readonly (string | number)[];
  /** Commands with their replies on all nodes after the partition, commands of one node, and pauses. */
  readonly after: readonly (readonly [line: string, reply: RegExp] | string | number)[];
  /** Plants a bug that the scenario must catch. */
  readonly bug?: () => void;
}

const LONG_TTL = /^:8\d\d$/;

/** The node that is cut off begins two more windows of a rate limiter, which ends the first one for good. */
const TWO_WINDOWS = [2_000, '> INCR k', '> EXPIRE k 1', 1_500, '> INCR k', '> EXPIRE k 1', 1_500];

/** Writes that leave parts with and without a TTL, the read that shows both, and commands that remove the TTL. */
const PARTLY_EXPIRING = [
  {
    during: ['INCRBY k 50', 'EXPIRE k 15', '> INCR k'],
    read: ['GET k', /^51$/],
    lines: [
      'PERSIST k',
      'GETEX k PERSIST',
      'INCREX k BYINT 0 PERSIST',
      'EVAL redis.call([[incrby]],KEYS[1],0)redis.call([[persist]],KEYS[1]) 1 k',
      'EVAL redis.call([[increx]],KEYS[1],[[byint]],0,[[persist]]) 1 k',
      'EVAL redis.call([[persist]],KEYS[1]) 1 k',
      'EVAL redis.call([[getex]],KEYS[1],[[persist]]) 1 k',
    ],
  },
  { during: ['PFADD k a b c d', 'EXPIRE k 15', '> PFADD k z'], read: ['PFCOUNT k', /^:5$/], lines: ['PERSIST k'] },
  {
    during: ['HINCRBY k f 50', 'HEXPIRE k 15 FIELDS 1 f', '> HINCRBY k f 1'],
    read: ['HGET k f', /^51$/],
    lines: ['HPERSIST k FIELDS 1 f', 'HGETEX k PERSIST FIELDS 1 f'],
  },
] as const;

const SCENARIOS: readonly Scenario[] = [
  ...PARTLY_EXPIRING.flatMap(({ during, read, lines }) =>
    lines.map(line => ({ name: `${line} saves all parts of ${read[0]}`, during, after: [read, line, 20_000, read] })),
  ),
  ...[
    { line: 'INCREX k PERSIST', value: /^52$/ },
    { line: 'INCREX k UBOUND 51 PERSIST', value: /^1$/ },
    { line: 'INCREX k', value: /^2$/ },
  ].map(
    ({ line, value }): Scenario => ({
      name: `${line} saves the expiring part only if it both increments and persists`,
      during: PARTLY_EXPIRING[0].during,
      after: [line, 20_000, ['GET k', value]],
    }),
  ),
  ...[
    { overwrite: 'SET k 100', value: /^150$/, ttl: /^:-1$/ },
    { overwrite: 'SET k 100 EX 900', value: /^150$/, ttl: LONG_TTL },
    { overwrite: 'DEL k', value: /^50$/, ttl: /^:-1$/ },
  ].map(
    ({ overwrite, value, ttl }): Scenario => ({
      name: `the end of an old window spares the increments after ${overwrite}`,
      before: ['INCR k', 'EXPIRE k 4'],
      during: ['EXPIRE k 60', ...TWO_WINDOWS, overwrite, 'INCRBY k 50'],
      after: [
        ['GET k', value],
        ['TTL k', ttl],
      ],
    }),
  ),
  ...[['INCR k'], ['INCR k', 'SET k 1', 'INCR k']].map(
    (before): Scenario => ({
      name: `an EXPIRE that has missed a SET spares the increments after it (${before})`,
      before,
      during: ['SET k 100', 'INCRBY k 50', '> EXPIRE k 10'],
      after: [['TTL k', /^:-1$/], 12_000, ['GET k', /^150$/]],
    }),
  ),
  {
    name: 'an increment that survives a DEL keeps its TTL',
    before: ['INCRBY k 5', 'EXPIRE k 900'],
    during: ['> INCR k', 'DEL k'],
    after: [
      ['GET k', /^1$/],
      ['TTL k', LONG_TTL],
    ],
    bug: plantOneExpiry,
  },
  {
    name: 'an increment that survives a DEL keeps the TTL of its SET',
    before: ['SET k 5 EX 900'],
    during: ['> INCR k', 'DEL k'],
    after: [
      ['GET k', /^1$/],
      ['TTL k', LONG_TTL],
    ],
  },
  {
    name: 'an increment that survives an HDEL keeps the TTL of its field',
    before: ['HINCRBY k f 5', 'HEXPIRE k 900 FIELDS 1 f'],
    during: ['> HINCRBY k f 1', 'HDEL k f'],
    after: [
      ['HGET k f', /^1$/],
      ['HTTL k FIELDS 1 f', LONG_TTL],
    ],
    bug: plantOneExpiry,
  },
  {
    name: 'a DEL resets only the increments that it has seen',
    before: ['INCRBY k 5'],
    during: ['> INCR k', 'DEL k', 'INCRBY k 10'],
    after: [['GET k', /^11$/]],
    bug: plantDeletionOfGenerations,
  },
  {
    name: 'an EXPIRE that a DEL has overtaken applies to the surviving increments',
    before: ['INCR k'],
    during: ['> INCR k', 'DEL k', 'EXPIRE k 900'],
    after: [
      ['GET k', /^1$/],
      ['TTL k', LONG_TTL],
    ],
    bug: () => plant(RecordStore.prototype, 'awaitsExpiry', { value: () => false }),
  },
  ...[[], ['HSET k other 1']].map(
    (others): Scenario => ({
      name: `an HEXPIRE that an HDEL has overtaken applies to the surviving increments, beside ${others.length} fields`,
      before: [...others, 'HINCRBY k f 1'],
      during: ['> HINCRBY k f 1', 'HDEL k f', 'HEXPIRE k 900 FIELDS 1 f'],
      after: [
        ['HGET k f', /^1$/],
        ['HTTL k FIELDS 1 f', LONG_TTL],
      ],
    }),
  ),
  {
    name: 'a flush takes what another node adds to the flushed generation',
    before: ['INCRBY k 5', 'EXPIRE k 900'],
    during: ['FLUSHDB', 100, '> INCR k'],
    after: [['EXISTS k', /^:0$/]],
    bug: plantOneExpiry,
  },
  {
    name: 'a missed EXPIRE erases nothing, and each generation expires by itself',
    before: ['INCRBY k 50', 'EXPIRE k 8'],
    during: ['> INCRBY k 7', 'EXPIRE k 25', 8_000, '> INCR k'],
    after: [['GET k', /^58$/], 20_000, ['GET k', /^1$/], ['TTL k', /^:-1$/]],
    bug: () => plant(PackedRecords.prototype, 'firstExpiryAtMs', { value: PackedRecords.prototype.expiryAtMs }),
  },
  {
    name: 'a missed EXPIRE erases no SET, whose TTL applies to later increments',
    before: ['SET k 1000', 'INCRBY k 50', 'EXPIRE k 8'],
    during: ['EXPIRE k 900', 8_000, '> INCR k'],
    after: [
      ['GET k', /^1051$/],
      ['TTL k', LONG_TTL],
    ],
    bug: plantOneExpiry,
  },
  {
    name: 'a missed HEXPIRE erases nothing',
    before: ['HINCRBY k f 50', 'HEXPIRE k 8 FIELDS 1 f'],
    during: ['HEXPIRE k 25 FIELDS 1 f', 8_000, '> HINCRBY k f 1'],
    after: [['HGET k f', /^51$/], 20_000, ['HGET k f', /^1$/]],
  },
  {
    name: 'an increment that has expired with a concurrent SET stays expired',
    during: ['SET k 5 EX 8', '> INCR k'],
    after: [['GET k', /^6$/], 8_000, ['EXISTS k', /^:0$/], ['INCRBY k 0', /^:0$/]],
  },
];

function run({ before = [], during, after }: Scenario, db: number): void {
  const nodes = new CrdtNodes();
  for (const line of before) nodes.at('n2', db).call(line);
  nodes.advance(1_000);
  nodes.whileCut(db, (most, alone) => {
    nodes.advance(2_000);
    for (const step of during) {
      nodes.advance(typeof step === 'number' ? step : 20);
      if (typeof step === 'string') (step.startsWith('>') ? alone : most).call(step.replace('> ', ''));
    }
  });
  for (const step of after) {
    if (typeof step === 'number') nodes.advance(step);
    else if (typeof step === 'string') nodes.at('n1', db).call(step);
    else for (const reply of nodes.replies(db, step[0])) expect(reply, step[0]).toMatch(step[1]);
  }
  nodes.advance(1_000);
  expect(nodes.at('n1', db).call('COTERIE CONVERGED')).toBe(':0');
}

describe.each([0, 2])('In a partition of database %i,', db => {
  for (const scenario of SCENARIOS) it(scenario.name, () => run(scenario, db));
});

describe('A planted bug breaks the rule that', () => {
  for (const scenario of SCENARIOS.filter(({ bug }) => bug !== undefined))
    it(scenario.name, () => {
      scenario.bug!();
      expect(() => run(scenario, 2)).toThrow(/to match/);
    });
});

it.each([0, 2])('Database %i has no separate lifetimes until no member runs 0.8.0', db => {
  const nodes = asRelease080(() => new CrdtNodes());
  const { observe } = RecordMerger.prototype;
  let received = 0;
  plant(RecordMerger.prototype, 'observe', {
    value: function (this: RecordMerger, ...args: Parameters<typeof observe>): void {
      if (args[0].counter?.lifetimes !== undefined) received++;
      observe.apply(this, args);
    },
  });
  const restart = (key: string): void => {
    const client = nodes.at('n2', db);
    for (const line of [`INCRBY ${key} 5`, `PEXPIRE ${key} 100`]) client.call(line);
    nodes.advance(200);
    for (const line of [`INCR ${key}`, `EXPIRE ${key} 900`, `DEL ${key}`, `INCRBY ${key} 7`]) {
      client.call(line);
      nodes.advance(500);
    }
    expect(nodes.replies(db, `GET ${key}`)).toEqual(['7']);
  };
  restart('before');
  expect(received).toBe(0);
  nodes.outdated.clear();
  nodes.advance(3_000);
  restart('after');
  expect(received).toBeGreaterThan(0);
});

it.each([0, 1, 2])('An EXPIRE of a deleted counter in database %i replies 0, and gives the next one no TTL', db => {
  const nodes = new CrdtNodes();
  const client = nodes.at('n1', db);
  const lines = ['INCR k', 'DEL k', 'EXPIRE k 900', 'EXISTS k', 'INCR k', 'TTL k'];
  expect(lines.map(line => client.call(line)).join(' ')).toBe(':1 :1 :0 :0 :1 :-1');
  nodes.advance(1_000);
  expect(nodes.replies(db, 'TTL k')).toEqual([':-1']);
});

it.each([0, 1, 2])('An HEXPIRE of a deleted counter in database %i replies -2, and gives the next one no TTL', db => {
  const nodes = new CrdtNodes();
  const client = nodes.at('n1', db);
  const lines = ['HINCRBY k f 1', 'HDEL k f', 'HEXPIRE k 900 FIELDS 1 f', 'EXISTS k', 'HINCRBY k f 1', 'HLEN k'];
  expect(lines.map(line => client.call(line)).join(' ')).toBe(':1 :1 *1 :-2 :0 :1 :1');
  nodes.advance(1_000);
  expect(nodes.replies(db, 'HTTL k FIELDS 1 f')).toEqual([':-1']);
});
