/**
 * Benchmarks hashes and sorted sets in each kind of keyspace, alternating on the same three in-memory nodes. Prints
 * medians. A round with an error reply is reported and left out.
 *
 *     npm run bench -- collections
 *     npm run bench -- collections --rounds 5 --requests 30000
 */
import { sendRequests } from '../src/io/redis-client/resp-client.ts';
import { MAX_FIELDS } from '../src/keyspaces/crdt/limits.ts';
import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { type BenchmarkCommand, ErrorReply, runRedisBenchmark } from './harness/redis-benchmark.ts';
import { grouped, markdownTable } from './harness/report.ts';
import { startCoterie } from './harness/start-coterie.ts';
import { requireRedis } from './harness/start-redis.ts';
import { median } from './harness/statistics.ts';

const DATABASES = [0, 1, 2, 3];
const SESSIONS = 10_000;
const TIMEOUT_MS = 30_000;

const flags = readFlags({ rounds: { type: 'string', default: '3' }, requests: { type: 'string', default: '15000' } });
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 1000));
const requests = orRefuse(() => numberFlag('requests', flags.requests, 1000, 1e9));
requireRedis();
const cluster = await startCoterie(3);

/** @returns the milliseconds that the commands took. @throws the first error among the replies. */
async function run(db: number, commands: readonly string[][]): Promise<number> {
  const startedMs = performance.now();
  const replies = await sendRequests(
    { host: '127.0.0.1', port: cluster.port },
    [['SELECT', `${db}`], ...commands],
    TIMEOUT_MS,
  );
  const error = replies.find(reply => reply instanceof Error);
  if (error !== undefined) throw new ErrorReply(error.message);
  return performance.now() - startedMs;
}

/** Requests per second of 48 unpipelined clients, spread evenly over the nodes. */
async function rateOf(db: number, command: BenchmarkCommand, count = requests): Promise<number> {
  const each = {
    db,
    command,
    pipeline: 1,
    connections: 16,
    keys: MAX_FIELDS,
    valueBytes: 10,
    requests: Math.ceil(count / 3),
  };
  const startedMs = performance.now();
  await Promise.all(cluster.servers.map(({ port }) => runRedisBenchmark({ ...each, port })));
  return (1000 * count) / (performance.now() - startedMs);
}

/** The rate of top-ten reads of a full sorted set, under an equal number of writes. */
async function rateOfTopTen(db: number): Promise<number> {
  const [reads] = await Promise.all([rateOf(db, 'ZRANGE', requests / 10), rateOf(db, 'ZINCRBY', requests / 10)]);
  return reads;
}

async function deletionMs(db: number): Promise<number> {
  await run(db, [['HSET', 'full', ...Array.from({ length: MAX_FIELDS }, (_, i) => [`field:${i}`, 'v']).flat()]]);
  await cluster.rest();
  return run(db, [['DEL', 'full']]);
}

/** Bytes per node for a hash with a 20-byte key and five 10-byte fields and values. */
async function bytesOfSession(db: number): Promise<number> {
  await run(db, [['FLUSHALL']]);
  const fields = [1, 2, 3, 4, 5].flatMap(i => [`attribute${i}`, '0123456789']);
  await run(
    db,
    Array.from({ length: SESSIONS }, (_, i) => ['HSET', `session:${String(i).padStart(12, '0')}`, ...fields]),
  );
  await cluster.rest();
  const [info] = await sendRequests({ host: '127.0.0.1', port: cluster.port }, [['INFO', 'memory']], TIMEOUT_MS);
  return Number(/used_memory_dataset:(\d+)/.exec(String(info))![1]) / SESSIONS;
}

const FIGURES: Readonly<Record<string, (db: number) => Promise<number>>> = {
  '`HSET` a second, in one hash of 10,000 fields': db => rateOf(db, 'HSET'),
  '`HGET` a second, the same': db => rateOf(db, 'HGET'),
  '`ZINCRBY` a second, in one sorted set of 10,000 members': db => rateOf(db, 'ZINCRBY'),
  '`ZRANGE` of ten per second, while as many clients add to it': rateOfTopTen,
  'ms for `DEL` of 10,000 fields': deletionMs,
  'bytes for a hash of five short fields': bytesOfSession,
};

const rows: string[][] = [];
const failures: string[] = [];
for (const [name, measure] of Object.entries(FIGURES)) {
  process.stderr.write(`${name}\n`);
  const samples = DATABASES.map((): number[] => []);
  // The first round fills the keys and warms up the JIT.
  for (let round = 0; round <= rounds; round++) {
    for (const db of DATABASES) {
      try {
        const figure = await measure(db);
        if (round > 0) samples[db]!.push(figure);
      } catch (error) {
        if (!(error instanceof ErrorReply)) throw error;
        failures.push(`${name}, database ${db}, round ${round}: ${error.message}`);
      }
      await cluster.rest();
    }
  }
  rows.push([name, ...samples.map(each => (each.length > 0 ? grouped(median(each)) : 'failed'))]);
}
await cluster.stop();
const headings = ['', ...DATABASES.map(db => `database ${db}`)];
process.stdout.write(`${[markdownTable(headings, rows), ...failures, machineLine(describeMachine())].join('\n')}\n`);
if (failures.length > 0) process.exitCode = 1;
