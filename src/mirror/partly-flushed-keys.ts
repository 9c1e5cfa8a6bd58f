import { NO_STAMP, type Stamp } from '../cluster/clocks/hybrid-clock.ts';
import { clientKeyOf } from '../lib/field-key.ts';
import { keyName } from '../protocol/redis/key-limits.ts';
import { slotOf } from '../protocol/redis/slots.ts';
import { liveRecordsOf } from '../records/eviction/record-sources.ts';
import type { RecordReplica } from '../records/record-replica.ts';
import type { RecordRef, RecordStore } from '../storage/record-store.ts';
import { afterFlush } from '../storage/records/counter-writes.ts';
import type { Change } from './messages.ts';

/**
 * A collection or counter of a cache that a flush has removed in part, until its rest is evicted.
 *
 * That waits for the delta that has brought the flush. The delta may have newer fields of the key, even one that replaces
 * the flushed field. If only the older fields were evicted, every node would be left with a part of the collection.
 */
export interface PartlyFlushedKey {
  readonly key: Buffer;
  /** The latest timestamp in the rest. */
  readonly newest: Stamp;
}

/** Call right after the flush. @returns undefined if nothing of the key remains. */
export function restOf(cache: RecordReplica, key: Buffer): PartlyFlushedKey | undefined {
  const { store, collections } = cache;
  // The stats bound the timestamps of fields that are too many to visit.
  const newest = collections.isLarge(slotOf(key), key)
    ? collections.records.index!.statsOf(key)!.newest
    : liveRefsOf(cache, key).reduce((max, ref) => Math.max(max, store.records.stampOf(ref)), NO_STAMP);
  return newest > NO_STAMP ? { key, newest } : undefined;
}

/**
 * The clients' keys that the store has taken only in part, because their sender lacked its flush.
 *
 * @param stored those of the changes that have changed the store.
 */
export function keysPartlyFlushedOnArrival(
  store: RecordStore,
  changes: readonly Change[],
  stored: readonly Change[],
): Buffer[] {
  const isFlushed = ({ record }: Change): boolean =>
    record.value !== undefined && afterFlush(store.actors, record, store.flushedUpTo) !== record;
  const flushed = new Set(changes.filter(isFlushed).map(({ key }) => keyName(clientKeyOf(key))));
  return flushed.size === 0
    ? []
    : stored.map(({ key }) => clientKeyOf(key)).filter(key => flushed.delete(keyName(key)));
}

/** Evicts the key whole, unless its rest is gone: another node has then evicted it, and it may have been refilled. */
export function evictRest(cache: RecordReplica, { key, newest }: PartlyFlushedKey): void {
  const { store, evictor } = cache;
  if (!liveRefsOf(cache, key).some(ref => store.records.beginningOf(ref) <= newest)) return;
  evictor.evictKey(key);
  evictor.evictedKeys++;
}

function liveRefsOf(cache: RecordReplica, key: Buffer): IteratorObject<RecordRef> {
  const { store } = cache;
  const slot = slotOf(key);
  return liveRecordsOf(cache, key).map(recordKey => store.find(slot, store.hashOf(recordKey), recordKey));
}
