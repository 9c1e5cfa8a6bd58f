import { matchesGlobExactly } from '../../commands/syntax/glob.ts';
import { Failure } from '../../io/process/failure.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { RESTORE_PREFIX } from '../../protocol/redis/key-limits.ts';
import type { BackupKey } from '../backup/backup-key.ts';
import { LIST_FEEDS, streamsIn } from '../feed-transfer.ts';
import { authRequests, type Endpoint, STANDALONE } from '../redis-client/endpoint.ts';
import { keyspacesIn } from '../redis-client/keyspace-list.ts';
import { RespConnection, throwOnError } from '../redis-client/resp-client.ts';

/** The keys to restore; by default all. */
export interface KeySelection {
  readonly db?: number;
  /** The database in the cluster that gets the keys of `db`. */
  readonly toDb?: number;
  /** Patterns as for `SCAN`, of which a key must match one. */
  readonly match?: readonly string[];
}

export function selectsDatabase(selection: KeySelection, db: number): boolean {
  return (selection.db ?? db) === db;
}

/** Picks the keys of a selection, and remembers which patterns have found none. */
export class KeyFilter {
  readonly #selection: KeySelection;
  /** In latin1, like the keys that they are matched against. */
  readonly #patterns: readonly string[] | undefined;
  readonly #unmatched: Set<string>;
  /** Whether no key has passed so far, apart from deleted and expired ones. */
  isEmpty = true;

  constructor(selection: KeySelection) {
    this.#selection = selection;
    this.#patterns = selection.match?.map(pattern => Buffer.from(pattern).toString('latin1'));
    this.#unmatched = new Set(this.#patterns);
  }

  /** The patterns that have matched no key so far, apart from deleted and expired ones. */
  get unmatched(): readonly Buffer[] {
    return [...this.#unmatched].map(pattern => Buffer.from(pattern, 'latin1'));
  }

  /** The selected keys, each with its database in the cluster. */
  async *apply(keys: AsyncIterable<BackupKey>): AsyncGenerator<BackupKey> {
    const { toDb } = this.#selection;
    for await (const found of keys) {
      if (!selectsDatabase(this.#selection, found.db)) continue;
      const matches = this.#patterns?.filter(pattern => matchesGlobExactly(found.key.toString('latin1'), pattern));
      if (matches?.length === 0) continue;
      if (found.state === 'live') {
        this.isEmpty = false;
        for (const pattern of matches ?? []) this.#unmatched.delete(pattern);
      }
      yield toDb === undefined ? found : { ...found, db: toDb };
    }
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
    `database ${found.db} already has keys, such as ${JSON.stringify(found.key.slice(0, 100))}: choose others with --db and --match, or use --only-missing, --to-db or --overwrite`,
  );
}

async function findKey(
  connection: RespConnection,
  address: Endpoint,
  { db: fromDb, toDb: only = fromDb, match = ['*'] }: KeySelection,
): Promise<{ readonly db: number; readonly key: string } | undefined> {
  const replies = await connection.send([...authRequests(address), ['COTERIE', 'KEYSPACES'], STANDALONE]);
  const keyspaces = keyspacesIn(throwOnError(replies.slice(0, -1)).at(-1)!);
  for (const db of only === undefined ? keyspaces.keys() : [only]) {
    // These survive a flush, and hold nothing that a client has written.
    const streams = streamsIn((await connection.send([['SELECT', String(db)], LIST_FEEDS]))[1]!);
    for (const pattern of match) {
      let cursor = '0';
      do {
        const requests = [
          ['SELECT', String(db)],
          ['SCAN', cursor, 'MATCH', Buffer.from(pattern), 'COUNT', '1000'],
        ];
        const [, page] = throwOnError(await connection.send(requests));
        const [next, keys] = page as readonly [string, readonly string[]];
        const key = keys.find(each => !each.startsWith(RESTORE_PREFIX) && !streams.includes(each));
        if (key !== undefined) return { db, key };
        cursor = next;
      } while (cursor !== '0');
    }
  }
  return undefined;
}
