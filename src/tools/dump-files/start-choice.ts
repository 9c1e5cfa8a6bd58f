// Decides at each start between the data directory and the files of Redis, and never by a guess:
//
// - The data directory wins over the files in its `SaveRecord`, because it is at least as new as they are.
// - Any other file is the operator's, and the node refuses to start until the operator has chosen.
// - `restore CLUSTER-FILE` chooses the file. It applies only to a data directory of that cluster, and a restore creates a
//   new one, so it cannot apply twice. All nodes get the same value, whether or not they have the file.

import { rm } from 'node:fs/promises';
import type { Config } from '../../config/config.ts';
import type { RedisFiles } from '../../config/redis/translation.ts';
import { Failure } from '../../io/process/failure.ts';
import { DataDirError } from '../../io/startup/data-dir.ts';
import type { DumpKind } from '../../lib/ports/dump-files.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { ExistingDump, ExistingDumps } from './dump-paths.ts';
import { KeptFiles } from './kept-files.ts';
import { SaveRecord } from './save-record.ts';
import { writeServerState } from './server-state.ts';

/** The hexadecimal digits in each half of the value of `restore`. */
const DIGITS = 8;

/** What the node serves. */
export type StartChoice =
  /** The data directory. */
  | { readonly source: 'store' }
  /** The files that Redis would load, if the node turns out to be part of a new cluster. */
  | { readonly source: 'files' }
  /** A new cluster with the data of one file. `kind` is undefined if another node has that file. */
  | { readonly source: 'restore'; readonly id: string; readonly kind: DumpKind | undefined };

/** The value of `restore` that replaces the data of this cluster with this file. */
export function restoreId(cluster: string, { fingerprint }: ExistingDump): string {
  return `${cluster.slice(0, DIGITS)}-${fingerprint.slice(0, DIGITS)}`;
}

/** Whether this value of `restore` replaces the data of this cluster. */
export function replaces(id: string, cluster: string): boolean {
  return id.startsWith(`${cluster.slice(0, DIGITS)}-`);
}

/** The files that count, the one that Redis would load first. */
export function dumpsInUse({ appendonly }: RedisFiles, { rdb, aof }: ExistingDumps): readonly ExistingDump[] {
  return [appendonly ? aof : undefined, rdb].filter(file => file !== undefined);
}

/** Call this before the node starts. A restore sets the old data aside. @throws Failure */
export async function chooseStart(
  config: Config,
  files: RedisFiles,
  found: ExistingDumps,
  record: SaveRecord,
  log: Log,
): Promise<StartChoice> {
  const { restore: id } = files;
  const { cluster } = record;
  const inUse = dumpsInUse(files, found);
  const isRestoring = id !== '' && (cluster === undefined || replaces(id, cluster));
  const chosen = isRestoring ? inUse.find(({ fingerprint }) => fingerprint.startsWith(id.slice(-DIGITS))) : undefined;
  const isUnknown = (file: ExistingDump): boolean => !record.knows(file) && !record.isOwnedByNeighbor(file);
  const unknown = cluster === undefined || !files['load-redis-files'] ? undefined : inUse.find(isUnknown);
  if (unknown !== undefined && chosen === undefined)
    throw new Failure(
      1,
      `${unknown.paths[0]} is not the file that this node last saved, and ${config['data-dir']} may have newer data`,
      `to restore the file, stop all nodes and start each with --restore ${restoreId(cluster!, unknown)}, which sets their data aside`,
      'to keep the data instead, move the file away',
    );
  if (!isRestoring) {
    if (id !== '') log.warn('restore has no effect, because the cluster that it replaces is gone: remove it', { id });
    if (cluster !== undefined) return { source: 'store' };
    if (config.join.length === 0 && files['load-redis-files']) refuseRenamedFile(inUse[0], files.dir);
    return { source: 'files' };
  }
  if (chosen === undefined && config.join.length === 0)
    throw new Failure(1, `restore: ${files.dir} does not have the file of ${id}: put it in place, or remove restore`);
  const others = inUse.filter(file => file !== chosen);
  if (cluster !== undefined) await setAside(config, files.dir, others, record, log);
  return { source: 'restore', id, kind: chosen?.kind };
}

/** The default data directory depends on the names of Redis's files, which may have been changed. */
function refuseRenamedFile(file: ExistingDump | undefined, dir: string): void {
  const source = file?.mark && SaveRecord.dataDirOf(file.mark.cluster, dir);
  if (source === undefined) return;
  throw new Failure(
    1,
    `${file!.paths[0]} was saved from ${source}, which may have newer data`,
    `to use that data, set data-dir ${source}; to load the file, move that directory out of ${dir}`,
  );
}

/** Sets aside all that competes with the restored file. The record goes last, so a crash repeats these steps. */
async function setAside(
  { name, 'data-dir': dataDir }: Config,
  dir: string,
  others: readonly ExistingDump[],
  record: SaveRecord,
  log: Log,
): Promise<void> {
  const { replaceStoreForRestore } = await import('../../io/startup/replace-store.ts');
  const kept = new KeptFiles(log);
  try {
    await replaceStoreForRestore(dataDir!, name, log);
    for (const { paths } of others) {
      await kept.keep(paths, dir);
      for (const path of paths) await rm(path, { force: true });
    }
    writeServerState(dataDir!, { name });
    await record.clear();
  } catch (error) {
    const isExpected = error instanceof DataDirError || (error instanceof Error && 'syscall' in error);
    throw isExpected ? new Failure(1, `cannot restore: ${error.message}`) : error;
  }
}
