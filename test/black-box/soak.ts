import { HeapWatch } from './heap-watch.ts';
import type { Load, Workload } from './load.ts';
import { MemoryWatch } from './memory-watch.ts';
import type { NodeProcess } from './node-process.ts';
import { DATABASES } from './outcome.ts';
import type { Rng } from './rng.ts';
import type { Stage } from './stage.ts';
import { ConnectionChurn } from './workloads/connection-churn.ts';
import { IndexChurn } from './workloads/index-churn.ts';
import { ScriptChurn } from './workloads/script-churn.ts';

const KILL_INTERVAL_MS = 60_000;
/** Keys that a client has abandoned are deleted this many kills later, so that the dataset stays level. */
const KILLS_UNTIL_DELETION = 3;
const FREEZE_MS = 4_000;
const SAMPLES_PER_KILL = 12;
const KILLS_PER_HEAP_SNAPSHOT = 5;

/** The workloads that only a soak has. Each keeps creating and discarding something that a node could leak. */
export function churnWorkloads(stage: Stage, rng: Rng): Workload[] {
  return [ConnectionChurn, ScriptChurn, IndexChurn].map(Churn => new Churn(stage, rng.fork()));
}

/**
 * Kills a node every minute under load, in turn the leader and a follower. The first leader is never killed, because a
 * restart would hide a leak: its memory must level off.
 */
export async function soak(stage: Stage, load: Load, rng: Rng, minutes: number): Promise<void> {
  const { cluster, watchdog, tally, uncertainKeys } = stage;
  const survivor = await cluster.leader();
  const memory = new MemoryWatch(survivor);
  const heap = cluster.options.takesHeapSnapshots ? new HeapWatch(stage, survivor) : undefined;
  const abandonedCounts: number[] = [];
  const startMs = performance.now();
  for (let kill = 1; kill <= minutes; kill++) {
    await load.advance(1);
    for (let left = SAMPLES_PER_KILL; left > 0; left--) {
      await watchdog.pause(Math.max(0, startMs + kill * KILL_INTERVAL_MS - performance.now()) / left);
      await memory.sample();
    }
    stage.disturbances++;
    if (heap !== undefined && kill % KILLS_PER_HEAP_SNAPSHOT === 0) {
      await load.stop();
      await heap.sample();
      await cluster.untilHealthy();
      load.start();
    }
    if (kill % 2 === 1) await depose(stage, survivor);
    const leader = await cluster.leader();
    const followers = cluster.nodes.filter(node => node !== leader && node !== survivor);
    const victim = kill % 2 === 1 && leader !== survivor ? leader : rng.pick(followers);
    stage.log(`kill ${kill}: ${victim.name}; ${leader.name} leads; ${memory}`);
    await victim.stop('SIGKILL');
    victim.start();
    await cluster.untilHealthy();
    stage.disturbances++;
    tally.add(victim === leader ? 'leaders killed' : 'followers killed');
    abandonedCounts.push(uncertainKeys.size);
    const [from = 0, to = 0] = [-2, -1].map(offset => abandonedCounts.at(offset - KILLS_UNTIL_DELETION));
    await deleteKeys(leader, [...uncertainKeys].slice(from, to));
  }
  heap?.judge(minutes);
  memory.judge(stage, minutes);
}

/** If the node leads, freezes it for long enough that the others elect another. */
async function depose({ cluster, watchdog }: Stage, node: NodeProcess): Promise<void> {
  if ((await cluster.leader()) !== node) return;
  node.signal('SIGSTOP');
  await watchdog.pause(FREEZE_MS);
  node.signal('SIGCONT');
  await cluster.untilHealthy();
}

/** Nothing is expected of these keys, except that their replicas agree. So a failed deletion does no harm. */
async function deleteKeys(node: NodeProcess, keys: readonly string[]): Promise<void> {
  for (const db of DATABASES) await node.visit(db, connection => connection.pipeline(keys.map(key => ['DEL', key])));
}
