import { type Contestant, command } from '../harness/contestant.ts';
import { alternate, type Side } from '../harness/duel.ts';
import { installAllQueues, measureJobs } from '../harness/job-queues.ts';
import { RATE_LIMITER, runRedisBenchmark } from '../harness/redis-benchmark.ts';
import { grouped, markdownTable } from '../harness/report.ts';
import { startRedis } from '../harness/start-redis.ts';
import { PASSWORD, startServers } from './builds.ts';
import { type Comparison, cpuCell, medianOf, noiseCell, ratioCell } from './comparison.ts';
import { LONG_WARM_UP_ROUNDS, loadOn, timedSide } from './loads.ts';

export const SCRIPT_LOADS = ['Rate limiter', 'BullMQ', 'asynq', 'Laravel'] as const;
type ScriptLoad = (typeof SCRIPT_LOADS)[number];
/** Each with its number of nodes. */
export const SCRIPT_CASES = [...SCRIPT_LOADS.map(load => [load, 1] as const), ['BullMQ', 3] as const];

/** Users of Lua on each build and on Redis: all on one node, then BullMQ with three copies of the data. */
export async function compareScripts({ builds, rounds, seconds }: Comparison): Promise<string> {
  installAllQueues();
  const rows: string[][] = [];
  for (const [load, nodes] of SCRIPT_CASES) {
    const title = nodes === 1 ? load : `${load}, ${nodes} nodes`;
    process.stderr.write(`${title} …\n`);
    const contestants = await Promise.all([
      ...builds.map(build => startServers(build, nodes, 'memory')),
      startRedis(nodes - 1, undefined, PASSWORD),
    ]);
    const sides = await Promise.all(contestants.map(contestant => scriptSide(contestant, load, seconds)));
    const [ours, theirs, redis] = await alternate(sides, rounds, LONG_WARM_UP_ROUNDS);
    await Promise.all(sides.map(({ contestant }) => contestant.stop()));
    rows.push([
      title,
      ...[ours!, theirs!, redis!].map(cpuCell),
      ratioCell(ours!, redis!, 'cpuUs'),
      ratioCell(theirs!, ours!, 'cpuUs'),
      grouped(medianOf(ours!, 'requestsPerSecond')),
      ...[ours!, theirs!].map(samples => ratioCell(samples, redis!, 'requestsPerSecond')),
      noiseCell(ours!),
    ]);
  }
  const { name } = builds[1];
  const cpu = ['CPU', name, 'Redis', 'CPU ÷ Redis', `CPU of ${name} ÷ ours`];
  return markdownTable(['', ...cpu, 'per second', '÷ Redis', `${name} ÷ Redis`, 'other processes'], rows);
}

/** A job queue, or the rate limiter at pipeline 16. */
export async function scriptSide(contestant: Contestant, name: ScriptLoad, seconds: number): Promise<Side> {
  const load = loadOn(contestant);
  await command(contestant.servers[0]!, 'SCRIPT', 'LOAD', RATE_LIMITER);
  const run = async (requests: number) =>
    name === 'Rate limiter'
      ? runRedisBenchmark({ ...load, command: 'EVALSHA', requests })
      : { requestsPerSecond: await measureJobs(name, load, requests) };
  return timedSide(contestant, { run, seconds });
}
