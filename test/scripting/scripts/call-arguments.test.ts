import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { LUA_MODULE } from '../../../src/io/package/lua-module.ts';
import { type ByteRange, rangeOf } from '../../../src/lib/byte-range.ts';
import { LOG_VERSIONS } from '../../../src/protocol/redis/log-version.ts';
import { ReplyWriter } from '../../../src/protocol/resp/reply-writer.ts';
import { Lua } from '../../../src/scripting/lua/lua.ts';
import { ScriptRunner } from '../../../src/scripting/scripts/script-runner.ts';

const ARGUMENT = fc.oneof(
  fc.double().map(value => (Number.isFinite(value) ? String(value) : '0/0')),
  fc.integer().map(String),
  fc.integer({ min: 0, max: 2_100 }).map(length => `('\\0\\255'):rep(${length})`),
  fc.constantFrom("''", "'set'", '-0', '1/0', '2^53', "('x'):rep(48)", "('x'):rep(49)"),
  { arbitrary: fc.constantFrom('nil', 'true', '{}'), weight: 1 },
);

function outcomeOf(runner: ScriptRunner, source: string, limit: number): object {
  const calls: string[][] = [];
  const call = (args: readonly Buffer[]): ByteRange => {
    calls.push(args.map(argument => argument.toString('hex')));
    return rangeOf(Buffer.from(':1\r\n'));
  };
  const reply = new ReplyWriter();
  const script = { sha: 'sha', source: Buffer.from(source), keys: [], args: [] };
  const steps = runner.run(
    script,
    limit,
    {
      call,
      commandSlices: 0,
      charge: 0,
      callResolved: () => undefined,
      proceed: () => undefined,
      randomSeed: () => undefined,
      allows: () => true,
      log: () => {},
    },
    reply,
  );
  return { calls, steps, reply: Buffer.concat(reply.takeSegments()).toString('latin1') };
}

it.each(LOG_VERSIONS)(
  "In log version %i, redis.call gets the same arguments and takes the same steps from Lua's memory as through its C API",
  async version => {
    const runner = new ScriptRunner(version, LUA_MODULE);
    const direct = vi.spyOn(Lua.prototype, 'shortArguments');
    const limits = fc.oneof(fc.constant(400_000), fc.integer({ min: 500, max: 6_000 }));
    await fc.assert(
      fc.property(fc.array(ARGUMENT, { maxLength: 5 }), limits, (args, limit) => {
        const source = `return redis.pcall(${args.join(', ')})`;
        direct.mockReturnValueOnce(undefined);
        const expected = outcomeOf(runner, source, limit);
        direct.mockReset();
        expect(outcomeOf(runner, source, limit)).toEqual(expected);
      }),
      { numRuns: 130 },
    );
  },
);
