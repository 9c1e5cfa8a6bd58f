import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { RecordStore } from '../../storage/record-store.ts';
import { afterFlush, NEVER } from '../../storage/records/record.ts';

export interface FlushedExpiry {
  readonly kind: 'expiry';
  readonly key: Buffer;
  /** `NEVER` if the expiry is no longer known. */
  readonly atMs: number;
}

/**
 * Visits the counters that survive a flush in part, and may lose an expiry set after it (`afterFlush`). A replica
 * that had only the later increments keeps that expiry, and gossip sends no write twice. So these must be written again.
 */
export function forEachFlushedExpiry(store: RecordStore, upTo: Stamp, visit: (expiry: FlushedExpiry) => void): void {
  if (!store.records.hasCounters || upTo <= store.flushedUpTo) return;
  for (const slot of store.accounts.slotsFlushedBy(upTo)) {
    if (store.accounts.newestStampIn(slot) <= upTo) continue;
    store.scan(slot, 0, Number.POSITIVE_INFINITY, ref => {
      const counter = store.records.counterOf(ref);
      if (counter === undefined || store.records.stampOf(ref) <= upTo) return;
      const [key, record] = [store.records.keyOf(ref), store.records.read(ref)];
      const left = afterFlush(store.actors, record, upTo);
      if (left === undefined || left === record || left.counter?.base !== undefined) return;
      const { expiry } = record;
      if (expiry !== undefined && expiry.dot.stamp > upTo) visit({ kind: 'expiry', key, atMs: expiry.atMs });
      // A base discards the expiry of a concurrent record that lacks it.
      else if ((counter.base ?? counter.expired) !== undefined) visit({ kind: 'expiry', key, atMs: NEVER });
    });
  }
}
