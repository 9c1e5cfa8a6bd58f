/**
 * Simulates caches of every kind under all faults, and exits with 1 at the first violation. Each seed runs eventual,
 * quorum and mostly mirror keyspaces, and then a strong one. Even seeds have disks. See docs/internals/reliability.md.
 *
 *     npm run simulate -- cache [--seeds 200 --first 1 --seconds 10]
 */
import {
  allFaults,
  DEFAULT_STRONG_FAULTS,
  DURABLE_STRONG_FAULTS,
  formatReport,
  onDiskOf,
  simulate,
  simulateStrongCache,
} from '../src/sim/index.ts';
import { runSeeds } from './harness/seed-runs.ts';

/** In turn: in memory; on disk, with ring changes; in memory, with fallback replicas; on disk, with power cuts. */
const KEYSPACES = [
  [0, 1, 2],
  [7, 8, 10],
  [0, 1, 2, 4],
  [6, 8],
];

let answers = 0;
const count = runSeeds((seed, durationMs) => {
  const keyspaces = KEYSPACES[(seed - 1) % KEYSPACES.length]!;
  const faults = allFaults(onDiskOf(keyspaces));
  const report = simulate({
    seed,
    workload: 'cache',
    keyspaces,
    faults,
    durationMs,
    nodes: 4,
    machines: 5,
    clients: 3 * keyspaces.length,
  });
  if (report.violation !== undefined) return formatReport(report);
  const ofStrong =
    seed % 2 === 0 ? ({ db: 9, faults: DURABLE_STRONG_FAULTS } as const) : { faults: DEFAULT_STRONG_FAULTS };
  const { violation, answersChecked } = simulateStrongCache({ seed, durationMs, ...ofStrong });
  if (violation !== undefined) return `seed ${seed}, strong keyspace: ${violation.kind}: ${violation.what}`;
  answers += report.answersChecked + answersChecked;
  return undefined;
});
process.stdout.write(`${count} seeds without a violation, ${answers} answers checked\n`);
