import { setImmediate } from 'node:timers/promises';
import { describe, expect, it, vi } from 'vitest';
import { meteredLua } from '../../../scripts/write-lua.ts';
import { LUA_MODULE } from '../../../src/io/package/lua-module.ts';
import { collectGarbage } from '../../../src/io/process/collect-garbage.ts';
import { LuaMachine, type ScriptOutcome } from '../../../src/scripting/lua/machine.ts';
import { LuaMemory } from '../../../src/scripting/lua/memory-image.ts';
import { SLOW } from '../../support/long.ts';

interface Outcome extends ScriptOutcome {
  readonly result: string;
}

const STEPS = 20_000_000;

const machine = (): LuaMachine =>
  new LuaMachine(LUA_MODULE, (lua, push) => {
    push(host => {
      host.pushText(`host has ${host.text(1)}`);
      return 1;
    });
    lua.setGlobal('host');
  });

function run(lua: LuaMachine, source: string): Outcome {
  let result = '';
  const ended = lua.run({ id: source, source: Buffer.from(source) }, STEPS, stack => {
    const isDone = stack.call(0, 1);
    result = `${isDone ? '' : 'error: '}${stack.typeOf(-1) === 'table' ? 'table' : stack.text(-1)}`;
  });
  return { ...ended, result };
}

/** Each of them could notice what ran before it. */
const SCRIPTS = [
  'return tostring({})',
  'kept = (kept or 0) + 1 return kept',
  'string.rep = nil return 1',
  'return string.rep("x", 3)',
  'return collectgarbage("count")',
  'return math.random(1000000)',
  'local t = {} for i = 1, 50 do t[{}] = i end local s = "" for _, v in pairs(t) do s = s .. v .. " " end return s',
  'local t = {} for i = 1, 20000 do t[i] = tostring(i) end return #table.concat(t)',
  'return host(tostring(print))',
  'error("no")',
  'return #string.rep("x", 100000)',
];

describe('A script in Lua', () => {
  it('has the same result and takes the same steps, whatever ran before', SLOW, () => {
    const expected = SCRIPTS.map(source => run(machine(), source));
    const used = machine();
    const others = ['while true do end', 'return string.rep("x", 1e9)', 'local t = {} while true do t = {t} end', '('];
    for (const other of others) {
      for (const [i, source] of SCRIPTS.entries()) expect(run(used, source), source).toEqual(expected[i]);
      expect(run(used, other).error).toBeDefined();
      for (const source of SCRIPTS.toReversed()) run(used, source);
    }
  });

  it.each([
    ['an endless loop', 'while true do end', 'the script takes too long'],
    ['an endless loop behind pcall', 'while true do pcall(error) end', 'the script takes too long'],
    ['a pattern that tries everything', 'return ("a"):rep(1e5):find(".-.-b")', 'the script takes too long'],
    ['a loop in C', 'return ("").rep("", 2e9)', 'the script takes too long'],
    ['long strings', 'local s = ("x"):rep(5e5) for i = 1, 1e9 do s = s:sub(2) .. i end', 'the script takes too long'],
    [
      'a pattern that calls itself',
      'return ("a"):rep(1e5):find(("a?"):rep(1e5))',
      'the script has too many calls within calls',
    ],
  ])('is stopped in %s', SLOW, (_, source, error) => {
    const lua = machine();
    expect(run(lua, source)).toMatchObject({ error });
    expect(run(lua, 'return "next"')).toMatchObject({ result: 'next', error: undefined });
  });

  it('has 64 MiB, and an error like any other above that', SLOW, () => {
    const lua = machine();
    const grow = 'local s = ("x"):rep(2 ^ 19) while true do s = s .. s end';
    expect(run(lua, grow).result).toBe('error: not enough memory');
    expect(run(lua, `return tostring(select(2, pcall(function() ${grow} end)))`).result).toBe('not enough memory');
    expect(run(lua, 'return #("x"):rep(2 ^ 18)').result).toBe('262144');
  });

  it('is compiled within its steps', () => {
    const lua = machine();
    const long = { id: 'long', source: Buffer.from(`return 1${' + 1'.repeat(500)}`) };
    const { steps } = lua.check(long, STEPS);
    expect(lua.check(long, steps - 1)).toEqual({ steps: steps - 1, error: 'the script takes too long' });
    expect(machine().check(long, steps - 1)).toEqual({ steps: steps - 1, error: 'the script takes too long' });
    expect(machine().check(long, steps)).toEqual({ steps, error: undefined });
  });

  it('is not mistaken for another one with the same id', () => {
    const lua = machine();
    const resultOf = (source: string): string => {
      let result = '';
      lua.run({ id: 'same', source: Buffer.from(source) }, STEPS, stack => {
        stack.call(0, 1);
        result = stack.text(-1);
      });
      return result;
    };
    expect([resultOf('return 1'), resultOf('return 2'), resultOf('return 1')]).toEqual(['1', '2', '1']);
  });
});

