/**
 * Records a log that `test/strong/log-replay.test.ts` replays: `node test/upgrade/record-logs.ts`.
 *
 * The release applies the entries of the previous recording in its own log version, and then the commands that it has
 * added. Earlier recordings never change.
 */
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Batch } from '../../src/strong/machine/requests/batch.ts';
import { ADDED_LOGS, type Commands } from './added-commands.ts';
import { applyAndObserve, RECORDINGS, type RecordedEntry, readRecording } from './log-recording.ts';
import { extractRelease } from './old-program.ts';

const [RELEASE, VERSION, PREVIOUS_VERSION] = ['0.8.0', 7, 5] as const;

const source = dirname(extractRelease(RELEASE));
const old = (path: string) => import(join(source, path));
const { Actors } = await old('cluster/clocks/actors.ts');
const { RETHROW } = await old('commands/core/command-failures.ts');
const { knownCommand } = await old('commands/execution/command-lookup.ts');
const { decodeBatch, encodeBatch } = await old('keyspaces/strong/requests/batch.ts');
const { StateMachine } = await old('keyspaces/strong/state-machine/state-machine.ts');
const { runAllSteps } = await old('lib/steps.ts');
const { WorkingMemory } = await old('lib/working-memory.ts');
const { LUA_MODULE } = await old('io/package/lua-module.ts');
const { snowballStem } = await old('io/package/stemmer.ts');
const { ScriptRunner } = await old('scripting/scripts/script-runner.ts');

const logs: readonly (readonly Batch[])[] = [
  ...readRecording(PREVIOUS_VERSION).map(log => log.map(({ entry }) => decode(Buffer.from(entry, 'base64')))),
  ...ADDED_LOGS.map(({ requests, workingLimits }) =>
    requests.map((lines, i) => ({ ...batchOf(lines, i), workingLimits })),
  ),
];
writeFileSync(RECORDINGS[VERSION], gzipSync(JSON.stringify(logs.map(record))));

function decode(entry: Buffer): Batch {
  return runAllSteps(decodeBatch(entry));
}

function batchOf(lines: Commands, index: number): Batch {
  const watched = lines[0]![0] === 'MULTI' ? [] : undefined;
  const commands = lines.slice(watched ? 1 : 0).map(words => words.map(word => Buffer.from(word)));
  const isRead = commands.every(args => knownCommand(args)?.isPureRead);
  const request = { protocol: index % 2 === 0 ? 2 : 3, isRead, commands, watched } as const;
  return { version: VERSION, time: { ms: 1_000_000 + 7 * index, offsetMs: 5 }, limitBytes: 0, requests: [request] };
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
    workingMemory: new WorkingMemory(),
    commandFailed: RETHROW,
  });
  return batches.map(batch => {
    const entry: Buffer = encodeBatch({ ...batch, version: VERSION });
    const observed = applyAndObserve(machine, decode(entry), ScriptRunner.prototype);
    return { entry: entry.toString('base64'), outcome: { ...observed, digest: machine.replica.header.digest } };
  });
}
