/**
 * Writes ten times `maxmemory` into a three-node cache of each kind, and exits with 1 after an `OOM` reply, a stale
 * value, growing resident memory or replicas that differ. See docs/using/eviction.md.
 *
 *     npm run bench -- cache-soak [--databases 0,1,2,3 --events none,kill,join --mib 64 --value-bytes 1000 --disk]
 *                                 [--lazy-gc]
 *
 * `kill` kills one node half-way and restarts it at the end. `join` adds a fourth node half-way. The measured node
 * collects garbage every few seconds, so that growth means a leak. `--lazy-gc` leaves that to V8, to show the real peak.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isReady, listNodes } from '../src/tools/redis-client/node-list.ts';
import { type Reply, RespConnection } from '../src/tools/redis-client/resp-client.ts';
import { freePorts } from '../test/support/free-ports.ts';
import { temporaryDirectory } from '../test/support/temporary-directory.ts';
import { command } from './harness/contestant.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { memoryOf } from './harness/proc.ts';
import { grouped, markdownTable, mib } from './harness/report.ts';
import type { ServerProcess } from './harness/server-process.ts';
import { startNode } from './harness/start-coterie.ts';
import { median } from './harness/statistics.ts';

const KINDS = ['eventual', 'quorum', 'mirror', 'strong'];
const TURNS = 10;
const PIPELINE = 100;
const TIMEOUT_MS = 30_000;
const CONVERGE_TIMEOUT_MS = 300_000;
/** Resident memory counts as level if the last fifth of the run needs at most this much more than the third. */
const MAX_GROWTH = 1.15;
const COLLECT_GARBAGE = ['--import', new URL('./harness/collect-garbage.ts', import.meta.url).href];

const flags = readFlags({
  databases: { type: 'string', default: '0,1,2,3' },
  events: { type: 'string', default: 'none,kill,join' },
  mib: { type: 'string', default: '64' },
  'value-bytes': { type: 'string', default: '1000' },
  'lazy-gc': { type: 'boolean', default: false },
  disk: { type: 'boolean', default: false },
});
const databases = flags.databases.split(',').map(text => orRefuse(() => numberFlag('databases', text, 0, 3)));
const maxBytes = 2 ** 20 * orRefuse(() => numberFlag('mib', flags.mib, 1, 16_384));
const valueBytes = orRefuse(() => numberFlag('value-bytes', flags['value-bytes'], 16, 100_000));
const events = flags.events.split(',');
orRefuse(() => {
  if (events.some(event => !['none', 'kill', 'join'].includes(event)))
    throw new Error(`--events: "${flags.events}" is not allowed; expected some of none, kill and join`);
});

const writes = Math.ceil((TURNS * maxBytes) / valueBytes / PIPELINE) * PIPELINE;
/** Every key is written twice, in different halves of the run, so a node that returns holds outdated values. */
const keyOf = (write: number): string => `key:${write % (writes / 2)}`;
const valueAt = (write: number): string => `${write} `.padEnd(valueBytes, 'x');

async function connect({ port }: ServerProcess, db: number): Promise<RespConnection> {
  const connection = new RespConnection({ host: '127.0.0.1', port });
  await connection.send([['SELECT', String(db)]], TIMEOUT_MS);
  return connection;
}

async function untilWhole(servers: readonly ServerProcess[]): Promise<void> {
  for (const server of servers) {
    await server.untilReady(async () => {
      const nodes = await listNodes({ host: '127.0.0.1', port: server.port }, TIMEOUT_MS);
      return nodes.length === servers.length && nodes.every(isReady);
    });
    // A new node rejects writes until it has compared its clock with another one, which takes seconds under load.
    await server.untilReady(async () => (await command(server, 'DEL', 'probe')) === 0);
  }
}

async function converges(server: ServerProcess, db: number): Promise<boolean> {
  for (const deadlineMs = performance.now() + CONVERGE_TIMEOUT_MS; performance.now() < deadlineMs; await sleep(250))
    if ((await command(server, 'COTERIE', 'CONVERGED', String(db)).catch(() => undefined)) === 0) return true;
  return false;
}

