import { describe, expect, it } from 'vitest';
import { LUA_MODULE } from '../../../src/io/package/lua-module.ts';
import { rangeOf } from '../../../src/lib/byte-range.ts';
import type { LogVersion } from '../../../src/protocol/redis/log-version.ts';
import { BlockPool } from '../../../src/protocol/resp/block-pool.ts';
import { ReplyWriter } from '../../../src/protocol/resp/reply-writer.ts';
import { acquireRunner } from '../../../src/scripting/scripts/script-runner.ts';
import { SLOW } from '../../support/long.ts';

const HOST = {
  call: () => rangeOf(Buffer.from('+OK\r\n')),
  commandSlices: 0,
  charge: 0,
  callResolved: () => undefined,
  proceed: () => undefined,
  randomSeed: () => undefined,
  allows: () => true,
  log: () => {},
};

function run(version: LogVersion, source: string): { reply: string; steps: number; turns: number } {
  const runner = acquireRunner(version, LUA_MODULE);
  const writer = new ReplyWriter(new BlockPool());
  let steps = runner.run({ sha: 'sha', source: Buffer.from(source), keys: [], args: [] }, 100_000_000, HOST, writer);
  let turns = 1;
  for (; steps === undefined; turns++) steps = runner.resume();
  return { reply: Buffer.concat(writer.takeSegments()).toString('latin1'), steps, turns };
}

/** Makes the table `t`, by an assignment for each `i`. */
const table = (size: number, assignment: string): string => `local t = {} for i = 1, ${size} do ${assignment} end `;
const NUMBERS = table(100_000, 't[i] = i');
const NESTED = table(4_000, "t[i] = {i, {name = 'n' .. i, list = {true, 0.5}}}");

describe('A script with much work in libraries', () => {
  it.each([
    ['cjson.encode', `${NUMBERS} return #cjson.encode(t)`, 588_896],
    ['cjson.decode', "return #cjson.decode('[1' .. (',1'):rep(3e5) .. ']')", 300_001],
    ['cmsgpack.pack', `${NUMBERS} return #cmsgpack.pack(t, t, t, t, t)`, 5 * 368_553],
    ['cmsgpack.unpack', "return #cmsgpack.unpack('\\221\\0\\8\\0\\0' .. ('\\1'):rep(2^19))", 2 ** 19],
    ['many short calls', `${table(2_000, 't[i] = i')} for i = 1, 200 do table.concat(t) end return 1`, 1],
  ])('yields in %s from log version 3 on, and is stopped in version 2', SLOW, (_, source, result) => {
    const { reply, steps, turns } = run(3, source);
    expect(reply).toBe(`:${result}\r\n`);
    expect(steps / turns).toBeLessThan(1_000_000);
    expect(run(2, source).reply).toMatch(/^-ERR the script takes too long/);
  });

  it.each([
    [`${NESTED} return cjson.encode(t)`, 5_610_470],
    [`${NESTED} return cjson.encode(cjson.decode(cjson.encode(t)))`, 12_709_355],
    [`${NESTED} return cmsgpack.pack(1, t, nil, t)`, 3_723_977],
    [`${NESTED} return cmsgpack.pack(cmsgpack.unpack(cmsgpack.pack(t, nil, t, 2)))`, 10_684_798],
    [`${NESTED} return cmsgpack.pack(cmsgpack.unpack_limit(cmsgpack.pack(t, t, 2), 2))`, 10_636_361],
    [`${NESTED} return {pcall(cjson.encode, t)}`, 5_612_738],
    ["return select('#', cmsgpack.unpack(('\\147\\1\\2\\3'):rep(7900)))", 1_875_889],
    [`${NESTED} for i = 1, 996 do t = {t} end return cjson.encode(cjson.decode(cjson.encode(t)))`, 13_154_245],
  ])('gets the same result when it yields, and in version 2 the steps of 0.3.0: %#', SLOW, (source, stepsIn2) => {
    const [before, after] = [run(2, source), run(3, source)];
    expect(before.reply).not.toMatch(/^-/);
    expect(before.steps).toBe(stepsIn2);
    expect(after.reply).toBe(before.reply);
  });

  it('ends with an error that comes after a yield', () => {
    const source = `${NUMBERS} t[#t] = type return cjson.encode(t)`;
    expect(run(3, source).reply).toBe('-ERR Cannot serialise function: type not supported script: sha\r\n');
  });

  it.each([2, 3] as const)('encodes the deepest table inside nested calls in version %i', version => {
    const source = `${table(998, 't = {t}')}
      local function nest(n)
        if n == 0 then return #cjson.encode(cjson.decode(cjson.encode(t))) end
        return select(2, pcall(nest, n - 1))
      end
      return nest(195)`;
    expect(run(version, source).reply).toBe(':1998\r\n');
  });

  it('is still stopped at the limit of a script', SLOW, () => {
    const source = `${table(1_000, 't[i] = true')} local u = {} for i = 1, 1000 do u[i] = t end return cjson.encode(u)`;
    expect(run(3, source).reply).toMatch(/^-ERR the script takes too long/);
  });
});
