/** Memory and pauses while a server is filled, while a part of its keys expires, and while the rest is flushed. */
import { setTimeout as sleep } from 'node:timers/promises';
import { baseBytesOf, DATA_FACTOR } from '../../src/node/options/memory-plan.ts';
import { command } from '../harness/contestant.ts';
import { type PauseReport, probe } from '../harness/probe-report.ts';
import { cpuSeconds, memoryOf, residentAtRest } from '../harness/proc.ts';
import { grouped, mib } from '../harness/report.ts';
import type { ServerProcess } from '../harness/server-process.ts';
import { addItems, type Shape } from '../harness/shapes.ts';
import { longestWaitDuring } from '../harness/steady-writer.ts';
import { type Dataset, fill } from './datasets.ts';
import { infoOf } from './servers.ts';

const MAX_PAUSE_MS = 100;
/** One key in this many expires. */
const EXPIRING_EVERY = 5;
const POLL_INTERVAL_MS = 5_000;
/** With fewer keys per interval, expiry counts as finished. Redis finds the last ones only slowly. */
const MIN_EXPIRED = 2_500;

export const CAPACITY_HEADINGS = [
  '',
  'keys',
  'CPU',
  '`used_memory`',
  'resident',
  'peak',
  'allowed',
  'longest pause',
  'slowest `SET`',
];

interface Phase {
  readonly row: readonly string[];
  readonly isWithinLimits: boolean;
}

/** @param hasProbe whether the server is Coterie, with `PAUSE_PROBE`. */
export async function* measureCapacity(
  server: ServerProcess,
  dataset: Dataset,
  hasProbe: boolean,
): AsyncGenerator<Phase> {
  const { pid, port } = server;
  const takePauseMs = async () => (hasProbe ? (await probe<PauseReport>(pid, () => server.lines)).longestPauseMs : 0);
  await takePauseMs();
  let allowedBytes = 0;
  for (const [phase, run] of Object.entries({ fill, expire, flush })) {
    const startSeconds = cpuSeconds(pid);
    const waitMs = await longestWaitDuring(port, () => run(server, dataset).then(() => residentAtRest(pid)));
    const [usedBytes, pauseMs] = [await infoOf(server, 'used_memory'), await takePauseMs()];
    const { residentBytes, peakBytes } = memoryOf(pid);
    allowedBytes = Math.max(allowedBytes, baseBytesOf(Number.POSITIVE_INFINITY) + DATA_FACTOR * usedBytes);
    const row = [
      `${server.name}: ${phase}`,
      grouped(Number(await command(server, 'DBSIZE'))),
      `${grouped(cpuSeconds(pid) - startSeconds)} s`,
      ...[usedBytes, residentBytes, peakBytes].map(mib),
      ...(hasProbe ? [mib(allowedBytes), `${grouped(pauseMs)} ms`] : ['', '']),
      `${grouped(waitMs)} ms`,
    ];
    yield { row, isWithinLimits: !hasProbe || (peakBytes <= allowedBytes && pauseMs <= MAX_PAUSE_MS) };
  }
}

/** Gives keys a short TTL, as fast as the server takes the commands, and waits until expiry has stopped. */
async function expire(server: ServerProcess, dataset: Dataset): Promise<void> {
  for (const { shape, count } of dataset) {
    const expiry: Shape = { bytes: 1, add: i => ['EXPIRE', shape.add(i)[1]!, '1'] };
    await addItems(server.port, 0, expiry, 0, Math.round(count / EXPIRING_EVERY));
  }
  for (
    let [before, now] = [-MIN_EXPIRED, 0];
    now - before >= MIN_EXPIRED;
    [before, now] = [now, await infoOf(server, 'expired_keys')]
  )
    await sleep(POLL_INTERVAL_MS);
}

async function flush(server: ServerProcess): Promise<void> {
  await command(server, 'FLUSHALL', 'ASYNC');
}
