// @module-tag slow
import { expect, it } from 'vitest';
import { CommandCalls } from '../../src/scripting/scripts/command-calls.ts';
import { DEFAULT_STRONG_FAULTS, DURABLE_STRONG_FAULTS, NO_FAULTS, simulateKills } from '../../src/sim/index.ts';
import { GrantReader } from '../../src/strong/machine/requests/grants.ts';
import { expectSomeSeed } from '../support/catching.ts';
import { plant } from '../support/plant.ts';
import { seedRange } from './seed-range.ts';

const CALM = { faults: NO_FAULTS, durationMs: 15_000 };

it.each(seedRange(40, 2))('Replicas agree on killed scripts under all faults: seed %i', seed => {
  const keyspace = seed % 4 < 2 ? { faults: DEFAULT_STRONG_FAULTS } : { db: 9 as const, faults: DURABLE_STRONG_FAULTS };
  const { violation, counts } = simulateKills({ seed, durationMs: 40_000, ...keyspace });
  expect(violation).toBeUndefined();
  expect(counts.killed + counts.finished).toBeGreaterThan(0);
});

it('The simulator catches a SCRIPT KILL that stops a script after its first write', () => {
  plant(CommandCalls.prototype, 'hasWritten', { get: () => false });
  expectSomeSeed(1, seed => simulateKills({ ...CALM, seed }).violation?.kind === 'partial-write');
});

it('The simulator catches a replica that misses a kill', () => {
  const { take } = GrantReader.prototype;
  let kills = 0;
  function missesSome(this: GrantReader): number | undefined {
    const steps = take.call(this);
    return steps === 0 && ++kills % 3 === 0 ? Number.POSITIVE_INFINITY : steps;
  }
  plant(GrantReader.prototype, 'take', { value: missesSome });
  expectSomeSeed(2, seed => simulateKills({ ...CALM, seed }).violation?.kind === 'divergence');
});
