/**
 * Records what 0.5.0 makes of the recorded commands of 0.4.0, in log versions 4 and 1: `node
 * test/upgrade/record-logs-0.5.0.ts`. Version 1 is not recorded by 0.2.0, which has no digests.
 */
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { applyAndObserve, RECORDINGS, type RecordedEntry, readRecording } from './log-recording.ts';
import { extractRelease } from './old-program.ts';

const source = dirname(extractRelease('0.5.0'));
const old = (path: string) => import(join(source, path));
const { Actors } = await old('clock/actors.ts');
const { RETHROW } = await old('commands/core/command-failures.ts');
const { fitsVersion } = await old('keyspaces/strong/group/version-negotiation.ts');
const { decodeBatch, encodeBatch } = await old('keyspaces/strong/requests/batch.ts');
const { StateMachine } = await old('keyspaces/strong/state-machine.ts');
const { runAllSteps } = await old('lib/steps.ts');
const { LUA_MODULE } = await old('package/lua-module.ts');
const { ScriptRunner } = await old('scripting/scripts/script-runner.ts');

for (const version of [1, 4] as const)
  writeFileSync(RECORDINGS[version], gzipSync(JSON.stringify(readRecording(3).map(log => record(log, version)))));

function record(entries: readonly RecordedEntry[], version: number): readonly RecordedEntry[] {
  const log = { info: () => {}, warn: () => {}, error: () => {} };
  const ports = { firstDb: 0, log, lua: LUA_MODULE, publish: () => {}, commandFailed: RETHROW };
  const machine = new StateMachine(new Actors(), [1, 2], ports);
  return entries.flatMap(({ entry }) => {
    const batch = runAllSteps(decodeBatch(Buffer.from(entry, 'base64')));
    if (!batch.requests.every((request: unknown) => fitsVersion(version, request))) return [];
    const bytes = encodeBatch({ ...batch, version });
    const observed = applyAndObserve(machine, runAllSteps(decodeBatch(bytes)), ScriptRunner.prototype);
    return [{ entry: bytes.toString('base64'), outcome: { ...observed, digest: machine.replica.header.digest } }];
  });
}
