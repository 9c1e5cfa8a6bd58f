/** The databases of a keyspace. Only a strong keyspace can have more than one. */
export interface DatabaseRange {
  /** The first number. It identifies the keyspace. */
  readonly db: number;
  /** The last number; by default the first. */
  readonly lastDb?: number;
}

/** The databases 0 to 15, which Redis has by default. Every keyspace begins at one of them. */
export const DEFAULT_DATABASES = 16;

/** The highest database number. The setting `databases` extends a strong keyspace up to it. */
export const MAX_DB = 255;

export function lastDbOf({ db, lastDb = db }: DatabaseRange): number {
  return lastDb;
}

export function databasesIn(range: DatabaseRange): readonly number[] {
  return Array.from({ length: lastDbOf(range) - range.db + 1 }, (_, index) => range.db + index);
}

/** The keyspace that has this database. */
export function keyspaceWith<T extends DatabaseRange>(keyspaces: readonly T[], db: number): T | undefined {
  return keyspaces.find(keyspace => keyspace.db <= db && db <= lastDbOf(keyspace));
}

/** The error for data in database `db`, on a node that has `count` databases. */
export function tooFewDatabases(db: number, count: number): string {
  return db > MAX_DB
    ? `database ${db} is in use, but only databases 0 to ${MAX_DB} can exist: move its keys to one of those`
    : `database ${db} is in use, but databases is ${count}: set databases to ${db + 1} or more`;
}

/** The most Raft groups among which a strong keyspace can divide its slots. */
export const MAX_SHARDS = 256;
