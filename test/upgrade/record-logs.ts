/**
 * Records a log that `test/keyspaces/strong/log-replay.test.ts` replays: `node test/upgrade/record-logs.ts`.
 *
 * The release applies the entries of the previous recording in its own log version, and then the commands that it has
 * added. Earlier recordings never change.
 */
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Batch } from '../../src/keyspaces/strong/requests/batch.ts';
import { ADDED_LOGS, type Commands } from './added-commands.ts';
import { applyAndObserve, RECORDINGS, type RecordedEntry, readRecording } from './log-recording.ts';
import { extractRelease } from './old-program.ts';

const [RELEASE, VERSION, PREVIOUS_VERSION] = ['0.6.0', 5, 4] as const;

const source = dirname(extractRelease(RELEASE));
const old = (path: string) => import(join(source, path));
const { Actors } = await old('clock/actors.ts');
const { RETHROW } = await old('commands/core/command-failures.ts');
const { knownCommand } = await old('data/command-lookup.ts');
const { decodeBatch, encodeBatch } = await old('keyspaces/strong/requests/batch.ts');
const { StateMachine } = await old('keyspaces/strong/state-machine.ts');
const { runAllSteps } = await old('lib/steps.ts');
const { LUA_MODULE } = await old('package/lua-module.ts');
const { snowballStem } = await old('package/stemmer.ts');
const { ScriptRunner } = await old('scripting/scripts/script-runner.ts');

const logs: readonly (readonly Batch[])[] = [
  ...readRecording(PREVIOUS_VERSION).map(log => log.map(({ entry }) => decode(Buffer.from(entry, 'base64')))),
  ...ADDED_LOGS.map(log => log.flatMap(batchesOf)),
];
writeFileSync(RECORDINGS[VERSION], gzipSync(JSON.stringify(logs.map(record))));

function decode(entry: Buffer): Batch {
  return runAllSteps(decodeBatch(entry));
}

/** One batch, or none if a session would reject all of the commands. */
function batchesOf(lines: Commands, index: number): readonly Batch[] {
  const commands = lines
    .map(words => words.map(word => Buffer.from(word)))
    .filter(args => knownCommand(args)?.acceptsArgumentCount(args.length) !== false);
  if (commands.length === 0) return [];
  const isRead = commands.every(args => knownCommand(args)?.isPureRead);
  const request = { protocol: index % 2 === 0 ? 2 : 3, isRead, commands, watched: undefined } as const;
  return [{ version: VERSION, time: { ms: 1_000_000 + 7 * index, offsetMs: 5 }, limitBytes: 0, requests: [request] }];
}

function record(batches: readonly Batch[]): readonly RecordedEntry[] {
  const machine = new StateMachine(new Actors(), [1, 2], {
    firstDb: 0,
    log: { info: () => {}, warn: () => {}, error: () => {} },
    lua: LUA_MODULE,
    stemmer: snowballStem,
    monotonicMs: () => 0,
    mayBuildIndex: () => true,
    canEvict: () => false,
    publish: () => {},
    commandFailed: RETHROW,
  });
  return batches.map(batch => {
    const entry: Buffer = encodeBatch({ ...batch, version: VERSION });
    const observed = applyAndObserve(machine, decode(entry), ScriptRunner.prototype);
    return { entry: entry.toString('base64'), outcome: { ...observed, digest: machine.replica.header.digest } };
  });
}