/** Writes through two nodes, and retries what fails during a failover. `midway` runs once. */
async function writeAll(servers: readonly ServerProcess[], db: number, midway: () => Promise<void>) {
  const connections = await Promise.all(servers.slice(0, 2).map(server => connect(server, db)));
  const errors = { oom: 0, others: 0 };
  const resident: number[] = [];
  const errorCodes = new Set<string>();
  const startMs = performance.now();
  for (let first = 0; first < writes; first += PIPELINE) {
    if (first >= writes / 2 && first - PIPELINE < writes / 2) await midway();
    let left = Array.from({ length: PIPELINE }, (_, i) => first + i);
    for (const deadlineMs = performance.now() + TIMEOUT_MS; left.length > 0;) {
      const requests = left.map(write => ['SET', keyOf(write), valueAt(write)]);
      const replies = await connections[(first / PIPELINE) % 2]!.send(requests, TIMEOUT_MS);
      const failed = replies.filter(reply => reply instanceof Error);
      for (const { message } of failed) {
        const code = message.split(' ')[0]!;
        errors[code === 'OOM' ? 'oom' : 'others']++;
        if (!errorCodes.has(code)) process.stderr.write(`write ${grouped(first)}: ${message}\n`);
        errorCodes.add(code);
      }
      if (failed.length > 0 && performance.now() > deadlineMs) throw failed[0];
      left = left.filter((_, i) => replies[i] instanceof Error);
      if (left.length > 0) await sleep(20);
    }
    if (resident.length < (100 * first) / writes) resident.push(memoryOf(servers[0]!.pid).residentBytes);
  }
  for (const connection of connections) connection.close();
  const perSecond = (1_000 * writes) / (performance.now() - startMs);
  return { errors, perSecond, middleBytes: median(resident.slice(40, 60)), endBytes: median(resident.slice(80)) };
}

/** Reads every key through this node. */
async function readAll(server: ServerProcess, db: number): Promise<{ found: number; stale: number }> {
  const connection = await connect(server, db);
  const counts = { found: 0, stale: 0 };
  for (let first = writes / 2; first < writes; first += 10 * PIPELINE) {
    const batch = Array.from({ length: Math.min(10 * PIPELINE, writes - first) }, (_, i) => first + i);
    const [values] = await connection.send([['MGET', ...batch.map(keyOf)]], TIMEOUT_MS);
    if (values instanceof Error) throw values;
    for (const [i, value] of (values as readonly Reply[]).entries())
      if (value !== null) counts[value === valueAt(batch[i]!) ? 'found' : 'stale']++;
  }
  connection.close();
  return counts;
}

async function run(db: number, event: string): Promise<{ row: readonly string[]; hasPassed: boolean }> {
  const ports = await freePorts(8);
  const directory = flags.disk ? temporaryDirectory() : undefined;
  const seeds = ports.slice(4, 7).map(port => `127.0.0.1:${port}`);
  const start = (index: number): ServerProcess =>
    startNode(
      ports[index]!,
      ports[4 + index]!,
      [
        ...['--name', `n${index + 1}`, '--join', seeds.join(), ...(index < 3 ? ['--expect-nodes', '3'] : [])],
        ...['--maxmemory', String(maxBytes), '--maxmemory-policy', 'allkeys-lru', '--request-timeout', '5s'],
        ...(directory === undefined ? [] : ['--data-dir', join(directory, `n${index + 1}`)]),
      ],
      index === 0 && !flags['lazy-gc'] ? COLLECT_GARBAGE : [],
    );
  const servers = [0, 1, 2].map(start);
  await untilWhole(servers);
  const { errors, perSecond, middleBytes, endBytes } = await writeAll(servers, db, async () => {
    if (event === 'kill') await servers[2]!.kill();
    if (event === 'join') servers.push(start(3));
  });
  if (event === 'kill') servers[2] = start(2);
  await untilWhole(servers);
  const isConverged = await converges(servers[0]!, db);
  const { found, stale } = await readAll(servers.at(-1)!, db);
  const { peakBytes } = memoryOf(servers[0]!.pid);
  await Promise.all(servers.map(server => server.stop()));
  const isLevel = flags['lazy-gc'] || endBytes <= MAX_GROWTH * middleBytes;
  const hasPassed = errors.oom === 0 && stale === 0 && found > 0 && isConverged && isLevel;
  const counts = [perSecond, errors.oom, errors.others, found, stale].map(grouped);
  const memory = [middleBytes, endBytes, peakBytes].map(mib);
  const row = [KINDS[db]!, event, ...counts, ...memory, isConverged ? 'yes' : 'no', hasPassed ? 'pass' : 'FAIL'];
  process.stderr.write(`${row.join(' | ')}\n`);
  return { row, hasPassed };
}

const results = [];
for (const event of events) for (const db of databases) results.push(await run(db, event));
const headings = ['keyspace', 'event', 'SET/s', 'OOM', 'other errors', 'keys left', 'stale'];
const table = markdownTable(
  [...headings, 'resident half-way', 'at the end', 'peak', 'converged', 'result'],
  results.map(({ row }) => row),
);
process.stdout.write(`${table}\n\n\`${commandLine('bench -- cache-soak')}\`: ${grouped(writes)} writes in each row.\n`);
process.exit(results.every(({ hasPassed }) => hasPassed) ? 0 : 1);
