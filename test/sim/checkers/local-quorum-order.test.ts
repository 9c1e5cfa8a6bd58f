import { beforeEach, describe, expect, test } from 'vitest';
import { CLOCKS_MS } from '../../../src/sim/checkers/flushes.ts';
import { toSimKey } from '../../../src/sim/checkers/stored-key.ts';
import { LocalQuorumOrder } from '../../../src/sim/regions/local-quorum-order.ts';
import type { Scope } from '../../../src/sim/regions/quorum-scopes.ts';
import { History } from '../../../src/sim/workloads/history.ts';
import type { OperationCommand } from '../../../src/sim/workloads/operation.ts';

const DB = 5;
const KEY = toSimKey(DB, 'k');

type Region = 'east' | 'west';

let violations: string[];
let scopes: Record<Region, Scope>;
let checker: LocalQuorumOrder;
let history: History;
let clockMs: number;

beforeEach(() => {
  violations = [];
  scopes = { east: { isIntact: true }, west: { isIntact: true } };
  checker = new LocalQuorumOrder(
    new Set([DB]),
    node => scopes[node as Region],
    ({ kind }) => violations.push(kind),
  );
  history = new History([checker]);
  clockMs = 0;
});

/** Records an acknowledged operation. @param value what a `set` writes, or a `get` finds. */
function done(region: Region, command: OperationCommand, value?: string): void {
  const values = command === 'set' ? [value!] : [];
  const operation = history.begin(0, region, DB, { command, keys: [KEY], values, ttlMs: 0, args: [] }, ++clockMs);
  if (command === 'get') operation.found = [value];
  history.end(operation, 'ok', ++clockMs);
}

describe('a read at local-quorum', () => {
  test('must not find a value that its own region has superseded, although another region may', () => {
    done('east', 'set', 'v1');
    done('east', 'set', 'v2');
    done('west', 'get');
    done('west', 'get', 'v1');
    expect(violations).toEqual([]);
    done('east', 'get', 'v1');
    expect(violations).toEqual(['stale-read']);
  });

  test.each([
    ['set', 'remote'],
    ['del', undefined],
  ] as const)(
    'may find an earlier %s of another region only while clocks can have reversed the order',
    (command, found) => {
      done('west', command, found);
      done('east', 'set', 'v1');
      done('east', 'get', found);
      expect(violations).toEqual([]);
      clockMs += CLOCKS_MS;
      done('east', 'set', 'v2');
      done('east', 'get', found);
      expect(violations).toEqual(['stale-read']);
    },
  );

  test('may miss what its region acknowledged before it lost its only owner', () => {
    done('east', 'set', 'v1');
    done('east', 'set', 'v2');
    scopes.east.isIntact = false;
    scopes.east = { isIntact: true };
    done('east', 'get', 'v1');
    checker.checkFinal(KEY, undefined);
    expect(violations).toEqual([]);
  });
});

test('the converged value must be current in every region', () => {
  done('east', 'set', 'e1');
  done('west', 'set', 'w1');
  done('west', 'set', 'w2');
  checker.checkFinal(KEY, 'e1');
  expect(violations).toEqual([]);
  checker.checkFinal(KEY, 'w1');
  expect(violations).toEqual(['stale-read']);
});
