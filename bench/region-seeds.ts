/**
 * Simulates clusters in two and three regions under all faults, and exits with 1 at the first violation. The seed
 * chooses the layout, the round-trip time, the keyspaces and the workload. See docs/internals/simulator.md.
 *
 *     npm run simulate -- regions [--seeds 200 --first 1 --seconds 10]
 */

import { findRegionViolation } from './harness/region-runs.ts';
import { runSeeds } from './harness/seed-runs.ts';

const totals = { answers: 0, cuts: 0, outages: 0, losses: 0, added: 0, removed: 0 };
const count = runSeeds((seed, durationMs) => {
  const { report, failure } = findRegionViolation(seed, durationMs);
  if (failure !== undefined) return failure;
  const { answersChecked, faults, regionChanges } = report;
  totals.answers += answersChecked;
  totals.cuts += faults['region-cut'];
  totals.outages += faults['region-outage'];
  totals.losses += faults['region-loss'];
  totals.added += regionChanges.added;
  totals.removed += regionChanges.removed;
  return undefined;
});
const { answers, cuts, outages, losses, added, removed } = totals;
process.stdout.write(
  `${count} seeds without a violation, ${answers} answers checked; ${cuts} region cuts, ${outages} beyond the horizon; ` +
    `${added} regions added, ${removed} removed, ${losses} of them destroyed\n`,
);
