import { setTimeout as sleep } from 'node:timers/promises';
import { runClosedLoop } from '../harness/closed-loop.ts';
import type { Contestant } from '../harness/contestant.ts';
import { alternate, type Side } from '../harness/duel.ts';
import { benchmarkKey } from '../harness/fill.ts';
import { runH2load } from '../harness/h2load.ts';
import { grouped, markdownTable } from '../harness/report.ts';
import { startEtcd } from '../harness/start-etcd.ts';
import { startRedis } from '../harness/start-redis.ts';
import { median } from '../harness/statistics.ts';
import { PASSWORD, startServers } from './builds.ts';
import { type Comparison, medianOf, noiseCell, ratioCell } from './comparison.ts';
import { DURABLE_KEYS, LONG_WARM_UP_ROUNDS, loadOn, timedSide, unpipelinedSide } from './loads.ts';

/** The disk thread finishes its checkpoint within this time after a load. That belongs to the load's turn, not the next side's. */
const DEFERRED_WORK_MS = 250;
/** Code that runs once per entry takes this long to be optimized. */
const WARM_UP_SECONDS = 30;

/** The load of `bench/durable.ts`, at the leader. */
export async function compareWithWait({ builds, rounds, seconds }: Comparison): Promise<string> {
  const sideOf = (clients: number, contestant: Contestant, ...after: string[][]): Side => {
    const load = loadOn(contestant);
    const value = 'x'.repeat(load.valueBytes);
    const operation = () => [['SET', benchmarkKey(Math.floor(Math.random() * DURABLE_KEYS)), value], ...after];
    const run = async () => {
      const { operations, perSecond, p99Ms } = await runClosedLoop({
        ...load,
        clients,
        seconds,
        operation,
      });
      return { requests: operations, requestsPerSecond: perSecond, p99Ms };
    };
    return { contestant, run };
  };
  const clusters = await Promise.all(builds.map(build => startServers(build, 3, 'disk')));
  const redis = await startRedis(2, 'always', PASSWORD);
  const tables: string[] = [];
  for (const clients of [50, 500, 1]) {
    const sides = [...clusters.map(cluster => sideOf(clients, cluster)), sideOf(clients, redis, ['WAIT', '1', '0'])];
    // The servers are warm after the first load.
    const warmUpRounds = tables.length === 0 ? Math.ceil(WARM_UP_SECONDS / seconds) : undefined;
    tables.push(`Clients: ${clients}\n\n${await measure(sides, rounds, warmUpRounds)}`);
  }
  await Promise.all([...clusters, redis].map(contestant => contestant.stop()));
  return tables.join('\n\n');
}

/** The writes of `bench/strong.ts`. */
export async function compareWithEtcd({ builds, rounds, seconds }: Comparison): Promise<string> {
  const clusters = await Promise.all(builds.map(build => startServers(build, 3, 'disk')));
  const sides = clusters.map(cluster => unpipelinedSide(cluster, seconds));
  const etcd = await startEtcd(3);
  const run = (requests: number) => runH2load(etcd.port, 'Put', { ...loadOn(etcd), requests });
  sides.push(timedSide(etcd, { run, seconds }));
  const table = await measure(sides, rounds, LONG_WARM_UP_ROUNDS);
  await Promise.all(sides.map(({ contestant }) => contestant.stop()));
  return table;
}

/** @param sides the two builds, and their peer. */
async function measure(sides: readonly Side[], rounds: number, warmUpRounds?: number): Promise<string> {
  const withPause = (side: Side): Side => ({ ...side, run: () => side.run().finally(() => sleep(DEFERRED_WORK_MS)) });
  const all = await alternate(sides.map(withPause), rounds, warmUpRounds);
  const rows = all.map((samples, i) => [
    sides[i]!.contestant.name,
    grouped(medianOf(samples, 'requestsPerSecond')),
    ...all.slice(1).map(other => ratioCell(samples, other, 'requestsPerSecond')),
    `${medianOf(samples, 'p99Ms').toFixed(1)} ms`,
    ...[0, 1, 2].map(node => `${grouped(median(samples.map(({ serverCpuUs }) => serverCpuUs![node]!)))} µs`),
    noiseCell(samples),
  ]);
  const cpu = ['CPU of the leader', 'follower', 'follower'];
  return markdownTable(
    [
      '',
      'writes per second',
      ...sides.slice(1).map(({ contestant }) => `÷ ${contestant.name}`),
      'p99',
      ...cpu,
      'other processes',
    ],
    rows,
  );
}
