import { median } from '../../bench/harness/statistics.ts';
import type { Load } from './load.ts';
import type { NodeProcess } from './node-process.ts';
import { DATABASES } from './outcome.ts';
import type { Rng } from './rng.ts';
import type { Stage } from './stage.ts';
import { Finding } from './watchdog.ts';

const KILL_INTERVAL_MS = 60_000;
/** Keys that a client has abandoned are deleted this many kills later, so that the dataset stays level. */
const KILLS_UNTIL_DELETION = 3;
/** How much the memory beside the dataset may grow from the first third of the soak to the last. */
const MAX_GROWTH = 1.25;

/** Kills a node every minute under load, in turn the leader and a follower, and checks that memory stays level. */
export async function soak(stage: Stage, load: Load, rng: Rng, minutes: number): Promise<void> {
  const { cluster, watchdog, tally, uncertainKeys } = stage;
  const overheadsMib: number[] = [];
  const abandonedCounts: number[] = [];
  const startMs = performance.now();
  for (let kill = 1; kill <= minutes; kill++) {
    await load.advance(1);
    await watchdog.pause(Math.max(0, startMs + kill * KILL_INTERVAL_MS - performance.now()));
    const leader = await cluster.leader();
    const victim = kill % 2 === 1 ? leader : rng.pick(cluster.nodes.filter(node => node !== leader));
    const memories = await Promise.all(cluster.nodes.map(memoryOf));
    overheadsMib.push(median(memories.map(({ residentMib, datasetMib }) => residentMib - datasetMib)));
    const described = memories.map(({ residentMib, datasetMib }) => `${residentMib} (${datasetMib})`).join(', ');
    stage.log(`kill ${kill}: ${victim.name}; ${leader.name} leads; resident (dataset) MiB: ${described}`);
    stage.disturbances++;
    await victim.stop('SIGKILL');
    victim.start();
    await cluster.untilHealthy();
    stage.disturbances++;
    tally.add(victim === leader ? 'leaders killed' : 'followers killed');
    abandonedCounts.push(uncertainKeys.size);
    const [from = 0, to = 0] = [-2, -1].map(offset => abandonedCounts.at(offset - KILLS_UNTIL_DELETION));
    await deleteKeys(leader, [...uncertainKeys].slice(from, to));
  }
  checkLevel(stage, overheadsMib);
}

async function memoryOf(node: NodeProcess): Promise<{ readonly residentMib: number; readonly datasetMib: number }> {
  const info = await node.visit(0, connection => connection.must('INFO', 'memory'));
  const mibOf = (field: string): number => Math.round(Number(new RegExp(`${field}:(\\d+)`).exec(info)![1]) / 2 ** 20);
  return { residentMib: mibOf('used_memory_rss'), datasetMib: mibOf('used_memory_dataset') };
}

/** Nothing is expected of these keys, except that their replicas agree. So a failed deletion does no harm. */
async function deleteKeys(node: NodeProcess, keys: readonly string[]): Promise<void> {
  for (const db of DATABASES) await node.visit(db, connection => connection.pipeline(keys.map(key => ['DEL', key])));
}

function checkLevel(stage: Stage, overheadsMib: readonly number[]): void {
  const third = Math.ceil(overheadsMib.length / 3);
  const [first, last] = [median(overheadsMib.slice(0, third)), median(overheadsMib.slice(-third))];
  const summary = `memory beside the dataset was ${first} MiB in the first third, and ${last} MiB in the last`;
  if (last > MAX_GROWTH * first) throw new Finding(`The nodes have grown: ${summary}`);
  stage.log(summary);
}
