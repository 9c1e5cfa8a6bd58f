import { execFileSync } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { Command, Option } from 'commander';
import { packageVersion } from '../../io/package-version.ts';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { MAX_SHARDS } from '../../protocol/redis/databases.ts';
import {
  DEFAULT_SIMULATION,
  FAULT_KINDS,
  formatFaults,
  formatReport,
  LIMITS,
  onDiskOf,
  parseFaults,
  type ReshardingSimulationOptions,
  replayCommand,
  SIMULATED_KEYSPACES,
  type SimulationOptions,
  type SimulationReport,
  shrinkFaults,
  simulate,
  simulateResharding,
  WORKLOADS,
} from '../../sim/index.ts';
import { checkOptions } from '../../sim/options.ts';
import {
  DEFAULT_ROUND_TRIP_MS,
  hasRegions,
  MAX_REGIONS,
  MAX_ROUND_TRIP_MS,
  nodesIn,
  type RegionOptions,
} from '../../sim/world/regions.ts';
import { simulateSeeds, simulateTimed, type TimedReport } from './simulate-seeds.ts';

const [, MAX_SEED] = LIMITS.seed;
const MAX_JOBS = 1_000;

interface Flags {
  readonly nodes?: string;
  readonly regions?: string;
  readonly roundTrip?: string;
  readonly machines: string;
  readonly seed: string;
  readonly seeds: string;
  readonly jobs: string;
  readonly minutes: string;
  readonly clients: string;
  readonly keys: string;
  readonly keyspace?: string;
  readonly workload: string;
  readonly faults: string;
  readonly shards?: string;
  readonly json?: true;
  readonly verbose?: true;
}

/** `coterie simulate`: runs a simulated cluster, and fails if the cluster violates a guarantee. */
export function simulateCommand(shell: Shell): Command {
  return new Command('simulate')
    .summary('run a cluster in virtual time, with faults')
    .description(
      'Runs a cluster of the real node code on a virtual network and clock, with clients and faults, and checks the ' +
        "cluster's guarantees. The same seed always gives the same run. Exits with 1 if a check fails.",
    )
    .option('--nodes <number>', `the number of nodes, 3 to 100 (default: ${DEFAULT_SIMULATION.nodes})`)
    .option('--regions <list>', `the number of regions, 1 to ${MAX_REGIONS}, or the nodes in each, such as 4,2`)
    .option('--round-trip <ms>', `the round-trip time between regions (default: ${DEFAULT_ROUND_TRIP_MS})`)
    .option(
      '--machines <number>',
      'the number of machines; with churn, nodes join on free ones and leave',
      String(DEFAULT_SIMULATION.machines),
    )
    .option('--seed <number>', 'the seed of all random choices', String(DEFAULT_SIMULATION.seed))
    .option('--seeds <number>', 'how many seeds to run, starting at --seed', '1')
    .addOption(
      new Option('--jobs <number>', 'how many seeds to run in parallel; one with --verbose').default(
        String(availableParallelism()),
        'the number of CPUs',
      ),
    )
    .option('--minutes <number>', 'the duration in virtual minutes', '1')
    .option(
      '--clients <number>',
      'the number of clients, each with more than 10 operations per second',
      String(DEFAULT_SIMULATION.clients),
    )
    .option('--keys <number>', 'the number of keys in each keyspace, 4 to 10000', String(DEFAULT_SIMULATION.keys))
    .option('--keyspace <list>', `use only some of the keyspaces ${SIMULATED_KEYSPACES.map(({ db }) => db).join(', ')}`)
    .option('--workload <name>', `the client workload: ${WORKLOADS.join(', ')}`, DEFAULT_SIMULATION.workload)
    .option(
      '--faults <list>',
      `all, none, disk, or a list of ${FAULT_KINDS.join(', ')}; kind=rate sets a rate, also after all or disk`,
      'all',
    )
    .addOption(
      new Option(
        '--shards <number>',
        'reshard a strong keyspace between 1 and this many shards; each seed selects its workload and faults',
      ).conflicts(['regions', 'roundTrip', 'machines', 'jobs', 'clients', 'keys', 'keyspace', 'workload', 'faults']),
    )
    .option('--json', 'print each report as a line of JSON')
    .option('--verbose', 'print every fault and change of state as it happens; with --json on stderr')
    .action((flags: Flags, command: Command) => runSimulations(flags, command, shell));
}

