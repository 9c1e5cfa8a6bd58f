/**
 * The memory of three nodes over a long time, for decision 0029. The nodes have disks, and TLS for clients and
 * between them. The load is light and overwrites the same keys, so memory stops growing when the buffers are full.
 *
 *     npm run bench -- endurance [--minutes 60] [--pause-ms 5000] [--short-writes] [--runtime PATH]
 *
 * `--short-writes` chooses another load, which fills the Raft log with short entries.
 * `--runtime` names a program that runs the nodes instead of Node.js. Needs `openssl`.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { temporaryDirectory } from '../test/support/temporary-directory.ts';
import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { memoryOf } from './harness/proc.ts';
import { mib } from './harness/report.ts';
import { startCoterie } from './harness/start-coterie.ts';

const KEYS = 2_000;
const KEYS_A_ROUND = 50;
const KEYSPACES = [0, 1, 3];
const VALUE = 'v'.repeat(200);
const LARGE_VALUE = 'v'.repeat(100_000);
const SCRIPT = `redis.call('HSET', KEYS[1], ARGV[1], cjson.encode({ ARGV[1] })) return redis.call('HLEN', KEYS[1])`;

const flags = readFlags({
  minutes: { type: 'string', default: '60' },
  'pause-ms': { type: 'string', default: '5000' },
  'short-writes': { type: 'boolean', default: false },
  runtime: { type: 'string' },
});
const minutes = orRefuse(() => numberFlag('minutes', flags.minutes, 1, 100_000));
const pauseMs = orRefuse(() => numberFlag('pause-ms', flags['pause-ms'], 0, 60_000));

const directory = temporaryDirectory();
const [cert, key] = [join(directory, 'node.crt'), join(directory, 'node.key')];
const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=node -days 90 -addext subjectAltName=IP:127.0.0.1';
execFileSync('openssl', [...request.split(' '), '-keyout', key, '-out', cert], { stdio: 'pipe' });
const tlsFiles = ['--tls-cert-file', cert, '--tls-key-file', key, '--tls-ca-cert-file', cert];
const tls = { ca: readFileSync(cert), cert: readFileSync(cert), key: readFileSync(key) };

const cluster = await startCoterie(3, [], 'batched', {
  runtime: flags.runtime,
  flags: port => ['--tls-port', String(port), '--tls-cluster', 'yes', ...tlsFiles],
});

/** Opens a connection to this round's node. */
function connect(round: number): Redis {
  const { port } = cluster.servers[round % cluster.servers.length]!;
  return new Redis({ host: '127.0.0.1', port, tls, retryStrategy: null });
}

/** Writes and reads in each keyspace and runs a script. */
async function runMixedRound(round: number): Promise<Error[]> {
  const client = connect(round);
  const pipeline = client.pipeline();
  for (const keyspace of KEYSPACES) {
    pipeline.select(keyspace).set('large', LARGE_VALUE);
    for (let i = 0; i < KEYS_A_ROUND; i++) {
      const name = `key:${(round * KEYS_A_ROUND + i) % KEYS}`;
      pipeline.set(name, VALUE).get(name);
    }
  }
  for (let i = 0; i < 5; i++) pipeline.eval(SCRIPT, 1, `hash:${i}`, round % 200);
  const replies = (await pipeline.exec()) ?? [];
  client.disconnect();
  return replies.flatMap(([error]) => error ?? []);
}

/** Writes short values to database 3 sequentially, so that each becomes its own log entry. */
async function runShortWrites(round: number): Promise<Error[]> {
  const client = connect(round);
  const errors: Error[] = [];
  await client.select(3);
  for (let i = 0; i < KEYS_A_ROUND; i++) await client.set(`key:${i}`, round).catch(error => errors.push(error));
  client.disconnect();
  return errors;
}

const runRound = flags['short-writes'] ? runShortWrites : runMixedRound;
const startMs = performance.now();
let round = 0;
for (let minute = 1; minute <= minutes; minute++) {
  const errors: Error[] = [];
  while (performance.now() - startMs < minute * 60_000) {
    errors.push(...(await runRound(round++)));
    await sleep(pauseMs);
  }
  const resident = cluster.pids.map(pid => mib(memoryOf(pid).residentBytes)).join(', ');
  const time = `${round} rounds and ${cluster.cpuSeconds().toFixed(0)} s of CPU time so far`;
  const failures = errors.length === 0 ? 'no errors' : `${errors.length} errors, first "${errors[0]!.message}"`;
  process.stdout.write(`minute ${minute}: ${resident}; ${time}; ${failures}\n`);
}
await cluster.stop();
