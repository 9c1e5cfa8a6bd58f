import { assert } from '../../lib/assert.ts';
import type { RecordStore } from '../../storage/record-store.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { CrdtType, ValueType } from '../../storage/records/value-type.ts';
import type { CachedField } from '../crdt/collection-cache.ts';
import type { CrdtCollections } from '../crdt/crdt-collections.ts';
import { pendingExpiryOf } from '../crdt/expiry-crdt.ts';
import { idOfName, NO_VALUE, nameOf } from '../crdt/field-names.ts';
import type { KeyState } from '../crdt/field-records.ts';
import { KeyEdits } from '../crdt/key-edits.ts';
import { MAX_FIELDS } from '../crdt/limits.ts';
import { StringHistory } from './string-changes.ts';

/** A command on named fields loads the whole collection only up to this size. */
const MAX_BYTES_LOADED_WHOLE = 8 << 10;

/** The expiry that a command has asked for. */
export interface AskedExpiry {
  /** The key of the string's or the field's record. */
  readonly key: Uint8Array;
  readonly atMs: number;
}

/** The part of a large collection that is in the cache. */
interface Part {
  /** The names that have been looked up, by `idOfName`. The cache is the authority for them. */
  readonly known: Set<string>;
  /** The number of the other fields. */
  unloaded: number;
  /** The name of the field that stands for them, so that the key exists whatever happens to the known ones. */
  placeholder: number | undefined;
}

/** A key that a transaction accesses: what its records hold, and how much of that the cache has been given. */
export class AccessedKey {
  readonly collections: CrdtCollections;
  readonly state: KeyState;
  /** The time by which a string has expired or not. */
  readonly wallMs: number;
  /** What the records hold. */
  readonly type: ValueType | undefined;
  readonly expiryAtMs: number;
  readonly history = new StringHistory();
  /** The names that `HDEL`, `SREM` or `ZREM` was given, whether or not they existed. */
  readonly removedNames: Buffer[] = [];
  readonly askedExpiries: AskedExpiry[] = [];
  /** Whether a command that writes has named the key, so that the cache may no longer match the records. */
  mayHaveChanged = false;
  /** Whether a command may have overwritten or deleted the key as such. Removing all fields, as `SPOP` may, is neither. */
  mayBeOverwritten = false;
  #edits: KeyEdits | undefined;
  #part: Part | undefined;
  /** Whether the cache has an entry for the whole collection. */
  #isKept: boolean;

  /** Puts a string into the cache. Of a collection that is not cached, `loadFields` must follow. */
  constructor(store: RecordStore, collections: CrdtCollections, state: KeyState, wallMs: number) {
    const { cache } = collections;
    const { key, nowMs, stats, visible } = state;
    const { ref } = store.seek(key);
    const isString = ref !== NO_RECORD && store.records.isLive(ref, wallMs);
    this.state = state;
    this.wallMs = wallMs;
    this.collections = collections;
    this.type = isString ? 'string' : visible.type;
    this.expiryAtMs = isString ? store.records.expiryAtMs(ref) : visible.type ? pendingExpiryOf(stats!, nowMs) : NEVER;
    const isCollection = !isString && visible.type !== undefined;
    if (isCollection) collections.records.index!.countHit(key);
    // Their records may not be dropped yet, and the cache would count them.
    const due = visible.size > MAX_FIELDS ? collections.records.deadlines?.dueOf(key, nowMs) : undefined;
    if (due?.length)
      cache.update(
        key,
        due.map(name => ({ name, value: undefined })),
      );
    this.#isKept = isCollection && cache.has(state);
    if (!this.#isKept) {
      if (cache.dataset.has(key)) cache.drop(key);
      if (isCollection) this.#part = { known: new Set(), unloaded: visible.size, placeholder: undefined };
    }
    if (isString) {
      store.countHit(ref);
      cache.dataset.shared.withoutDefaultTtl(() => cache.dataset.put(key, store.records.valueView(ref), NEVER));
    }
    if (this.#part === undefined) this.#loadExpiry();
  }

  #loadExpiry(): void {
    if (this.expiryAtMs !== NEVER) this.collections.cache.dataset.expireAt(this.state.key, this.expiryAtMs);
  }

  get edits(): KeyEdits {
    this.#edits ??= new KeyEdits(this.state.key);
    return this.#edits;
  }

