import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkReplicas, expectedDataset } from '../final-checks.ts';
import type { NodeProcess } from '../node-process.ts';
import { EVENTUAL, QUORUM } from '../outcome.ts';
import { type Rng, times } from '../rng.ts';
import type { Stage } from '../stage.ts';
import { SameKeysClients } from './clients.ts';

/** The defaults, except that database 0 has first owners too, and that a busy machine causes no timeout. */
const CONFIG = `
request-timeout: 30s
session-timeout: 30s
keyspaces:
  - { db: 0, name: eventual, policy: eventual, coordinator: first }
  - { db: 1, name: quorum, policy: quorum }
  - { db: 2, name: mirror, policy: mirror }
  - { db: 3, name: strong, policy: strong }
`;

const SLOTS_PER_DATABASE = 4;

export function sameKeysSettings(directory: string): readonly string[] {
  const path = join(directory, 'coterie.yaml');
  writeFileSync(path, CONFIG);
  return ['--config', path];
}

/** Sends the same keys through all nodes: before, during and after a graceful stop of one. */
export async function playSameKeys(stage: Stage, rng: Rng, steps: number): Promise<void> {
  const { cluster } = stage;
  await cluster.start();
  const groups = [EVENTUAL, QUORUM].flatMap(db =>
    times(SLOTS_PER_DATABASE, () => new SameKeysClients(`${db}.${rng.between(0, 1e6)}`, stage, db, rng.fork())),
  );
  const runThrough = (nodes: readonly NodeProcess[]) => {
    stage.log(`the same keys through ${nodes.map(({ name }) => name).join(', ')}`);
    return Promise.all(groups.map(clients => clients.run(nodes, steps)));
  };
  await runThrough(cluster.nodes);
  const stopped = rng.pick(cluster.nodes);
  await stopped.stop('SIGTERM');
  await runThrough(cluster.nodes.filter(node => node !== stopped));
  stopped.start();
  await cluster.untilHealthy();
  await runThrough(cluster.nodes);

  await cluster.untilConverged();
  const dataset = await expectedDataset(stage);
  await checkReplicas(stage, cluster, dataset, 'After the load');
  await cluster.restart();
  await checkReplicas(stage, cluster, dataset, 'After a restart of all nodes');
}
