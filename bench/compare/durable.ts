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

/** The load of `bench/durable.ts`, at the leader. */
export async function compareWithWait(comparison: Comparison): Promise<string> {
  return `50 clients:\n\n${await compareClients(comparison, 50)}\n\nOne client:\n\n${await compareClients(comparison, 1)}`;
}

async function compareClients({ builds, rounds, seconds }: Comparison, clients: number): Promise<string> {
  const sideOf = (contestant: Contestant, ...after: string[][]): Side => {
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
  const sides = clusters.map(cluster => sideOf(cluster));
  sides.push(sideOf(await startRedis(2, 'always', PASSWORD), ['WAIT', '1', '0']));
  return measureAndStop(sides, rounds);
}

/** The writes of `bench/strong.ts`. */
export async function compareWithEtcd({ builds, rounds, seconds }: Comparison): Promise<string> {
  const clusters = await Promise.all(builds.map(build => startServers(build, 3, 'disk')));
  const sides = clusters.map(cluster => unpipelinedSide(cluster, seconds));
  const etcd = await startEtcd(3);
  const run = (requests: number) => runH2load(etcd.port, 'Put', { ...loadOn(etcd), requests });
  sides.push(timedSide(etcd, { run, seconds }));
  return measureAndStop(sides, rounds);
}

/** The ratios refer to the last side. */
async function measureAndStop(sides: readonly Side[], rounds: number): Promise<string> {
  const withPause = (side: Side): Side => ({ ...side, run: () => side.run().finally(() => sleep(DEFERRED_WORK_MS)) });
  const all = await alternate(sides.map(withPause), rounds, LONG_WARM_UP_ROUNDS);
  await Promise.all(sides.map(({ contestant }) => contestant.stop()));
  const rows = all.map((samples, i) => [
    sides[i]!.contestant.name,
    grouped(medianOf(samples, 'requestsPerSecond')),
    ratioCell(samples, all.at(-1)!, 'requestsPerSecond'),
    `${medianOf(samples, 'p99Ms').toFixed(1)} ms`,
    ...[0, 1, 2].map(node => `${grouped(median(samples.map(({ serverCpuUs }) => serverCpuUs![node]!)))} µs`),
    noiseCell(samples),
  ]);
  const cpu = ['CPU of the leader', 'follower', 'follower'];
  return markdownTable(
    ['', 'writes per second', `÷ ${sides.at(-1)!.contestant.name}`, 'p99', ...cpu, 'other processes'],
    rows,
  );
}
