import type { Disk } from '../../lib/ports/disk.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { SettingEntry } from '../../node/messages/setting-messages.ts';
import { NodeTable } from '../../node/persistence/node-table.ts';
import { CorruptStoreError, DataDir } from './data-dir.ts';

/**
 * Sets the store of a stopped node aside for a restore. The new store inherits the users and shared settings, because a
 * backup has none, and a restored server must not lose its password. A call that a crash has interrupted can be repeated.
 *
 * @throws DataDirError, e.g. if a process uses the store.
 */
export async function replaceStoreForRestore(path: string, name: string, log: Log): Promise<void> {
  const dataDir = new DataDir(path);
  const old = await dataDir.disk.catch((error: unknown) => {
    if (!(error instanceof CorruptStoreError)) throw error;
  });
  const { settings, isComplete } = old ? await readSettings(old, name) : { settings: [], isComplete: false };
  await new Promise(resolve => (old ? old.close(resolve) : resolve(undefined)));
  // A start without the request to restore must not take the new store for that of a new node.
  await dataDir.setMember(true);
  const to = await dataDir.replaceStore(disk => {
    const table = new NodeTable(disk, name);
    for (const entry of settings) table.putSetting(entry);
  });
  log.warn('moved the data aside for the restore: delete it when you no longer need it', { to });
  if (!isComplete)
    log.error(
      'the damaged store may have had further users, passwords and settings: repeat each ACL SETUSER and CONFIG SET that the configuration lacks',
    );
}

function readSettings(
  disk: Disk,
  name: string,
): Promise<{ readonly settings: readonly SettingEntry[]; readonly isComplete: boolean }> {
  return new Promise(resolve =>
    new NodeTable(disk, name).read(({ settings, isDamaged }, failure) =>
      resolve({ settings, isComplete: !isDamaged && failure === undefined && disk.lost === undefined }),
    ),
  );
}
