import { describe, expect, it } from 'vitest';
import { runAllSteps } from '../../src/lib/steps.ts';
import { Lua } from '../../src/scripting/lua/lua.ts';
import { ScriptRunner } from '../../src/scripting/scripts/script-runner.ts';
import { decodeBatch } from '../../src/strong/machine/requests/batch.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { applyAndObserve, type RecordedEntry, readRecording } from '../upgrade/log-recording.ts';
import { testMachine } from './test-machine.ts';

/** The first entry of a log that has another outcome than when it was recorded. */
function differenceIn(log: readonly RecordedEntry[]): object[] {
  const machine = testMachine();
  for (const { entry, outcome: expected } of log) {
    const batch = runAllSteps(decodeBatch(Buffer.from(entry, 'base64')));
    const { replies, steps } = applyAndObserve(machine, batch, ScriptRunner.prototype);
    const { digest } = machine.replica.header;
    if (replies !== expected.replies || steps !== expected.steps || digest !== expected.digest)
      return [
        {
          command: batch.requests[0]!.commands[0]!.join(' ').slice(0, 200),
          expected,
          actual: { replies, steps, digest },
        },
      ];
  }
  return [];
}

describe.each([1, 2, 3, 4, 5, 7] as const)('Logs of version %d that a release has recorded', version => {
  const LOGS = readRecording(version);

  it('replay with the same replies, digests and script steps', version === 4 ? {} : SLOW, () => {
    expect(LOGS.flat().length).toBeGreaterThan(1_000);
    expect(LOGS.flatMap(differenceIn)).toEqual([]);
  });

  // Version 1 lacks the collections that the next test needs.
  if (version === 1) return;

  it('expose a change in what a script is charged', () => {
    const { chargeSteps } = Lua.prototype;
    plant(Lua.prototype, 'chargeSteps', {
      value(this: Lua, steps: number, since?: 1 | 2) {
        chargeSteps.call(this, steps > 500 ? steps - 1 : steps, since);
      },
    });
    expect(differenceIn(LOGS[0]!)).toHaveLength(1);
  });
});
