import { rmSync } from 'node:fs';
import { mayMount } from '../support/small-file-system.ts';
import { type Layout, VOLUME_BYTES } from './cluster.ts';
import type { Load } from './load.ts';
import type { NodeProcess } from './node-process.ts';
import { STRONG } from './outcome.ts';
import { type Args, shown, succeeded } from './resp.ts';
import type { Rng } from './rng.ts';
import type { Stage } from './stage.ts';

interface Scene {
  readonly stage: Stage;
  readonly load: Load;
  readonly rng: Rng;
  /** More often than not the leader of the strong keyspace. */
  readonly victim: NodeProcess;
}

interface Fault {
  /** Whether a cluster promises to survive it. */
  fits(layout: Layout): boolean;
  /** Whether every request still gets its reply. */
  readonly isGentle?: true;
  /** Injects the fault, then clears it. */
  run(scene: Scene): Promise<void>;
}

const hasPeers = ({ nodes }: Layout): boolean => nodes > 1;
const keepsData = ({ nodes, hasDisks }: Layout): boolean => nodes > 1 || hasDisks;

/** Longer than the tolerance for expiry times, so that a clock which has stalled is noticed. */
const IDLE_MS = 2_500;

const RECOVERY_UNDER_LOAD_MS = 15_000;

export const FAULTS = {
  crash: {
    fits: keepsData,
    run: scene => restart(scene, 'SIGKILL'),
  },
  restart: {
    fits: keepsData,
    run: scene => restart(scene, 'SIGTERM'),
  },
  /** The node needs a snapshot, and gets it while clients write. */
  wipe: {
    fits: hasPeers,
    async run({ victim, load }) {
      await victim.stop('SIGKILL');
      if (victim.settings.dataDir !== undefined) rmSync(victim.settings.dataDir, { recursive: true });
      await load.advance(2);
      victim.start();
    },
  },
  'idle-failover': {
    fits: hasPeers,
    async run({ stage, load }) {
      await load.stop();
      await stage.watchdog.pause(IDLE_MS);
      const leader = await stage.cluster.leader();
      await leader.stop('SIGKILL');
      leader.start();
      await stage.cluster.untilHealthy();
      load.start();
    },
  },
  freeze: {
    fits: () => true,
    async run({ stage, victim, rng }) {
      victim.signal('SIGSTOP');
      await stage.watchdog.pause(rng.between(200, 4_000));
      victim.signal('SIGCONT');
    },
  },
  partition: {
    fits: hasPeers,
    async run({ stage, victim, rng }) {
      const other = rng.pick(stage.cluster.nodes.filter(node => node !== victim));
      const [what, ...names] = rng.chance(0.5) ? ['NODE', victim.name] : ['LINK', victim.name, other.name];
      await tellAll(stage, ['COTERIE', what!, 'DOWN', ...names]);
      await stage.watchdog.pause(rng.between(500, 5_000));
      await tellAll(stage, ['COTERIE', what!, 'UP', ...names]);
    },
  },
  maxmemory: {
    fits: () => true,
    isGentle: true,
    async run({ stage, load }) {
      await tellAll(stage, ['CONFIG', 'SET', 'maxmemory', '1mb']);
      await load.advance(10);
      await tellAll(stage, ['CONFIG', 'SET', 'maxmemory', '0']);
    },
  },
  'full-disk': {
    fits: ({ hasDisks }) => hasDisks && mayMount,
    async run({ stage, load, victim }) {
      const volume = stage.cluster.volumes.get(victim)!;
      victim.expectedErrors.push(
        /the data directory is full/,
        /cannot write to the data directory/,
        /cannot make the backup/,
      );
      await stage.watchdog.until(`the disk of ${victim.name} to refuse writes`, async () => {
        volume.fill();
        const info = await victim.visit(STRONG, connection => connection.must('INFO', 'persistence'));
        return info.includes('disk_full:1') ? undefined : 'it takes them';
      });
      // The other nodes serve the victim's clients. A single node can only wait for free space.
      await (hasPeers(stage.cluster.options) ? load.advance(5) : stage.watchdog.pause(1_500));
      volume.resize(VOLUME_BYTES);
    },
  },
} as const satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;

export function faultsFor(layout: Layout): FaultName[] {
  return (Object.keys(FAULTS) as FaultName[]).filter(name => FAULTS[name].fits(layout));
}

/** Runs a fault under load, and waits until the cluster has recovered. */
export async function inject(name: FaultName, stage: Stage, load: Load, rng: Rng): Promise<void> {
  const { cluster, tally } = stage;
  const fault: Fault = FAULTS[name];
  const leader = await cluster.leader();
  const victim = rng.pick([leader, leader, leader, ...cluster.nodes]);
  stage.log(`${name} at ${victim.name}; ${leader.name} leads`);
  if (!fault.isGentle) stage.disturbances++;
  await fault.run({ stage, load, rng, victim });
  await recover(stage, load);
  if (!fault.isGentle) stage.disturbances++;
  stage.log('healthy');
  tally.add('faults');
}

/** Under load at first. A machine that is too busy for both gets to recover without it. */
async function recover({ cluster, watchdog }: Stage, load: Load): Promise<void> {
  const recovery = cluster.untilHealthy().then(() => true);
  if (await Promise.race([recovery, watchdog.pause(RECOVERY_UNDER_LOAD_MS)])) return;
  await load.stop();
  await recovery;
  load.start();
}

async function restart({ stage, load, victim, rng }: Scene, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
  await victim.stop(signal);
  if (rng.chance(0.5) && hasPeers(stage.cluster.options)) await load.advance(3);
  victim.start();
}

async function tellAll({ cluster, watchdog }: Stage, args: Args): Promise<void> {
  for (const node of cluster.nodes)
    await watchdog.until(`${node.name} to take ${args.join(' ')}`, async () => {
      const reply = await node.visit(0, connection => connection.call(...args));
      return succeeded(reply) ? undefined : shown(reply);
    });
}
