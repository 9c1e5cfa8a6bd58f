import { describe, expect, it } from 'vitest';
import { ControlFlow } from '../../../src/scripting/compiled/control-flow.ts';
import { BothTiers } from './both-tiers.ts';

/** Runs the script twice in both tiers, which must agree. @returns how often it ran as compiled code. */
function compiledRuns(script: string): number {
  const tiers = new BothTiers();
  for (const argument of ['1', '2']) tiers.run('eval', `local n = 0 ${script}`, '0', argument);
  return tiers.compiler.stats.runs;
}

describe('Jumps become labelled statements in', () => {
  it.each([
    ['loops without a body', 'for i = 1, 3 do end for _ in pairs({1}) do end return n'],
    ['loops that never run', 'for i = 1, 0 do n = 1 end for _ in pairs({}) do n = 2 end return n'],
    ['loops with the same start', 'for i = 1, 3 do repeat while n < i do n = n + 1 end until n > 0 end return n'],
    ['a loop that a condition jumps to', 'for i in ipairs({1, 2}), {1, 2}, n or 1 do n = n + i end return n'],
    ['a jump out of an inner loop', 'while n < 9 do n = n + 2 while true do n = n + 1 break end end return n'],
    ['a long chain of branches', `if n == 1 then ${'elseif n == 2 then '.repeat(500)} else n = 3 end return n`],
  ])('%s', (_, script) => expect(compiledRuns(script)).toBe(2));
});

it('WebAssembly runs a function with a jump into the middle of a loop', () => {
  const script = 'if n > 0 then n = 1 end repeat while true do break end n = n + 1 until n > 3 return n';
  expect(compiledRuns(script)).toBe(0);
});

it('jumps that overlap too deeply for the parser of JavaScript are refused', () => {
  const nest = (count: number): string | undefined => {
    const flow = new ControlFlow();
    for (let i = 0; i < count + 2; i++) flow.add(i, i < count ? flow.jump(i, i + 2) : '');
    return flow.nest();
  };
  expect(nest(2)).toBe('b3:{b2:{break b2;break b3;}}');
  expect(nest(1_000)).toBeUndefined();
});

describe("Runs share the main function's closures, but", () => {
  it.each([
    ['not their variables', 'local x local function f() x = (x or 0) + ARGV[1] end f() f() return x'],
    ['not those of a loop', 'local t = {} for i = 1, 2 do t[i] = function() return n end end return t[1] == t[2]'],
    ['not those of a block', 'local f do local x = 1 f = function() return x end end local y = 2 return f() + y'],
    ['not those of other functions', 'local function f() return function() return n end end return f() == f()'],
  ])('%s', (_, script) => expect(compiledRuns(script)).toBe(2));
});
