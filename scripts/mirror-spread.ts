/**
 * Measures propagation time and traffic in a mirror keyspace, for `docs/operating/benchmarks.md`.
 *
 *     npm run simulate -- mirror        10, 30 and 100 nodes; redraws docs/images/mirror-spread.svg
 *     npm run simulate -- mirror 100    one cluster, no plot
 *
 * A tenth of the nodes are down, 1 % of messages are lost, and clients write 1,000 keys per second on random nodes.
 */
import { writeFileSync } from 'node:fs';
import { measureSpread, type SpreadFigures } from '../src/sim/index.ts';
import { drawSpread, type Spread } from './mirror-spread-plot.ts';

const SIZES = [10, 30, 100];
const WRITES_PER_SECOND = 1_000;
const SECONDS = 10;
const LOSS = 0.01;
const PLOT = new URL('../docs/images/mirror-spread.svg', import.meta.url);
/** Target p99 for reaching all live nodes, in virtual milliseconds. */
const TARGET_MS = 1_200;

const given = process.argv[2];
const sizes = given === undefined ? SIZES : [Number(given)];
if (sizes.some(size => !Number.isInteger(size) || size < 3 || size > 100)) {
  console.error(`Cannot simulate ${given} nodes: give a whole number from 3 to 100`);
  process.exit(2);
}

console.log(
  `| nodes | down | on all live nodes: median | p99 | redundant copies per node and write | idle traffic per node |`,
);
console.log(`| ---: | ---: | ---: | ---: | ---: | ---: |`);
const spreads: Spread[] = [];
let isWithinTarget = true;
for (const nodes of sizes) {
  const down = Math.floor(nodes / 10);
  const options = { nodes, down, loss: LOSS, writesPerSecond: WRITES_PER_SECOND, seconds: SECONDS, seed: 1 };
  const figures = measureSpread(options);
  const everywhere = figures.reachedMs.at(-1)!;
  const [median, p99] = [quantile(everywhere, 0.5), quantile(everywhere, 0.99)];
  const copies = figures.redundantCopies.toFixed(2);
  console.log(`| ${nodes} | ${down} | ${ms(median)} | ${ms(p99)} | ${copies} | ${Math.round(figures.idleBytes)} B/s |`);
  spreads.push({ nodes, living: nodes - down, reached: meanReached(figures) });
  isWithinTarget &&= p99 <= TARGET_MS && figures.redundantCopies < 1 && figures.idleBytes < 1_000;
}
if (given === undefined) writeFileSync(PLOT, drawSpread(spreads));
if (!isWithinTarget) process.exitCode = 1;

/** For each millisecond since a write, the mean number of nodes that have it, the writer included. */
function meanReached({ reachedMs }: SpreadFigures): readonly number[] {
  const writes = reachedMs[0]!.length;
  const reached = new Array<number>(TARGET_MS + 1).fill(1);
  for (const delays of reachedMs)
    for (const delay of delays) for (let at = Math.ceil(delay); at <= TARGET_MS; at++) reached[at]! += 1 / writes;
  return reached;
}

function quantile(values: readonly number[], share: number): number {
  return values[Math.max(0, Math.ceil(values.length * share) - 1)]!;
}

function ms(value: number): string {
  return `${Math.round(value)} ms`;
}
