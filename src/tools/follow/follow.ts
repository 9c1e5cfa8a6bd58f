import { tmpdir } from 'node:os';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { sum } from '../../lib/sum.ts';
import type { RedisUrl } from '../redis-client/resp-client.ts';
import { EXCEPT_EVICTED } from '../restore/restore-target.ts';
import { Applier } from './applier.ts';
import type { Checkpoint } from './checkpoint.ts';
import { CheckpointStore } from './checkpoint-store.ts';
import type { ClusterConnection } from './cluster-connection.ts';
import { followUntilCutOver, restorePostponed } from './cut-over.ts';
import { checkStart, connect, type FollowTarget, logTo, mayEvict, sizesOf } from './follow-target.ts';
import { Follower } from './follower.ts';

/** An import's connection to the cluster, and the checkpoint that it found there. */
interface OpenImport {
  readonly cluster: ClusterConnection;
  readonly checkpoints: CheckpointStore;
  readonly stored: Checkpoint | undefined;
}

/**
 * `coterie import --follow`: replicates a source until Ctrl-C, and then cuts over once the source is idle. Another
 * signal pauses the import, which is safe at any time.
 *
 * @param replaces whether to delete the data in the target databases, and any earlier import.
 * @throws Failure
 */
export async function follow(source: RedisUrl, target: FollowTarget, replaces: boolean, shell: Shell): Promise<void> {
  await withImport(target, shell, async ({ cluster, checkpoints, stored }) => {
    const name = formatAddress(source.address);
    const databases = [...target.databases];
    const resumed = replaces ? undefined : stored;
    refuseClusterImport(resumed);
    await checkStart(cluster, target, resumed, replaces, shell);
    const fresh = { format: 1, databases, phase: 'snapshot', hasExpiries: false } as const;
    const applier = new Applier(checkpoints, target.keyspaces, { ...(resumed ?? fresh), source: name });
    const follower = new Follower(applier, {
      source,
      hasData: replaces || stored !== undefined,
      isResumed: resumed !== undefined,
      otherSource: resumed?.source === name ? undefined : resumed?.source,
      spoolDirectory: shell.env['TMPDIR'] || tmpdir(),
      // The checkpoint is a key too.
      keysInCluster: async () => sum((await sizesOf(cluster, target)).values()) - 1,
      log: logTo(shell),
    });
    await followUntilCutOver([{ applier, follower, label: '' }], name, shell, () =>
      finish(applier, cluster, checkpoints, shell),
    );
    shell.out(`safe to switch: the cluster has all writes of ${name}, ${extentOf(applier, target)}\n`);
  });
}

/** `coterie import --finish`: ends an import without its source. @throws Failure */
export async function finishImport(target: FollowTarget, shell: Shell): Promise<void> {
  await withImport(target, shell, async ({ cluster, checkpoints, stored }) => {
    if (stored === undefined) throw new Failure(1, 'these databases hold no import: give the --map that it had');
    refuseClusterImport(stored);
    if (stored.position === undefined || stored.position.applied > 0)
      throw new Failure(1, `the import from ${stored.source} is incomplete: resume it with --follow`);
    const applier = new Applier(checkpoints, target.keyspaces, stored);
    await finish(applier, cluster, checkpoints, shell);
    shell.out(`finished: the cluster has the writes of ${stored.source} ${extentOf(applier, target)}\n`);
  });
}

function refuseClusterImport(stored: Checkpoint | undefined): void {
  if (stored?.masters !== undefined)
    throw new Failure(1, 'the cluster holds an import from a Redis Cluster: add --cluster');
}

/** Says which of the source's writes the cluster has. */
function extentOf({ checkpoint }: Applier, target: FollowTarget): string {
  const { position, omittedDatabases = [] } = checkpoint;
  return [
    `up to offset ${position!.offset}`,
    ...omittedDatabases.map(db => `except to database ${db} (see --map)`),
    ...(mayEvict(target) ? [EXCEPT_EVICTED] : []),
  ].join(', ');
}

async function withImport(
  target: FollowTarget,
  shell: Shell,
  action: (open: OpenImport) => Promise<void>,
): Promise<void> {
  const cluster = connect(target, shell);
  try {
    const checkpoints = new CheckpointStore(cluster, cluster.db);
    const stored = await checkpoints.open();
    await cluster.discoverNodes();
    await action({ cluster, checkpoints, stored });
  } finally {
    cluster.close();
  }
}

/** Restores the postponed expiry times, and deletes the checkpoint. */
async function finish(
  applier: Applier,
  cluster: ClusterConnection,
  checkpoints: CheckpointStore,
  shell: Shell,
): Promise<void> {
  // Once keys expire, the stream cannot be resumed.
  await applier.commit([], { phase: 'finish' });
  await restorePostponed(
    applier.checkpoint,
    cluster,
    (db, requests) => checkpoints.repeat([['SELECT', String(db)], ...requests]),
    shell,
  );
  await checkpoints.commit([], undefined);
}
