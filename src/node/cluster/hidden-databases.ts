import type { Database } from '../../engine/database.ts';
import type { KeyspaceCopy } from '../../engine-host/keyspace-copy.ts';
import { DEFAULT_DATABASES, tooFewDatabases } from '../../protocol/redis/databases.ts';

/** What to change if this node's replicas, or the copies, have keys in databases that the setting `databases` hides. */
export function hiddenKeysProblem(
  keyspaces: Iterable<Database>,
  copies?: ReadonlyMap<Database, KeyspaceCopy>,
): string | undefined {
  for (const keyspace of keyspaces) {
    if (keyspace.commands === undefined) continue;
    const { lastDb, databases = [] } = keyspace.describe();
    const highestDb = Math.max(0, ...(copies?.get(keyspace)?.databases ?? databases).map(({ db }) => db));
    // The setting extends only the keyspace that has database 15.
    if (lastDb >= DEFAULT_DATABASES - 1 && highestDb > lastDb) return tooFewDatabases(highestDb, lastDb + 1);
  }
  return undefined;
}
