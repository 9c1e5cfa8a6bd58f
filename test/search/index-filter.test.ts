import { describe, expect, it, vi } from 'vitest';
import type { LogVersion } from '../../src/protocol/redis/log-version.ts';
import { exp, log, log2, pow } from '../../src/search/expression/exponentials.ts';
import { parseExpression } from '../../src/search/expression/parse-expression.ts';
import { AGGREGATION, INDEX_FILTER, type Semantics } from '../../src/search/expression/semantics.ts';
import { applyOn, testMachine, transactionOf } from '../strong/test-machine.ts';
import { SearchReplica } from './replica.ts';

const WRITES = {
  HASH: ['HSET', 'k', 'nine', '9', 'ten', '10', 'word', 'Émile'],
  JSON: ['JSON.SET', 'k', '$', '{"nine":9,"ten":10,"word":null,"off":false,"v":[0.5]}'],
};
const SCHEMAS = {
  HASH: 'nine NUMERIC ten NUMERIC',
  JSON: '$.nine AS nine NUMERIC $.word AS word TAG $.off AS off TAG',
};

function deletes(version: LogVersion, ...setup: readonly (string | string[])[]): boolean {
  const [reply] = applyOn(testMachine(), [transactionOf(...setup, 'FT.DROPINDEX i DD', 'EXISTS k')], { version });
  expect(reply).toMatch(/OK\r\n:[01]\r\n$/);
  return reply!.endsWith(':0\r\n');
}

it.for([
  ['ON JSON SCHEMA $[*] TAG', '[["a"],["b"]]', '[["a","b"]]'],
  ['ON JSON SCHEMA $ TAG', '["a",true]', 'true'],
  ['SCHEMA f GEO', '7,50 ', '7, 50'],
  ['SCHEMA f NUMERIC', '1e999', 'inf'],
  ['SCHEMA f NUMERIC', '1e-999', '0e1'],
  ['FILTER @f==1||@g==2 SCHEMA f AS g TAG', '1', '2'],
] as const)('With %s, DD keeps %s, which Redis does not index, and deletes %s', ([options, kept, deleted]) => {
  const create = `FT.CREATE i ${options}`;
  const write = options.includes('JSON') ? ['JSON.SET', 'k', '$'] : ['HSET', 'k', 'f'];
  expect(deletes(5, create, [...write, kept])).toBe(true);
  expect(deletes(6, create, [...write, kept])).toBe(false);
  expect(deletes(6, create, [...write, deleted])).toBe(true);
});

describe('The FILTER of an index', () => {
  it.for([
    ['HASH', '@absent == 1 || @nine == 9', true, false],
    ['HASH', '@absent || @nine', true, false],
    ['HASH', '!(@absent > 1)', true, false],
    ['HASH', '@absent != 1', false, false],
    ['HASH', '!@absent', false, false],
    ['HASH', '@absent + 1 || 1', false, false],
    ['HASH', 'strlen(@absent) || 1', false, false],
    ['HASH', '@word > 5', false, true],
    ['HASH', '@word != 5', true, true],
    ['HASH', '@nine < 10', true, true],
    ['HASH', '@nine < @ten', false, true],
    ['HASH', 'startswith(@ten, "1")', true, false],
    ['HASH', '@nine / 0 > 5', true, false],
    ['HASH', 'lower(@word) == "émile"', false, true],
    ['HASH', 'upper(@word) == "ÉMILE"', true, true],
    ['HASH', 'split("a,b") == split("a,c")', false, true],
    ['HASH', 'parsetime("70-1-2", "%y-%m-%d") == 86400', true, false],
    ['HASH', 'timefmt(-1, "%Y") == "1969"', true, false],
    ['JSON', '@off', false, true],
    ['JSON', '@nine < @\\$\\.ten', true, true],
    ['JSON', 'exists(@word)', true, false],
  ] as const)('on %s, %s selects the key: %s; in version 5: %s', ([type, filter, selects, selected]) => {
    const create = ['FT.CREATE', 'i', 'ON', type, 'FILTER', filter, 'SCHEMA', ...SCHEMAS[type].split(' ')];
    const replica = new SearchReplica();
    for (const command of [create, WRITES[type]]) replica.ask(command);
    expect(replica.find('*')).toBe(selects ? 'k' : '');
    expect([deletes(6, create, WRITES[type]), deletes(5, create, WRITES[type])]).toEqual([selects, selected]);
  });

  it('has its own mathematics', () => {
    const filter = '10^-5 == 0.00001 && 27^2 == 729 && 6.25^0.5 == 2.5 && log2(0.125) == -3 && log(exp(1)) == 1';
    expect(parseExpression(filter, INDEX_FILTER).evaluate(new Map())).toBe(1);
  });

  it("has no function that uses the runtime's Unicode tables or approximations", () => {
    expect(usersOfRuntime(INDEX_FILTER)).toEqual([]);
    expect(usersOfRuntime(AGGREGATION)).toEqual(['exp', 'log', 'log2', 'lower', 'upper']);
  });
});

function usersOfRuntime({ functions }: Semantics): readonly string[] {
  const approximations: readonly unknown[] = [
    AGGREGATION.functions['exp'],
    AGGREGATION.functions['log'],
    AGGREGATION.functions['log2'],
  ];
  return Object.keys(functions).filter(name => {
    const spies = [vi.spyOn(String.prototype, 'toLowerCase'), vi.spyOn(String.prototype, 'toUpperCase')];
    const [count, , call] = functions[name]!;
    try {
      call(Array.from({ length: count }, () => '1'));
      return approximations.includes(functions[name]) || spies.some(({ mock }) => mock.calls.length > 0);
    } finally {
      for (const spy of spies) spy.mockRestore();
    }
  });
}

it('A fraction in a vector of integers is invalid from version 6 on', () => {
  const create = 'FT.CREATE i ON JSON SCHEMA $.v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2';
  expect([deletes(6, create, WRITES.JSON), deletes(5, create, WRITES.JSON)]).toEqual([false, true]);
});

it('Powers and logarithms agree with those of the runtime, up to their last digits', () => {
  const sizes = [
    0,
    Number.MIN_VALUE,
    1e-300,
    1e-9,
    0.3,
    0.5,
    1 - 2 ** -53,
    1,
    2,
    3,
    17.25,
    709,
    1023,
    1e18,
    Number.MAX_VALUE,
    1 / 0,
  ];
  const numbers = [...sizes, ...sizes.map(size => -size), Number.NaN];
  const isClose = (a: number, b: number): boolean => Object.is(a, b) || Math.abs(a / b - 1) < 1e-12;
  for (const x of numbers) {
    expect(isClose(exp(x), Math.exp(x)) && isClose(log(x), Math.log(x)) && isClose(log2(x), Math.log2(x)), `${x}`).toBe(
      true,
    );
    expect(
      numbers.filter(y => !isClose(pow(x, y), Number(AGGREGATION.operators['^']!(x, y)))),
      `${x}`,
    ).toEqual([]);
  }
});
