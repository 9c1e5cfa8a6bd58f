import { LOADING } from '../../commands/syntax/errors.ts';
import type { Disk } from '../../lib/ports/disk.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { BusAddress } from '../../lib/ports/outbox.ts';
import type { Node } from '../../node/node.ts';
import type { DiskProblem } from '../../node/persistence/node-storage.ts';
import { CorruptStoreError, type DataDir, DataDirError } from './data-dir.ts';

/** How often to poll whether the node has loaded its data. */
const CHECK_MS = 5;
/** Clients wait for a smaller store to open. */
const LARGE_STORE_BYTES = 256 << 20;
const REFUSE_EVERY_MS = 500;

/** The node has lost its data, and cannot get it from another node. Its store is unchanged. */
export class LostDataError extends DataDirError {
  override readonly name = 'LostDataError';
}

/** How a node finds a cluster if its store has none. */
export interface Rejoining {
  /** Whether the node has lost the data of its cluster, and so must not bootstrap an empty one. */
  readonly onlyJoins: boolean;
  /** The other members, according to a store that was set aside. */
  readonly formerCluster?: readonly BusAddress[] | undefined;
}

export interface LoadOptions {
  /** Whether the configuration names other nodes. */
  readonly hasSeeds: boolean;
  /** Whether the operator has asked for a new cluster in place of the former one. */
  readonly isRestoring: boolean;
  readonly log: Log;
}

/**
 * Creates a node and waits until it has loaded the data directory.
 *
 * A node that has belonged to a cluster never starts an empty one. If its store is damaged or gone, it rebuilds from
 * the other nodes, however long they take to appear. If it knows of none, it refuses to start.
 *
 * @throws DataDirError if the operator has to act.
 */
export async function loadNode(
  dataDir: DataDir,
  makeNode: (disk: Disk, rejoining: Rejoining) => Node,
  { hasSeeds, isRestoring, log }: LoadOptions,
): Promise<Node> {
  const load = async (opening: Promise<Disk>, formerCluster: readonly BusAddress[] = []) => {
    const disk = await opening;
    const onlyJoins = dataDir.isMember && !isRestoring;
    const node = makeNode(disk, { onlyJoins, formerCluster });
    let problem = await loaded(node);
    if (problem === undefined && onlyJoins && node.cluster === undefined) {
      if (hasSeeds || formerCluster.length > 0) log.warn(WAITING_FOR_MEMBERS, { dataDir: dataDir.path });
      else problem = { found: 'corrupt', reason: 'its store is empty, although the node has had a cluster' };
    }
    if (problem === undefined) return node;
    await new Promise<void>(resolve => disk.close(() => resolve()));
    return problem;
  };
  const first = await load(dataDir.disk).catch((error: unknown): DiskProblem => {
    if (error instanceof CorruptStoreError) return { found: 'corrupt', reason: error.message };
    throw error;
  });
  if (!('found' in first)) return first;
  const { found, reason, formerCluster = [] } = first;
  const canRebuild = found === 'corrupt' && (hasSeeds || formerCluster.length > 0);
  if (found !== 'obsolete' && !canRebuild) throw refusalOf(dataDir.path, first);
  await dataDir.setMember(canRebuild);
  const to = await dataDir.replaceStore();
  log.error('the store cannot be used: moved it aside, and rebuilding from the other replicas', { reason, to });
  const second = await load(dataDir.reopen(), formerCluster);
  if ('found' in second) throw refusalOf(dataDir.path, second);
  return second;
}

/**
 * Gives clients `LOADING` while a large store is being opened. No command can run yet, not even `INFO`, because the
 * users and their passwords are in the store.
 *
 * @param refuse sends an error to the clients that are waiting.
 */
export function refuseWhileOpening(dataDir: Pick<DataDir, 'checked' | 'disk'>, refuse: (error: string) => void): void {
  const timer = setInterval(() => {
    const { readBytes, totalBytes } = dataDir.checked;
    if (totalBytes >= LARGE_STORE_BYTES)
      refuse(`${LOADING}: ${Math.floor((100 * readBytes) / totalBytes)}% of the data directory is verified`);
  }, REFUSE_EVERY_MS);
  const stop = (): void => clearInterval(timer);
  dataDir.disk.then(stop, stop);
}

const WAITING_FOR_MEMBERS =
  'this node has lost its data, and waits for a member that has it: if there is none, move the data directory away on all nodes, and restore a backup';

function refusalOf(path: string, { found, reason }: DiskProblem): DataDirError {
  if (found === 'unusable') return new DataDirError(`${path}: ${reason}`);
  const remedy =
    found === 'irreplaceable'
      ? 'No other node has the data. To continue with what is readable, copy the directory and start once with --salvage yes'
      : 'If other nodes have the data, start with --join';
  return new LostDataError(
    `${path} is damaged: ${reason}. ${remedy}. Otherwise move the directory away, which drops its users and passwords too, and restore a backup`,
  );
}

/** Resolves when the node has loaded its data, with the reason if the disk is unusable. */
function loaded(node: Node): Promise<DiskProblem | undefined> {
  return new Promise(resolve => {
    const check = (): void => {
      const { isLoading, problem } = node.storage!;
      if (!isLoading || problem !== undefined) return resolve(problem);
      // The tick retries a disk that rejects writes.
      node.tick();
      setTimeout(check, CHECK_MS);
    };
    check();
  });
}
