/** The whole storage engine under faults, on a simulated file system: see `simulation/simulation.ts`. */
import { describe, expect, it } from 'vitest';
import { SLOW, seedCount } from '../../support/long.ts';
import { type Edit, type Engine, loadEngine } from './simulation/engine.ts';
import { FAULTS, type Fault, Simulation, Violation } from './simulation/simulation.ts';

const FIRST_SEED = Number(process.env['SEEDS_FROM'] ?? 1);
const SHOWN_EVENTS = 30;

const engine = await loadEngine();

/** One fault often excuses what another must not cause, so they are also tried in small groups. */
const MIXES: readonly (readonly Fault[])[] = [
  ['crashes'],
  ['crashes', 'full'],
  ['crashes', 'errors'],
  ['crashes', 'descriptors'],
  ['damage'],
  ['damage', 'full'],
  FAULTS,
];

describe.each(MIXES.map(faults => [faults]))('A store under %j', faults => {
  it('has what it has acknowledged or reports the damage, recovers, and leaks nothing', async () => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + seedCount(500, 2); seed++) {
      const simulation = new Simulation(engine, seed, faults);
      await simulation.run().catch(cause => {
        const events = simulation.events.slice(-SHOWN_EVENTS).join('\n');
        throw new Error(`${cause.message}, with SEEDS_FROM=${seed}, after:\n${events}`, { cause });
      });
    }
  });
});

it('A seed determines the whole run', async () => {
  const [first, second] = [new Simulation(engine, 1, FAULTS), new Simulation(engine, 1, FAULTS)];
  await first.run();
  await second.run();
  expect(second.events).toEqual(first.events);
});
