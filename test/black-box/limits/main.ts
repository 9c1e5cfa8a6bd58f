/** `npm run test:limits`: the black-box test at the limits of memory and queues. */
import { rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Argument, Command, InvalidArgumentError, Option } from 'commander';
import { bundleProgram } from '../../../scripts/bundle.ts';
import { requireRedis72 } from '../../commands/redis-process.ts';
import type { Layout } from '../cluster.ts';
import { describeLayout } from '../round.ts';
import { compare, SCENARIOS, type ScenarioName } from './compare.ts';
import type { Sizes } from './scenario.ts';

interface Options extends Sizes {
  readonly seed: number;
  readonly nodes?: string;
  readonly requestTimeout: string;
  readonly program?: string;
}

const LAYOUTS: readonly Layout[] = [
  { nodes: 1, hasDisks: true },
  { nodes: 3, hasDisks: true },
];
const NAMES = Object.keys(SCENARIOS) as ScenarioName[];

const command = new Command('npm run test:limits --')
  .addArgument(new Argument('[scenarios...]', 'by default all').choices(NAMES))
  .addOption(new Option('--nodes <n>', 'only one node, or only three').choices(['1', '3']))
  .option('--seed <n>', 'decides commands and sizes of values', parseCount, 1)
  .option('--burst-mib <n>', 'the size of a burst; its large replies have four times as much', parseCount, 512)
  .option('--backlog-seconds <n>', 'how long the writes in a backlog take', parseCount, 12)
  .option('--catch-up-mib <n>', 'maxmemory during the catch-up; needs four times as much memory', parseCount, 2048)
  .option('--cache-policies <n>', 'eviction policies for each database, in rotation (default: all)', parseCount)
  .option('--request-timeout <time>', "the nodes' setting", '2s')
  .option('--program <main.js>', 'test this executable, such as an earlier release')
  .parse();
const options = command.opts<Options>();
requireRedis72();

const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interruption.abort());

// A bundle of its own, so that the sources may change during a long run.
const folder = fileURLToPath(new URL(`../../../.cache/limits-${process.pid}/`, import.meta.url));
const program = options.program ?? (await bundleProgram(folder));
let failures = 0;
try {
  for (const name of NAMES.filter(each => command.args.length === 0 || command.args.includes(each)))
    for (const layout of LAYOUTS.filter(({ nodes }) => nodes === Number(options.nodes ?? nodes)))
      if (name !== 'catch-up' || layout.nodes > 1) await run(name, layout);
} catch (error) {
  if (!interruption.signal.aborted) throw error;
} finally {
  rmSync(folder, { recursive: true, force: true });
}
console.log(`${failures} runs with findings in ${Math.round(process.uptime())} s`);
process.exit(failures > 0 ? 1 : interruption.signal.aborted ? 130 : 0);

async function run(name: ScenarioName, layout: Layout): Promise<void> {
  interruption.signal.throwIfAborted();
  console.log(`[${Math.round(process.uptime())} s] ${name}, ${describeLayout(layout)}`);
  const { findings, figures, compared } = await compare(name, {
    ...options,
    ...layout,
    program,
    sizes: options,
    signal: interruption.signal,
  });
  for (const line of figures) console.log(`  ${line}`);
  if (findings.length === 0) return console.log(`  as Redis in ${compared} observations`);
  console.log(`  FINDINGS:\n    ${findings.join('\n    ')}`);
  failures++;
}

function parseCount(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('It must be a whole number above 0.');
  return Number(text);
}
