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
import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';

const flags = readFlags({
  seeds: { type: 'string', default: '200' },
  first: { type: 'string', default: '1' },
  seconds: { type: 'string', default: '10' },
});
const count = orRefuse(() => numberFlag('seeds', flags.seeds, 1, 1e6));
const first = orRefuse(() => numberFlag('first', flags.first, 1, 1e9));
const durationMs = 1_000 * orRefuse(() => numberFlag('seconds', flags.seconds, 10, 3_600));

/** In turn: in memory; on disk, with ring changes; in memory, with fallback replicas; on disk, with power cuts. */
const KEYSPACES = [
  [0, 1, 2],
  [7, 8, 10],
  [0, 1, 2, 4],
  [6, 8],
];

function fail(text: string): never {
  process.stdout.write(`${text}\n`);
  process.exit(1);
}

let answers = 0;
for (let seed = first; seed < first + count; seed++) {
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
  if (report.violation !== undefined) fail(formatReport(report));
  const ofStrong =
    seed % 2 === 0 ? ({ db: 9, faults: DURABLE_STRONG_FAULTS } as const) : { faults: DEFAULT_STRONG_FAULTS };
  const { violation, answersChecked } = simulateStrongCache({ seed, durationMs, ...ofStrong });
  if (violation !== undefined) fail(`seed ${seed}, strong keyspace: ${violation.kind}: ${violation.what}`);
  answers += report.answersChecked + answersChecked;
  process.stdout.write(`seed ${seed}: no violation\n`);
}
process.stdout.write(`${count} seeds without a violation, ${answers} answers checked\n`);
