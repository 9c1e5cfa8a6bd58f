/**
 * How long a server with a million keys on disk takes from the start of its process to its first write, after it was
 * killed at rest. Coterie and Redis take turns: see docs/operating/benchmarks.md.
 *
 *     npm run bench -- restart [--keys 1000000 --value-bytes 64 --rounds 5] [--json FILE]
 *     npm run bench -- restart --eventual      `coterie start` and its database 0, instead of `coterie-server`
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../test/support/free-ports.ts';
import { temporaryDirectory } from '../test/support/temporary-directory.ts';
import { command } from './harness/contestant.ts';
import { benchmarkKey, fill } from './harness/fill.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { cpuSeconds, memoryOf } from './harness/proc.ts';
import { markdownTable, mib, writeJson } from './harness/report.ts';
import { ServerProcess } from './harness/server-process.ts';
import { requireRedis } from './harness/start-redis.ts';
import { coterieServer, installCoterie, redisServer, type Starter, timeToFirstWrite } from './harness/start-server.ts';
import { median } from './harness/statistics.ts';

/** Upper bound on Coterie ÷ Redis. */
const TARGET = 1.5;
/** A server is idle when it uses less than this CPU share for `REST_MS`. */
const MAX_REST_SHARE = 0.1;
const REST_MS = 1000;

interface Restart {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly residentBytes: number;
}

const flags = readFlags({
  keys: { type: 'string', default: '1000000' },
  'value-bytes': { type: 'string', default: '64' },
  rounds: { type: 'string', default: '5' },
  eventual: { type: 'boolean' },
  json: { type: 'string' },
});
const keys = orRefuse(() => numberFlag('keys', flags.keys, 1, 1e8));
const valueBytes = orRefuse(() => numberFlag('value-bytes', flags['value-bytes'], 0, 1e6));
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 100));
requireRedis();

const machine = describeMachine();
const program = await installCoterie();
const [port, busPort] = await freePorts(2);
const coterieStart: Starter = (port, directory) => {
  const own = ['--name', 'n1', '--port', String(port), '--bus-port', String(busPort), '--data-dir', directory];
  return new ServerProcess('coterie start', port, process.execPath, [program, 'start', ...own]);
};
const startCoterie = await prepare(flags.eventual ? coterieStart : coterieServer(program));
const startRedis = await prepare(redisServer);
const [coterie, redis]: [Restart[], Restart[]] = [[], []];
for (let round = 1; round <= rounds; round++) {
  coterie.push(await restart(startCoterie));
  redis.push(await restart(startRedis));
}

const ratio = median(coterie.map(({ seconds }, i) => seconds / redis[i]!.seconds));
const table = markdownTable(
  ['', 'time to first write', 'min–max', 'CPU time', 'resident'],
  [row('coterie', coterie), row('Redis', redis)],
);
const verdict = `coterie ÷ Redis: ${ratio.toFixed(2)}; target: at most ${TARGET}; ${ratio <= TARGET ? 'met' : '**missed**'}.`;
const line = commandLine('bench -- restart');
process.stdout.write(`${table}\n\n${verdict}\n\n\`${line}\`. ${machineLine(machine)}\n`);
writeJson('restart', flags.json, { command: line, machine, keys, valueBytes, coterie, redis, ratio });
process.exit(0);

/** Fills a new directory. @returns what starts a server on it. */
async function prepare(starter: Starter): Promise<() => ServerProcess> {
  const directory = temporaryDirectory();
  const start = (): ServerProcess => starter(port!, directory);
  const { server } = await timeToFirstWrite(start);
  process.stderr.write(`filling ${server.name} with ${keys} keys …\n`);
  await fill({ port: server.port, db: 0, keys, valueBytes, keyOf: benchmarkKey });
  if (starter === redisServer) await rewriteAof(server);
  await untilAtRest(server);
  await server.kill();
  // The first restart turns the WAL into a table, which may start a compaction.
  const again = (await timeToFirstWrite(start)).server;
  await untilAtRest(again);
  await again.kill();
  return start;
}

/** Redis starts fastest from a rewritten file, which has the RDB format. */
async function rewriteAof(server: ServerProcess): Promise<void> {
  const isDone = async (): Promise<boolean> =>
    String(await command(server, 'INFO', 'persistence')).includes('aof_rewrite_in_progress:0');
  await server.untilReady(isDone);
  await command(server, 'BGREWRITEAOF');
  await server.untilReady(isDone);
}

async function untilAtRest(server: ServerProcess): Promise<void> {
  await server.untilReady(async () => {
    const before = cpuSeconds(server.pid);
    await sleep(REST_MS);
    return cpuSeconds(server.pid) - before < (MAX_REST_SHARE * REST_MS) / 1000;
  });
}

async function restart(start: () => ServerProcess): Promise<Restart> {
  const { server, seconds } = await timeToFirstWrite(start);
  const result = { seconds, cpuSeconds: cpuSeconds(server.pid), residentBytes: memoryOf(server.pid).residentBytes };
  const held = await command(server, 'DBSIZE');
  if (held !== keys + 1) throw new Error(`${server.name} holds ${held} keys of ${keys + 1}`);
  await server.kill();
  return result;
}

function row(name: string, results: readonly Restart[]): string[] {
  const seconds = results.map(result => result.seconds);
  return [
    name,
    `${median(seconds).toFixed(2)} s`,
    `${Math.min(...seconds).toFixed(2)}–${Math.max(...seconds).toFixed(2)} s`,
    `${median(results.map(result => result.cpuSeconds)).toFixed(2)} s`,
    mib(median(results.map(result => result.residentBytes))),
  ];
}
