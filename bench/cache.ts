/**
 * A three-node cache against one Redis, both with `allkeys-lru` and the same `maxmemory`: the miss ratio on Zipf traces,
 * and the throughput of a full cache. See docs/using/eviction.md.
 *
 *     npm run bench -- cache [--databases 0,3 --requests 200000 --rate 8000 --only misses|throughput] [--json FILE]
 *
 * The traces are paced, because Redis's LRU clock counts whole seconds, and would be blind in a faster run.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { randomFraction } from '../src/lib/random.ts';
import { SeededRandom } from '../src/lib/seeded-random.ts';
import { RespConnection, sendRequests, throwOnError } from '../src/tools/redis-client/resp-client.ts';
import { type Contestant, command } from './harness/contestant.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { runRedisBenchmark } from './harness/redis-benchmark.ts';
import { grouped, markdownTable, writeJson } from './harness/report.ts';
import type { ServerProcess } from './harness/server-process.ts';
import { startCoterie } from './harness/start-coterie.ts';
import { requireRedis, startRedis } from './harness/start-redis.ts';
import { median } from './harness/statistics.ts';

const KINDS = ['eventual', 'quorum', 'mirror', 'strong'];
const MAX_MEMORY = '16mb';
/** About a tenth of the keys fit. */
const [KEYS, VALUE] = [150_000, 'x'.repeat(1_000)];
const PIPELINE = 50;
const TIMEOUT_MS = 30_000;
/** The time for the others to notice that a node is down. */
const FAILOVER_MS = 5_000;
const ROUNDS = 3;

const flags = readFlags({
  databases: { type: 'string', default: '0,3' },
  requests: { type: 'string', default: '200000' },
  rate: { type: 'string', default: '8000' },
  only: { type: 'string' },
  json: { type: 'string' },
});
const databases = flags.databases.split(',').map(text => orRefuse(() => numberFlag('databases', text, 0, 3)));
const requests = orRefuse(() => numberFlag('requests', flags.requests, 1_000, 1e8));
const rate = orRefuse(() => numberFlag('rate', flags.rate, 100, 1e7));
requireRedis();

/** Key numbers, where the probability of the n-th is proportional to n^−exponent. */
function zipfTrace(exponent: number): Uint32Array {
  const sums = new Float64Array(KEYS);
  for (let i = 0; i < KEYS; i++) sums[i] = (sums[i - 1] ?? 0) + (i + 1) ** -exponent;
  const random = new SeededRandom(1);
  return Uint32Array.from({ length: requests }, () => {
    const point = randomFraction(random) * sums.at(-1)!;
    let [low, high] = [0, KEYS - 1];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (sums[middle]! < point) low = middle + 1;
      else high = middle;
    }
    return low;
  });
}

/** Reads each key and sets it after a miss, through the servers in turn. The first half of the trace is a warm-up. */
async function missRatio(servers: readonly ServerProcess[], db: number, trace: Uint32Array): Promise<number> {
  const connections = servers.map(({ port }) => new RespConnection({ host: '127.0.0.1', port }));
  for (const connection of connections) await connection.send([['SELECT', String(db)]], TIMEOUT_MS);
  const startMs = performance.now();
  let [reads, misses] = [0, 0];
  for (let first = 0; first < trace.length; first += PIPELINE) {
    const aheadMs = startMs + (1_000 * first) / rate - performance.now();
    if (aheadMs > 1) await sleep(aheadMs);
    const connection = connections[(first / PIPELINE) % connections.length]!;
    const keys = Array.from(trace.subarray(first, first + PIPELINE), key => `key:${key}`);
    const values = throwOnError(
      await connection.send(
        keys.map(key => ['GET', key]),
        TIMEOUT_MS,
      ),
    );
    const missed = [...new Set(keys.filter((_, i) => values[i] === null))];
    if (missed.length > 0)
      throwOnError(
        await connection.send(
          missed.map(key => ['SET', key, VALUE]),
          TIMEOUT_MS,
        ),
      );
    if (first >= trace.length / 2) [reads, misses] = [reads + keys.length, misses + missed.length];
  }
  for (const connection of connections) connection.close();
  return misses / reads;
}

async function limit({ servers }: Contestant, maxMemory: string): Promise<void> {
  for (const server of servers)
    await command(server, 'CONFIG', 'SET', 'maxmemory', maxMemory, 'maxmemory-policy', 'allkeys-lru');
}

