/**
 * How a sharded strong keyspace scales from three to nine nodes, and what idle shards cost.
 *
 *     npm run bench -- shards [--only scaling|idle] [--seconds 30] [--pipeline 64] [--cpu-percent 15]
 *
 * All nodes share this machine, so their throughput says little. With a CPU for each node, the busiest one would set the
 * limit. So its CPU time per write is compared: at full speed, and with each node capped at the same share of a CPU.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { sendRequests } from '../src/cli/resp-client.ts';
import { sum } from '../src/lib/sum.ts';
import { slotOf } from '../src/redis/slots.ts';
import { runClosedLoop } from './harness/closed-loop.ts';
import { type Contestant, command } from './harness/contestant.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { cpuSeconds, memoryOf } from './harness/proc.ts';
import { markdownTable } from './harness/report.ts';
import type { ServerProcess } from './harness/server-process.ts';
import { startCoterie } from './harness/start-coterie.ts';
import { median } from './harness/statistics.ts';

const LAYOUTS = [
  { nodes: 3, shards: 1 },
  { nodes: 3, shards: 3 },
  { nodes: 9, shards: 9 },
];
const ROUNDS = 5;
const WARM_UP_SECONDS_PER_NODE = 8;
/** A node that has been idle has shrunk its heap, and takes about two seconds of CPU to regain its speed. */
const REWARM_SECONDS_PER_NODE = 1.5;
const DB = 3;
const KEYS = 90_000;
const VALUE = 'x'.repeat(64);
/** Until the nodes have released the memory of their startup, and the JIT has compiled their ticks. */
const SETTLE_MS = 60_000;
/** How often the cap is checked: the default period of Linux's CPU quotas. */
const PERIOD_MS = 100;

const flags = readFlags({
  only: { type: 'string', default: '' },
  seconds: { type: 'string', default: '30' },
  pipeline: { type: 'string', default: '64' },
  'cpu-percent': { type: 'string', default: '15' },
});
const seconds = orRefuse(() => numberFlag('seconds', flags.seconds, 1, 3_600));
const pipeline = orRefuse(() => numberFlag('pipeline', flags.pipeline, 1, 4_096));
const cpuPercent = orRefuse(() => numberFlag('cpu-percent', flags['cpu-percent'], 5, 100));

function fieldOf(reply: unknown, name: string): unknown {
  const fields = reply as readonly unknown[];
  return fields[fields.findIndex(field => String(field) === name) + 1];
}

async function startSharded(nodes: number, shards: number): Promise<Contestant> {
  process.stderr.write(`starting ${nodes} nodes with ${shards} shards …\n`);
  const cluster = await startCoterie(nodes, [], 'none', { flags: () => ['--shards', String(shards)] });
  for (;;) {
    await sleep(1_000);
    const status = await command(cluster.servers[0]!, 'COTERIE', 'SHARDS', String(DB));
    if (fieldOf(status, 'wanted') === shards && fieldOf(status, 'slots-to-move') === 0) return cluster;
  }
}

/** The keys that a cluster client would send to each port. */
async function keysByPort({ port }: Contestant): Promise<ReadonlyMap<number, readonly string[]>> {
  const replies = await sendRequests(
    { host: '127.0.0.1', port },
    [
      ['SELECT', String(DB)],
      ['CLUSTER', 'SLOTS'],
    ],
    10_000,
  );
  const ranges = replies[1] as unknown as readonly [
    first: number,
    last: number,
    master: [host: unknown, port: number],
  ][];
  return Map.groupBy(
    Array.from({ length: KEYS }, (_, i) => `key:${i}`),
    key => ranges.find(([, last]) => slotOf(Buffer.from(key)) <= last)![2][1],
  );
}

/** Pauses all clients while any node has used more than its share of a CPU. Unlike a cgroup, this needs no privileges. */
function cpuCap({ pids }: Contestant): () => Promise<void> {
  const [before, startMs] = [pids.map(cpuSeconds), performance.now()];
  let resumeMs = startMs;
  return async () => {
    if (performance.now() >= resumeMs + PERIOD_MS) {
      const usedMs = 1_000 * Math.max(...pids.map((pid, i) => cpuSeconds(pid) - before[i]!));
      resumeMs = Math.max(performance.now(), startMs + (100 * usedMs) / cpuPercent);
    }
    if (performance.now() < resumeMs) await sleep(resumeMs - performance.now());
  };
}

