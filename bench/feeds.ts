/**
 * The CPU time of a `SET` that a change feed records, against one that it does not: see docs/using/change-feeds.md.
 *
 *     npm run bench -- feeds
 */

import { sum } from '../src/lib/sum.ts';
import { fieldOf, type Reply, sendRequests, throwOnError } from '../src/tools/redis-client/resp-client.ts';
import type { Contestant } from './harness/contestant.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { cpuSeconds } from './harness/proc.ts';
import { runRedisBenchmark } from './harness/redis-benchmark.ts';
import { markdownTable } from './harness/report.ts';
import { leaderOf, startCoterie } from './harness/start-coterie.ts';
import { median } from './harness/statistics.ts';

const STRONG_DB = 3;
const ROUNDS = 5;

const CLUSTERS = [
  { name: 'One node in memory', nodes: 1, durability: 'none', shards: 1, scale: 1 },
  { name: 'The same with four shards', nodes: 1, durability: 'none', shards: 4, scale: 0.5 },
  { name: 'Three nodes with disks', nodes: 3, durability: 'sync', shards: 1, scale: 0.2 },
] as const;

const LOADS = [
  { name: '50 clients, pipelines of 16', connections: 50, pipeline: 16, requests: 120_000 },
  { name: '50 clients', connections: 50, pipeline: 1, requests: 30_000 },
  { name: 'One client', connections: 1, pipeline: 1, requests: 5_000 },
] as const;

async function send(port: number, line: string): Promise<Reply> {
  const requests = [['SELECT', String(STRONG_DB)], line.split(' ')];
  return throwOnError(await sendRequests({ host: '127.0.0.1', port }, requests, 60_000))[1]!;
}

async function medianRatio({ servers }: Contestant, port: number, load: (typeof LOADS)[number], scale: number) {
  const usedSeconds = () => sum(servers.map(({ pid }) => cpuSeconds(pid)));
  const secondsWith = async (prefix: string): Promise<number> => {
    await send(port, `COTERIE SETFEED changes MAXLEN 100000 PREFIX ${prefix}`);
    const before = usedSeconds();
    const requests = scale * load.requests;
    await runRedisBenchmark({ ...load, requests, port, db: STRONG_DB, command: 'SET', keys: 100_000, valueBytes: 100 });
    return usedSeconds() - before;
  };
  const ratios: number[] = [];
  for (let round = 0; round <= ROUNDS; round++)
    ratios.push((await secondsWith('key:')) / (await secondsWith('other:')));
  // The first round warms up.
  return median(ratios.slice(1)).toFixed(2);
}

console.log(machineLine(describeMachine()));
const rows: string[][] = [];
for (const { name, nodes, durability, shards, scale } of CLUSTERS) {
  const cluster = await startCoterie(nodes, [], durability);
  const leader = await leaderOf(cluster);
  await send(leader.port, `COTERIE RESHARD ${STRONG_DB} ${shards}`);
  await leader.untilReady(async () => {
    const status = await send(leader.port, `COTERIE SHARDS ${STRONG_DB}`);
    return (fieldOf(status, 'shards') as readonly Reply[]).length === shards && fieldOf(status, 'slots-to-move') === 0;
  });
  const row: string[] = [name];
  for (const load of LOADS) row.push(await medianRatio(cluster, leader.port, load, scale));
  rows.push(row);
  await cluster.stop();
}
console.log(`\n${markdownTable(['', ...LOADS.map(({ name }) => name)], rows)}`);
