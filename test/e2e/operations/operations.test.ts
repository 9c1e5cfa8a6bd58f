// @module-tag slow
// @module-tag heavy
// A model test of operations on real processes: everything that the documentation tells an operator to do, in a seeded
// order and under writes. After each step, the acknowledged data, the password and the settings must be as promised.
//
// OPERATIONS_RELEASE=0.5.0 runs it against that release, and SEEDS_FROM chooses another order.
import { describe, inject, it, onTestFinished } from 'vitest';
import { shuffled } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { seedRange } from '../../sim/seed-range.ts';
import { extractRelease } from '../../upgrade/old-program.ts';
import { Site } from './site.ts';
import { CLUSTER_STEPS, SERVER_STEPS } from './steps.ts';

const program = (): string =>
  process.env['OPERATIONS_RELEASE'] === '0.5.0' ? extractRelease('0.5.0') : inject('program');

describe.for([
  { name: 'a single server', size: 1, steps: SERVER_STEPS },
  { name: 'a cluster', size: 3, steps: CLUSTER_STEPS },
])('No step of an operator loses data or the password of $name', ({ size, steps }) => {
  it.for(seedRange(10, 1))('seed %i', { timeout: 1_800_000 }, async seed => {
    const site = new Site(program(), new SeededRandom(seed));
    onTestFinished(() => site.close());
    await site.open(size);
    for (const [name, step] of shuffled(site.random, Object.entries(steps))) await site.perform(name, step);
  });
});
