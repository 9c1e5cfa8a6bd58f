/**
 * This checkout against a commit, both bundled as they are installed: see docs/operating/benchmarks.md.
 *
 *     npm run bench -- --against COMMIT [--only pipeline,durable,etcd,memory,leaderless,heavy,stages,scripts,script-stages]
 *                      [--commands set,get,mix] [--rounds 5 --seconds 1]
 */

import { buildCheckout, buildCommit } from './compare/builds.ts';
import { compareWithEtcd, compareWithWait } from './compare/durable.ts';
import { compareHeavyCommands } from './compare/heavy.ts';
import { COMMANDS } from './compare/loads.ts';
import { comparePeakMemory } from './compare/memory.ts';
import { compareLeaderless, comparePipelines } from './compare/pipeline.ts';
import { compareScripts } from './compare/scripts.ts';
import { profileScriptStages, profileStages } from './compare/stages.ts';
import { commandLine, listFlag, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { requireEtcd } from './harness/start-etcd.ts';
import { requireRedis } from './harness/start-redis.ts';

const PARTS = {
  pipeline: ['One node in memory, pipeline 16', comparePipelines],
  durable: ['Three nodes on disk, against Redis with `WAIT 1` and `always`', compareWithWait],
  etcd: ['Three nodes on disk, 50 clients, against etcd', compareWithEtcd],
  memory: ['Peak memory of one node on disk', comparePeakMemory],
  leaderless: ['Databases 0 to 2 on three nodes, pipeline 16', compareLeaderless],
  heavy: ['Heavy commands on three nodes on disk', compareHeavyCommands],
  stages: ['CPU time per command by stage, in µs', profileStages],
  scripts: ['Job queues and scripts in memory', compareScripts],
  'script-stages': ['CPU time per job or script by stage, in µs', profileScriptStages],
} as const;

const flags = readFlags({
  against: { type: 'string', default: 'HEAD' },
  only: { type: 'string' },
  commands: { type: 'string' },
  rounds: { type: 'string', default: '5' },
  seconds: { type: 'string', default: '1' },
});
const parts = orRefuse(() => listFlag('only', flags.only, Object.keys(PARTS) as (keyof typeof PARTS)[]));
const commands = orRefuse(() => listFlag('commands', flags.commands, COMMANDS));
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 1_000));
const seconds = orRefuse(() => numberFlag('seconds', flags.seconds, 0.1, 60));
requireRedis();
if (parts.includes('etcd')) requireEtcd();

const machine = describeMachine();
const commit = orRefuse(() => buildCommit(flags.against));
const builds = [await buildCheckout(), commit] as const;
for (const part of parts) {
  const [title, measure] = PARTS[part];
  process.stdout.write(`\n## ${title}\n\n${await measure({ builds, commands, rounds, seconds })}\n`);
}
process.stdout.write(`\n\`${commandLine('bench --')}\`: ${rounds} rounds. ${machineLine(machine)}\n`);
process.exit(0);
