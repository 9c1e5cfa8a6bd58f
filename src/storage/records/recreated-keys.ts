/**
 * Merges a recreated counter with its deleted or expired predecessor.
 *
 * A replica that has no record of a key, because it has collected the tombstone or
 * missed the key, starts a record that names no predecessor. `mergeRecords` takes the two for concurrent versions: the
 * old expiry removes the new increments, the old increments add to a new value, or the old deletion discards the new
 * TTL.
 */
import type { Actors } from '../../cluster/clocks/actors.ts';
import { type Stamp, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import { type MergeOutcome, NO_RECORD, type RecordStore } from '../record-store.ts';
import { oldestStampOf } from './counter-crdt.ts';
import { afterExpiry, baseOf, mergeRecords, NEVER, type StoredRecord } from './record.ts';
import { stampOf } from './versions.ts';

/** The timestamp of the first write that the record is built on. */
export function beginningOf({ dot, counter }: StoredRecord): Stamp {
  return oldestStampOf(dot.stamp, counter);
}

/**
 * `RecordStore.merge` with a repair: if one record began after the other had expired or was deleted, the result is as
 * if its writer had held the other.
 *
 * The repair only moves a record up in the order of `mergeRecords`, so replicas that compare their records converge.
 * It is not associative, which rules it out for mirror keyspaces.
 */
export function mergeRecreated(
  store: RecordStore,
  slot: number,
  hash: number,
  key: Uint8Array,
  record: StoredRecord,
): MergeOutcome {
  const ref = record.counter !== undefined || store.records.hasCounters ? store.find(slot, hash, key) : NO_RECORD;
  if (ref === NO_RECORD || (record.counter ?? store.records.counterOf(ref)) === undefined)
    return store.merge(slot, hash, key, record);
  const order = beginningOf(record) - store.records.beginningOf(ref);
  if (order === 0) return store.merge(slot, hash, key, record);
  const held = store.records.read(ref);
  const [first, second] = order > 0 ? [held, record] : [record, held];
  const [earlier, later] = linked(store.actors, first, second);
  const [repaired, incoming] = order > 0 ? [earlier, later] : [later, earlier];
  if (repaired !== held) store.merge(slot, hash, key, repaired);
  return store.merge(slot, hash, key, incoming);
}

/** `mergeRecords` with the repair of `mergeRecreated`. */
export function mergeRecreatedRecords(actors: Actors, a: StoredRecord, b: StoredRecord): StoredRecord {
  const order = (a.counter ?? b.counter) === undefined ? 0 : beginningOf(b) - beginningOf(a);
  if (order === 0) return mergeRecords(actors, a, b);
  return mergeRecords(actors, ...(order > 0 ? linked(actors, a, b) : linked(actors, b, a)));
}

/** Both records as they would be if the writer of `second` had held `first`. */
function linked(actors: Actors, first: StoredRecord, second: StoredRecord): readonly [StoredRecord, StoredRecord] {
  const earlier = endedBefore(actors, first, second);
  return [earlier, onTopOf(earlier, second)];
}

/** Resets `earlier` if it had expired when `later` began. */
function endedBefore(actors: Actors, earlier: StoredRecord, later: StoredRecord): StoredRecord {
  const beginning = beginningOf(later);
  const atMs = earlier.expiry?.atMs ?? NEVER;
  const hadExpired = atMs > NEVER && atMs <= wallMsOf(beginning) && stampOf(earlier) < beginning;
  return hadExpired ? afterExpiry(actors, earlier) : earlier;
}

/** Gives a counter that began on a missing key the deletion or expiry that preceded it as its base. */
function onTopOf(earlier: StoredRecord, later: StoredRecord): StoredRecord {
  const { counter } = later;
  if (counter === undefined || counter.base !== undefined) return later;
  const { base, expired, isOnValue } = baseOf(earlier);
  const end = expired ?? base;
  if (isOnValue || end === undefined || end.stamp >= beginningOf(later)) return later;
  return { ...later, counter: { ...counter, base, expired: counter.expired ?? expired } };
}
