/**
 * Simulates a strong keyspace under all faults for many seeds, and checks the client histories. Exits with 1 at the
 * first non-linearizable history, or with `--queues`, `--limits` or `--kills` at the first violation. See docs/internals/reliability.md.
 *
 *     npm run simulate -- strong [--seeds 300 --first 1 --minutes 5 --db 3 --databases 1 --nodes 3 --local-reads --modules --queues --limits --kills]
 *
 * Keyspace 3 is in memory, 9 on disk. Several databases need `--minutes 0.2` or less.
 */
import {
  DEFAULT_STRONG_FAULTS,
  DURABLE_STRONG_FAULTS,
  formatStrongReport,
  LOCAL_READS,
  NO_FAULTS,
  simulateKills,
  simulateLimits,
  simulateQueues,
  simulateStrong,
} from '../src/sim/index.ts';
import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';

const flags = readFlags({
  seeds: { type: 'string', default: '300' },
  first: { type: 'string', default: '1' },
  minutes: { type: 'string', default: '5' },
  db: { type: 'string', default: '3' },
  databases: { type: 'string', default: '1' },
  nodes: { type: 'string', default: '3' },
  'local-reads': { type: 'boolean', default: false },
  modules: { type: 'boolean', default: false },
  queues: { type: 'boolean', default: false },
  limits: { type: 'boolean', default: false },
  kills: { type: 'boolean', default: false },
});
const count = orRefuse(() => numberFlag('seeds', flags.seeds, 1, 1e6));
const first = orRefuse(() => numberFlag('first', flags.first, 1, 1e9));
const minutes = orRefuse(() => numberFlag('minutes', flags.minutes, 0.1, 60));
const databases = orRefuse(() => numberFlag('databases', flags.databases, 1, 7));
const nodes = orRefuse(() => numberFlag('nodes', flags.nodes, 1, 9));
const db = flags.db === '9' ? 9 : 3;
const faults = db === 9 ? DURABLE_STRONG_FAULTS : DEFAULT_STRONG_FAULTS;

/** The checker's search budget: about a minute for the hardest histories, more than in `npm test`. */
const MAX_STEPS = 10_000_000;

const durationMs = minutes * 60_000;

interface Outcome {
  readonly verdict: string;
  readonly work: string;
  /** The full report, if the seed failed. */
  readonly failure: string | undefined;
}

function judgeHistory(seed: number): Outcome {
  const report = simulateStrong({
    modules: flags.modules,
    ...(flags['local-reads'] && LOCAL_READS),
    seed,
    nodes,
    db,
    databases,
    faults,
    durationMs,
    maxSteps: MAX_STEPS,
  });
  const { verdict, operations } = report;
  const hasFailed = verdict === 'not linearizable' || verdict === 'failed';
  return {
    verdict,
    work: `${operations.completed} operations`,
    failure: hasFailed ? formatStrongReport(report) : undefined,
  };
}

function checkQueues(seed: number): Outcome {
  const { violation, counts, events } = simulateQueues({ seed, nodes, db, faults, durationMs });
  const failure = violation && [...events, violation.what].join('\n');
  return { verdict: violation?.kind ?? 'without a violation', work: `${counts.jobs} jobs`, failure };
}

function checkLimits(seed: number): Outcome {
  // Only a run without faults promises that no command fails.
  const runs = [NO_FAULTS, faults].map(each => simulateLimits({ seed, nodes, db, faults: each, durationMs }));
  const { violation, policy, counts, events } = runs.find(run => run.violation !== undefined) ?? runs[1]!;
  const failure = violation && [...events, violation.what].join('\n');
  return { verdict: violation?.kind ?? 'without a violation', work: `${policy}, ${counts.writes} writes`, failure };
}

function checkKills(seed: number): Outcome {
  const { violation, counts, events } = simulateKills({ seed, nodes, db, faults, durationMs });
  const failure = violation && [...events, violation.what].join('\n');
  return { verdict: violation?.kind ?? 'without a violation', work: `${counts.killed} scripts killed`, failure };
}

const check = flags.kills ? checkKills : flags.limits ? checkLimits : flags.queues ? checkQueues : judgeHistory;
const verdicts = new Map<string, number>();
for (let seed = first; seed < first + count; seed++) {
  const { verdict, work, failure } = check(seed);
  verdicts.set(verdict, (verdicts.get(verdict) ?? 0) + 1);
  process.stdout.write(`seed ${seed}: ${verdict}, ${work}\n`);
  if (failure === undefined) continue;
  process.stdout.write(`${failure}\n`);
  process.exit(1);
}
process.stdout.write(`${[...verdicts].map(([verdict, seeds]) => `${seeds} ${verdict}`).join(', ')}\n`);
