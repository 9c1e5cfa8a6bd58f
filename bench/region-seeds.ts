/**
 * Simulates clusters in two and three regions under all faults, and exits with 1 at the first violation. The seed
 * chooses the layout, the round-trip time, the keyspaces and the workload. See docs/internals/simulator.md.
 *
 *     npm run simulate -- regions [--seeds 200 --first 1 --seconds 10]
 */

import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { findRegionViolation } from './harness/region-runs.ts';

const flags = readFlags({
  seeds: { type: 'string', default: '200' },
  first: { type: 'string', default: '1' },
  seconds: { type: 'string', default: '10' },
});
const count = orRefuse(() => numberFlag('seeds', flags.seeds, 1, 1e6));
const first = orRefuse(() => numberFlag('first', flags.first, 1, 1e9));
const durationMs = 1_000 * orRefuse(() => numberFlag('seconds', flags.seconds, 10, 3_600));

function fail(text: string): never {
  process.stdout.write(`${text}\n`);
  process.exit(1);
}

const totals = { answers: 0, cuts: 0, outages: 0, losses: 0, added: 0, removed: 0 };
for (let seed = first; seed < first + count; seed++) {
  const { report, failure } = findRegionViolation(seed, durationMs);
  if (failure !== undefined) fail(failure);
  const { answersChecked, faults, regionChanges } = report;
  totals.answers += answersChecked;
  totals.cuts += faults['region-cut'];
  totals.outages += faults['region-outage'];
  totals.losses += faults['region-loss'];
  totals.added += regionChanges.added;
  totals.removed += regionChanges.removed;
  process.stdout.write(`seed ${seed}: no violation\n`);
}
const { answers, cuts, outages, losses, added, removed } = totals;
process.stdout.write(
  `${count} seeds without a violation, ${answers} answers checked; ${cuts} region cuts, ${outages} beyond the horizon; ` +
    `${added} regions added, ${removed} removed, ${losses} of them destroyed\n`,
);
