import { formatAddress } from '../../../config/address.ts';
import { CHECKPOINT_KEY } from '../../../redis/key-name.ts';
import { authRequests, type Endpoint } from '../../endpoint.ts';
import { Failure } from '../../failure.ts';
import type { ListedKeyspace } from '../../keyspace-list.ts';
import { noResponse } from '../../node-list.ts';
import { sendRequests } from '../../resp-client.ts';
import { parseCheckpoint } from './checkpoint.ts';

const TIMEOUT_MS = 60_000;
/** The checkpoint may exist. It cannot while a voter needs an upgrade, which some databases then report. */
const UNREADABLE = /^(?:UNAVAILABLE|CLUSTERDOWN|LOADING) (?!.*upgrade it first)/;

/**
 * Until an import has ended, its databases may be incomplete, and their expiry times are postponed by centuries.
 *
 * @throws Failure if one of `databases` belongs to such an import, as far as the user may read checkpoints, or
 * if its keyspace is unavailable.
 */
export async function refuseUnfinishedImport(
  address: Endpoint,
  password: string,
  keyspaces: ReadonlyMap<number, ListedKeyspace>,
  databases: readonly number[],
): Promise<void> {
  const login = authRequests(address, password);
  const names = new Set(databases.map(db => keyspaces.get(db)?.name));
  const reads = [...keyspaces]
    .filter(([, { name, isStrong }]) => isStrong && names.has(name))
    .flatMap(([db]) => [
      ['SELECT', String(db)],
      ['GET', CHECKPOINT_KEY],
    ]);
  if (reads.length === 0) return;
  const replies = await sendRequests(address, [...login, ...reads], TIMEOUT_MS).catch(error =>
    noResponse(address, error),
  );
  const unreadable = replies.find(reply => reply instanceof Error && UNREADABLE.test(reply.message));
  if (unreadable instanceof Error) throw new Failure(1, `${formatAddress(address)}: ${unreadable.message}`);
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
