import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DEFAULT_KEYSPACES } from '../../src/config/schema.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { commandLoad, measurePaired } from '../harness/paired.ts';
import { markdownTable } from '../harness/report.ts';
import { startCoterie } from '../harness/start-coterie.ts';
import { startRedis } from '../harness/start-redis.ts';
import { PASSWORD, startServers } from './builds.ts';
import { COMMAND_SETS } from './command-sets.ts';
import type { Comparison } from './comparison.ts';
import { cellsOf, headingsOf, ratioCell, reported } from './paired-cells.ts';

interface RingLoad {
  readonly command: keyof typeof COMMAND_SETS;
  readonly db: number;
  /** Of database 0, in place of each build's default. */
  readonly coordinator?: 'first';
}

export const RING_LOADS = {
  'set-0': { command: 'SET', db: 0 },
  'incr-0': { command: 'INCR', db: 0 },
  'get-0': { command: 'GET', db: 0 },
  'hset-0': { command: 'HSET of a small hash', db: 0 },
  'hset-first': { command: 'HSET of a small hash', db: 0, coordinator: 'first' },
  'hgetall-0': { command: 'HGETALL of a small hash', db: 0 },
  'set-1': { command: 'SET', db: 1 },
  'get-1': { command: 'GET', db: 1 },
  'hgetall-1': { command: 'HGETALL of a small hash', db: 1 },
  'set-2': { command: 'SET', db: 2 },
} as const satisfies Record<string, RingLoad>;

/** Six busy nodes share one CPU, which must not make one of them bypass another. */
const TIMEOUTS = ['--request-timeout', '10s', '--session-timeout', '10s'];

/** Pipelined commands on one `coterie-server` of each build, and on Redis. */
export async function comparePipelines(comparison: Comparison): Promise<string> {
  const { builds, commands } = comparison;
  const starts = [
    ...builds.map(build => () => startServers(build, 1, 'memory')),
    () => startRedis(0, undefined, PASSWORD),
  ];
  const rows: string[][] = [];
  for (const command of commands) {
    const load = commandLoad(COMMAND_SETS[command], { pipeline: 16 });
    const [ours, theirs, redis] = await measurePaired(starts, load, comparison);
    rows.push(reported([command, ...cellsOf(ours!, theirs!), ratioCell(ours!, redis!)]));
  }
  return markdownTable(['', ...headingsOf(builds[1]), '÷ Redis'], rows);
}

/** Commands through one of three nodes of `coterie start`. */
export async function compareRings(comparison: Comparison): Promise<string> {
  const { builds, ringLoads, pipelines } = comparison;
  const rows: string[][] = [];
  for (const pipeline of pipelines)
    for (const name of ringLoads) {
      const { command, db, coordinator }: RingLoad = RING_LOADS[name];
      const flags = [...TIMEOUTS, ...(coordinator === undefined ? [] : ['--config', configWith(coordinator)])];
      const starts = builds.map(
        ({ program }) =>
          () =>
            startCoterie(3, [], 'none', { program, flags: () => flags }),
      );
      const load = commandLoad(COMMAND_SETS[command], { db, pipeline });
      const [ours, theirs] = await measurePaired(starts, load, comparison);
      const title = coordinator === undefined ? command : `${command}, \`coordinator: ${coordinator}\` in both`;
      rows.push(reported([title, String(db), String(pipeline), ...cellsOf(ours!, theirs!)]));
    }
  return markdownTable(['', 'database', 'pipeline', ...headingsOf(builds[1])], rows);
}

/** @returns the path of a file with the default keyspaces. */
function configWith(coordinator: string): string {
  const path = join(temporaryDirectory(), 'coterie.yaml');
  const [eventual, ...others] = DEFAULT_KEYSPACES;
  writeFileSync(path, JSON.stringify({ keyspaces: [{ ...eventual, coordinator }, ...others] }));
  return path;
}
