import { DiskTable } from '../../../lib/ports/disk-tables.ts';
import { DEFAULT_DATABASES, MAX_DB } from '../../../protocol/redis/databases.ts';

/*
 * The disk keys of a dataset's records and pages begin with a table and an id, one byte each.
 *
 * | dataset of a keyspace | table | id |
 * | --- | --- | --- |
 * | the first | shared | the keyspace's first database |
 * | one for each further database up to 15, and an internal one | shared | consecutive, above 15 |
 * | the rest, with more than 16 databases | the keyspace's own | consecutive, from 0 |
 */

/** An incoming snapshot is written to the other side, and then replaces the current state atomically. */
export type Side = 0 | 1;

export type Content = 'records' | 'pages';

export type DatasetPrefix = readonly [table: number, id: number];

/** By side. */
const SHARED_TABLES = {
  records: [DiskTable.strongRecord, DiskTable.otherStrongRecord],
  pages: [DiskTable.strongPage, DiskTable.otherStrongPage],
} as const;

/** From here on each keyspace has four tables: the records and the pages of either side. */
const FIRST_OWN_TABLE = 128;

/** @param position the dataset's, in `Databases.all`. */
export function datasetPrefix(content: Content, side: Side, firstDb: number, position: number): DatasetPrefix {
  const overflow = position - sharedCount(firstDb);
  return overflow < 0
    ? [SHARED_TABLES[content][side], sharedId(firstDb, position)]
    : [FIRST_OWN_TABLE + 4 * firstDb + (content === 'pages' ? 2 : 0) + side, overflow];
}

/** Undefined if the table has no datasets. */
export function contentOfTable(table: number): Content | undefined {
  if (table >= FIRST_OWN_TABLE) return table % 4 < 2 ? 'records' : 'pages';
  return (['records', 'pages'] as const).find(content => SHARED_TABLES[content].some(each => each === table));
}

/** The disk keys of all datasets that a keyspace can have from this position on, as half-open ranges. */
export function datasetRanges(
  content: Content,
  side: Side,
  firstDb: number,
  from = 0,
): readonly (readonly [from: Buffer, to: Buffer])[] {
  const runs = [
    [0, 0],
    [1, sharedCount(firstDb) - 1],
    [sharedCount(firstDb), MAX_DB + 1 - firstDb],
  ] as const;
  return runs
    .filter(([, last]) => last >= from)
    .map(([first, last]) => {
      const [table, id] = datasetPrefix(content, side, firstDb, last);
      return [Buffer.from(datasetPrefix(content, side, firstDb, Math.max(first, from))), Buffer.of(table, id + 1)];
    });
}

function sharedId(firstDb: number, position: number): number {
  if (position === 0) return firstDb;
  return (firstDb === 0 ? DEFAULT_DATABASES - 1 : sharedId(firstDb - 1, sharedCount(firstDb - 1) - 1)) + position;
}

/** How many of a keyspace's datasets are in the shared tables. */
function sharedCount(firstDb: number): number {
  return DEFAULT_DATABASES - firstDb + 1;
}