async function runSimulations(flags: Flags, command: Command, shell: Shell): Promise<void> {
  const first = toOptions(flags, shell);
  refuseInvalid(first);
  const seeds = toNumber('--seeds', flags.seeds, 1, Math.min(MAX_SEED, MAX_SEED - first.seed + 1), true);
  if (flags.shards !== undefined) {
    const options = {
      seed: first.seed,
      shards: toNumber('--shards', flags.shards, 2, MAX_SHARDS, true),
      ...(flags.nodes !== undefined && { nodes: first.nodes }),
      ...(command.getOptionValueSource('minutes') !== 'default' && { durationMs: first.durationMs }),
    };
    return runReshardings(options, seeds, flags, shell);
  }
  const jobs = toNumber('--jobs', flags.jobs, 1, MAX_JOBS, true);
  const startMs = performance.now();
  let virtualMs = 0;
  let failed: SimulationReport | undefined;
  const onReport = ({ report, wallMs }: TimedReport): boolean => {
    virtualMs += report.virtualMs;
    if (flags.json) shell.out(`${JSON.stringify(toJson(report, wallMs))}\n`);
    else shell.out(`${formatReport(report)}\n${speedLine(report.virtualMs, wallMs)}`);
    if (report.violation !== undefined) failed = report;
    return failed === undefined && !shell.isOutputClosed;
  };
  // Verbose logs of different runs must not interleave.
  if (seeds === 1 || jobs === 1 || first.log !== undefined) {
    for (let i = 0; i < seeds; i++) if (!onReport(simulateTimed({ ...first, seed: first.seed + i }))) break;
  } else await simulateSeeds(first, seeds, jobs, onReport);
  if (failed !== undefined) throw explain(failed, flags, shell);
  if (seeds > 1 && !flags.json) shell.out(`\n${seeds} seeds\n${speedLine(virtualMs, performance.now() - startMs)}`);
}

function speedLine(virtualMs: number, wallMs: number): string {
  return `speed          ${(virtualMs / wallMs).toFixed(0)} virtual seconds a second\n`;
}

/** Prints how to reproduce the failed run. @returns the failure to exit with. */
function explain(report: SimulationReport, flags: Flags, shell: Shell): Failure {
  const { options, violation } = report;
  if (!flags.json) {
    const faults = shrinkFaults(report, simulate);
    shell.out(
      `code: ${codeVersion()}\nfaults needed to reproduce it: ${formatFaults(faults, onDiskOf(options.keyspaces), hasRegions(options))}\n`,
    );
    shell.out(`replay: ${replayCommand({ ...options, faults })}\n`);
  }
  return new Failure(1, `seed ${options.seed} violated a guarantee (${violation!.kind})`);
}

