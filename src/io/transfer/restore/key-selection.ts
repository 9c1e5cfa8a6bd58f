import { matchesGlobExactly } from '../../../commands/core/glob.ts';
import { formatAddress } from '../../../lib/ports/outbox.ts';
import { RESTORE_PREFIX } from '../../../protocol/redis/key-limits.ts';
import type { BackupKey } from '../../backup/backup-key.ts';
import { Failure } from '../../process/failure.ts';
import { authRequests, type Endpoint, STANDALONE } from '../../redis-client/endpoint.ts';
import { keyspacesIn } from '../../redis-client/keyspace-list.ts';
import { RespConnection, throwOnError } from '../../redis-client/resp-client.ts';
import { LIST_FEEDS, runningStreamsIn } from '../feed-transfer.ts';

const TIMEOUT_MS = 60_000;

/** The keys to restore; by default all. */
export interface KeySelection {
  readonly db?: number;
  /** A pattern as for `SCAN`. */
  readonly match?: string;
}

export function selectsDatabase(selection: KeySelection, db: number): boolean {
  return (selection.db ?? db) === db;
}

export async function* selectedKeys(
  keys: AsyncIterable<BackupKey>,
  selection: KeySelection,
): AsyncGenerator<BackupKey> {
  const pattern = selection.match === undefined ? undefined : Buffer.from(selection.match).toString('latin1');
  for await (const found of keys) {
    if (!selectsDatabase(selection, found.db)) continue;
    if (pattern === undefined || matchesGlobExactly(found.key.toString('latin1'), pattern)) yield found;
  }
}

/** @throws Failure if the cluster has a key of the selection. */
export async function refuseExistingKeys(address: Endpoint, selection: KeySelection): Promise<void> {
  const connection = new RespConnection(address);
  const found = await findKey(connection, address, selection)
    .catch((error: Error) => {
      throw new Failure(1, `cannot look for existing keys at ${formatAddress(address)}: ${error.message}`);
    })
    .finally(() => connection.close());
  if (found === undefined) return;
  throw new Failure(
    1,
    `database ${found.db} already has keys, such as ${JSON.stringify(found.key.slice(0, 100))}: choose others with --db and --match, or use --overwrite`,
  );
}

async function findKey(
  connection: RespConnection,
  address: Endpoint,
  { db: only, match = '*' }: KeySelection,
): Promise<{ readonly db: number; readonly key: string } | undefined> {
  const replies = await connection.send([...authRequests(address), ['COTERIE', 'KEYSPACES'], STANDALONE], TIMEOUT_MS);
  const keyspaces = keyspacesIn(throwOnError(replies.slice(0, -1)).at(-1)!);
  for (const db of only === undefined ? keyspaces.keys() : [only]) {
    // These survive a flush, and a restore leaves them alone.
    const streams = runningStreamsIn((await connection.send([['SELECT', String(db)], LIST_FEEDS], TIMEOUT_MS))[1]!);
    let cursor = '0';
    do {
      const requests = [
        ['SELECT', String(db)],
        ['SCAN', cursor, 'MATCH', Buffer.from(match), 'COUNT', '1000'],
      ];
      const [, page] = throwOnError(await connection.send(requests, TIMEOUT_MS));
      const [next, keys] = page as readonly [string, readonly string[]];
      const key = keys.find(each => !each.startsWith(RESTORE_PREFIX) && !streams.includes(each));
      if (key !== undefined) return { db, key };
      cursor = next;
    } while (cursor !== '0');
  }
  return undefined;
}
