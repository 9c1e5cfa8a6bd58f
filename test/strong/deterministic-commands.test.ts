// @module-tag slow
import { describe, expect, it } from 'vitest';
import { createCommandTable } from '../../src/commands/all-commands.ts';
import { NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { SharedState } from '../../src/types/dataset/shared-state.ts';
import { RandomCommands } from '../compatibility/random-commands.ts';
import { plant } from '../support/plant.ts';
import { testMachine } from './test-machine.ts';

const TABLE = createCommandTable();
const OUTLETS = {
  // Only the replica that replies collects events to publish.
  keyspaceEvents: { hasCommandEvents: true, has: () => true, publish: () => {} },
};
const SEEDS = Array.from({ length: 60 }, (_, i) => i + 1);

/** The random commands that replicas run, each as a request. */
function requestsOf(seed: number) {
  return new RandomCommands(seed, 3, true).sequence().flatMap(words => {
    const args = words.map(word => Buffer.from(word, 'latin1'));
    const command = TABLE.lookupCall(args);
    if (!command?.isReplicable || !command.acceptsArgumentCount(args.length)) return [];
    return [{ protocol: 2, isRead: !command.isWrite, commands: [args], watched: undefined } as const];
  });
}

/** Runs the same entries on a replica that replies and on one that does not. @returns the state of each. */
function statesAfter(seed: number): readonly string[] {
  return [true, false].map(isReplying => {
    const machine = testMachine(OUTLETS);
    const time = { ms: 1_000_000, offsetMs: 5 };
    for (const request of [...requestsOf(seed), ...requestsOf(seed + 1_000)]) {
      const terms = { version: NEWEST_VERSION, time: { ...time }, limitBytes: 0 };
      let replies = machine.apply({ ...terms, requests: [request] }, isReplying);
      while (replies === undefined) replies = machine.resume();
      time.ms += 7;
    }
    const { header, databases, scripts } = machine.replica;
    return JSON.stringify([
      header.version,
      header.digest,
      databases.at(0).bytes,
      machine.databases.keyCount,
      [...scripts.all()].map(([sha]) => sha),
    ]);
  });
}

describe('Random commands', () => {
  it('lead to the same keys and scripts on a replica that replies and on one that does not', () => {
    for (const seed of SEEDS) {
      const [answering, silent] = statesAfter(seed);
      expect({ seed, state: silent }).toEqual({ seed, state: answering });
    }
  });

  it('expose a replica that depends on local state, such as free memory', () => {
    let calls = 0;
    plant(SharedState.prototype, 'hasMemoryFor', { value: () => ++calls % 3 !== 0 });
    const different = SEEDS.filter(seed => new Set(statesAfter(seed)).size > 1);
    expect(different.length).toBeGreaterThan(0);
  });
});
