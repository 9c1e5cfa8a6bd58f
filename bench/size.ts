/**
 * One `coterie-server` and then one Redis with gigabytes of data: memory against the documented formula, and the longest
 * pause while they are filled, while a part of the keys expires, and while the rest is flushed. Exits with 1 if
 * Coterie exceeds either limit. See docs/operating/benchmarks.md.
 *
 *     npm run bench -- size [--gigabytes 10 --million-keys 50 --only mixed,keys --servers coterie,redis --in-memory]
 */

import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { baseBytesOf, DATA_FACTOR } from '../src/node/memory-plan.ts';
import { command } from './harness/contestant.ts';
import { commandLine, listFlag, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { freePorts } from './harness/free-ports.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { PAUSE_PROBE, type PauseReport, probe } from './harness/probe-report.ts';
import { cpuSeconds, memoryOf, residentAtRest } from './harness/proc.ts';
import { grouped, markdownTable, mib } from './harness/report.ts';
import type { ServerProcess } from './harness/server-process.ts';
import { addItems, COMMON_SHAPES, type Shape, STRONG_SHAPES } from './harness/shapes.ts';
import { requireRedis } from './harness/start-redis.ts';
import { coterieServer, installCoterie, redisServer, timeToFirstWrite } from './harness/start-server.ts';
import { longestWaitDuring } from './harness/steady-writer.ts';
import { temporaryDirectory } from './harness/temporary-directory.ts';

const MAX_PAUSE_MS = 100;
/** The shapes take turns, so that they are interleaved in memory. */
const ROUNDS = 20;
/** One key in this many expires. */
const EXPIRING_EVERY = 5;
const POLL_INTERVAL_MS = 2_000;

const flags = readFlags({
  gigabytes: { type: 'string', default: '10' },
  'million-keys': { type: 'string', default: '50' },
  only: { type: 'string' },
  servers: { type: 'string' },
  'in-memory': { type: 'boolean', default: false },
});
const bytes = 1e9 * orRefuse(() => numberFlag('gigabytes', flags.gigabytes, 0.01, 1_000));
const keys = 1e6 * orRefuse(() => numberFlag('million-keys', flags['million-keys'], 0.01, 2_000));
const datasets = orRefuse(() => listFlag('only', flags.only, ['mixed', 'keys']));
const servers = orRefuse(() => listFlag('servers', flags.servers, ['coterie', 'redis']));
requireRedis();

type Dataset = readonly { readonly shape: Shape; readonly count: number }[];

/** A shape's share of the bytes grows with its items' size, up to that of a kibibyte. */
function mixedDataset(): Dataset {
  const { 'long keys': _, ...usual } = { ...COMMON_SHAPES, ...STRONG_SHAPES };
  const shapes: readonly Shape[] = Object.values(usual);
  const weightOf = (shape: Shape): number => Math.min(shape.bytes, 1024);
  const total = shapes.reduce((sum, shape) => sum + weightOf(shape), 0);
  return shapes.map(shape => ({ shape, count: (bytes * weightOf(shape)) / total / shape.bytes }));
}

async function infoOf(server: ServerProcess, field: string): Promise<number> {
  return Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(String(await command(server, 'INFO')))![1]);
}

async function fill(server: ServerProcess, dataset: Dataset): Promise<void> {
  for (let round = 1; round <= ROUNDS; round++) {
    for (const { shape, count } of dataset) {
      const [from, to] = [round - 1, round].map(each => Math.round((count * each) / ROUNDS));
      await addItems(server.port, 0, shape, from!, to!);
    }
    process.stderr.write(`${server.name}: ${round} of ${ROUNDS}, ${mib(memoryOf(server.pid).residentBytes)}\n`);
  }
}

/** Gives keys a short TTL, as fast as the server takes the commands, and waits until expiry has stopped. */
async function expire(server: ServerProcess, dataset: Dataset): Promise<void> {
  for (const { shape, count } of dataset) {
    const expiry: Shape = { bytes: 1, add: i => ['EXPIRE', shape.add(i)[1]!, '1'] };
    await addItems(server.port, 0, expiry, 0, Math.round(count / EXPIRING_EVERY));
  }
  for (let [before, now] = [-1, 0]; now > before; [before, now] = [now, await infoOf(server, 'expired_keys')])
    await sleep(POLL_INTERVAL_MS);
}

async function flush(server: ServerProcess): Promise<void> {
  await command(server, 'FLUSHALL', 'ASYNC');
}

const starters = { coterie: coterieServer(await installCoterie(), undefined, [PAUSE_PROBE]), redis: redisServer };
// Both write every change to disk, and neither takes a snapshot.
const ON_DISK = ['--save', '86400 1', '--auto-aof-rewrite-percentage', '0'];
const directives = flags['in-memory'] ? ['--appendonly', 'no'] : ON_DISK;
const rows: string[][] = [];
let isWithinLimits = true;

async function measure(name: string, dataset: Dataset, kind: keyof typeof starters): Promise<void> {
  const [[port], directory] = [await freePorts(1), temporaryDirectory()];
  const { server } = await timeToFirstWrite(() => starters[kind](port!, directory, ...directives));
  const report = async () => (kind === 'coterie' ? probe<PauseReport>(server.pid, () => server.lines) : undefined);
  await report();
  let allowedBytes = 0;
  for (const [phase, run] of Object.entries({ fill, expire, flush })) {
    const startSeconds = cpuSeconds(server.pid);
    const waitMs = await longestWaitDuring(port!, () => run(server, dataset).then(() => residentAtRest(server.pid)));
    const [usedBytes, probed] = [await infoOf(server, 'used_memory'), await report()];
    const { residentBytes, peakBytes } = memoryOf(server.pid);
    allowedBytes = Math.max(allowedBytes, baseBytesOf(Number.POSITIVE_INFINITY) + DATA_FACTOR * usedBytes);
    if (probed !== undefined) isWithinLimits &&= peakBytes <= allowedBytes && probed.longestPauseMs <= MAX_PAUSE_MS;
    rows.push([
      `${name}, ${server.name}: ${phase}`,
      grouped(Number(await command(server, 'DBSIZE'))),
      `${grouped(cpuSeconds(server.pid) - startSeconds)} s`,
      ...[usedBytes, residentBytes, peakBytes].map(mib),
      ...(probed ? [mib(allowedBytes), `${grouped(probed.longestPauseMs)} ms`] : ['', '']),
      `${grouped(waitMs)} ms`,
    ]);
    process.stderr.write(`${rows.at(-1)!.join(' | ')}\n`);
  }
  await server.kill();
  rmSync(directory, { recursive: true });
}

for (const name of datasets) {
  const dataset = name === 'mixed' ? mixedDataset() : [{ shape: COMMON_SHAPES['small strings'], count: keys }];
  for (const kind of servers) await measure(name, dataset, kind);
}
const headings = ['', 'keys', 'CPU', '`used_memory`', 'resident', 'peak', 'allowed', 'longest pause', 'slowest `SET`'];
process.stdout.write(
  `\n${markdownTable(headings, rows)}\n\n\`${commandLine('bench -- size')}\`. ${machineLine(describeMachine())}\n`,
);
process.exit(isWithinLimits ? 0 : 1);
