/**
 * How a sharded strong keyspace scales from three to nine nodes, and what idle shards cost.
 *
 *     npm run bench -- shards [--only scaling|idle] [--seconds 30] [--pipeline 64] [--cpu-percent 15]
 *
 * All nodes share this machine, so their throughput says little. With a CPU for each node, the busiest one would set the
 * limit. So its CPU time per write is compared: at full speed, and with each node capped at the same share of a CPU.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { sum } from '../src/lib/sum.ts';
import { slotOf } from '../src/protocol/redis/slots.ts';
import { sendRequests } from '../src/tools/redis-client/resp-client.ts';
import { runClosedLoop } from './harness/closed-loop.ts';
import { type Contestant, command } from './harness/contestant.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { cpuSeconds, memoryOf } from './harness/proc.ts';
import { markdownTable } from './harness/report.ts';
import type { ServerProcess } from './harness/server-process.ts';
import { startCoterie } from './harness/start-coterie.ts';
import { median } from './harness/statistics.ts';

interface Layout {
  readonly clusters: number;
  readonly nodes: number;
  readonly shards: number;
}

const BASELINE: Layout = { clusters: 1, nodes: 3, shards: 1 };
/** Separate clusters share nothing but the machine, so they show how well anything can scale on it. */
const LAYOUTS: readonly Layout[] = [
  { clusters: 1, nodes: 9, shards: 9 },
  { clusters: 3, nodes: 3, shards: 1 },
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
async function keysByPort({ port }: Contestant, count: number): Promise<ReadonlyMap<number, readonly string[]>> {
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
    Array.from({ length: count }, (_, i) => `key:${i}`),
    key => ranges.find(([, last]) => slotOf(Buffer.from(key)) <= last)![2][1],
  );
}

/** Pauses all clients while any node has used more than its share of a CPU. Unlike a cgroup, this needs no privileges. */
function cpuCap(pids: readonly number[]): () => Promise<void> {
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
async function write(
  clusters: readonly Contestant[],
  forSeconds: number,
  pace = async (): Promise<void> => {},
): Promise<number> {
  const maps = await Promise.all(clusters.map(cluster => keysByPort(cluster, KEYS / clusters.length)));
  const leaders = maps.flatMap(map => [...map]);
  const loops = leaders.map(async ([port, keys]) => {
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

interface Round {
  /** Writes per second under the cap. */
  readonly rate: number;
  /** The busiest node's microseconds per write, at full speed. */
  readonly cost: number;
}

async function runRound(clusters: readonly Contestant[]): Promise<Round> {
  const pids = clusters.flatMap(each => each.pids);
  await write(clusters, pids.length * REWARM_SECONDS_PER_NODE);
  const before = pids.map(cpuSeconds);
  const writes = await write(clusters, seconds / ROUNDS);
  const cost = (1e6 * Math.max(...pids.map((pid, i) => cpuSeconds(pid) - before[i]!))) / writes;
  const startMs = performance.now();
  const cappedWrites = await write(clusters, seconds / ROUNDS, cpuCap(pids));
  return { rate: (1_000 * cappedWrites) / (performance.now() - startMs), cost };
}

async function startWarm({ clusters: count, nodes, shards }: Layout): Promise<readonly Contestant[]> {
  const clusters: Contestant[] = [];
  while (clusters.length < count) clusters.push(await startSharded(nodes, shards));
  await write(clusters, count * nodes * WARM_UP_SECONDS_PER_NODE);
  return clusters;
}

/** A layout takes turns with the baseline, because the machine's speed drifts. @returns its row of the table. */
async function compare(layout: Layout, baseline: readonly Contestant[]): Promise<string[]> {
  const clusters = await startWarm(layout);
  const rounds: { readonly base: Round; readonly own: Round }[] = [];
  while (rounds.length < ROUNDS) rounds.push({ base: await runRound(baseline), own: await runRound(clusters) });
  const cell = (of: (round: (typeof rounds)[number]) => number, digits: number): string =>
    median(rounds.map(of)).toFixed(digits);
  const counts = await Promise.all(clusters.flatMap(({ servers }) => servers.map(keysOn)));
  await Promise.all(clusters.map(cluster => cluster.stop()));
  return [
    ...[layout.clusters, layout.nodes, layout.shards].map(String),
    `${cell(({ own }) => own.rate, 0)} (${cell(({ base, own }) => own.rate / base.rate, 2)}×)`,
    `${cell(({ own }) => own.cost, 1)} µs (${cell(({ base, own }) => base.cost / own.cost, 2)}×)`,
    [Math.min(...counts), Math.max(...counts)].map(keys => `${((100 * keys) / KEYS).toFixed(1)} %`).join(' to '),
  ];
}

async function scaling(): Promise<string> {
  const baseline = await startWarm(BASELINE);
  const rows: string[][] = [];
  for (const layout of LAYOUTS) rows.push(await compare(layout, baseline));
  await baseline[0]!.stop();
  const table = markdownTable(
    ['clusters', 'nodes each', 'shards', `writes/s at ${cpuPercent} %`, 'busiest node per write', 'keys on a node'],
    rows,
  );
  return `${table}\n\nRatios are relative to one cluster of three nodes with one shard.`;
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
