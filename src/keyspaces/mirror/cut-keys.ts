import { NO_STAMP, type Stamp } from '../../clock/hybrid-clock.ts';
import { slotOf } from '../../redis/slots.ts';
import type { RecordRef } from '../../store/record-store.ts';
import type { StringsAndCollections } from '../crdt/all-keys.ts';
import type { RecordEvictor } from '../eviction/record-evictor.ts';
import { liveRecordsOf } from '../eviction/record-sources.ts';

type Cache = StringsAndCollections & { readonly evictor: RecordEvictor };

/**
 * The collections and counters of a cache that a flush has cut through, until their rest is evicted.
 *
 * That waits for the delta that has brought the flush. The delta may have newer fields of the key, even one that replaces
 * the flushed field. If only the older fields were evicted, every node would be left with a part of the collection.
 */
export class CutKeys {
  readonly #cache: Cache;
  /** `newest`: the latest timestamp in the rest. */
  #keys: { readonly key: Buffer; readonly newest: Stamp }[] = [];

  constructor(cache: Cache) {
    this.#cache = cache;
  }

  /** Call right after the flush. */
  add(key: Buffer): void {
    const { store } = this.#cache;
    const newest = this.#liveRefs(key).reduce((max, ref) => Math.max(max, store.stampOf(ref)), NO_STAMP);
    if (newest > NO_STAMP) this.#keys.push({ key, newest });
  }

  /** Evicts each key whole, unless its rest is gone: another node has then evicted it, and it may have been refilled. */
  evict(): void {
    if (this.#keys.length === 0) return;
    const { store, evictor } = this.#cache;
    const keys = this.#keys;
    this.#keys = [];
    for (const { key, newest } of keys) {
      if (!this.#liveRefs(key).some(ref => store.beginningOf(ref) <= newest)) continue;
      evictor.evictKey(key);
      evictor.evictedKeys++;
    }
  }

  #liveRefs(key: Buffer): readonly RecordRef[] {
    const { store } = this.#cache;
    const slot = slotOf(key);
    return liveRecordsOf(this.#cache, key).map(recordKey => store.find(slot, store.hashOf(recordKey), recordKey));
  }
}
