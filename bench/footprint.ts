/**
 * The startup time and resident memory of `coterie-server` and Redis, both with `appendonly yes`: see
 * docs/operating/benchmarks.md.
 *
 *     npm run bench -- footprint [--only start|idle|load] [--rounds 9 --keys 300000 --limit-mib 256]
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../test/support/free-ports.ts';
import { temporaryDirectory } from '../test/support/temporary-directory.ts';
import { command } from './harness/contestant.ts';
import { benchmarkKey, fill } from './harness/fill.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { cpuSeconds, memoryOf } from './harness/proc.ts';
import { runRedisBenchmark } from './harness/redis-benchmark.ts';
import { markdownTable, mib } from './harness/report.ts';
import { requireRedis } from './harness/start-redis.ts';
import { coterieServer, installCoterie, redisServer, type Starter, timeToFirstWrite } from './harness/start-server.ts';
import { median } from './harness/statistics.ts';

/** Until a node has released the memory of its startup. */
const IDLE_MS = 25_000;
const VALUE_BYTES = 64;
const PARTS = { start: measureStart, idle: measureIdle, load: measureLoad } as const;

const flags = readFlags({
  only: { type: 'string' },
  rounds: { type: 'string', default: '9' },
  keys: { type: 'string', default: '300000' },
  'limit-mib': { type: 'string', default: '256' },
});
const parts = orRefuse(() => {
  const chosen = Object.entries(PARTS).filter(([name]) => name === (flags.only ?? name));
  if (chosen.length > 0) return chosen;
  throw new Error(`--only: "${flags.only}" is not allowed; expected one of ${Object.keys(PARTS).join(', ')}`);
});
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 100));
const keys = orRefuse(() => numberFlag('keys', flags.keys, 1, 1e8));
const limitMib = orRefuse(() => numberFlag('limit-mib', flags['limit-mib'], 128, 1e6));
requireRedis();

const machine = describeMachine();
const program = await installCoterie();
const coterie = coterieServer(program);
const [port] = await freePorts(1);
// Fills the compile cache.
await (await startEmpty(coterie)).server.stop();
for (const [, measure] of parts) process.stdout.write(`${await measure()}\n\n`);
process.stdout.write(`\`${commandLine('bench -- footprint')}\`. ${machineLine(machine)}\n`);
process.exit(0);

function startEmpty(start: Starter): ReturnType<typeof timeToFirstWrite> {
  const directory = temporaryDirectory();
  return timeToFirstWrite(() => start(port!, directory));
}

async function measureStart(): Promise<string> {
  type Times = { readonly seconds: number; readonly cpu: number };
  const once = async (start: Starter): Promise<Times> => {
    const { server, seconds } = await startEmpty(start);
    const cpu = cpuSeconds(server.pid);
    await server.kill();
    return { seconds, cpu };
  };
  const row = (name: string, all: readonly Times[]): string[] => [
    name,
    `${median(all.map(({ seconds }) => seconds)).toFixed(2)} s`,
    `${median(all.map(({ cpu }) => cpu)).toFixed(2)} s`,
  ];
  const [cold, warm, redis]: [Times[], Times[], Times[]] = [[], [], []];
  for (let round = 0; round < rounds; round++) {
    process.env['XDG_CACHE_HOME'] = temporaryDirectory();
    cold.push(await once(coterie));
    warm.push(await once(coterie));
    redis.push(await once(redisServer));
  }
  return markdownTable(
    ['', 'start to first write', 'CPU time'],
    [row('coterie-server', warm), row('with an empty compile cache', cold), row('Redis', redis)],
  );
}

async function measureIdle(): Promise<string> {
  const rows: string[][] = [];
  for (const start of [coterie, redisServer]) {
    const { server } = await startEmpty(start);
    await sleep(IDLE_MS);
    const { residentBytes, anonymousBytes } = memoryOf(server.pid);
    rows.push([server.name, mib(residentBytes), mib(anonymousBytes)]);
    await server.kill();
  }
  return markdownTable(['', 'resident, idle', 'of that anonymous'], rows);
}

/** Writes every key, then overwrites and reads as many at random, from 50 connections. */
async function measureLoad(): Promise<string> {
  const rows: string[][] = [];
  for (const [name, start] of [
    [`coterie-server in ${limitMib} MiB`, coterieServer(program, limitMib)],
    ['coterie-server without a limit', coterie],
    ['Redis', redisServer],
  ] as const) {
    const { server } = await startEmpty(start);
    let anonymousBytes = 0;
    const sampler = setInterval(() => {
      anonymousBytes = Math.max(anonymousBytes, memoryOf(server.pid).anonymousBytes);
    }, 50);
    const data = { port: server.port, db: 0, keys, valueBytes: VALUE_BYTES };
    await fill({ ...data, keyOf: benchmarkKey });
    const micros: string[] = [];
    for (const operation of ['SET', 'GET'] as const) {
      const before = cpuSeconds(server.pid);
      await runRedisBenchmark({ ...data, command: operation, pipeline: 16, connections: 50, requests: keys });
      micros.push(`${((1e6 * (cpuSeconds(server.pid) - before)) / keys).toFixed(1)} µs`);
    }
    const held = await command(server, 'DBSIZE');
    if (held !== keys + 1) throw new Error(`${name} holds ${held} keys of ${keys + 1}`);
    clearInterval(sampler);
    rows.push([name, mib(memoryOf(server.pid).peakBytes), mib(anonymousBytes), ...micros]);
    await server.kill();
  }
  return markdownTable(['', 'resident, peak', 'anonymous, peak', 'CPU per SET', 'CPU per GET'], rows);
}
