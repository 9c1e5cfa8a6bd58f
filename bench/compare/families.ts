import { measureSeries } from '../harness/paired.ts';
import { markdownTable } from '../harness/report.ts';
import { startRedis } from '../harness/start-redis.ts';
import { PASSWORD, startServers } from './builds.ts';
import type { Comparison } from './comparison.ts';
import { FAMILY_LOADS } from './family-loads.ts';
import { cellsOf, headingsOf, ratioCell, ratioOf } from './paired-cells.ts';

/** Commands of each family on one `coterie-server` of each build, and on Redis. The worst ratio to Redis comes first. */
export async function compareFamilies(comparison: Comparison): Promise<string> {
  const { builds, families } = comparison;
  const starts = [
    ...builds.map(build => () => startServers(build, 1, 'memory')),
    () => startRedis(0, undefined, PASSWORD),
  ];
  const titled = families.flatMap(family => Object.entries(FAMILY_LOADS[family]));
  const loads = titled.map(([, load]) => load);
  const costs = await measureSeries(starts, loads, comparison, i => process.stderr.write(`${titled[i]![0]}\n`));
  const rows = costs
    .map(([ours, theirs, redis], i) => ({
      ratio: ratioOf(ours!, redis!).ratio,
      cells: [titled[i]![0], ...cellsOf(ours!, theirs!), ratioCell(ours!, redis!)],
    }))
    .sort((a, b) => b.ratio - a.ratio);
  return markdownTable(
    ['', ...headingsOf(builds[1]), '÷ Redis'],
    rows.map(({ cells }) => cells),
  );
}
