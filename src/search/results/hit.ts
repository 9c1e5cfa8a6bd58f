import type { Retrieval } from '../query/options.ts';
import { compareSortKeys, type Row, type Value } from '../value.ts';
import type { PartHeader } from './part.ts';

/** What the order of results depends on. */
export interface Rank {
  readonly version: number;
  readonly score: number;
  /** From the vector of a `KNN` clause, or 0. */
  readonly distance: number;
  readonly sortKey: Value;
}

export interface Hit extends Rank {
  readonly key: string;
  readonly row: Row;
}

export type Order = (a: Rank, b: Rank) => number;

export const BY_DISTANCE: Order = (a, b) => a.distance - b.distance || a.version - b.version;

/** @param knn the query's `KNN` clause. */
export function orderOf({ sortBy, isRanked }: Retrieval, knn: PartHeader['knn']): Order {
  if (knn !== undefined && (sortBy === undefined || (sortBy.name === knn.as && !sortBy.isDescending)))
    return BY_DISTANCE;
  if (sortBy === undefined) return (a, b) => (isRanked ? b.score - a.score : 0) || a.version - b.version;
  const { isDescending } = sortBy;
  return (a, b) =>
    compareSortKeys(a.sortKey, b.sortKey, isDescending) ||
    (isDescending ? b.version - a.version : a.version - b.version);
}

const FIRST_FIELD = 5;

export function hitToValue(key: string, { version, score, distance, sortKey }: Rank, row: Row): Value {
  const list = [key, version, score, distance, sortKey];
  for (const [name, value] of row) list.push(name, value);
  return list;
}

export function hitFromValue(value: Value): Hit {
  const list = value as readonly [string, number, number, number, Value, ...Value[]];
  const row: Row = new Map();
  for (let i = FIRST_FIELD; i < list.length; i += 2) row.set(list[i] as string, list[i + 1]!);
  return { key: list[0], version: list[1], score: list[2], distance: list[3], sortKey: list[4], row };
}
