/** Compares compiled scripts with WebAssembly: `npm run fuzz:lua -- MINUTES [FIRST_SEED]`. */

import type { Request } from '../../../src/engine-host/strong-request.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { RandomScripts } from '../../compatibility/random-scripts.ts';
import { requestOf, transactionOf } from '../../strong/test-machine.ts';
import { fuzzCalls } from '../direct/random-calls.ts';
import { BothTiers } from './both-tiers.ts';
import { RandomPrograms } from './random-programs.ts';

const SCRIPTS_PER_SEED = 100;
/** The fallback is forced at each of a script's first commands. */
const MAX_FORCED_CALLS = 40;
/** Ends the occasional endless loop. */
const STEP_LIMIT = 4_000_000;
const RESTRICTED = { clientId: 1, db: 0, user: 'u', permissions: '~k ~h ~l ~n &* +@all -del' };

/** Runs the scripts of one seed. @throws at the first difference, with the script. */
export function fuzz(seed: number): BothTiers {
  const tiers = new BothTiers();
  const random = new SeededRandom(seed);
  const oneIn = (count: number): boolean => random.uint32() % count === 0;
  const [programs, expressions] = [new RandomPrograms(seed), new RandomScripts(seed)];
  // Commands on this list take several time slices.
  tiers.run('rpush', 'long', ...Array.from({ length: 6_000 }, (_, i) => String(i)));
  for (let i = 0; i < SCRIPTS_PER_SEED; i++) {
    const script = (oneIn(3) ? expressions : programs).next();
    const call = [oneIn(30) ? 'eval_ro' : 'eval', script, '1', 'k', String(i), 'é:1', 'a\0'.repeat(50 * i)];
    const request: Request = {
      ...(oneIn(10) ? transactionOf(call, 'spop s', call) : requestOf(call)),
      protocol: oneIn(4) ? 3 : 2,
      selection: { dbIndex: 0, count: 2 },
      caller: oneIn(20) ? RESTRICTED : undefined,
      scriptSteps: STEP_LIMIT,
    };
    tiers.hasEvents = i % 2 === 0;
    try {
      tiers.maxCalls = Number.POSITIVE_INFINITY;
      const { calls } = tiers.apply([request], { limitBytes: oneIn(20) ? 1 : 0 });
      for (tiers.maxCalls = Math.min(calls, MAX_FORCED_CALLS); tiers.maxCalls > 0; tiers.maxCalls--)
        tiers.apply([request]);
      if (oneIn(5)) tiers.run('del', 'k', 'n', 'h', 'l', 'z', 's', 'x');
    } catch (cause) {
      throw new Error(`The tiers differ in script ${i} of seed ${seed}:\n${script}`, { cause });
    }
  }
  return tiers;
}

if (import.meta.main) {
  const [minutes = 1, firstSeed = 1] = process.argv.slice(2).map(Number);
  const total = { scripts: 0, compiledRuns: 0, fallbacks: 0, tightestBound: 0 };
  for (let seed = firstSeed; performance.now() < 60_000 * minutes; seed++) {
    const { compiler, tightestBound } = fuzz(seed);
    fuzzCalls(seed);
    total.scripts += SCRIPTS_PER_SEED;
    total.compiledRuns += compiler.stats.runs;
    total.fallbacks += compiler.stats.fallbacks;
    total.tightestBound = Math.max(total.tightestBound, tightestBound);
    if (seed % 100 === 0) console.log(`seed ${seed}: ${JSON.stringify(total)}`);
  }
  console.log(`No difference in ${minutes} minutes: ${JSON.stringify(total)}`);
}
