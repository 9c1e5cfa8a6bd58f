// @module-tag heavy
import { describe, expect, it } from 'vitest';
import { CallJournal } from '../../../src/scripting/compiled/call-journal.ts';
import { LuaString } from '../../../src/scripting/compiled/lua-string.ts';
import { Meter, meter } from '../../../src/scripting/compiled/meter.ts';
import { OPERATORS } from '../../../src/scripting/compiled/operators.ts';
import { LuaTable } from '../../../src/scripting/compiled/table.ts';
import { SLOW, seedCount } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { BothTiers } from './both-tiers.ts';
import { fuzz } from './fuzz.ts';

it.each(Array.from({ length: seedCount(200, 2) }, (_, i) => i + 1))(
  'both tiers agree on the random scripts of seed %i',
  seed => {
    const { runs, fallbacks } = fuzz(seed).compiler.stats;
    expect(runs).toBeGreaterThan(40);
    expect(fallbacks).toBeGreaterThan(40);
  },
);

describe('The fuzzer finds', SLOW, () => {
  const BUGS: Readonly<Record<string, readonly [target: object, name: string, bug: PropertyDescriptor]>> = {
    'another order of keys': [LuaString.prototype, 'hash', { get: () => 0 }],
    'another length of a table with holes': [LuaTable.prototype, 'length', { get: lengthToFirstNil }],
    "JavaScript's remainder": [OPERATORS, 'modulo', { value: (a: number, b: number) => a % b }],
    'a wrong comparison': [OPERATORS, 'lessOrEqual', { value: OPERATORS.less }],
    'steps that a fallback loses': [CallJournal.prototype, 'chargeSteps', { value: () => {} }],
  };

  function lengthToFirstNil(this: LuaTable): number {
    let length = 0;
    while (this.get(length + 1) !== undefined) length++;
    return length;
  }

  it.each(Object.keys(BUGS))('%s', name => {
    plant(...BUGS[name]!);
    expect(() => {
      for (let seed = 1; seed <= 30; seed++) fuzz(seed);
    }).toThrow('The tiers differ');
  });
});

/** Lua's hash skips the digits of these. */
const COLLIDING_STRINGS = "t[i] = long .. (1000 + i) .. 'y'";
/** The costliest use of each operation. `BothTiers` checks the bound. */
const STATEMENTS = `
x = i % 7 + i / 3
x = {}
x = {1, 2, 3, a = 1, b = 2, c = 3}
t[i] = i
t[i * 255] = i x = t[-i]
t[i + 0.5] = 1 t[i + 0.5] = nil
t[#t + 1] = function() return i, x, t end
table.insert(t, 1, i)
t[i] = i for k in pairs(t) do end
t[i] = i for k in ipairs(t) do end
t[i] = i x = select('#', unpack(t))
t[i] = long x = table.concat(t, ',')
${COLLIDING_STRINGS}
x = long < long
x = nuls <= nuls
x = tostring(1.2345678901234e-10)
x = tostring(9.87654321e20)
x = '99999999999999999999.99999999999999999999' + 0
x = '0.00000000000000000001' + 0
x = math.max('0.1', '0.3', '0.7')
x = bit.band('0.1', '0.3', '0.7')
x = long:sub('1.0', '2.0')
x = unpack(t, '1.0', '2.0')
x = tonumber('1e300') + tonumber('ff', 16)
x = tonumber(long)
x = long:gsub('x', 'yy')
x = ('%5.2f %d %s'):format(i / 3, 2^40, long)
x = pcall(pcall, type, i)
x = (function(...) return ... end)(1, 2, 3, 4, 5, 6, 7, 8)
x = cjson.decode(cjson.encode({1.5, {a = long, b = {}}}))
x = cmsgpack.unpack(cmsgpack.pack({1.5, {a = long, b = {}}}))
x = struct.unpack('i8dBs', struct.pack('i8dBs', 1, 2, 3, long))
x = redis.call('rpush', 'list', long, i / 3) x = redis.call('lrange', 'list', -4, -1)
t[i] = {i, {ok = 'OK'}}`;

function repeatUntilFallback(statement: string): void {
  const tiers = new BothTiers();
  const script = `local t, long, nuls, x = {}, ARGV[2], ARGV[3] for i = 1, ARGV[1] do ${statement} end return t`;
  // The last argument raises the charge, so that only the meter's own limit applies.
  const args = ['x'.repeat(200), '\0'.repeat(200), ' '.repeat(12_000)];
  for (let count = 1; tiers.compiler.stats.fallbacks === 0; count *= 2)
    expect(tiers.run('eval', script, '0', String(count), ...args)).toMatch(/^\*/);
  expect(tiers.compiler.stats.runs).toBeGreaterThan(1);
}

it.each(STATEMENTS.trim().split('\n'))('the meter bounds the steps of `%s`', repeatUntilFallback);

it('that check notices a meter that ignores collisions', () => {
  plant(Meter.prototype, 'intern', { value: (length: number) => meter.spend(length) });
  expect(() => repeatUntilFallback(COLLIDING_STRINGS)).toThrow("the meter's bound");
});
