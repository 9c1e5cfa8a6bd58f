import { createContext, runInContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { LUA_MODULE } from '../../../src/io/package/lua-module.ts';
import { NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';
import { ScriptCompiler } from '../../../src/scripting/compiled/script-compiler.ts';
import { applyOn, requestOf, runOn, testMachine, transactionOf } from '../../strong/test-machine.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { BothTiers } from './both-tiers.ts';

const INCREMENT = "redis.call('incr', 'n')";

function compilingMachine(warmUpRuns: number) {
  const scriptCompiler = new ScriptCompiler(LUA_MODULE, { warmUpRuns });
  const machine = testMachine({ scriptCompiler });
  return { machine, stats: scriptCompiler.stats, evaluate: (script: string) => runOn(machine, ['eval', script, '0']) };
}

function scriptOf(statements: number, id = 0): string {
  return `local x = ${id} ${'x = x + 1 '.repeat(statements)} return x`;
}

describe('A script is compiled', () => {
  it('only after its warm-up', () => {
    const { stats, evaluate } = compilingMachine(3);
    for (let i = 1; i <= 5; i++) expect(evaluate(`return ${INCREMENT}`)).toBe(`:${i}\r\n`);
    expect(stats).toMatchObject({ runs: 2, fallbacks: 0 });
  });

  it('only for the newest log version, whose limits do not need exact steps', () => {
    const { machine, stats } = compilingMachine(0);
    expect(runOn(machine, ['eval', 'return 1', '0'], 4)).toBe(':1\r\n');
    expect(stats.bytes).toBe(0);
  });

  it('only if it is small', () => {
    const { stats, evaluate } = compilingMachine(0);
    for (const size of [9_000, 50_000]) expect(evaluate(scriptOf(size))).toBe(`:${size}\r\n`);
    expect(stats.bytes).toBe(0);
  });

  it('only if the runtime allows code generation', () => {
    const { stats, evaluate } = compilingMachine(0);
    const restricted = createContext({}, { codeGeneration: { strings: false } });
    for (const name of ['Function', 'EvalError']) plant(globalThis, name, { value: runInContext(name, restricted) });
    expect([1, 2].map(() => evaluate(`return ${INCREMENT}`))).toEqual([':1\r\n', ':2\r\n']);
    expect(stats.runs).toBe(0);
  });

  it('in a time slice of its own if that takes long', () => {
    const { machine, stats } = compilingMachine(0);
    const requests = [1, 2, 3].map(id => requestOf(['eval', scriptOf(2_000, id), '0']));
    const entry = { version: NEWEST_VERSION, time: { ms: 1, offsetMs: 0 }, limitBytes: 0, requests };
    expect(machine.apply(entry, true)).toBeUndefined();
    expect(stats.runs).toBe(1);
  });
});

it('compiled code stays within its limit while every script is new', SLOW, () => {
  const { stats, evaluate } = compilingMachine(0);
  for (let id = 0; id < 150; id++) evaluate(scriptOf(1_000, id));
  expect(stats.runs).toBe(150);
  expect(stats.bytes).toBeGreaterThan(3 << 20);
  expect(stats.bytes).toBeLessThanOrEqual(4 << 20);
});

it('a script that keeps falling back is rarely tried', () => {
  const { stats, evaluate } = compilingMachine(10);
  for (let i = 0; i < 500; i++) evaluate('return getmetatable({})');
  expect(stats.fallbacks).toBe(10);
});

it("a run with many calls of Lua's own functions is left to WebAssembly, where they are faster", () => {
  const { stats, evaluate } = compilingMachine(0);
  for (const calls of [5, 30]) evaluate(`for i = 1, ${calls} do string.byte('a') end`);
  expect(stats).toMatchObject({ runs: 1, fallbacks: 1 });
});

it.each([
  ['an error', "error('no')", /^-ERR user_script:1: no/],
  ['an endless loop', 'while true do end', /takes too long/],
  ['endless recursion', 'local function f() return 1 + f() end f()', /stack overflow/],
  [
    'too much memory',
    "local s = ('x'):rep(1e3) s = s .. s .. s .. s while true do s = s .. s .. s .. s end",
    /not enough memory/,
  ],
  ['a large value', "redis.call('set', 'k', ('x'):rep(1e6)) return #redis.call('get', 'k')", /^:1000000/],
  ['a reply that is nested too deeply', 'local t = {1} t[2] = t return t', /reached lua stack limit/],
])('the commands before %s run once', (_, code, reply) => {
  const tiers = new BothTiers();
  const request = { ...requestOf(['eval', `${INCREMENT} ${code}`, '0']), scriptSteps: 10_000_000 };
  expect(tiers.apply([request]).replies[0]).toMatch(reply);
  expect(tiers.compiler.stats.fallbacks).toBe(1);
  expect(tiers.run('get', 'n')).toBe('$1\r\n1\r\n');
});

describe('Short runs', () => {
  const countRun = (replies: readonly string[]): number => replies.filter(reply => reply !== '').length;

  it('end an entry at the same request in both tiers', () => {
    const tiers = new BothTiers();
    const { replies } = tiers.apply(Array(2_000).fill(requestOf(['eval', INCREMENT, '0'])));
    expect([countRun(replies), tiers.compiler.stats.runs]).toEqual([1_248, 1_248]);
  });

  it('do not include a script that does much with little input', () => {
    const request = requestOf(['eval', "return #('x'):rep(500000)", '0']);
    expect(countRun(applyOn(testMachine(), Array(100).fill(request)))).toBeLessThan(40);
  });

  it('do not count towards the step limit of their transaction', () => {
    const request = { ...transactionOf(...Array(200).fill(['eval', 'for i = 1, 1e4 do end', '0'])), scriptSteps: 2e6 };
    expect(applyOn(testMachine(), [request])[0]).not.toContain('too long');
    expect(applyOn(testMachine(), [request], { version: 4 })[0]).toContain('too long');
  });
});
