import { BULLMQ_LOAD } from '../harness/job-queues.ts';
import { type CommandSet, commandLoad, measurePaired, type PairedLoad } from '../harness/paired.ts';
import { markdownTable } from '../harness/report.ts';
import { startServers } from './builds.ts';
import { COMMAND_SETS } from './command-sets.ts';
import type { Comparison } from './comparison.ts';
import { cellsOf, headingsOf, ratioOf, reported } from './paired-cells.ts';

const MAX_RATIO = 1.05;

const { SET, GET, HSET, LPUSH } = COMMAND_SETS;

const pipelined = (set: CommandSet): PairedLoad => ({
  ...commandLoad(set, { pipeline: 16 }),
  minOperations: 1_000_000,
});
/** A turn of ten commands would be mostly the signals around it. */
const alone = (set: CommandSet): PairedLoad => ({
  ...commandLoad(set, { connections: 1 }),
  operationsPerTurn: 500,
  minOperations: 50_000,
});

const LOADS: readonly (readonly [title: string, load: PairedLoad, nodes?: 3])[] = [
  ['`SET` on three nodes on disk, 50 clients', { ...commandLoad(SET, {}), minOperations: 200_000 }, 3],
  ['`SET`, P16', pipelined(SET)],
  ['`HSET`, P16', pipelined(HSET)],
  ['`LPUSH`, P16', pipelined(LPUSH)],
  ['`SET`, one client', alone(SET)],
  ['`GET`, one client', alone(GET)],
  ['A command of a transaction, P16', pipelined(COMMAND_SETS['A transaction of two SETs'])],
  ['A BullMQ job', { ...BULLMQ_LOAD, minOperations: 10_000 }],
];

/** The loads that must not get dearer from release to release. Sets the exit code if one has, by more than 5 %. */
export async function compareWithRelease(comparison: Comparison): Promise<string> {
  const { builds } = comparison;
  const rows: string[][] = [];
  for (const [title, load, nodes = 1] of LOADS) {
    const starts = builds.map(build => () => startServers(build, nodes, nodes === 1 ? 'memory' : 'disk'));
    const [ours, theirs] = await measurePaired(starts, load, comparison);
    const isDearer = ratioOf(ours!, theirs!).ratio > MAX_RATIO;
    if (isDearer) process.exitCode = 1;
    rows.push(reported([title, ...cellsOf(ours!, theirs!), isDearer ? `above ${MAX_RATIO}` : '']));
  }
  return markdownTable(['', ...headingsOf(builds[1]), ''], rows);
}