/** One connection to each leader, so that a log entry has `pipeline` writes at any cluster size. @returns the writes. */
async function write(cluster: Contestant, forSeconds: number, pace = async (): Promise<void> => {}): Promise<number> {
  const loops = [...(await keysByPort(cluster))].map(async ([port, keys]) => {
    let count = 0;
    const operation = (): readonly string[][] =>
      Array.from({ length: pipeline }, () => ['SET', keys[count++ % keys.length]!, VALUE]);
    await runClosedLoop({ port, db: DB, clients: 1, seconds: forSeconds, operation, pace });
    return count;
  });
  return sum(await Promise.all(loops));
}

async function keysOn(server: ServerProcess): Promise<number> {
  const keyspaces = (await command(server, 'COTERIE', 'KEYSPACES')) as readonly unknown[];
  return Number(
    fieldOf(
      keyspaces.find(each => fieldOf(each, 'db') === DB),
      'keys',
    ),
  );
}

async function cappedRateOf(cluster: Contestant): Promise<number> {
  const startMs = performance.now();
  return (1_000 * (await write(cluster, seconds / ROUNDS, cpuCap(cluster)))) / (performance.now() - startMs);
}

/** In microseconds per write, at full speed. */
async function busiestCostOf(cluster: Contestant): Promise<number> {
  const before = cluster.pids.map(cpuSeconds);
  const writes = await write(cluster, seconds / ROUNDS);
  return (1e6 * Math.max(...cluster.pids.map((pid, i) => cpuSeconds(pid) - before[i]!))) / writes;
}

/** The clusters take turns, because the machine's speed drifts. Ratios compare one round with the first cluster's. */
async function scaling(): Promise<string> {
  const runs: { cluster: Contestant; shards: number; rates: number[]; costs: number[] }[] = [];
  for (const { nodes, shards } of LAYOUTS) {
    const cluster = await startSharded(nodes, shards);
    await write(cluster, nodes * WARM_UP_SECONDS_PER_NODE);
    runs.push({ cluster, shards, rates: [], costs: [] });
  }
  for (let round = 0; round < ROUNDS; round++) {
    for (const { cluster, costs, rates } of runs) {
      await write(cluster, cluster.servers.length * REWARM_SECONDS_PER_NODE);
      costs.push(await busiestCostOf(cluster));
      rates.push(await cappedRateOf(cluster));
    }
  }
  const ratioOf = (a: readonly number[], b: readonly number[]): string =>
    `${median(a.map((each, i) => each / b[i]!)).toFixed(2)}×`;
  const rows: string[][] = [];
  for (const { cluster, shards, rates, costs } of runs) {
    const shares = (await Promise.all(cluster.servers.map(keysOn))).map(keys => (100 * keys) / KEYS);
    rows.push([
      ...[cluster.servers.length, shards].map(String),
      `${Math.round(median(rates))} (${ratioOf(rates, runs[0]!.rates)})`,
      `${median(costs).toFixed(1)} µs (${ratioOf(runs[0]!.costs, costs)})`,
      `${Math.min(...shares).toFixed(1)} to ${Math.max(...shares).toFixed(1)} %`,
    ]);
    await cluster.stop();
  }
  return markdownTable(
    ['nodes', 'shards', `writes/s at ${cpuPercent} %`, 'busiest node per write', 'keys on a node'],
    rows,
  );
}

/** Both clusters run at the same time, so that noise affects them alike. */
async function idle(): Promise<string> {
  const counts = [1, 64];
  const clusters: Contestant[] = [];
  for (const shards of counts) clusters.push(await startSharded(3, shards));
  await sleep(SETTLE_MS);
  const before = clusters.map(cluster => cluster.cpuSeconds());
  await sleep(1_000 * seconds);
  const rows = clusters.map((cluster, i) => [
    String(counts[i]),
    `${((100 * (cluster.cpuSeconds() - before[i]!)) / seconds / 3).toFixed(2)} %`,
    `${Math.round(sum(cluster.pids.map(pid => memoryOf(pid).residentBytes)) / 3 / 2 ** 20)} MiB`,
  ]);
  await Promise.all(clusters.map(cluster => cluster.stop()));
  return markdownTable(['idle shards', 'of one CPU per node', 'resident'], rows);
}

if (flags.only !== 'idle') process.stdout.write(`\n${await scaling()}\n`);
if (flags.only !== 'scaling') process.stdout.write(`\n${await idle()}\n`);
process.stdout.write(`\n\`${commandLine('bench -- shards')}\`. ${machineLine(describeMachine())}\n`);
process.exit(0);