function toOptions(flags: Flags, shell: Shell): SimulationOptions {
  const { keyspace } = flags;
  const dbs = SIMULATED_KEYSPACES.map(({ db }) => db);
  const requested = keyspace === undefined ? DEFAULT_SIMULATION.keyspaces.map(String) : keyspace.split(',');
  const unknown = requested.find(each => !dbs.some(db => String(db) === each));
  if (unknown !== undefined) {
    throw new Failure(2, `--keyspace: ${JSON.stringify(unknown)} is not allowed; expected some of ${dbs.join(', ')}`);
  }
  const keyspaces = dbs.filter(db => requested.includes(String(db)));
  const regions = toRegions(flags);
  const faults = parseFaults(flags.faults, onDiskOf(keyspaces), hasRegions(regions));
  if (typeof faults === 'string') throw new Failure(2, `--faults: ${faults}`);
  const workload = WORKLOADS.find(name => name === flags.workload);
  if (workload === undefined) {
    throw new Failure(2, `--workload: ${JSON.stringify(flags.workload)} is unknown; expected ${WORKLOADS.join(', ')}`);
  }
  const print = flags.json ? shell.err : shell.out;
  return {
    seed: toNumber('--seed', flags.seed, ...LIMITS.seed, true),
    nodes: toNumber(
      '--nodes',
      flags.nodes ?? String(nodesIn(regions) ?? DEFAULT_SIMULATION.nodes),
      ...LIMITS.nodes,
      true,
    ),
    ...regions,
    machines: toNumber('--machines', flags.machines, ...LIMITS.machines, true),
    durationMs: Math.round(toNumber('--minutes', flags.minutes, 0.05, 100_000, false) * 60_000),
    clients: toNumber('--clients', flags.clients, ...LIMITS.clients, true),
    keys: toNumber('--keys', flags.keys, ...LIMITS.keys, true),
    keyspaces,
    workload,
    faults,
    log: flags.verbose ? (atMs, line) => print(`${(atMs / 1000).toFixed(4).padStart(10)}  ${line}\n`) : undefined,
  };
}

function toRegions({ regions, roundTrip }: Flags): RegionOptions {
  const sizes = regions?.includes(',') ? regions.split(',') : undefined;
  const options: RegionOptions = {
    regions:
      sizes?.map(size => toNumber('--regions', size, 0, LIMITS.nodes[1], true)) ??
      (regions === undefined ? undefined : toNumber('--regions', regions, 1, MAX_REGIONS, true)),
  };
  if (roundTrip === undefined) return options;
  if (!hasRegions(options)) throw new Failure(2, '--round-trip needs several regions: add --regions 2');
  return { ...options, regionRoundTripMs: toNumber('--round-trip', roundTrip, 0, MAX_ROUND_TRIP_MS, false) };
}

/** Refuses flags that are valid one by one, but not together. */
function refuseInvalid(options: SimulationOptions): void {
  try {
    checkOptions(options);
  } catch (error) {
    throw error instanceof RangeError ? new Failure(2, error.message) : error;
  }
}

function toNumber(flag: string, text: string, min: number, max: number, whole: boolean): number {
  const value = text.trim() === '' ? Number.NaN : Number(text);
  if (value >= min && value <= max && (!whole || Number.isSafeInteger(value))) return value;
  const kind = whole ? 'a whole number' : 'a number';
  throw new Failure(2, `${flag}: ${JSON.stringify(text)} is not allowed; expected ${kind} from ${min} to ${max}`);
}

function toJson(report: SimulationReport, wallMs: number): object {
  const { log: _, ...options } = report.options;
  return { ...report, options, violation: report.violation ?? null, wallMs: Math.round(wallMs) };
}

/** The version of the code: the commit of the checkout, or the version of the package. */
function codeVersion(): string {
  try {
    const folder = fileURLToPath(new URL('.', import.meta.url));
    const described = execFileSync('git', ['describe', '--always', '--dirty'], {
      cwd: folder,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    return `commit ${described.trim()}`;
  } catch {
    return `version ${packageVersion()}`;
  }
}

/** `coterie simulate --shards`: runs consecutive seeds. @throws Failure at the first that fails. */
function runReshardings(
  first: Partial<ReshardingSimulationOptions> & { readonly seed: number },
  seeds: number,
  { json, verbose }: { readonly json?: true; readonly verbose?: true },
  shell: Shell,
): void {
  for (let { seed } = first; seed < first.seed + seeds && !shell.isOutputClosed; seed++) {
    const { summary, failure, moves, events } = simulateResharding({ ...first, seed });
    if (verbose) (json ? shell.err : shell.out)(`${events.join('\n')}\n`);
    shell.out(`${json ? JSON.stringify({ seed, summary, moves, failure: failure ?? null }) : summary}\n`);
    if (failure === undefined) continue;
    if (!json) shell.out(`${failure}\n`);
    throw new Failure(1, `seed ${seed} has failed: replay it with --seed ${seed} --verbose`);
  }
}
