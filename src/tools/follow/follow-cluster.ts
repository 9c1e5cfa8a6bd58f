import { randomUUID } from 'node:crypto';
import { tmpdir } from 'node:os';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { sha1Hex } from '../../lib/sha.ts';
import { type ClusterNode, mastersOf } from '../import/redis-cluster.ts';
import type { RedisUrl } from '../redis-client/resp-client.ts';
import { EXCEPT_EVICTED } from '../restore/restore-target.ts';
import { Applier, failureOf } from './applier.ts';
import type { Checkpoint } from './checkpoint.ts';
import { ClusterImport } from './cluster-import.ts';
import { followUntilCutOver, restorePostponed } from './cut-over.ts';
import { checkStart, connect, type FollowTarget, logTo, mayEvict } from './follow-target.ts';
import { Follower } from './follower.ts';
import { MasterStore, SLOTS_MOVED } from './master-store.ts';
import { writeFenced } from './slot-marks.ts';

const NEEDS_SOURCE =
  '--finish --cluster must check that no slot has moved: give the redis:// URL of a node, or --force if the source is gone';
const EPOCH_CHANGED =
  'the Redis Cluster has had a failover or has moved a slot since the import began: cut over with --follow';
const UNCHECKED =
  'the source was not checked: if it has moved a slot during the import, keys of that slot may be missing';

/** Like `follow`, for all masters of a Redis Cluster, and into any number of shards. @throws Failure */
export async function followCluster(
  seed: RedisUrl,
  target: FollowTarget,
  replaces: boolean,
  shell: Shell,
): Promise<void> {
  await withImport(target, shell, async into => {
    const masters = await mastersOf(seed);
    const resumed = replaces ? undefined : into.checkpoint;
    await checkStart(into.cluster, target, resumed, replaces, shell);
    if (replaces) await deleteAll(into);
    if (resumed !== undefined && !hasSlotsOf(usable(resumed), masters)) throw new Failure(1, SLOTS_MOVED);
    await into.save(resumed ?? firstCheckpoint(seed, masters, target));
    const sources = masters.map(({ address, slots }, index) => {
      const name = formatAddress(address);
      const { checkpoint } = into.checkpoint!.masters![index]!;
      const store = new MasterStore(into, index, slots);
      const applier = new Applier(store, target.keyspaces, { ...checkpoint, source: name });
      const follower = new Follower(applier, {
        source: { ...seed, address },
        hasData: resumed !== undefined,
        isResumed: resumed !== undefined,
        otherSource: checkpoint.source === name ? undefined : checkpoint.source,
        spoolDirectory: shell.env['TMPDIR'] || tmpdir(),
        keysInCluster: () => store.countKeys(),
        log: logTo(shell),
      });
      return { applier, follower, label: `${name} ` };
    });
    await followUntilCutOver(sources, 'the Redis Cluster', shell, async () => {
      const now = await mastersOf(seed);
      if (!hasSlotsOf(into.checkpoint!, now)) await into.abandon(SLOTS_MOVED);
      if (now.some(({ address }, i) => formatAddress(address) !== formatAddress(masters[i]!.address)))
        throw new Failure(1, 'a master of the Redis Cluster has failed over: run the same command to resume');
      await finish(into, shell);
    });
    const checkpoints = sources.map(({ applier }) => applier.checkpoint);
    shell.out(
      `safe to switch: the cluster has all writes of ${masters.length} masters${exceptions(target, checkpoints)}\n`,
    );
  });
}

/**
 * Like `finishImport`, but needs the source (`checkNoSlotMoved`).
 *
 * @param seed `force` to go without, at the risk of missing keys.
 * @throws Failure
 */
export async function finishClusterImport(
  seed: RedisUrl | 'force' | undefined,
  target: FollowTarget,
  shell: Shell,
): Promise<void> {
  await withImport(target, shell, async into => {
    if (into.checkpoint === undefined)
      throw new Failure(1, 'this database holds no import: give the --map that it had');
    const masters = usable(into.checkpoint).masters!.map(({ checkpoint }) => checkpoint);
    const incomplete = masters.find(({ position }) => position === undefined || position.applied > 0);
    if (incomplete !== undefined)
      throw new Failure(1, `the import from ${incomplete.source} is incomplete: resume it with --follow`);
    // A cut-over that has begun has passed the check.
    if (into.checkpoint.phase !== 'finish') {
      if (seed === 'force') logTo(shell)(UNCHECKED);
      else await checkNoSlotMoved(into.checkpoint, seed);
    }
    await finish(into, shell);
    for (const { source, position } of masters)
      shell.out(
        `finished: the cluster has the writes of ${source} up to offset ${position!.offset}${exceptions(target, masters)}\n`,
      );
  });
}