/** Redis and all keyspaces run the trace at the same time. */
async function compareMisses(exponent: number, clients: 'all nodes' | 'one node' | 'one node down') {
  const [redis, coterie] = [await startRedis(0), await startCoterie(3)];
  for (const contestant of [redis, coterie]) await limit(contestant, MAX_MEMORY);
  if (clients === 'one node down') {
    await coterie.servers[2]!.kill();
    await sleep(FAILOVER_MS);
  }
  // A single node is a follower, whose hits the leader does not see itself.
  const leader = String(
    await command(coterie.servers[0]!, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster').catch(() => ''),
  );
  const up = coterie.servers.filter(({ isRunning }) => isRunning);
  const servers = clients === 'one node' ? [up.find(({ port }) => !leader.endsWith(`,${port}`))!] : up;
  const trace = zipfTrace(exponent);
  const [ofRedis, ...ours] = await Promise.all([
    missRatio(redis.servers, 0, trace),
    ...databases.map(db => missRatio(servers, db, trace)),
  ]);
  await Promise.all([redis.stop(), coterie.stop()]);
  const cells = ours.map(ratio => `${ratio.toFixed(3)} (${(ratio / ofRedis!).toFixed(2)}×)`);
  return [`Zipf ${exponent.toFixed(1)}, ${clients}`, ofRedis!.toFixed(3), ...cells];
}

/** `SET` of new keys and `GET` of present ones alternately with free memory and in a full cache. */
async function compareThroughput(nodes: number, db: number): Promise<readonly (readonly string[])[]> {
  const coterie = await startCoterie(nodes);
  const measure = async (name: 'GET' | 'SET', keys: number, requests = 100_000) => {
    const before = coterie.cpuSeconds();
    const run = { port: coterie.port, db, pipeline: 16, connections: 50, valueBytes: 100, requests };
    const { requestsPerSecond } = await runRedisBenchmark({ ...run, command: name, keys });
    await coterie.rest();
    return { requestsPerSecond, cpuMicros: (1e6 * (coterie.cpuSeconds() - before)) / run.requests };
  };
  const measureBoth = async (maxMemory: string) => {
    await limit(coterie, maxMemory);
    throwOnError(await sendRequests({ host: '127.0.0.1', port: coterie.port }, [['FLUSHALL']], TIMEOUT_MS));
    await measure('SET', 1e9);
    const SET = await measure('SET', 1e9);
    await measure('SET', 10_000, 30_000);
    return { SET, GET: await measure('GET', 10_000) };
  };
  const rounds: Record<'free' | 'full', Awaited<ReturnType<typeof measureBoth>>>[] = [];
  for (let round = 0; round < ROUNDS; round++)
    rounds.push({ free: await measureBoth('4gb'), full: await measureBoth('12mb') });
  await coterie.stop();
  return (['SET', 'GET'] as const).map(name => {
    const of = (state: 'free' | 'full', figure: 'requestsPerSecond' | 'cpuMicros'): number =>
      median(rounds.map(round => round[state][name][figure]));
    const [free, full] = [of('free', 'requestsPerSecond'), of('full', 'requestsPerSecond')];
    const cpu = [of('free', 'cpuMicros'), of('full', 'cpuMicros')].map(micros => `${micros.toFixed(1)} µs`);
    return [
      `${name}, ${KINDS[db]}, ${nodes} ${nodes === 1 ? 'node' : 'nodes'}`,
      grouped(free),
      grouped(full),
      (full / free).toFixed(2),
      ...cpu,
    ];
  });
}

const machine = describeMachine();
const tables: { readonly headings: readonly string[]; readonly rows: (readonly string[])[] }[] = [];
function add(...rows: readonly (readonly string[])[]): void {
  tables.at(-1)!.rows.push(...rows);
  for (const row of rows) process.stderr.write(`${row.join(' | ')}\n`);
}
if (flags.only !== 'throughput') {
  tables.push({ headings: ['miss ratio', 'Redis', ...databases.map(db => KINDS[db]!)], rows: [] });
  for (const exponent of [1, 0.8])
    for (const clients of ['all nodes', 'one node', 'one node down'] as const)
      add(await compareMisses(exponent, clients));
}
if (flags.only !== 'misses') {
  tables.push({ headings: ['per second', 'not full', 'full', 'ratio', 'CPU, not full', 'CPU, full'], rows: [] });
  for (const db of databases) for (const nodes of [1, 3]) add(...(await compareThroughput(nodes, db)));
}
const text = tables.map(({ headings, rows }) => markdownTable(headings, rows)).join('\n\n');
process.stdout.write(`${text}\n\n\`${commandLine('bench -- cache')}\`. ${machineLine(machine)}\n`);
writeJson('cache', flags.json, { command: commandLine('bench -- cache'), machine, tables });
process.exit(0);
