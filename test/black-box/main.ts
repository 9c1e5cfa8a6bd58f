/** `npm run test:black-box`: rounds with consecutive seeds, until the time is up or one has a finding. */
import { rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Command, InvalidArgumentError } from 'commander';
import { bundleProgram } from '../../scripts/bundle.ts';
import { FAULTS, type FaultName } from './faults.ts';
import { describeLayout, layoutOf, runRound } from './round.ts';
import { shrinkCaches } from './small-caches.ts';
import { Tally } from './stage.ts';
import { Finding } from './watchdog.ts';

interface Options {
  readonly minutes: number;
  readonly rounds?: number;
  readonly seed: number;
  readonly steps: number;
  readonly faults?: FaultName[];
  readonly soak?: number;
  readonly heapSnapshots?: true;
  readonly shards?: number[];
  readonly sameKeys?: true;
  readonly reads?: string;
  readonly deadline?: number;
  readonly keepGoing?: true;
}

const options = new Command('npm run test:black-box --')
  .option('--minutes <n>', 'begin no round after this time', parseNumber, 10)
  .option('--rounds <n>', 'stop after this many rounds', parseNumber)
  .option('--seed <n>', 'the seed of the first round', parseNumber, 1)
  .option('--steps <n>', 'steps of the slowest workload between two faults', parseNumber, 15)
  .option('--faults <list>', `none, or some of ${Object.keys(FAULTS).join()} (default: all)`, parseFaults)
  .option(
    '--soak <minutes>',
    'one long round with disks, BullMQ, churn and a kill every minute, after any resharding; memory must level off',
    parseNumber,
  )
  .option('--heap-snapshots', 'in a soak, also judge the live memory of the node that is never killed')
  .option(
    '--shards <list>',
    'reshard five nodes with disks to each of these counts, with BullMQ and a kill every 20 s',
    text => text.split(',').map(parseNumber),
  )
  .option(
    '--same-keys',
    'only rounds that send the same keys through all nodes (default: one after every fourth round)',
  )
  .option('--reads <mode>', 'the setting of all nodes, such as local')
  .option('--deadline <seconds>', 'how long a reply may take (default: 120)', parseNumber)
  .option('--keep-going', 'continue after a finding')
  .parse()
  .opts<Options>();

const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interruption.abort());

// A bundle of its own, so that the sources may change during a long run.
const folder = fileURLToPath(new URL(`../../.cache/black-box-${process.pid}/`, import.meta.url));
const program = await bundleProgram(folder);
if (options.soak !== undefined) shrinkCaches(folder);
const total = new Tally();
const endSeed = options.seed + (options.soak === undefined ? (options.rounds ?? Number.POSITIVE_INFINITY) : 1);
let findings = 0;
try {
  for (let seed = options.seed; seed < endSeed && process.uptime() < options.minutes * 60; seed++) {
    if ((await passes(seed, options.sameKeys)) && (!addsSameKeys(seed) || (await passes(seed, true)))) continue;
    if (interruption.signal.aborted) break;
    findings++;
    if (!options.keepGoing) break;
  }
} finally {
  rmSync(folder, { recursive: true });
}
console.log(`${findings} findings in ${Math.round(process.uptime())} s. ${summaryOf(total)}`);
process.exit(findings > 0 ? 1 : interruption.signal.aborted ? 130 : 0);

function addsSameKeys(seed: number): boolean {
  return seed % 4 === 1 && [options.sameKeys, options.soak, options.shards, options.faults].every(each => !each);
}

async function passes(seed: number, sameKeys: boolean | undefined): Promise<boolean> {
  const layout = layoutOf(seed, { soakMinutes: options.soak, shards: options.shards, sameKeys });
  console.log(`[${Math.round(process.uptime())} s] seed ${seed}: ${describeLayout(layout)}`);
  try {
    const tally = await runRound({
      program,
      seed,
      steps: options.steps,
      soakMinutes: options.soak,
      takesHeapSnapshots: options.heapSnapshots,
      shards: options.shards,
      sameKeys,
      reads: options.reads,
      faults: options.faults?.filter(name => FAULTS[name].fits(layout)),
      deadlineMs: options.deadline && options.deadline * 1000,
      onEvent: line => console.log(`  ${line}`),
      signal: interruption.signal,
    });
    for (const [name, count] of tally) total.add(name, count);
    total.add('rounds');
    console.log(`  ${summaryOf(tally)}`);
    return true;
  } catch (error) {
    if (error instanceof Finding) console.log(`\nFINDING: ${error.message}\n`);
    else if (!interruption.signal.aborted) throw error;
    return false;
  }
}

function summaryOf(tally: Tally): string {
  const counts = [...tally].filter(([name]) => !name.startsWith('command ')).toSorted();
  const parts = counts.map(([name, count]) => `${name}: ${count}`);
  return [...parts, `different commands on data: ${tally.size - counts.length}`].join(', ');
}

function parseNumber(text: string): number {
  if (!/^\d+(?:\.\d+)?$/.test(text)) throw new InvalidArgumentError('It must be a number.');
  return Number(text);
}

function parseFaults(text: string): FaultName[] {
  const names = text === 'none' ? [] : text.split(',');
  const unknown = names.find(name => !Object.hasOwn(FAULTS, name));
  if (unknown !== undefined) throw new InvalidArgumentError(`There is no fault "${unknown}".`);
  return names as FaultName[];
}
