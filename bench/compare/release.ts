import { BULLMQ_LOAD } from '../harness/job-queues.ts';
import { commandLoad, measurePaired, type PairedLoad } from '../harness/paired.ts';
import { markdownTable } from '../harness/report.ts';
import { startServers } from './builds.ts';
import { COMMAND_SETS } from './command-sets.ts';
import type { Comparison } from './comparison.ts';
import { cellsOf, headingsOf, ratioOf, reported } from './paired-cells.ts';

const MAX_RATIO = 1.05;
/** Code that runs once per log entry takes longer to be optimized, and the disks have checkpoints. */
const CLUSTER_SECONDS_FACTOR = 4;

const { SET, GET, HSET, LPUSH } = COMMAND_SETS;
const PIPELINED = { pipeline: 16 };
/** A turn of ten commands would be mostly the signals around it. */
const alone = (set: typeof SET): PairedLoad => ({ ...commandLoad(set, { connections: 1 }), operationsPerTurn: 500 });

const LOADS: readonly (readonly [title: string, load: PairedLoad, nodes?: 3])[] = [
  ['`SET` on three nodes on disk, 50 clients', commandLoad(SET, {}), 3],
  ['`SET`, P16', commandLoad(SET, PIPELINED)],
  ['`HSET`, P16', commandLoad(HSET, PIPELINED)],
  ['`LPUSH`, P16', commandLoad(LPUSH, PIPELINED)],
  ['`SET`, one client', alone(SET)],
  ['`GET`, one client', alone(GET)],
  ['A command of a transaction, P16', commandLoad(COMMAND_SETS['A transaction of two SETs'], PIPELINED)],
  ['A BullMQ job', BULLMQ_LOAD],
];

/** The loads that must not get dearer from release to release. Sets the exit code if one has, by more than 5 %. */
export async function compareWithRelease(comparison: Comparison): Promise<string> {
  const { builds } = comparison;
  const rows: string[][] = [];
  for (const [title, load, nodes = 1] of LOADS) {
    const starts = builds.map(build => () => startServers(build, nodes, nodes === 1 ? 'memory' : 'disk'));
    const seconds = comparison.seconds * (nodes === 1 ? 1 : CLUSTER_SECONDS_FACTOR);
    const [ours, theirs] = await measurePaired(starts, load, { ...comparison, seconds });
    const isDearer = ratioOf(ours!, theirs!).ratio > MAX_RATIO;
    if (isDearer) process.exitCode = 1;
    rows.push(reported([title, ...cellsOf(ours!, theirs!), isDearer ? `above ${MAX_RATIO}` : '']));
  }
  return markdownTable(['', ...headingsOf(builds[1]), ''], rows);
}