  /** The number of the collection's elements, with those that are not in the cache. */
  get size(): number {
    const cached = this.collections.cache.dataset.sizeOf(this.state.key)?.size ?? 0;
    return cached + (this.#part === undefined ? 0 : this.#part.unloaded - 1);
  }

  /** The type of the collection, if the cache lacks some of its fields. */
  get incompleteType(): CrdtType | undefined {
    return this.#part && this.state.visible.type;
  }

  /** The key has been deleted or overwritten, so the fields that are not in the cache are gone. */
  dropUnloaded(): void {
    this.#part = undefined;
  }

  /** The bytes that `loadFields` copies at most, unless they are few. Call this only if there is an `incompleteType`. */
  bytesToLoad(names: readonly Buffer[] | undefined): number {
    return names === undefined ? this.state.stats!.bytes - this.state.stats!.expiredBytes : 0;
  }

  /**
   * Adds these fields to the cache, or all; of a small collection all or none. Call this only if there is an
   * `incompleteType`.
   *
   * @returns how many it has added.
   */
  loadFields(wanted: readonly Buffer[] | undefined): number {
    const { cache, records } = this.collections;
    const { key, stats, visible } = this.state;
    const part = this.#part!;
    const former = part.placeholder;
    const names = wanted?.length === 0 || stats!.bytes > MAX_BYTES_LOADED_WHOLE ? wanted : undefined;
    const stored = names?.flatMap(name => records.liveField(key, name) ?? []) ?? records.visibleFieldsOf(this.state);
    const isNew = (name: Buffer): boolean => part.known.size === 0 || !part.known.has(idOfName(name));
    const fields: CachedField[] = [];
    for (const field of stored) {
      if (isNew(field.name) && records.isVisible(field, visible)) fields.push(field);
      if (names !== undefined) part.known.add(idOfName(field.name));
    }
    for (const name of names ?? []) part.known.add(idOfName(name));
    const count = fields.length;
    part.unloaded -= count;
    assert(names !== undefined || part.unloaded === 0, 'Cannot load a collection: its stats differ from its records');
    if (former !== undefined) fields.unshift({ name: placeholderName(visible.type!, former), value: undefined });
    if (part.unloaded > 0) {
      part.placeholder ??= 0;
      while (!isNew(placeholderName(visible.type!, part.placeholder))) part.placeholder++;
      fields.push({ name: placeholderName(visible.type!, part.placeholder), value: NO_VALUE });
    } else this.#part = undefined;
    cache.put(key, fields);
    if (former === undefined) this.#loadExpiry();
    this.#isKept = this.#part === undefined;
    if (this.#isKept) cache.keep(key);
    return count;
  }

  /**
   * Leaves the key in the cache only if that has the whole collection as the records will hold it.
   *
   * @param isStored whether the records will have the run's changes.
   */
  release(isStored: boolean): void {
    const { cache } = this.collections;
    const { key } = this.state;
    if (this.#isKept && !this.mayHaveChanged && this.expiryAtMs === NEVER) return;
    const isCurrent = !this.mayHaveChanged || ((isStored || this.#isUndoable) && !this.edits.isReplaced);
    const found = isCurrent && (this.#isKept || this.type === undefined) ? cache.find(key) : undefined;
    if (found === undefined || found.type === 'string' || found.type !== (this.type ?? found.type))
      return cache.drop(key);
    // Between transactions, the cache has no expiry times.
    if (found.expiryAtMs !== NEVER) cache.dataset.expireAt(key, NEVER);
    if (this.type === undefined) cache.keep(key);
    if (!isStored) this.undo();
  }

  /** A large collection takes too long to load again. */
  get #isUndoable(): boolean {
    return this.state.visible.size > MAX_FIELDS;
  }

  /** Takes the run's changes out of the cache. Call this after `release`. */
  undo(): void {
    const { cache, records } = this.collections;
    const { key, visible } = this.state;
    if (!this.mayHaveChanged) return;
    if (!this.#isUndoable) return cache.drop(key);
    const stored = ({ name }: { readonly name: Buffer }): CachedField => {
      const field = records.liveField(key, name);
      return field !== undefined && records.isVisible(field, visible) ? field : { name, value: undefined };
    };
    cache.update(key, Array.from(this.edits.fields.values(), stored));
  }
}

function placeholderName(type: CrdtType, number: number): Buffer {
  return nameOf(type, Buffer.from(String(number)));
}
