import { Failure } from '../io/process/failure.ts';
import { DEFAULT_DATABASES } from '../protocol/redis/databases.ts';
import type { ListedKeyspace } from './redis-client/keyspace-list.ts';

/** Parses `--map from=to,…`. @throws Failure with status 2 */
export function parseDatabaseMap(text: string | undefined): (readonly [from: number, to: number])[] {
  const pairs = (text?.split(',') ?? []).map(parsePair);
  const repeated = pairs.find(([from], i) => pairs.findIndex(([other]) => other === from) < i);
  if (repeated !== undefined)
    throw new Failure(2, `--map: database ${repeated[0]} is named twice; expected one target for each database`);
  return pairs;
}

function parsePair(text: string): readonly [from: number, to: number] {
  const match = /^(\d{1,5})=(\d{1,5})$/.exec(text);
  if (match === null)
    throw new Failure(2, `--map: ${JSON.stringify(text)} is not allowed; expected two databases, such as 0=3`);
  return [Number(match[1]), Number(match[2])];
}

/** Pairs of a database of Redis and one of the cluster. @param db the database in the URL, if it names one. */
export function defaultDatabaseMap(
  db: number | undefined,
  keyspaces: ReadonlyMap<number, ListedKeyspace>,
): (readonly [redis: number, cluster: number])[] {
  const all = [...keyspaces.keys()].sort((a, b) => a - b);
  const isLikeRedis = all.length >= DEFAULT_DATABASES && all.every(each => keyspaces.get(each)!.isStrong);
  if (!isLikeRedis) return [[db ?? 0, firstStrong(keyspaces)]];
  return (db === undefined ? all : [db]).map(each => [each, each]);
}

/** Only strong keyspaces support all Redis types. */
function firstStrong(keyspaces: ReadonlyMap<number, ListedKeyspace>): number {
  const strong = [...keyspaces].filter(([, { isStrong }]) => isStrong).map(([db]) => db);
  if (strong.length === 0) throw new Failure(1, 'the cluster has no strong keyspace: choose a database with --map');
  return Math.min(...strong);
}