it('the Lua module matches the output of npm run lua:write', () => {
  expect(meteredLua().equals(LUA_MODULE)).toBe(true);
});

it('NaN looks the same, however far the engine has optimised the code', () => {
  const lua = machine();
  const source = `
    local z = 0
    local a = z / z
    local b = -a
    for i = 1, 20000 do z = a + b + i * 0 end
    return table.concat({tostring(a + b), tostring(b + a), tostring(-a), a * b, math.max(b, a), ('%f'):format(b)}, ' ')`;
  const results = Array.from({ length: 100 }, () => run(lua, source));
  expect(new Set(results.map(result => JSON.stringify(result))).size).toBe(1);
  expect(JSON.stringify(results[0])).toContain('-nan -nan -nan -nan -nan -nan');
});

it.each([
  ['evicted from the cache', 1_000, 0, 16 << 20],
  ['too large for the cache', 3, 3 << 20, 0],
])('A machine frees the images that are %s', SLOW, (_, count, commentBytes, maxKeptBytes) => {
  const capture = vi.spyOn(LuaMemory.prototype, 'capture').mockClear();
  const lua = machine();
  const sourceOf = (i: number): string => `return ${i} --${'x'.repeat(commentBytes)}`;
  // In the second round, the scripts have lost their images.
  for (let i = 0; i < 2 * count; i++) {
    const source = sourceOf(i % count);
    expect(lua.check({ id: source, source: Buffer.from(source) }, STEPS).error).toBeUndefined();
    expect(run(lua, source).result).toBe(String(i % count));
  }
  const keptBytes = capture.mock.results.reduce((sum, { value }) => sum + value.heap.bytes.length, 0);
  capture.mockRestore();
  expect(keptBytes).toBeLessThanOrEqual(maxKeptBytes);
});

it('A machine keeps no reference to the instance of a script that used much memory', SLOW, async () => {
  const lua = machine();
  let instance: WeakRef<object> | undefined;
  lua.run({ id: 'large', source: Buffer.from('local s = "x" for i = 1, 23 do s = s .. s end') }, STEPS, stack => {
    instance = new WeakRef(stack);
    stack.call(0, 1);
  });
  // A WeakRef keeps its target until the end of the current job.
  await setImmediate();
  collectGarbage('regular');
  expect(instance!.deref() === undefined).toBe(true);
  expect(run(lua, 'return host("it")').result).toBe('host has it');
});

it(
  'One garbage collection frees the memory of a large script, also after its host calls were optimized',
  SLOW,
  async () => {
    const lua = machine();
    const wasmBytes = (): number => process.memoryUsage().external - process.memoryUsage().arrayBuffers;
    const source = 'for i = 1, 2e4 do host("it") end local s = "x" for i = 1, 23 do s = s .. s end return #s';
    collectGarbage('last-resort');
    const before = wasmBytes();
    for (let i = 0; i < 10; i++) {
      expect(run(lua, source).result).toBe(String(2 ** 23));
      await setImmediate();
      collectGarbage('regular');
      expect(wasmBytes() - before).toBeLessThan(2 ** 23);
    }
  },
);
