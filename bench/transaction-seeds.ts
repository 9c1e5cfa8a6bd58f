/**
 * Simulates transactions, scripts and `coordinator: first` under faults and between them, and exits with 1 at the first
 * violation. The seed chooses the keyspaces, disks, regions and faults. See docs/internals/simulator.md.
 *
 *     npm run simulate -- transactions [--seeds 200 --first 1 --seconds 10]
 */
import { formatReport, simulate } from '../src/sim/index.ts';
import { runSeeds } from './harness/seed-runs.ts';
import { transactionSeedOptions } from './harness/transaction-runs.ts';

let linearized = 0;
let increments = 0;
const count = runSeeds((seed, durationMs) => {
  const report = simulate(transactionSeedOptions(seed, durationMs));
  linearized += report.answersChecked;
  increments += report.writesFoundAgain;
  return report.violation && formatReport(report);
});
process.stdout.write(
  `${count} seeds without a violation, ${linearized} operations linearized, ${increments} increments counted once\n`,
);
