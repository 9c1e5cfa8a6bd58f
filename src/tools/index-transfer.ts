// Search indexes on their way into a cluster. Their content follows from the keys, so one that cannot be created is
// reported, and stops no load.

import type { SavedIndex } from '../protocol/rdb/search-indexes.ts';
import { quoted } from './import/omissions.ts';
import type { Reply, Request } from './redis-client/resp-client.ts';
import { REPLAY } from './restore/restore-step.ts';
import type { RestoreTarget } from './restore/restore-target.ts';

/** Redis logs `FT.CREATE` as `FT._CREATEIFNX` or `_FT._CREATEIFNX`, and the others likewise. */
const LOGGED_NAME =
  /^_?FT\._?(CREATE|ALTER|DROP|DROPINDEX|ALIAS(?:ADD|DEL|UPDATE)|SYNUPDATE|DICT(?:ADD|DEL)|RESTORE)(?:IFN?X)?$/;

export function describeIndex({ db, name }: Pick<SavedIndex, 'db' | 'name'>, reason: string): string {
  return `search index ${quoted(Buffer.from(name, 'latin1'))} of database ${db} (${reason})`;
}

/**
 * Creates an index and its aliases in the selected database. It replaces no other index or alias.
 *
 * @returns a description of each part that was refused.
 * @throws Failure
 */
export async function createIndex(target: RestoreTarget, index: SavedIndex): Promise<readonly string[]> {
  if (!target.keyspace.isStrong) return [describeIndex(index, 'it needs a strong keyspace')];
  const run = async (...command: readonly string[]): Promise<string> => {
    const args = command.map(arg => Buffer.from(arg, 'latin1'));
    return String(await target.request(target.isRedis ? args : [REPLAY, ...args]));
  };
  const created = await run('FT.CREATE', index.name, ...index.args);
  if (created !== 'OK') return [describeIndex(index, created)];
  const refused: string[] = [];
  for (const alias of index.aliases) {
    const added = await run('FT.ALIASADD', alias, index.name);
    if (added !== 'OK') refused.push(`alias ${quoted(Buffer.from(alias, 'latin1'))} of ${describeIndex(index, added)}`);
  }
  return refused;
}

/** As `replayable`. @returns undefined unless the command changes an index. */
export function replayableOnIndex(name: string, request: Request): Request | undefined {
  const action = LOGGED_NAME.exec(name)?.[1];
  if (action === undefined) return undefined;
  if (!action.startsWith('DROP')) return [REPLAY, `FT.${action}`, ...request.slice(1)];
  const [, index = '', option = ''] = request;
  const deletesKeys = action === 'DROP' ? !/KEEPDOCS$/i.test(String(option)) : /^DD$/i.test(String(option));
  // Without the index, nothing says which keys the source has deleted, so that is an error.
  return deletesKeys ? ['FT.DROPINDEX', index, 'DD'] : [REPLAY, 'FT.DROPINDEX', index];
}

/** Describes the changes of indexes that a batch has left out. @param replies undefined if they were lost. */
export function refusedChanges(
  requests: readonly Request[],
  replies: readonly Reply<Buffer>[] | undefined,
): readonly string[] {
  return requests.flatMap((request, i) => {
    if (request[0] !== REPLAY) return [];
    const reply = String(replies?.[i] ?? 'or only its reply was lost: see FT.INFO');
    return reply === 'OK' ? [] : `${request[1]} ${quoted(Buffer.from(request[2]!))} (${reply})`;
  });
}
