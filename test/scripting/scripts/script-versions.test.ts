import { expect, it } from 'vitest';
import { LUA_MODULE } from '../../../src/io/package/lua-module.ts';
import { rangeOf } from '../../../src/lib/byte-range.ts';
import type { LogVersion } from '../../../src/protocol/redis/log-version.ts';
import { BlockPool } from '../../../src/protocol/resp/block-pool.ts';
import { ReplyWriter } from '../../../src/protocol/resp/reply-writer.ts';
import { acquireRunner } from '../../../src/scripting/scripts/script-runner.ts';
import { runOn, testMachine } from '../../strong/test-machine.ts';
import { SLOW } from '../../support/long.ts';

/** Expressions with the steps that version 1 takes, and with what they are in version 1 and in version 2, as latin1. */
const EXPRESSIONS = [
  ["string.format('%d %x', 2^31, 2^32)", 1231, '-2147483648 0', '2147483648 100000000'],
  ["tostring(tonumber('ffffffffff', 16))", 1136, '4294967295', '1099511627775'],
  ["('abc'):sub(1, 2^31)", 946, '', 'abc'],
  ["(('aaa'):gsub('a', 'b', 1e10))", 1001, 'aaa', 'bbb'],
  ["cjson.encode('\\195\\159')", 978, '"\xc3\\u009f"', '"\xc3\x9f"'],
  ['cjson.encode({1 + 2^-14, {a = 1.5}})', 1979, '[1.0000610351563,{"a":1.5}]', '[1.0000610351562,{"a":1.5}]'],
  ["tostring((pcall(cjson.decode, '.5')))", 1117, 'true', 'false'],
  ['tostring((pcall(cjson.encode_max_depth, 5000)))', 1357, 'false', 'true'],
  ["select('#', pcall(function() end)) .. ''", 1290, '2', '1'],
  ["tostring(select(2, pcall(error, 'x', 3)))", 3377, 'user_script:1: x', 'x'],
  ['tostring(cjson.null)', 1003, 'userdata: 0', 'userdata: (nil)'],
  ["bit.band(2^53 - 1, 255, 15) .. ' ' .. bit.tohex(1e21)", 1763, '15 dea00000', '0 d6e2ef50'],
  ["struct.pack('>l', -2^64)", 967, '\0\0\0\0\0\0\0\0', '\x80\0\0\0\0\0\0\0'],
  ["struct.unpack('B', 'abc', '2') .. ''", 1134, '97', '98'],
  ["math.randomseed(7) or math.random(-2^31, 1) .. ''", 1450, '-1575299093', '-2719668203'],
  ["tostring(select(2, pcall(cmsgpack.unpack_one, 'x', 2^53))):sub(1, 15)", 3662, 'Start offset 90', 'Start offset 0 '],
  ["{big_number = '1\\0'}", 836, '1', '1\0'],
  ['{double = 0/0}', 852, 'nan', '-nan'],
] as const;

it('a script does what the version of its log entry says, whatever came before', () => {
  const replica = testMachine();
  const run = (version: LogVersion, script: string): string => {
    const commands = [['EVAL', script, '0'].map(argument => Buffer.from(argument))];
    const requests = [{ protocol: 2, isRead: false, commands, watched: undefined } as const];
    const replies = replica.apply({ version, time: { ms: 1_000, offsetMs: 0 }, limitBytes: 0, requests }, true);
    return Buffer.concat(replies!).toString('latin1');
  };
  for (const [expression, , first, second] of EXPRESSIONS) {
    for (const version of [1, 2, 1] as const) {
      const text = version === 1 ? first : second;
      expect(run(version, `return ${expression}`), expression).toBe(`$${text.length}\r\n${text}\r\n`);
    }
  }
});

function stepsOf(version: LogVersion, expression: string): number {
  const host = {
    call: () => rangeOf(Buffer.from('+OK\r\n')),
    commandSlices: 0,
    charge: 0,
    callResolved: () => undefined,
    proceed: () => undefined,
    randomSeed: () => undefined,
    allows: () => true,
    log: () => {},
  };
  const call = { sha: expression, source: Buffer.from(`return ${expression}`), keys: [], args: [] };
  const runner = acquireRunner(version, LUA_MODULE);
  let steps = runner.run(call, 15_000_000, host, new ReplyWriter(new BlockPool()));
  while (steps === undefined) steps = runner.resume();
  return steps;
}

it('a script of version 1 takes the steps that it took in Coterie 0.2.0', () => {
  const taken = EXPRESSIONS.map(([expression]) => [expression, stepsOf(1, expression)]);
  expect(taken).toEqual(EXPRESSIONS.map(([expression, steps]) => [expression, steps]));
});

it.each([
  `cjson.encode(('"'):rep(1e5))`,
  `cjson.decode('"' .. ('\\\\n'):rep(1e5) .. '"')`,
  `cjson.decode('[1' .. (',1'):rep(2e4) .. ']')`,
  `cmsgpack.unpack('\\220\\78\\32' .. ('\\1'):rep(2e4))`,
  `struct.size(('b'):rep(1e4))`,
  `tonumber(('f'):rep(1e5), 16)`,
])('from version 2 on the work of %s counts as steps', expression => {
  expect(stepsOf(2, expression)).toBeGreaterThan(500_000);
});

it('HSCAN rejects a simple pattern on long fields only before log version 3', SLOW, () => {
  const replyIn = (version: LogVersion): string => {
    const machine = testMachine();
    runOn(machine, ['HSET', 'h', `${'x'.repeat(500_000)}5`, '1'], version);
    return runOn(machine, ['HSCAN', 'h', '0', 'MATCH', '*[0-4]'], version);
  };
  expect(replyIn(2)).toMatch(/^-ERR the pattern takes too long/);
  expect(replyIn(3)).toBe('*2\r\n$1\r\n0\r\n*0\r\n');
});

it('SSCAN with MATCH bounds the bytes of a page, and still returns every member', () => {
  const machine = testMachine();
  runOn(machine, ['SADD', 's', ...Array.from({ length: 100 }, (_, i) => String(i).padEnd(30_000, '.'))]);
  const pages: number[] = [];
  for (let cursor = '0'; pages.length === 0 || cursor !== '0';) {
    const lines = runOn(machine, ['SSCAN', 's', cursor, 'MATCH', '*.', 'COUNT', '1000']).split('\r\n');
    cursor = lines[2]!;
    pages.push(Number(lines[3]!.slice(1)));
  }
  expect([Math.max(...pages), pages.reduce((sum, count) => sum + count)]).toEqual([9, 100]);
});

it('from version 3 on a script pays for a list search only up to its match', SLOW, () => {
  const script = `
    for i = 1, 12000 do redis.call('rpush', 'jobs', i) end
    for i = 1, 11000 do redis.call('lrem', 'jobs', 1, i) end
    return redis.call('llen', 'jobs')`;
  expect(runOn(testMachine(), ['EVAL', script, '0'], 3)).toBe(':1000\r\n');
});
