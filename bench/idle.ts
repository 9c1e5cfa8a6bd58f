/**
 * The CPU time and resident memory of idle nodes, alone and in a cluster of three.
 *
 *     npm run bench -- idle [--seconds 60]
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { cpuSeconds, memoryOf } from './harness/proc.ts';
import { markdownTable } from './harness/report.ts';
import { startCoterie } from './harness/start-coterie.ts';

/** Until the nodes have released the memory of their startup, and the JIT has compiled their ticks. */
const SETTLE_MS = 60_000;

const flags = readFlags({ seconds: { type: 'string', default: '60' } });
const seconds = orRefuse(() => numberFlag('seconds', flags.seconds, 1, 3_600));

const clusters = [await startCoterie(1), await startCoterie(3)];
const nodes = clusters.flatMap(({ pids }) => pids.map((pid, i) => ({ name: `${i + 1} of ${pids.length}`, pid })));
process.stderr.write(`waiting for ${SETTLE_MS / 1_000 + seconds} s …\n`);
await sleep(SETTLE_MS);
const before = nodes.map(({ pid }) => cpuSeconds(pid));
await sleep(1_000 * seconds);
const rows = nodes.map(({ name, pid }, i) => [
  name,
  `${((100 * (cpuSeconds(pid) - before[i]!)) / seconds).toFixed(1)} %`,
  `${Math.round(memoryOf(pid).residentBytes / 2 ** 20)} MiB`,
]);
const table = markdownTable(['node', 'of one CPU', 'resident'], rows);
process.stdout.write(`\n${table}\n\n\`${commandLine('bench -- idle')}\`. ${machineLine(describeMachine())}\n`);
await Promise.all(clusters.map(cluster => cluster.stop()));
process.exit(0);
