import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { decodeBatch } from '../../../src/keyspaces/strong/requests/batch.ts';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { Lua } from '../../../src/lua/lua.ts';
import { ScriptRunner } from '../../../src/scripting/scripts/script-runner.ts';
import { plant } from '../../support/plant.ts';
import { applyAndObserve, RECORDING, type RecordedEntry } from '../../upgrade/log-recording.ts';
import { testMachine } from './test-machine.ts';

/** The first entry of a log that has another outcome than when it was recorded. */
function differenceIn(log: readonly RecordedEntry[]): object[] {
  const machine = testMachine();
  for (const { entry, outcome: expected } of log) {
    const batch = runAllSteps(decodeBatch(Buffer.from(entry, 'base64')));
    const { replies, steps } = applyAndObserve(machine, batch, ScriptRunner.prototype);
    const { digest } = machine.replica.header;
    if (replies !== expected.replies || steps !== expected.steps || digest !== expected.digest)
      return [{ command: batch.requests[0]!.commands[0]!.join(' '), expected, actual: { replies, steps, digest } }];
  }
  return [];
}

describe.each([
  ['0.3.0', RECORDING],
  // The same commands in log version 3, and a log at the limits of memory, scripts and replies.
  ['0.4.0', new URL('logs-0.4.0.json.gz', import.meta.url)],
])('Logs that %s has written', (_, file) => {
  const LOGS: readonly (readonly RecordedEntry[])[] = JSON.parse(gunzipSync(readFileSync(file)).toString());

  it('replay with the same replies, digests and script steps', () => {
    expect(LOGS.flat().length).toBeGreaterThan(1_000);
    expect(LOGS.flatMap(differenceIn)).toEqual([]);
  });

  it('expose a change in what a script is charged', () => {
    const { burn } = Lua.prototype;
    plant(Lua.prototype, 'burn', {
      value(this: Lua, steps: number, since?: 1 | 2) {
        burn.call(this, steps > 500 ? steps - 1 : steps, since);
      },
    });
    expect(differenceIn(LOGS[0]!)).toHaveLength(1);
  });
});
