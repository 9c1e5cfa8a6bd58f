import type { Contestant } from '../harness/contestant.ts';
import { alternate, type Sample } from '../harness/duel.ts';
import { grouped, markdownTable } from '../harness/report.ts';
import { startCoterie } from '../harness/start-coterie.ts';
import { startRedis } from '../harness/start-redis.ts';
import { PASSWORD, startServers } from './builds.ts';
import { type Comparison, cpuCell, medianOf, noiseCell, ratioCell } from './comparison.ts';
import { type Command, pipelinedSide, preload } from './loads.ts';

/** Pipelined commands on one node of each build, and on Redis. */
export async function comparePipelines(comparison: Comparison): Promise<string> {
  const { builds, commands } = comparison;
  const contestants = await Promise.all([
    ...builds.map(build => startServers(build, 1, 'memory')),
    startRedis(0, undefined, PASSWORD),
  ]);
  await Promise.all(contestants.map(contestant => preload(contestant, commands)));
  const rows: string[][] = [];
  for (const command of commands) {
    const [ours, theirs, redis] = await measure(contestants, command, 0, comparison);
    rows.push([
      command,
      ...[ours!, theirs!, redis!].map(cpuCell),
      ratioCell(theirs!, ours!, 'cpuUs'),
      grouped(medianOf(ours!, 'requestsPerSecond')),
      ...[ours!, theirs!].map(samples => ratioCell(samples, redis!, 'requestsPerSecond')),
      noiseCell(ours!),
    ]);
  }
  await Promise.all(contestants.map(contestant => contestant.stop()));
  const { name } = builds[1];
  const rates = ['per second', '÷ Redis', `${name} ÷ Redis`];
  return markdownTable(['', 'CPU', name, 'Redis', `CPU of ${name} ÷ ours`, ...rates, 'other processes'], rows);
}

/** `SET` and `GET` in the `eventual`, `quorum` and `mirror` keyspaces of `coterie start`. */
export async function compareLeaderless(comparison: Comparison): Promise<string> {
  const contestants = await Promise.all(
    comparison.builds.map(({ program }) => startCoterie(3, [], 'none', { program })),
  );
  const rows: string[][] = [];
  for (const db of [0, 1, 2]) {
    await Promise.all(contestants.map(contestant => preload(contestant, ['SET'], db)));
    for (const command of ['SET', 'GET'] as const) {
      const [ours, theirs] = await measure(contestants, command, db, comparison);
      const ratios = [ratioCell(theirs!, ours!, 'cpuUs'), ratioCell(ours!, theirs!, 'requestsPerSecond')];
      rows.push([`${command}, db ${db}`, cpuCell(ours!), cpuCell(theirs!), ...ratios, noiseCell(ours!)]);
    }
  }
  await Promise.all(contestants.map(contestant => contestant.stop()));
  const { name } = comparison.builds[1];
  return markdownTable(['', 'CPU', name, `CPU of ${name} ÷ ours`, `throughput ÷ ${name}`, 'other processes'], rows);
}

async function measure(
  contestants: readonly Contestant[],
  command: Command,
  db: number,
  { rounds, seconds }: Comparison,
): Promise<Sample[][]> {
  process.stderr.write(`${command}, db ${db} …\n`);
  const sides = contestants.map(contestant => pipelinedSide(contestant, command, seconds, db));
  return alternate(sides, rounds);
}
