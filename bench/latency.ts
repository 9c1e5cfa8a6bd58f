/**
 * The latency of one client that waits for each reply, in a strong keyspace: on loopback, and with three zones that are
 * 1 ms apart. The servers alternate. See docs/operating/benchmarks.md.
 *
 *     npm run bench -- latency [--rounds 7 --requests 5000]
 */
import { fileURLToPath } from 'node:url';
import { sum } from '../src/lib/sum.ts';
import { freePorts } from '../test/support/free-ports.ts';
import { runClosedLoop } from './harness/closed-loop.ts';
import type { Contestant } from './harness/contestant.ts';
import { benchmarkKey } from './harness/fill.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { runRedisBenchmark } from './harness/redis-benchmark.ts';
import { markdownTable } from './harness/report.ts';
import { ServerProcess } from './harness/server-process.ts';
import { leaderOf, startCoterie, startPlain } from './harness/start-coterie.ts';
import { requireRedis, startRedis } from './harness/start-redis.ts';
import { median, pairwiseRatio } from './harness/statistics.ts';

const PROXY = fileURLToPath(new URL('delay-proxy.ts', import.meta.url));
const KEYS = 10_000;
const VALUE_BYTES = 64;
const WARM_UP_ROUNDS = 5;
const WRITE_SHARE = 0.05;
/** In each direction. The proxy's own work adds about 0.1 ms. */
const ZONE_DELAY_MS = 0.4;

const flags = readFlags({ rounds: { type: 'string', default: '7' }, requests: { type: 'string', default: '5000' } });
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 1_000));
const requests = orRefuse(() => numberFlag('requests', flags.requests, 100, 1e7));
requireRedis();

interface Side {
  readonly name: string;
  /** The side that it is compared with. */
  readonly against?: string;
  meanMs(): Promise<number>;
}

async function compare(title: string, sides: readonly Side[]): Promise<void> {
  const samples = new Map(sides.map(({ name }) => [name, [] as number[]]));
  for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
    process.stderr.write(`${title}: ${round < 0 ? 'warming up' : `round ${round + 1}`} …\n`);
    for (const { name, meanMs } of round % 2 === 0 ? sides : sides.toReversed()) {
      const ms = await meanMs();
      if (round >= 0) samples.get(name)!.push(ms);
    }
  }
  const rows = sides.map(({ name, against }) => [
    name,
    `${median(samples.get(name)!).toFixed(3)} ms`,
    against ? `${pairwiseRatio(samples.get(name)!, samples.get(against)!).median.toFixed(2)} × ${against}` : '',
  ]);
  process.stdout.write(`\n${markdownTable([title, 'mean', 'ratio'], rows)}\n`);
}

async function leaderAndFollower(cluster: Contestant): Promise<readonly [number, number]> {
  const leader = await leaderOf(cluster);
  return [leader.port, cluster.servers.find(server => server !== leader)!.port];
}

async function onLoopback(): Promise<void> {
  const servers = [
    await startRedis(0),
    await startPlain(),
    await startCoterie(1),
    await startCoterie(3),
    await startCoterie(3, [], 'none', { flags: () => ['--reads', 'local'] }),
  ] as const;
  const [redis, plain, single, confirmed, local] = servers;
  const [[leader, follower], [localLeader, localFollower]] = await Promise.all([
    leaderAndFollower(confirmed),
    leaderAndFollower(local),
  ]);
  const run = { db: 3, keys: KEYS, valueBytes: VALUE_BYTES };
  for (const { port } of servers)
    await runRedisBenchmark({ ...run, port, command: 'SET', pipeline: 16, connections: 4, requests: 5 * KEYS });
  const get = (port: number) => async (): Promise<number> => {
    const result = await runRedisBenchmark({ ...run, port, command: 'GET', pipeline: 1, connections: 1, requests });
    return 1_000 / result.requestsPerSecond;
  };
  await compare('GET', [
    { name: 'Redis', meanMs: get(redis.port) },
    { name: 'plain Node.js', against: 'Redis', meanMs: get(plain.port) },
    { name: 'one node', against: 'plain Node.js', meanMs: get(single.port) },
    { name: 'leader', against: 'one node', meanMs: get(leader) },
    { name: 'follower', against: 'leader', meanMs: get(follower) },
    { name: 'leader, local', against: 'one node', meanMs: get(localLeader) },
    { name: 'follower, local', against: 'one node', meanMs: get(localFollower) },
  ]);
  await Promise.all(servers.map(server => server.stop()));
}

async function startProxy(port: number, targetPort: number): Promise<ServerProcess> {
  const args = [PROXY, ...[port, targetPort, ZONE_DELAY_MS].map(String)];
  const proxy = new ServerProcess('proxy', port, process.execPath, args);
  await proxy.printed(/^listening$/m);
  return proxy;
}

/** Three nodes that reach each other only through proxies. */
async function startInZones(reads: string): Promise<Contestant> {
  const ports = await freePorts(3);
  const cluster = await startCoterie(3, [], 'none', {
    flags: () => ['--reads', reads],
    announceBus: async (busPort, index) => (await startProxy(ports[index]!, busPort)).port,
  });
  await leaderOf(cluster);
  return cluster;
}

async function inZones(): Promise<void> {
  const redis = await startRedis(0);
  const { port: remote } = await startProxy((await freePorts(1))[0]!, redis.port);
  const operation = (): readonly string[][] => {
    const key = benchmarkKey(Math.floor(Math.random() * KEYS));
    return [Math.random() < WRITE_SHARE ? ['SET', key, 'x'.repeat(VALUE_BYTES)] : ['GET', key]];
  };
  /** One client in each zone, in turn. */
  const from = (ports: readonly number[]) => async (): Promise<number> => {
    const means: number[] = [];
    for (const port of ports)
      means.push(1_000 / (await runClosedLoop({ port, db: 3, clients: 1, seconds: 0.5, operation })).perSecond);
    return sum(means) / means.length;
  };
  const fromEach = ({ servers }: Contestant): Side['meanMs'] => from(servers.map(({ port }) => port));
  await compare('95 % GET, three zones', [
    { name: 'Redis, from another zone', meanMs: from([remote]) },
    { name: 'Redis', meanMs: from([redis.port, remote, remote]) },
    { name: 'coterie', against: 'Redis', meanMs: fromEach(await startInZones('confirmed')) },
    { name: 'coterie, local', against: 'Redis', meanMs: fromEach(await startInZones('local')) },
  ]);
}

await onLoopback();
await inZones();
process.stdout.write(`\n\`${commandLine('bench -- latency')}\`: ${rounds} rounds. ${machineLine(describeMachine())}\n`);
process.exit(0);
