import type { Database } from '../keyspaces/database.ts';
import { DEFAULT_DATABASES, tooFewDatabases } from '../redis/databases.ts';

/** What to change if this node's replicas have keys in databases that its setting `databases` hides from clients. */
export function hiddenKeysProblem(keyspaces: Iterable<Database>): string | undefined {
  for (const keyspace of keyspaces) {
    if (keyspace.commands === undefined) continue;
    const { lastDb, databases = [] } = keyspace.describe();
    const highestDb = databases.at(-1)?.db ?? 0;
    // The setting extends only the keyspace that has database 15.
    if (lastDb >= DEFAULT_DATABASES - 1 && highestDb > lastDb) return tooFewDatabases(highestDb, lastDb + 1);
  }
  return undefined;
}
