import { Executor } from '../../commands/execution/executor.ts';
import { assert } from '../../lib/assert.ts';
import { fieldMapKeyOf } from '../../lib/field-key.ts';
import type { Random } from '../../lib/ports/random.ts';
import { PER_SLICE } from '../../lib/time-slices.ts';
import { Reservation, type WorkingMemory } from '../../lib/working-memory.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { BlockPool } from '../../protocol/resp/block-pool.ts';
import { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import type { RecordStore } from '../../storage/record-store.ts';
import { type Expiry, NEVER } from '../../storage/records/record.ts';
import type { CrdtType } from '../../storage/records/value-type.ts';
import { isExpiring } from '../../types/collections/interfaces.ts';
import { Dataset } from '../../types/dataset/dataset.ts';
import { fieldIn, idOfName, NO_VALUE, nameOf, scoreIn, typeOfName, valueOfScore } from './field-names.ts';
import type { KeyState } from './field-records.ts';
import type { FieldEdit, KeyEdits } from './key-edits.ts';
import { MAX_FIELDS, tooLittleMemory } from './limits.ts';

/** Limits what one command may store, such as `RESTORE` of a highly compressed payload. */
export const MAX_STORED_BYTES = 1 << 30;

/** The cache's limit, excluding its largest collection, which would otherwise be reloaded for each command. */
const MAX_CACHED_BYTES = 32 << 20;
/** The same limit as a share of the working memory's heap, where each collection has an entry. */
const CACHED_SHARE = 1 / 8;
/** The limit of the largest collection, as a share of the working memory. */
const LARGEST_SHARE = 1 / 8;
/** A larger one stays for this many calls of `compact` after its last use, so that a scan loads it only once. */
const MAX_IDLE_TICKS = 50;

/** The limit of all collections with more than `MAX_FIELDS`, as a share of the working memory. The above omit them. */
const LARGE_SHARE = 1 / 4;

/** Holds a collection until `CollectionLoads` has completed it. No client can name it. */
export const LOADING_KEY = fieldMapKeyOf(NO_VALUE);

/** Eviction frees this much extra: finding the first entry of a `Map` is slow after many deletions at its start. */
const EVICTION_BATCH_BYTES = 256 << 10;

/** The approximate heap size of an entry, without its key. */
const ENTRY_BYTES = 128;

export interface CacheHost {
  readonly random: Random;
  readonly workingMemory: WorkingMemory;
  readonly orderedFields?: number | undefined;
  later(action: () => void): void;
}

/** An undefined value deletes the field. */
export interface CachedField {
  readonly name: Buffer;
  readonly value: Buffer | undefined;
  readonly expiry?: Pick<Expiry, 'atMs'> | undefined;
}

/**
 * An LRU cache of CRDT collections, materialized as a Redis dataset, so that all keyspaces run the same command code.
 * The records are the source of truth: any key may be dropped here and reloaded from them.
 */
export class CollectionCache {
  readonly reply = new ReplyWriter(new BlockPool());
  readonly dataset: Dataset;
  readonly executor: Executor;
  readonly #host: CacheHost;
  readonly #reservation: Reservation;
  /** The collections that stay between commands, by `keyName` and the most recently used last. Each is complete. */
  readonly #entries = new Set<string>();
  #entryBytes = 0;
  /** The largest collection, with its size when it was loaded. */
  #largest: { readonly name: string; readonly bytes: number; idleTicks: number } | undefined;
  /** The sizes of the entries with more than `MAX_FIELDS`, the most recently used last. They take long to load again. */
  readonly #large = new Map<string, number>();
  #largeBytes = 0;
  #loadingBytes = 0;

  /** @param store the keyspace's store. */
  constructor(store: RecordStore, host: CacheHost) {
    this.#host = host;
    this.#reservation = new Reservation(host.workingMemory, 'external');
    this.dataset = new Dataset(store.createEmpty(false));
    this.dataset.shared.localRandom = host.random;
    this.executor = new Executor(this.dataset, this.reply, true);
  }

  get reservedBytes(): number {
    return this.dataset.reservedBytes;
  }

  find(key: Buffer): LiveValue | undefined {
    return this.dataset.find(key);
  }

  /** Whether the key is cached in this state, which counts as a use. */
  has({ key, visible }: KeyState): boolean {
    const cached = this.dataset.sizeOf(key);
    // The sizes differ once a cached field has reached its own expiry.
    if (cached === undefined || cached.type !== visible.type || cached.size !== visible.size) return false;
    if (visible.size > MAX_FIELDS) this.#countLarge(key);
    // The order matters only when eviction is near, and the idle time only for a collection that is too large to stay.
    if (this.#bytes <= this.#cachedLimit / 2) return true;
    const name = keyName(key);
    if (this.#largest?.name === name) this.#largest.idleTicks = 0;
    if (this.#entries.delete(name)) this.#entries.add(name);
    return true;
  }

  /** Call this before loading a collection, while no other is in use. Two oversized ones may not fit together. */
  makeRoom(bytes: number): void {
    if (bytes > this.#cachedLimit) this.#dropIfOversized();
  }

  /** Records that the key has all its visible fields, so that it may stay. */
  keep(key: Buffer): void {
    const name = keyName(key);
    const bytes = this.executor.keys.bytesOf(key);
    if (bytes > (this.#largest?.bytes ?? 0)) this.#largest = { name, bytes, idleTicks: 0 };
    this.#entries.add(name);
    this.#entryBytes += ENTRY_BYTES + key.length;
  }

  #countLarge(key: Buffer, name = keyName(key), isUsed = true): void {
    const bytes = this.executor.keys.bytesOf(key);
    this.#largeBytes += bytes - (this.#large.get(name) ?? 0);
    if (isUsed) this.#large.delete(name);
    this.#large.set(name, bytes);
    if (this.#largest?.name === name) this.#largest = undefined;
  }

  get hasLarge(): boolean {
    return this.#largeBytes + this.#loadingBytes > 0;
  }

  get largeLimitBytes(): number {
    return Math.floor(LARGE_SHARE * this.#host.workingMemory.limits.totalBytes);
  }

  /** Call this after each slice of a load. @returns an error if the collection does not fit. */
  makeRoomForLoad(): string | undefined {
    this.#loadingBytes = this.executor.keys.bytesOf(LOADING_KEY);
    this.evict();
    const { totalBytes } = this.#host.workingMemory.limits;
    return this.#loadingBytes > this.largeLimitBytes ? tooLittleMemory(undefined, totalBytes) : undefined;
  }

  /** @param key of the collection, if `LOADING_KEY` has all its visible fields. */
  endLoad(key: Buffer | undefined): void {
    this.#loadingBytes = 0;
    if (key === undefined || !this.dataset.has(LOADING_KEY)) return this.drop(LOADING_KEY);
    this.drop(key);
    this.dataset.move(LOADING_KEY, key);
    this.keep(key);
    this.#countLarge(key);
  }

  #dropIfOversized(): void {
    const largest = this.#largest;
    if (largest === undefined || largest.bytes <= LARGEST_SHARE * this.#host.workingMemory.limits.totalBytes) return;
    assert(this.#entries.has(largest.name), 'Cannot drop a collection: it is not cached');
    this.drop(Buffer.from(largest.name, 'latin1'));
  }

  /** Call this between commands. */
  evict(): void {
    while (this.#large.size > 0 && this.#largeBytes + this.#loadingBytes > this.largeLimitBytes)
      this.drop(Buffer.from(this.#large.keys().next().value!, 'latin1'));
    if (this.#excessBytes <= 0) return;
    for (const name of this.#entries) {
      if (!this.#large.has(name)) this.drop(Buffer.from(name, 'latin1'), name);
      if (this.#excessBytes <= -EVICTION_BATCH_BYTES) return;
    }
  }

  get #cachedLimit(): number {
    return Math.min(MAX_CACHED_BYTES, CACHED_SHARE * this.#host.workingMemory.limits.heapBytes);
  }

  get #excessBytes(): number {
    return this.#bytes - this.#cachedLimit - (this.#largest?.bytes ?? 0) - this.#largeBytes - this.#loadingBytes;
  }

  get #bytes(): number {
    return this.dataset.bytes + this.#entryBytes;
  }

  /** The edits of a key, with the expiry that each field has now. For a key that was replaced, all its fields. */
  editsOf({ key, isReplaced, fields }: KeyEdits): readonly FieldEdit[] {
    const editOf = (field: FieldEdit): FieldEdit => {
      const edit = fields.get(idOfName(field.name));
      return edit === undefined || edit.origin === 'expiry' ? field : edit;
    };
    const edits = isReplaced ? this.fieldsOf(key).map(editOf) : [...fields.values()];
    const hash = this.find(key)?.type === 'hash' ? this.dataset.collections.open(key, 'hash') : undefined;
    if (hash === undefined || !isExpiring(hash)) return edits;
    return edits.map(edit => (edit.value === undefined ? edit : { ...edit, atMs: hash.expiryOf(fieldIn(edit.name)) }));
  }

  /** The key's fields, as if a command had set each. */
  fieldsOf(key: Buffer): readonly FieldEdit[] {
    const type = this.find(key)?.type;
    const fields: FieldEdit[] = [];
    const add = (field: Buffer, value: Uint8Array): void =>
      void fields.push({ name: nameOf(type as CrdtType, field), value: Buffer.from(value), origin: undefined });
    const { collections } = this.dataset;
    const all = Number.POSITIVE_INFINITY;
    if (type === 'hash') collections.open(key, type).visit(0, all, add);
    if (type === 'set') collections.open(key, type).visit(0, all, member => add(member, NO_VALUE));
    if (type === 'zset') collections.open(key, type).visit(0, all, (member, score) => add(member, valueOfScore(score)));
    return fields;
  }

  /** Sets or deletes fields of one type, which must match the key's type if it is cached. */
  put(key: Buffer, fields: readonly CachedField[]): void {
    if (fields.length === 0) return;
    const { collections } = this.dataset;
    const expiring = fields.some(({ expiry }) => expiry?.atMs) ? collections.openExpiringHash(key) : undefined;
    const opened = expiring ?? collections.open(key, typeOfName(fields[0]!.name)!);
    for (const { name, value, expiry } of fields) {
      const field = fieldIn(name);
      // `delete` would skip a field that has expired.
      if (value === undefined && opened.type === 'hash' && isExpiring(opened) && opened.expiryOf(field) !== NEVER)
        opened.set(field, NO_VALUE);
      if (value === undefined) opened.delete(field);
      else if (opened.type === 'set') opened.add(field);
      else if (opened.type === 'zset') opened.set(field, scoreIn(value));
      else opened.set(field, value);
      if (value !== undefined) expiring?.expireAt(field, expiry?.atMs ?? NEVER);
    }
    collections.commit();
  }

  /** Follows a change of the records, if the key is cached. */
  update(key: Buffer, fields: readonly CachedField[]): void {
    const type = this.find(key)?.type;
    if (type === undefined) return;
    const ofType = fields.filter(({ name }) => typeOfName(name) === type);
    this.put(key, ofType);
    if (!this.dataset.has(key)) this.drop(key);
  }

  drop(key: Buffer, name = keyName(key)): void {
    if (this.#entries.delete(name)) this.#entryBytes -= ENTRY_BYTES + key.length;
    if (this.#largest?.name === name) this.#largest = undefined;
    this.#largeBytes -= this.#large.get(name) ?? 0;
    this.#large.delete(name);
    this.dataset.remove(key);
    // The next collection may be loaded before `compact` runs, and reuses these pages. That frees the rest.
    this.dataset.collections.pages.freeReleased(PER_SLICE.records);
  }

  dropSlot(slot: number): void {
    const { store } = this.dataset;
    const keys: Buffer[] = [];
    store.scan(slot, 0, Number.POSITIVE_INFINITY, ref => keys.push(store.records.keyOf(ref)));
    for (const key of keys) if (!key.equals(LOADING_KEY)) this.drop(key);
  }

  /** Frees memory incrementally. */
  compact(): void {
    if (this.#largest !== undefined && ++this.#largest.idleTicks > MAX_IDLE_TICKS) this.#dropIfOversized();
    // Replicated writes also make the cache grow.
    for (const name of this.#large.keys()) this.#countLarge(Buffer.from(name, 'latin1'), name, false);
    this.evict();
    this.dataset.compact();
    // Prefetched keys that no command has used would keep their requests in memory.
    this.dataset.store.prefetcher.lookAhead([]);
    assert((this.#entries.size === 0) === (this.#entryBytes === 0), 'Cannot size the cache: it is miscounted');
    this.#reservation.resize(this.#bytes);
  }

  dispose(): void {
    this.#reservation.release();
  }
}
