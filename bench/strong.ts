/**
 * Compares a strong keyspace with etcd in alternating rounds. Both have three members with logs on disk. See
 * docs/operating/benchmarks.md.
 *
 *     npm run bench -- strong [--rounds 5 --seconds 3] [--json FILE]
 */
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { runH2load } from './harness/h2load.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { Noise } from './harness/noise.ts';
import { cpuSeconds } from './harness/proc.ts';
import { type BenchmarkResult, runRedisBenchmark } from './harness/redis-benchmark.ts';
import { grouped, markdownTable, percent, writeJson } from './harness/report.ts';
import { leaderOf, startCoterie } from './harness/start-coterie.ts';
import { requireEtcd, startEtcd } from './harness/start-etcd.ts';
import { requireRedis } from './harness/start-redis.ts';
import { median, pairwiseRatio } from './harness/statistics.ts';

const CONNECTIONS = 50;
const VALUE_BYTES = 64;
const KEYS = 100_000;
const DB = 3;
const CALIBRATION_REQUESTS = 2_000;
/** Each warm-up run is sized to one round from the previous run's rate. Per-batch code is slow to reach the JIT. */
const WARM_UP_RUNS = 3;
const OPERATIONS = [
  { name: 'write', ours: 'SET', theirs: 'Put' },
  { name: 'linearizable read', ours: 'GET', theirs: 'Range' },
] as const;

const flags = readFlags({
  rounds: { type: 'string', default: '5' },
  seconds: { type: 'string', default: '3' },
  json: { type: 'string' },
});
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 1_000));
const seconds = orRefuse(() => numberFlag('seconds', flags.seconds, 0.1, 600));
requireRedis();
requireEtcd();

const machine = describeMachine();
const coterie = await startCoterie(3, [], 'sync');
const etcd = await startEtcd(3);
const leader = await leaderOf(coterie);
const pids = [leader.pid, ...coterie.pids.filter(pid => pid !== leader.pid)];
const rows: string[][] = [];
const timeRows: string[][] = [];
const results: Record<string, unknown> = {};
for (const { name, ours, theirs } of OPERATIONS) {
  const run = { connections: CONNECTIONS, valueBytes: VALUE_BYTES };
  const sides = [
    (requests: number) =>
      runRedisBenchmark({ ...run, port: leader.port, db: DB, command: ours, pipeline: 1, keys: KEYS, requests }),
    (requests: number) => runH2load(etcd.port, theirs, { ...run, requests }),
  ] as const;
  const samples: [BenchmarkResult[], BenchmarkResult[]] = [[], []];
  const noise: number[] = [];
  const requests = [CALIBRATION_REQUESTS, CALIBRATION_REQUESTS];
  const runSide = async (i: 0 | 1): Promise<BenchmarkResult> => {
    const result = await sides[i](requests[i]!);
    // Background work must not overlap the other side's run.
    await [coterie, etcd][i]!.rest();
    return result;
  };
  for (const i of [0, 1] as const)
    for (let n = 0; n < WARM_UP_RUNS; n++) requests[i] = Math.ceil((await runSide(i)).requestsPerSecond * seconds);
  const secondsBefore = pids.map(pid => cpuSeconds(pid));
  for (let round = 0; round < rounds; round++) {
    const measured = new Noise([...coterie.pids, ...etcd.pids]);
    for (const i of round % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const)) samples[i].push(await runSide(i));
    noise.push(measured.share());
  }
  const micros = pids.map((pid, i) => ((cpuSeconds(pid) - secondsBefore[i]!) * 1e6) / (rounds * requests[0]!));
  const sum = micros.reduce((a, b) => a + b);
  timeRows.push([name, ...micros.map(each => `${each.toFixed(0)} µs, ${percent(each / sum)}`)]);
  const rates = samples.map(side => side.map(({ requestsPerSecond }) => requestsPerSecond));
  const p99s = samples.map(side => side.map(({ p99Ms }) => p99Ms));
  const ratio = pairwiseRatio(rates[0]!, rates[1]!);
  rows.push([
    name,
    grouped(median(rates[0]!)),
    grouped(median(rates[1]!)),
    `${ratio.median.toFixed(2)} (${ratio.min.toFixed(2)}–${ratio.max.toFixed(2)})`,
    `${median(p99s[0]!).toFixed(1)} ms`,
    `${median(p99s[1]!).toFixed(1)} ms`,
    percent(median(noise)),
  ]);
  results[name] = { coterie: samples[0], etcd: samples[1], noise, micros };
}
const headings = ['', 'coterie per second', 'etcd per second', 'ratio', 'p99', 'p99 of etcd', 'other processes'];
const times = markdownTable(['CPU time per request', 'leader', 'follower', 'follower'], timeRows);
process.stdout.write(
  `\n${markdownTable(headings, rows)}\n\n${times}\n\n\`${commandLine('bench -- strong')}\`: ${rounds} rounds. ${machineLine(machine)}\n`,
);
writeJson('strong', flags.json, { command: commandLine('bench -- strong'), machine, results });
await Promise.all([coterie.stop(), etcd.stop()]);
process.exit(0);
