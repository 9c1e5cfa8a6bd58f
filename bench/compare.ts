/**
 * This checkout against a commit, both bundled as they are installed: see docs/operating/benchmarks.md.
 *
 *     npm run bench -- --against COMMIT [--only PART,...] [--rounds 5 --seconds N]
 *
 * The parts are release, pipeline, families, ring, durable, etcd, memory, heavy, stages, scripts and script-stages.
 * `pipeline` and `stages` take `--commands set,get,mix`, `families` takes `--families sets,geo`, and `ring` takes
 * `--loads set-0,hgetall-1 --pipeline 16,1`.
 */

import { buildCheckout, buildCommit } from './compare/builds.ts';
import { comparePipelines, compareRings, RING_LOADS } from './compare/cpu-time.ts';
import { compareWithEtcd, compareWithWait } from './compare/durable.ts';
import { compareFamilies } from './compare/families.ts';
import { FAMILY_LOADS, type Family } from './compare/family-loads.ts';
import { compareHeavyCommands } from './compare/heavy.ts';
import { COMMANDS } from './compare/loads.ts';
import { comparePeakMemory } from './compare/memory.ts';
import { compareWithRelease } from './compare/release.ts';
import { compareScripts } from './compare/scripts.ts';
import { profileScriptStages, profileStages } from './compare/stages.ts';
import { commandLine, listFlag, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { requireEtcd } from './harness/start-etcd.ts';
import { requireRedis } from './harness/start-redis.ts';

const PAIRED_SECONDS = 10;

/** The title, the measurement, and the default of `--seconds` unless that is 1. */
const PARTS = {
  release: ['CPU time per operation; fails if one is over 5 % dearer', compareWithRelease],
  pipeline: ['CPU time per command on one node in memory, pipeline 16', comparePipelines, PAIRED_SECONDS],
  families: ['CPU time per command of each family on one node in memory', compareFamilies, 2],
  ring: ['CPU time per command of three nodes in memory, through one of them', compareRings, PAIRED_SECONDS],
  durable: ['Three nodes on disk, against Redis with `WAIT 1` and `always`', compareWithWait],
  etcd: ['Three nodes on disk, 50 clients, against etcd', compareWithEtcd],
  memory: ['Peak memory of one node on disk', comparePeakMemory],
  heavy: ['Heavy commands on three nodes on disk', compareHeavyCommands],
  stages: ['CPU time per command by stage, in µs', profileStages],
  scripts: ['Job queues and scripts in memory', compareScripts],
  'script-stages': ['CPU time per job or script by stage, in µs', profileScriptStages],
} as const;

const flags = readFlags({
  against: { type: 'string', default: 'HEAD' },
  only: { type: 'string' },
  commands: { type: 'string' },
  families: { type: 'string' },
  loads: { type: 'string' },
  pipeline: { type: 'string' },
  rounds: { type: 'string', default: '5' },
  seconds: { type: 'string' },
});
const parts = orRefuse(() => listFlag('only', flags.only, Object.keys(PARTS) as (keyof typeof PARTS)[]));
const commands = orRefuse(() => listFlag('commands', flags.commands, COMMANDS));
const families = orRefuse(() => listFlag('families', flags.families, Object.keys(FAMILY_LOADS) as Family[]));
const ringLoads = orRefuse(() =>
  listFlag('loads', flags.loads, Object.keys(RING_LOADS) as (keyof typeof RING_LOADS)[]),
);
const pipelines = orRefuse(() => listFlag('pipeline', flags.pipeline, ['16', '1'])).map(Number);
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 1_000));
const givenSeconds = orRefuse(() =>
  flags.seconds === undefined ? undefined : numberFlag('seconds', flags.seconds, 0.1, 600),
);
requireRedis();
if (parts.includes('etcd')) requireEtcd();

const machine = describeMachine();
const commit = orRefuse(() => buildCommit(flags.against));
const builds = [await buildCheckout(), commit] as const;
const options = { builds, commands, families, ringLoads, pipelines, rounds };
for (const part of parts) {
  const [title, measure, seconds = 1] = PARTS[part];
  const table = await measure({ ...options, seconds: givenSeconds ?? seconds });
  process.stdout.write(`\n## ${title}\n\n${table}\n`);
}
process.stdout.write(`\n\`${commandLine('bench --')}\`: ${rounds} rounds. ${machineLine(machine)}\n`);
process.exit();
