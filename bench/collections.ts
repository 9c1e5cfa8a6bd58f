/**
 * Benchmarks hashes and sorted sets in each kind of keyspace, alternating on the same three in-memory nodes. Prints
 * medians. A round with an error reply is reported and left out.
 *
 *     npm run bench -- collections
 *     npm run bench -- collections --only session --rounds 5 --against e26a385
 */

import { MAX_FIELDS } from '../src/records/crdt/limits.ts';
import { sendRequests } from '../src/tools/redis-client/resp-client.ts';
import { buildCheckout, buildCommit } from './compare/builds.ts';
import { type Contestant, command } from './harness/contestant.ts';
import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { type BenchmarkCommand, ErrorReply, runRedisBenchmark } from './harness/redis-benchmark.ts';
import { grouped, markdownTable } from './harness/report.ts';
import { startCoterie } from './harness/start-coterie.ts';
import { requireRedis } from './harness/start-redis.ts';
import { median } from './harness/statistics.ts';

const DATABASES = [0, 1, 2, 3];
const SESSIONS = 9_000;
const TIMEOUT_MS = 60_000;

const flags = readFlags({
  rounds: { type: 'string', default: '3' },
  requests: { type: 'string', default: '15000' },
  only: { type: 'string', default: '' },
  against: { type: 'string', default: '' },
});
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 1000));
const requests = orRefuse(() => numberFlag('requests', flags.requests, 1000, 1e9));
const others = flags.against === '' ? [] : [orRefuse(() => buildCommit(flags.against))];

/** Measures some figures of one database. */
type Case = (cluster: Contestant, db: number) => Promise<Record<string, number>>;

/** @returns the milliseconds that the commands took. @throws the first error among the replies. */
async function run(port: number, db: number, commands: readonly string[][]): Promise<number> {
  const startedMs = performance.now();
  const replies = await sendRequests({ host: '127.0.0.1', port }, [['SELECT', `${db}`], ...commands], TIMEOUT_MS);
  const error = replies.find(reply => reply instanceof Error);
  if (error !== undefined) throw new ErrorReply(error.message);
  return performance.now() - startedMs;
}

/** Requests per second of 48 unpipelined clients, spread evenly over the nodes. */
async function rateOf(cluster: Contestant, db: number, command: BenchmarkCommand, count = requests): Promise<number> {
  const load = { db, command, pipeline: 1, connections: 16, keys: MAX_FIELDS, valueBytes: 10 };
  const startedMs = performance.now();
  await Promise.all(
    cluster.servers.map(({ port }) => runRedisBenchmark({ ...load, requests: Math.ceil(count / 3), port })),
  );
  return (1000 * count) / (performance.now() - startedMs);
}

const largeCollections: Case = async (cluster, db) => {
  const rate = (command: BenchmarkCommand, count?: number) => rateOf(cluster, db, command, count);
  const rates = {
    '`HSET` a second, in one hash of 10,000 fields': await rate('HSET'),
    '`HGET` a second, the same': await rate('HGET'),
    '`ZINCRBY` a second, in one sorted set of 10,000 members': await rate('ZINCRBY'),
    '`ZRANGE` of ten per second, while as many clients add to it': (
      await Promise.all([rate('ZRANGE', requests / 10), rate('ZINCRBY', requests / 10)])
    )[0],
  };
  const fields = Array.from({ length: MAX_FIELDS }, (_, i) => [`field:${i}`, 'v']).flat();
  await run(cluster.port, db, [['HSET', 'full', ...fields]]);
  await cluster.rest();
  return { ...rates, 'ms for `DEL` of 10,000 fields': await run(cluster.port, db, [['DEL', 'full']]) };
};

/** Hashes with a 20-byte key, five 10-byte fields and values, and a TTL. Each node gets a pipeline for a third of them. */
const sessionHashes: Case = async (cluster, db) => {
  const fields = [1, 2, 3, 4, 5].flatMap(i => [`attribute${i}`, '0123456789']);
  const keysOf = (node: number): string[] =>
    Array.from({ length: SESSIONS / 3 }, (_, i) => `session:${String(3 * i + node).padStart(12, '0')}`);
  /** The CPU time of all nodes per key, until they have replicated. */
  const cpuMicros = async (...steps: readonly ((key: string) => string[])[]): Promise<number> => {
    const before = cluster.cpuSeconds();
    for (const commandOf of steps)
      await Promise.all(cluster.servers.map(({ port }, node) => run(port, db, keysOf(node).map(commandOf))));
    await cluster.rest();
    return (1e6 * (cluster.cpuSeconds() - before)) / SESSIONS;
  };
  const bytesPerKey = async (): Promise<number> =>
    Number(/used_memory_dataset:(\d+)/.exec(String(await command(cluster.servers[0]!, 'INFO', 'memory')))![1]) /
    SESSIONS;
  await run(cluster.port, db, [['FLUSHALL']]);
  await cluster.rest();
  const figures = {
    'Session hash: `HSET` and `EXPIRE`, µs': await cpuMicros(
      key => ['HSET', key, ...fields],
      key => ['EXPIRE', key, '3600'],
    ),
    'Session hash: bytes per node': await bytesPerKey(),
    'Session hash: `HGETALL`, µs': await cpuMicros(key => ['HGETALL', key]),
    'Session hash: `DEL`, µs': await cpuMicros(key => ['DEL', key]),
  };
  await run(cluster.port, db, [['FLUSHALL']]);
  return figures;
};

const CASES: Readonly<Record<string, Case>> = { session: sessionHashes, large: largeCollections };
const cases = orRefuse(() => {
  if (flags.only !== '' && !Object.hasOwn(CASES, flags.only)) throw new Error('--only: expected session or large');
  return flags.only === '' ? Object.values(CASES) : [CASES[flags.only]!];
});
requireRedis();
const builds = [await buildCheckout(), ...others];
const clusters: Contestant[] = [];
for (const { program } of builds) clusters.push(await startCoterie(3, [], 'none', { program }));

/** By figure and database: for each round, the figure of each build. */
const samples = new Map<string, number[][][]>();
const failures: string[] = [];
// The first round fills the keys and warms up the JIT.
for (const measure of cases)
  for (let round = 0; round <= rounds; round++)
    for (const db of DATABASES) {
      process.stderr.write(`round ${round}, database ${db}\n`);
      try {
        const results: Record<string, number>[] = [];
        for (const cluster of clusters) {
          results.push(await measure(cluster, db));
          await cluster.rest();
        }
        for (const name of round === 0 ? [] : Object.keys(results[0]!))
          samples.getOrInsertComputed(name, () => DATABASES.map(() => []))[db]!.push(results.map(each => each[name]!));
      } catch (error) {
        if (!(error instanceof ErrorReply)) throw error;
        failures.push(`database ${db}, round ${round}: ${error.message}`);
      }
    }
await Promise.all(clusters.map(cluster => cluster.stop()));

/** The median, and with `--against` the median of its ratios to the other build's figure. */
function cellOf(rounds: readonly number[][]): string {
  if (rounds.length === 0) return 'failed';
  const figure = grouped(median(rounds.map(([own]) => own!)));
  return others.length === 0
    ? figure
    : `${figure} (× ${median(rounds.map(([own, other]) => own! / other!)).toFixed(2)})`;
}

const headings = ['', ...DATABASES.map(db => `database ${db}`)];
const rows = [...samples].map(([name, byDatabase]) => [name, ...byDatabase.map(cellOf)]);
process.stdout.write(`${[markdownTable(headings, rows), ...failures, machineLine(describeMachine())].join('\n')}\n`);
if (failures.length > 0) process.exitCode = 1;
