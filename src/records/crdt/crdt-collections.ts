import { type HybridClock, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import type { Call } from '../../commands/core/key-operation.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { asBuffer } from '../../lib/own-bytes.ts';
import { SeededRandom } from '../../lib/seeded-random.ts';
import { WorkingMemory } from '../../lib/working-memory.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { Digest } from '../../storage/merkle/contribution.ts';
import { DetachedValue } from '../../storage/operations/detached-value.ts';
import type { Mutation } from '../../storage/operations/mutation.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import type { RecordRef, RecordStore } from '../../storage/record-store.ts';
import type { ConflictJournal } from '../../storage/records/conflict-journal.ts';
import { NEVER } from '../../storage/records/record.ts';
import { type CachedField, type CacheHost, CollectionCache } from './collection-cache.ts';
import { CollectionChanges } from './collection-changes.ts';
import { CollectionDeleter, type WriterHost } from './collection-deleter.ts';
import { CollectionLoads } from './collection-loads.ts';
import { cutoffOf, obsoleteLifetimes, pendingExpiryOf, resolveLifetimes } from './expiry-crdt.ts';
import { ALREADY_DUE } from './field-index.ts';
import { FieldIndexer, type FieldListener } from './field-indexer.ts';
import { FieldRecords, type KeyState, type LiveField } from './field-records.ts';
import { fieldsMs, MAX_FIELDS, MAX_RECORDS_OF_TRANSACTION, TOO_MANY_RECORDS, tooLittleMemory } from './limits.ts';
import { PagedDumps } from './paged-dumps.ts';
import { deletionOf, expiryDeletionOf, type RecordChange } from './record-changes.ts';

/** Up to three arguments per field (GEOADD), plus the command name, the key and options. */
const MAX_ARGUMENTS = 3 * MAX_RECORDS_OF_TRANSACTION + 8;

/** An allowance for the heap that the deletion of a field takes until it is acknowledged. */
const DELETION_BYTES = 1_024;

/** A collection with more fields never has a compact encoding, nor a hash with a value of this size. */
const MAX_COMPACT_FIELDS = 512;
const LARGE_VALUE_BYTES = 8 << 10;

/** The limit of fields that one sweep step deletes. */
export const FIELDS_PER_SWEEP = 500;

/** How long the sweeper leaves deleted fields to their deleter, in addition to the time that their number takes. */
const DELETER_MS = 10_000;

/** One step in the garbage collection of an expired collection. */
export interface SweepStep {
  readonly changes: readonly RecordChange[];
  /** `some` or `all` of the expired fields, or `registers`. */
  readonly deletes: 'some' | 'all' | 'registers';
}

const NOTHING_TO_SWEEP: SweepStep = { changes: [], deletes: 'all' };

/**
 * The clock that expires collections. It never lags a timestamp that this node has issued or would issue now. Otherwise
 * a field written just before the expiry could get a timestamp after it, and survive.
 */
export function collectionTime(wallMs: number, stamps: HybridClock): number {
  return Math.max(Math.floor(wallMs), wallMsOf(stamps.last));
}

/**
 * The CRDT hashes, sets and sorted sets of an eventual, quorum or mirror keyspace (decision 0031). A collection is a
 * map of per-field CRDTs: a last-writer-wins (LWW) register with a counter for increments, where a deletion removes
 * only the version that it has observed and older ones. `storage/records/record.ts` has their merge, and `expiry-crdt.ts`
 * the CRDT for the TTL.
 *
 * Each field is a record, so replication, repair and tombstone garbage collection treat fields like keys. A small
 * collection may keep these records in one (`storage/field-maps.ts`), which `FieldRecords` hides. This class
 * turns records into what commands see, and mutations into changes of records. A string wins against the fields of
 * its key, so callers look for one first.
 */
export class CrdtCollections implements FieldListener {
  readonly records: FieldRecords;
  readonly changes: CollectionChanges;
  readonly deleter: CollectionDeleter;
  readonly loads: CollectionLoads;
  readonly dumps: PagedDumps;
  readonly #store: RecordStore;
  readonly #host: CacheHost;
  #cache: CollectionCache | undefined;

  constructor(
    store: RecordStore,
    conflicts: ConflictJournal,
    host: CacheHost = { workingMemory: new WorkingMemory(), random: new SeededRandom(0), later: action => action() },
    writer?: WriterHost,
  ) {
    this.#host = host;
    this.#store = store;
    this.records = new FieldRecords(store, key => this.uncache(key), host.orderedFields);
    store.fieldObserver = new FieldIndexer(store, this.records, this);
    this.deleter = new CollectionDeleter(this.records, writer);
    this.changes = new CollectionChanges(this.records, conflicts, this.deleter);
    this.loads = new CollectionLoads(
      this.records,
      () => this.cache,
      action => host.later(action),
    );
    this.dumps = new PagedDumps(store, this.records, host.workingMemory);
  }

  get cache(): CollectionCache {
    this.#cache ??= new CollectionCache(this.#store, this.#host);
    return this.#cache;
  }

  /** Memory in addition to the records, without the cache, which is evictable. */
  get usedBytes(): number {
    return (this.records.index?.usedBytes ?? 0) + (this.records.deadlines?.usedBytes ?? 0);
  }

  get reservedBytes(): number {
    const { index, deadlines } = this.records;
    return (index?.reservedBytes ?? 0) + (deadlines?.reservedBytes ?? 0) + (this.#cache?.reservedBytes ?? 0);
  }

  /** Extends the store's last `lookAhead` to the index and the cache, if a collection was used since the one before. */
  prefetch(): void {
    const { index } = this.records;
    if (!index?.wasUsed) return;
    index.wasUsed = false;
    index.entries.prefetcher.follow(this.#store.prefetcher);
    this.#cache?.dataset.store.prefetcher.follow(this.#store.prefetcher);
  }

  /** Whether the key has field records, including tombstones. Called for every `SET`. */
  has(slot: number, key: Uint8Array): boolean {
    return this.records.hasRecordsOf(slot, key);
  }

  /** The number of the key's live fields, including hidden ones. */
  fieldCount(slot: number, key: Uint8Array): number {
    return this.has(slot, key) ? this.records.index!.statsOf(key)!.fields : 0;
  }

  /** The most records that a `DEL` of the key usually writes. */
  deletionSize(slot: number, key: Uint8Array): number {
    return Math.min(this.fieldCount(slot, key), MAX_FIELDS);
  }

  /** The digest of the key's live records; undefined if it has none. */
  digestOf(key: Uint8Array): Digest | undefined {
    const stats = this.records.index?.statsOf(key);
    return stats?.hasLiveRecords ? stats.digest : undefined;
  }

  stateOf(bytes: Uint8Array, nowMs: number): KeyState {
    const key = asBuffer(bytes);
    const stats = this.records.index?.statsOf(key);
    return { key, nowMs, stats, visible: this.records.visibleOf(key, stats, nowMs) };
  }

  /** The key's collection, if clients see one. */
  find(key: Uint8Array, nowMs: number, wantsEncoding = false): LiveValue | undefined {
    if (this.records.index === undefined) return undefined;
    const state = this.stateOf(key, nowMs);
    const { type } = state.visible;
    if (type === undefined) return undefined;
    const encoding = wantsEncoding ? this.#encodingOf(state) : '';
    const collection = { type, encoding, hits: this.records.index.hitsOf(key) };
    return new DetachedValue(state.stats!.bytes, pendingExpiryOf(state.stats!, nowMs), undefined, collection);
  }

  /** Its first fields determine the encoding, so a large collection is not fully loaded. */
  #encodingOf(state: KeyState): string | undefined {
    const { cache, records } = this;
    const { key } = state;
    if (cache.has(state)) return cache.find(key)!.encoding;
    const fields = records.visibleFieldsOf(state).take(MAX_COMPACT_FIELDS + 1);
    cache.drop(key);
    cache.put(
      key,
      Array.from(fields, field => ({ ...field, value: field.value.subarray(0, LARGE_VALUE_BYTES) })),
    );
    const { encoding } = cache.find(key)!;
    cache.drop(key);
    return encoding;
  }

  /** @returns an error for a write with too many arguments, so that it need not run to find that out. */
  refusalOf({ command, args }: Call): string | undefined {
    return command?.mayGrow && args.length > MAX_ARGUMENTS ? TOO_MANY_RECORDS : this.refusalOfDeletions(args.length);
  }

  /** @returns an error if this many deletions in one command would exceed the working memory. */
  refusalOfDeletions(count: number): string | undefined {
    const { heapBytes } = this.#host.workingMemory.limits;
    const bytes = DELETION_BYTES * count;
    return count > MAX_RECORDS_OF_TRANSACTION && bytes > heapBytes ? tooLittleMemory(bytes, heapBytes) : undefined;
  }

  /** Call before deleting all of the key's records, or if the changes of a command were not all applied. */
  uncache(key: Uint8Array): void {
    this.#cache?.drop(asBuffer(key));
    this.loads.outdate(loading => loading.equals(key));
  }

  /** Whether the key has more fields, even hidden ones, than can be visited at once. */
  isLarge(slot: number, key: Uint8Array): boolean {
    return this.fieldCount(slot, key) > MAX_FIELDS;
  }

  /**
   * The changes for a mutation of the key itself whose condition holds. `EXPIRE` and `PERSIST` of a collection write
   * its expiry; anything else deletes the fields that this node has.
   *
   * @param before what clients see of the key at `nowMs`.
   */
  changesFor(
    bytes: Uint8Array,
    mutation: Mutation,
    before: LiveValue | undefined,
    nowMs: number,
  ): readonly RecordChange[] {
    const state = this.stateOf(bytes, nowMs);
    const { key } = state;
    const isOfCollection = mutation.kind === 'expire' && before?.type !== undefined;
    if (isOfCollection && (mutation.atMs === NEVER || mutation.atMs > nowMs))
      return [this.changes.ofExpiry(state, mutation.atMs)];
    this.#cache?.drop(key);
    const deletions = this.deleter.changesOf(state);
    return isOfCollection ? deletions : [{ key, mutation }, ...deletions];
  }

  /**
   * The next step in the garbage collection of an expired key: first the fields that a deletion or a string has
   * removed, then deletion registers, then its expired fields, then obsolete expiry registers.
   *
   * @param knownUpToMs see `causallyStableMs` of `obsoleteLifetimes`.
   */
  sweep(key: Buffer, knownUpToMs: number): SweepStep {
    const { records } = this;
    const stats = records.index?.statsOf(key);
    if (!stats?.needsSweep) return NOTHING_TO_SWEEP;
    const deletions = records.deletionsOf(key);
    if (stats.hasHiddenFields || deletions !== undefined) {
      const removed = sweepOf(key, records.expiredOf(key, Math.min(records.stringCutoffOf(key), knownUpToMs)));
      if (removed.changes.length > 0) return removed;
    }
    if (deletions !== undefined && wallMsOf(deletions.newestStamp) <= knownUpToMs)
      return { changes: deletions.names.map(name => deletionOf(fieldKeyOf(key, name))), deletes: 'registers' };
    const lifetimes = records.lifetimesOf(key);
    const known = lifetimes.filter(({ sinceMs }) => sinceMs <= knownUpToMs);
    const latestCutoffMs =
      known.length === 0 ? Number.POSITIVE_INFINITY : cutoffOf(resolveLifetimes(known), knownUpToMs);
    const cutoffMs = latestCutoffMs <= knownUpToMs ? latestCutoffMs : stats.unsweptCutoffMs;
    if (cutoffMs > knownUpToMs) return NOTHING_TO_SWEEP;
    const isClean = cutoffMs === 0 || (stats.expiredBeforeMs >= cutoffMs && stats.expired === 0);
    const expired = isClean ? NOTHING_TO_SWEEP : sweepOf(key, records.expiredOf(key, cutoffMs));
    if (expired.deletes === 'all') stats.unsweptCutoffMs = stats.cutoffMs;
    records.index!.put(key, stats);
    if (expired.changes.length > 0) return expired;
    const obsolete = latestCutoffMs === cutoffMs ? obsoleteLifetimes(lifetimes, knownUpToMs, stats.fields > 0) : [];
    if (obsolete.length === 0) return NOTHING_TO_SWEEP;
    return { changes: obsolete.map(each => expiryDeletionOf(key, each)), deletes: 'registers' };
  }

  /** Whether the node that has deleted the key may still be writing tombstones. Only it knows what it has observed. */
  awaitsDeleter(key: Buffer, nowMs: number): boolean {
    const deletions = this.records.deletionsOf(key);
    if (deletions === undefined || this.records.expiredOf(key, 0).next().done) return false;
    if (this.deleter.mayOwe(key)) return true;
    return nowMs < wallMsOf(deletions.newestStamp) + DELETER_MS + fieldsMs(this.records.index!.statsOf(key)!.expired);
  }

  /** Whether this is the record of a string that must stay, even as a tombstone, or fields would return. */
  hidesFields(slot: number, recordKey: Uint8Array): boolean {
    return this.has(slot, recordKey) && this.records.index!.statsOf(recordKey)!.hasHiddenFields;
  }

  /** Schedules the key's next step at once, after a step that deleted only `some` fields. */
  sweepAgain(key: Buffer): void {
    const stats = this.records.index?.statsOf(key);
    if (stats !== undefined) this.records.index!.put(key, stats, ALREADY_DUE);
  }

  /** Frees memory incrementally. */
  compact(): void {
    this.records.index?.compact();
    this.records.deadlines?.compact();
    this.#cache?.compact();
    this.dumps.tick();
  }

  fieldWillChange(hash: number, ref: RecordRef): void {
    this.dumps.willChange(hash, ref);
  }

  fieldsChanged(key: Buffer, fields: readonly CachedField[]): void {
    this.#cache?.update(key, fields);
    this.loads.fieldsChanged(key, fields);
    this.dumps.changed(key, fields);
  }

  fieldsDropped(slot?: number): void {
    this.dumps.drop(slot);
    if (slot !== undefined && this.#cache?.hasLarge) {
      this.loads.outdate(key => slotOf(key) === slot);
      return this.#cache.dropSlot(slot);
    }
    this.loads.outdate(() => true);
    this.#cache?.dispose();
    this.#cache = undefined;
  }
}

function sweepOf(key: Buffer, fields: IteratorObject<LiveField>): SweepStep {
  const changes = Array.from(fields.take(FIELDS_PER_SWEEP), ({ name }) => deletionOf(fieldKeyOf(key, name)));
  return { changes, deletes: changes.length === FIELDS_PER_SWEEP ? 'some' : 'all' };
}