/**
 * A key that migrates is deleted in one master's stream and restored in another's. An import that has paused between the
 * two lacks the key, and only the source can tell. A slot that has moved there and back shows in the epochs.
 *
 * @throws Failure
 */
async function checkNoSlotMoved(checkpoint: Checkpoint, seed: RedisUrl | undefined): Promise<void> {
  if (seed === undefined) throw new Failure(2, NEEDS_SOURCE);
  const masters = await mastersOf(seed);
  if (!hasSlotsOf(checkpoint, masters)) throw new Failure(1, SLOTS_MOVED);
  if (masters.some(({ epoch }, i) => epoch !== checkpoint.epochs?.[i])) throw new Failure(1, EPOCH_CHANGED);
}

async function withImport(
  target: FollowTarget,
  shell: Shell,
  action: (into: ClusterImport) => Promise<void>,
): Promise<void> {
  const into = new ClusterImport(connect(target, shell));
  try {
    await into.open();
    await into.cluster.discoverNodes();
    await action(into);
  } catch (error) {
    throw failureOf(error);
  } finally {
    into.transactions.close();
    into.cluster.close();
  }
}

/** Valkey's clusters may have further databases. */
function exceptions(target: FollowTarget, checkpoints: readonly Checkpoint[]): string {
  const omitted = new Set(checkpoints.flatMap(({ omittedDatabases = [] }) => omittedDatabases));
  return (
    Array.from(omitted, db => `, except to database ${db}`).join('') + (mayEvict(target) ? `, ${EXCEPT_EVICTED}` : '')
  );
}

function firstCheckpoint(seed: RedisUrl, masters: readonly ClusterNode[], { databases }: FollowTarget): Checkpoint {
  const of = ({ address }: Pick<RedisUrl, 'address'>): Checkpoint => ({
    format: 1,
    source: formatAddress(address),
    databases: [...databases],
    phase: 'snapshot',
    hasExpiries: false,
  });
  return {
    ...of(seed),
    epochs: masters.map(({ epoch }) => epoch),
    masters: masters.map(each => ({ slots: digestOf(each), run: randomUUID(), sequence: 0, checkpoint: of(each) })),
  };
}

/** @throws Failure */
function usable(checkpoint: Checkpoint): Checkpoint {
  if (checkpoint.masters === undefined)
    throw new Failure(1, 'the cluster holds an import from a single server: omit --cluster, or use --replace');
  if (checkpoint.abandoned !== undefined) throw new Failure(1, checkpoint.abandoned);
  return checkpoint;
}

function digestOf({ slots }: ClusterNode): string {
  return sha1Hex(Buffer.from([...slots].join()));
}

function hasSlotsOf(checkpoint: Checkpoint, masters: readonly ClusterNode[]): boolean {
  return checkpoint.masters!.map(({ slots }) => slots).join() === masters.map(digestOf).join();
}

/** `FLUSHDB` cannot be fenced, and a late copy of it would delete imported keys. */
async function deleteAll(into: ClusterImport): Promise<void> {
  await into.save(undefined);
  for await (const keys of into.keys())
    await writeFenced(
      into.transactions,
      keys.map(key => ['UNLINK', key]),
    );
  await into.deleteMarks();
  await into.cluster.repeat([['FUNCTION', 'FLUSH']]);
}

/** An interrupted batch may have set expiries of which its checkpoint does not tell, so all keys are examined. */
async function finish(into: ClusterImport, shell: Shell): Promise<void> {
  await into.save({ ...into.checkpoint!, phase: 'finish', hasExpiries: true, hasFieldExpiries: true });
  await restorePostponed(
    into.checkpoint!,
    into.cluster,
    (_, requests) => writeFenced(into.transactions, requests),
    shell,
  );
  await into.deleteMarks();
  await into.save(undefined);
}
