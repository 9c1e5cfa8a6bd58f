import { describe, expect, inject, it } from 'vitest';
import { hasRedis72 } from '../commands/redis-process.ts';
import { HEAVY, SLOW } from '../support/long.ts';
import { type FaultName, faultsFor } from './faults.ts';
import { CLOCK_STEPPED, describeLayout, layoutOf, runRound } from './round.ts';

/** One round for each layout, each with different faults. Steps on one node are cheaper. */
const ROUNDS: readonly { readonly seed: number; readonly steps: number; readonly faults: readonly FaultName[] }[] = [
  { seed: 4, steps: 8, faults: ['freeze'] },
  { seed: 5, steps: 1, faults: ['maxmemory', 'wipe', 'idle-failover'] },
  { seed: 6, steps: 2, faults: ['crash'] },
  { seed: 11, steps: 1, faults: ['full-disk', 'partition'] },
];

/** A round has its own deadlines, which report what hangs. */
const TIMEOUT_MS = 1_800_000;
const OPTIONS = { timeout: TIMEOUT_MS, retry: { count: 1, condition: new RegExp(CLOCK_STEPPED) }, ...SLOW };

describe.skipIf(!hasRedis72())('Real nodes under random clients and faults behave as Redis does', () => {
  for (const { seed, steps, faults } of ROUNDS) {
    const layout = layoutOf(seed);
    it(`${describeLayout(layout)}, seed ${seed}: ${faults.join(', ')}`, { ...OPTIONS, ...HEAVY }, async () => {
      const possible = faults.filter(name => faultsFor(layout).includes(name));
      const tally = await runRound({ program: inject('program'), seed, faults: possible, steps });
      for (const name of [
        'compared',
        'jobs',
        'increments',
        'document updates',
        'departures',
        'stopped scripts',
        'server commands',
        'final keys',
      ])
        expect(tally.get(name), name).toBeGreaterThan(0);
    });
  }

  it(
    'three nodes on disk, with the same keys through all of them in the default databases 0 and 1',
    OPTIONS,
    async () => {
      const tally = await runRound({ program: inject('program'), seed: 1, sameKeys: true, steps: 12 });
      for (const name of ['compared', 'races', 'command append', 'command setbit', 'command pfadd', 'final keys'])
        expect(tally.get(name), name).toBeGreaterThan(0);
    },
  );
});
