import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { TABLE } from '../../src/commands/execution/command-lookup.ts';
import { runAllSteps } from '../../src/lib/steps.ts';
import { ScriptRunner } from '../../src/scripting/scripts/script-runner.ts';
import { decodeBatch, encodeBatch } from '../../src/strong/machine/requests/batch.ts';
import { redis88Commands } from '../compatibility/redis-8.8-commands.ts';
import { requestOf, testMachine } from '../strong/test-machine.ts';
import { applyAndObserve } from './log-recording.ts';
import { extractRelease } from './old-program.ts';

const CALL = 'return {redis.REDIS_VERSION, redis.pcall(unpack(ARGV))}';

const old = (path: string) => import(join(dirname(extractRelease('0.5.0')), path));

it('log version 4 has exactly the commands of 0.5.0, because scripts and ACL rules can name any of them', async () => {
  const namesIn = ({ all }: typeof TABLE): readonly string[] =>
    all
      .flatMap(command => [command, ...(command.subcommands?.all ?? [])])
      .filter(command => command.existsIn(4))
      .map(({ fullName }) => fullName)
      .sort();
  expect(namesIn(TABLE)).toEqual(namesIn((await old('data/command-lookup.ts')).TABLE));
});

it('in log version 4, the commands of Redis 8.8 have the replies, effects and script steps of 0.5.0', async () => {
  const { Actors } = await old('clock/actors.ts');
  const { StateMachine } = await old('keyspaces/strong/state-machine.ts');
  const { LUA_MODULE } = await old('package/lua-module.ts');
  const { RETHROW } = await old('commands/core/command-failures.ts');
  const oldBatch = await old('keyspaces/strong/requests/batch.ts');
  const oldRunner = (await old('scripting/scripts/script-runner.ts')).ScriptRunner.prototype;
  const ports = { firstDb: 0, log: console, lua: LUA_MODULE, publish: () => {}, commandFailed: RETHROW };
  const [former, current] = [new StateMachine(new Actors(), [1, 2], ports), testMachine()];
  const commands = [1, 2, 3, 4].flatMap(seed => [
    ...redis88Commands('strings', seed, 100),
    ...redis88Commands('streams', seed, 200),
    ...['DUMP s', 'XGROUP DESTROY s g', 'INFO', 'FLUSHDB'].map(line => line.split(' ')),
  ]);
  for (const args of commands) {
    const requests = [requestOf(['EVAL', CALL, '0', ...args])];
    const entry = encodeBatch({ version: 4, time: { ms: 1_000, offsetMs: 0 }, limitBytes: 0, requests });
    const expected = applyAndObserve(former, runAllSteps(oldBatch.decodeBatch(entry)), oldRunner);
    expect(applyAndObserve(current, runAllSteps(decodeBatch(entry)), ScriptRunner.prototype), args.join(' ')).toEqual(
      expected,
    );
    expect(current.replica.header.digest).toBe(former.replica.header.digest);
  }
});
