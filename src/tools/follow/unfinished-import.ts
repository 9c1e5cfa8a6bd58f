import { Failure } from '../../io/process/failure.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { CHECKPOINT_KEY } from '../../protocol/redis/key-limits.ts';
import { authRequests, type Endpoint, STANDALONE } from '../redis-client/endpoint.ts';
import type { ListedKeyspace } from '../redis-client/keyspace-list.ts';
import { noResponse } from '../redis-client/node-list.ts';
import { sendRequests } from '../redis-client/resp-client.ts';
import { transientKindOf } from '../redis-client/transient-errors.ts';
import { parseCheckpoint } from './checkpoint.ts';

const TIMEOUT_MS = 60_000;

/**
 * Until an import has ended, its databases may be incomplete, and their expiry times are postponed by centuries.
 *
 * @throws Failure if one of `databases` belongs to such an import, as far as the user may read checkpoints, or
 * if its keyspace is unavailable.
 */
export async function refuseUnfinishedImport(
  address: Endpoint,
  keyspaces: ReadonlyMap<number, ListedKeyspace>,
  databases: readonly number[],
): Promise<void> {
  const login = [...authRequests(address), STANDALONE];
  const names = new Set(databases.map(db => keyspaces.get(db)?.name));
  const strong = [...keyspaces].flatMap(([db, { name, isStrong }]) => (isStrong && names.has(name) ? db : []));
  const reads = strong.flatMap(db => [
    ['SELECT', String(db)],
    ['GET', CHECKPOINT_KEY],
  ]);
  if (reads.length === 0) return;
  const replies = await sendRequests(address, [...login, ...reads], TIMEOUT_MS).catch(error =>
    noResponse(address, error),
  );
  const unavailable = replies.slice(login.length).find(reply => transientKindOf(reply) === 'unavailable');
  if (unavailable instanceof Error) throw new Failure(1, `${formatAddress(address)}: ${unavailable.message}`);
  for (const text of replies.slice(login.length).filter((_, i) => i % 2 === 1)) {
    const checkpoint = typeof text === 'string' ? parseCheckpoint(text) : undefined;
    const [, db] = checkpoint?.databases.find(([, to]) => databases.includes(to)) ?? [];
    if (db !== undefined)
      throw new Failure(
        1,
        `the import from ${checkpoint!.source} into database ${db} has not ended, so its keys would never expire: cut over first, or use import --finish`,
      );
  }
}
