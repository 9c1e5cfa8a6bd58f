import { wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import type { ExpiryPublisher } from '../../engine-host/keyspace-events.ts';
import { clientKeyOf } from '../../lib/field-key.ts';
import { PER_SLICE, PER_TASK, workMeter } from '../../lib/time-slices.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { StringsAndCollections } from './all-keys.ts';
import { FIELDS_PER_SWEEP } from './crdt-collections.ts';

/** Index entries visited per tick. */
const ENTRIES_PER_TICK = PER_TASK.lookups / 2;

/** Approximate limit of records that sweeps delete per tick. Further keys stay due. */
const RECORDS_PER_TICK = 4 * PER_TASK.records;

/** Limits the work of sweeps per tick: a sweep may search a large collection and find nothing to delete yet. */
const UNITS_PER_TICK = 2 * PER_SLICE.lookups;

/**
 * Starts the next step of a key's sweep. `skipped`: another node is responsible, or it is too early. `busy`: too many
 * sweeps are in flight.
 *
 * @param work `owed`: `CollectionDeleter.owedChangesOf`. `due`: `CrdtCollections.sweep`.
 */
export type Sweep = (key: Buffer, work: 'owed' | 'due') => 'begun' | 'skipped' | 'busy';

/**
 * Time between the deletion of a large collection and its next tombstones. A replica would otherwise read them together
 * with the command's own, while the code that merges them is still cold. Further deletions do not renew it.
 */
const OWED_AFTER_MS = 200;

/** Time between an expiry and the first attempt to sweep the key, and between two attempts. */
export const SWEEP_AFTER_MS = 3_000;

/**
 * Active expiry for CRDT collections. Expired fields are only hidden at first, because this node may have missed a
 * later `EXPIRE`. One node deletes them everywhere once it has the writes of all replicas (`CrdtCollections.sweep`).
 */
export class ExpiredCollections {
  readonly #keyspace: StringsAndCollections;
  readonly #publisher: () => ExpiryPublisher | undefined;
  readonly #sweep: Sweep;
  /** Collections that have expired since this process started. */
  count = 0;

  /**
   * @param publisher as `KeyspaceEvents.publisherOfExpired`.
   * @param sweep is called repeatedly for a key until the key needs no sweep.
   */
  constructor(keyspace: StringsAndCollections, publisher: () => ExpiryPublisher | undefined, sweep: Sweep) {
    this.#keyspace = keyspace;
    this.#publisher = publisher;
    this.#sweep = sweep;
  }

  /** @param nowMs undefined while this node's clock is doubtful. */
  tick(nowMs: number | undefined): void {
    const { collections } = this.#keyspace;
    const { index } = collections.records;
    collections.compact();
    let budget = RECORDS_PER_TICK;
    for (const key of collections.deleter.owingKeys)
      if (budget > 0 && !this.#isJustDeleted(key, nowMs) && this.#sweep(key, 'owed') === 'begun')
        budget -= FIELDS_PER_SWEEP;
    if (index === undefined || nowMs === undefined) return;
    const lastUnits = workMeter.units + UNITS_PER_TICK;
    for (const key of index.findDue(nowMs, ENTRIES_PER_TICK)) {
      const stats = index.statsOf(key);
      if (stats === undefined) continue;
      if (stats.atMs !== NEVER && stats.atMs <= nowMs && !stats.hasPassed) this.#markExpired(key, nowMs);
      else if (budget > 0 && workMeter.units < lastUnits) {
        index.put(key, stats, nowMs + SWEEP_AFTER_MS);
        const status = collections.awaitsDeleter(key, nowMs) ? 'skipped' : this.#sweep(key, 'due');
        if (status === 'begun') budget -= 1 + Math.min(stats.expired, FIELDS_PER_SWEEP);
        if (status !== 'busy') continue;
        index.put(key, stats, nowMs);
        budget = 0;
      }
    }
  }

  #isJustDeleted(key: Buffer, nowMs: number | undefined): boolean {
    const { collections } = this.#keyspace;
    const sinceMs = collections.isLarge(slotOf(key), key) ? collections.deleter.owingSinceMs(key) : undefined;
    return sinceMs !== undefined && nowMs !== undefined && Math.abs(nowMs - sinceMs) < OWED_AFTER_MS;
  }

  /** Publishes once for each hash that these fields were dropped from, unless they had expired with their key. */
  publishExpiredFields(fieldKeys: readonly Buffer[], nowMs: number, publish: ExpiryPublisher): void {
    const { store, collections } = this.#keyspace;
    for (const ofKey of Map.groupBy(fieldKeys, fieldKey => keyName(clientKeyOf(fieldKey))).values()) {
      const { key, stats, visible } = collections.stateOf(clientKeyOf(ofKey[0]!), nowMs);
      const writtenMs = (fieldKey: Buffer): number =>
        wallMsOf(store.records.stampOf(collections.records.find(fieldKey)));
      if (ofKey.every(fieldKey => writtenMs(fieldKey) < visible.cutoffMs)) continue;
      publish(key, 'hexpired');
      if (stats!.fields === stats!.expired) publish(key, 'del');
    }
  }

  #markExpired(key: Buffer, nowMs: number): void {
    const { store, collections } = this.#keyspace;
    const { isCounted } = collections.records.index!.statsOf(key)!;
    const stats = collections.stateOf(key, nowMs).stats!;
    stats.hasPassed = 1;
    // A key that keeps expiring must not postpone the sweep of its earlier fields each time.
    const sinceMs = stats.unsweptCutoffMs || nowMs;
    collections.records.index!.put(key, stats, Math.max(nowMs, sinceMs + SWEEP_AFTER_MS));
    if (!isCounted) return;
    this.count++;
    store.watcher?.changed(slotOf(key), key);
    this.#publisher()?.(key);
  }
}
