import { formatAddress } from '../../../lib/ports/outbox.ts';
import { DEFAULT_DATABASES } from '../../../protocol/redis/databases.ts';
import { CHECKPOINT_KEY } from '../../../protocol/redis/key-limits.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import { Failure } from '../../process/failure.ts';
import { authRequests, type Endpoint, STANDALONE } from '../../redis-client/endpoint.ts';
import type { ListedKeyspace } from '../../redis-client/keyspace-list.ts';
import { noResponse } from '../../redis-client/node-list.ts';
import { fieldOf, type Reply, type Request, sendRequests } from '../../redis-client/resp-client.ts';
import { transientKindOf } from '../../redis-client/transient-errors.ts';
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
  const send = (requests: readonly Request[]) =>
    sendRequests(address, [...login, ...requests], TIMEOUT_MS).catch(error => noResponse(address, error));
  const replies = await send(reads);
  for (const [i, reply] of replies.slice(login.length).entries()) {
    if (transientKindOf(reply) !== 'unavailable') continue;
    const groups = (await send([['COTERIE', 'GROUPS']])).at(-1);
    const db = strong[i >> 1]!;
    const { message } = reply as Error;
    if (!awaitsUpgrade(groups, keyspaces.get(db)!, db, message))
      throw new Failure(1, `${formatAddress(address)}: ${message}`);
  }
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

/** Whether the keyspace has a leader, but a voter that is too old for an import into this database. It has no checkpoint then. */
function awaitsUpgrade(groups: Reply | undefined, { name }: ListedKeyspace, db: number, error: string): boolean {
  const group = Array.isArray(groups) ? groups.find(each => fieldOf(each, 'name') === name) : undefined;
  if (group === undefined || fieldOf(group, 'leader') === '') return false;
  const version = Number(fieldOf(group, 'log-version'));
  // A node of 0.4.0 does not report the version. Only its wording tells.
  if (Number.isNaN(version)) return error.endsWith('upgrade it first');
  return version < (db < DEFAULT_DATABASES ? SINCE.migration : SINCE.highDatabases);
}
