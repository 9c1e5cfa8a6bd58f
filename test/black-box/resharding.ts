import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Load } from './load.ts';
import { STRONG } from './outcome.ts';
import type { Rng } from './rng.ts';
import type { Stage } from './stage.ts';
import { Finding } from './watchdog.ts';

const KILL_INTERVAL_MS = 20_000;
/** The first kill of each resharding comes sooner, because little data moves quickly. */
const FIRST_KILL_MS = 4_000;

/** Runs `coterie reshard` under load, and kills nodes until it has ended: every other time the one that moves the slots. */
export async function reshardWithKills(stage: Stage, load: Load, rng: Rng, shards: number): Promise<void> {
  const { cluster, watchdog, tally } = stage;
  const args = [
    'reshard',
    '-p',
    `${cluster.nodes[0]!.settings.port}`,
    '--db',
    `${STRONG}`,
    '--shards',
    `${shards}`,
    '--force',
  ];
  const running = promisify(execFile)(process.execPath, [cluster.options.program, ...args]);
  let progress = '';
  running.child.stdout!.on('data', chunk => {
    progress = String(chunk).trim();
  });
  const ended = running.then(
    () => true,
    (error: Error) => watchdog.fail(new Finding(error.message)),
  );
  try {
    let dueMs = performance.now() + FIRST_KILL_MS;
    for (let kill = 0; !(await Promise.race([ended, watchdog.pause(Math.max(0, dueMs - performance.now()))])); kill++) {
      const victim = kill % 2 === 0 ? await cluster.leader() : rng.pick(cluster.nodes);
      dueMs = performance.now() + KILL_INTERVAL_MS;
      stage.log(`kill of ${victim.name}: ${progress}`);
      stage.disturbances++;
      await victim.stop('SIGKILL');
      victim.start();
      await cluster.untilHealthy();
      stage.disturbances++;
      tally.add('kills');
      await load.advance(1);
    }
  } finally {
    running.child.kill();
  }
  stage.log(`resharded to ${shards}`);
}
