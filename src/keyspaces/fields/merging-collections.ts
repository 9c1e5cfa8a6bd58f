import type { ActorIndex } from '../../clock/actors.ts';
import { type HybridClock, wallMsOf } from '../../clock/hybrid-clock.ts';
import type { KeyEvent } from '../../commands/key-events.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { keyName } from '../../lib/key-name.ts';
import { slotOf } from '../../lib/slots.ts';
import type { Clock } from '../../ports/clock.ts';
import { TOO_MANY_HAVE_ADDED } from '../../store/addition.ts';
import type { ConflictJournal } from '../../store/conflict-journal.ts';
import { DetachedFound } from '../../store/detached-found.ts';
import type { Mutation } from '../../store/mutation.ts';
import type { Call, CallOnKey } from '../../store/operation.ts';
import type { Found, Outcome } from '../../store/outcome.ts';
import { NEVER } from '../../store/record.ts';
import { NO_RECORD, type RecordStore } from '../../store/record-store.ts';
import { knownCommand } from '../strong/commands.ts';
import { CollectionCache } from './collection-cache.ts';
import { cutOf, EXPIRY_NAME, NO_EXPIRY, pendingExpiryOf, typeOfName } from './field-names.ts';
import { type FieldListener, FieldRecords, type LiveField, NOTHING_SHOWN, type Shown } from './field-records.ts';
import {
  FIELD_IS_TOO_LONG,
  KEY_IS_TOO_LONG,
  MAX_COLLECTION_KEY_BYTES,
  MAX_FIELD_BYTES,
  MAX_FIELDS,
  TOO_MANY_FIELDS,
} from './limits.ts';
import { additionOf, deletionOf, expiryChangeOf, type RecordChange, writeOf } from './record-changes.ts';
import type { FieldEdit, KeyEdits } from './recording-keys.ts';
import type { Tally } from './tally.ts';

/** Besides two for each field a command has its name, its key and some options. GEOADD has three for each. */
const MAX_ARGUMENTS = 3 * MAX_FIELDS + 8;

/** What a command does. The caller makes the changes in their order and all in one turn, or calls `refused`. */
export interface Effect {
  /** For the client, when the changes are acknowledged. */
  readonly outcome: Outcome;
  readonly changes: readonly RecordChange[];
  readonly events: readonly KeyEvent[];
}

/** A key at one moment. */
interface KeyState {
  readonly key: Buffer;
  readonly nowMs: number;
  readonly tally: Tally | undefined;
  readonly shown: Shown;
}

/**
 * The time by which collections expire. It is not behind any stamp that this node has issued or will issue now. Otherwise
 * a field that is written just before the expiry could have a stamp behind it, and outlive it.
 */
export function collectionTime(clock: Clock, stamps: HybridClock): number {
  return Math.max(Math.floor(clock.wallMs()), wallMsOf(stamps.last));
}

/**
 * The hashes, sets and sorted sets of a keyspace whose replicas merge (decision 0031). Each field is a record of its own, so
 * replication, repair and the collection of tombstones serve fields as they serve keys. This class turns records into what
 * commands see, and what commands do into changes of records.
 *
 * A live string hides the fields of its key. Callers look for it first.
 */
export class MergingCollections implements FieldListener {
  readonly records: FieldRecords;
  readonly #store: RecordStore;
  readonly #conflicts: ConflictJournal;
  /** A collection in it has all the fields of its type that have a value. */
  #cache: CollectionCache | undefined;

  constructor(store: RecordStore, conflicts: ConflictJournal) {
    this.#store = store;
    this.#conflicts = conflicts;
    this.records = new FieldRecords(store, this);
  }

  get cache(): CollectionCache {
    this.#cache ??= new CollectionCache(this.#store);
    return this.#cache;
  }

  /** Memory besides that of the records. The cache does not count: it gives way. */
  get usedBytes(): number {
    return this.records.index?.usedBytes ?? 0;
  }

  get reservedBytes(): number {
    return (this.records.index?.reservedBytes ?? 0) + (this.#cache?.reservedBytes ?? 0);
  }

  /** Whether the key has records of fields, if only tombstones. Every `SET` asks this. */
  has(slot: number, key: Uint8Array): boolean {
    const entries = this.records.index?.entries;
    return entries?.slots.has(slot) === true && entries.find(slot, entries.hashOf(key), key) !== NO_RECORD;
  }

  stateOf(bytes: Uint8Array, nowMs: number): KeyState {
    const key = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const tally = this.records.index?.tallyOf(key);
    return { key, nowMs, tally, shown: this.records.shownOf(key, tally, nowMs) };
  }

  /** The key's collection, if clients see one. */
  find(key: Uint8Array, nowMs: number, wantsEncoding = false): Found | undefined {
    if (this.records.index === undefined) return undefined;
    const state = this.stateOf(key, nowMs);
    const { type } = state.shown;
    if (type === undefined) return undefined;
    const encoding = wantsEncoding ? this.#inCache(state, undefined, () => this.cache.find(state.key)!.encoding) : '';
    return new DetachedFound(state.tally!.bytes, pendingExpiryOf(state.tally!, nowMs), undefined, { type, encoding });
  }

  /**
   * Runs a command.
   *
   * @param string the key's live string.
   * @param self this process, which makes the additions.
   */
  call(call: CallOnKey, string: Found | undefined, nowMs: number, self: ActorIndex, wantsEvents: boolean): Effect {
    if (call.args.length > MAX_ARGUMENTS && mayGrow(call)) return refusal(TOO_MANY_FIELDS);
    const state = this.stateOf(call.key, nowMs);
    const { key, tally, shown } = state;
    return this.#inCache(state, string, () => {
      const { reply, edits, events } = this.cache.run(call, nowMs, wantsEvents);
      const outcome = { status: 'replied', reply, expiryAtMs: pendingExpiryOf(tally ?? NO_EXPIRY, nowMs) } as const;
      const edited = edits.find(each => each.key.equals(key));
      // Only a node with a fault would send a call that names other keys.
      for (const each of edits) if (each !== edited) this.cache.drop(each.key);
      if (edited === undefined) return { outcome, changes: [], events };
      const visible = string === undefined ? state : { ...state, shown: { ...NOTHING_SHOWN, cutMs: shown.cutMs } };
      const changes = this.#changesOf(visible, edited, self);
      if (typeof changes === 'string' || edited.isReplaced) this.cache.drop(key);
      if (typeof changes === 'string') return refusal(changes);
      if (string !== undefined) changes.push({ key, mutation: { kind: 'delete' } });
      return { outcome, changes, events };
    });
  }

  /** The changes of a call were not made, or not all of them. */
  refused(key: Uint8Array): void {
    this.#cache?.drop(Buffer.from(key));
  }

  /**
   * What a mutation of the key itself changes, if its condition holds: `EXPIRE` and `PERSIST` of a collection write its
   * expiry, and all else deletes the fields that this node has.
   *
   * @param before what clients see of the key.
   */
  changesFor(bytes: Uint8Array, mutation: Mutation, before: Found | undefined, nowMs: number): readonly RecordChange[] {
    const { key, shown } = this.stateOf(bytes, nowMs);
    const isOfCollection = mutation.kind === 'expire' && before?.type !== undefined;
    if (isOfCollection && (mutation.atMs === NEVER || mutation.atMs > nowMs))
      return [expiryChangeOf(key, { atMs: mutation.atMs, cutMs: shown.cutMs }, nowMs)];
    this.#cache?.drop(key);
    const deletions = this.#fieldsOf(key).map(({ fieldKey }) => deletionOf(fieldKey));
    return isOfCollection ? deletions : [{ key, mutation }, ...deletions];
  }

  /**
   * The next step in removing what an expiry has left: the deletions of the fields that it hides, and when there are none,
   * that of its own record.
   *
   * @param knownUpToMs this node has all that any replica has written to the key before this time.
   */
  sweep(key: Buffer, knownUpToMs: number): { readonly changes: readonly RecordChange[]; readonly isLast: boolean } {
    const tally = this.records.index?.tallyOf(key);
    if (!tally?.isSpent || Math.max(tally.atMs, tally.cutMs) > knownUpToMs) return { changes: [], isLast: false };
    const cutMs = cutOf(tally, knownUpToMs);
    const expired = this.records.liveOf(key).filter(field => this.records.hasExpired(field, cutMs));
    if (expired.length > 0) return { changes: expired.map(({ fieldKey }) => deletionOf(fieldKey)), isLast: false };
    return { changes: [deletionOf(fieldKeyOf(key, EXPIRY_NAME))], isLast: true };
  }

  /** Frees memory in small steps. */
  tidy(): void {
    this.records.index?.tidy();
    this.#cache?.tidy();
    // Writes of other nodes make it grow, too.
    this.#dropFullCache();
  }

  fieldChanged(key: Buffer, name: Buffer, value: Buffer | undefined): void {
    const type = typeOfName(name);
    if (type !== undefined && this.#cache?.find(key)?.type === type) this.#cache.put(key, [{ name, value }]);
  }

  fieldsDropped(): void {
    this.#cache = undefined;
  }

  #dropFullCache(): void {
    if (this.#cache?.isFull) this.#cache = undefined;
  }

  /** Does something while the cache has exactly what clients see of the key. */
  #inCache<T>({ key, shown }: KeyState, string: Found | undefined, action: () => T): T {
    this.#dropFullCache();
    const { cache } = this;
    const mayStay = string === undefined && !shown.hidesFields;
    if (!mayStay || cache.find(key)?.type !== shown.type) {
      cache.drop(key);
      if (string !== undefined) cache.putString(key, string.valueInPlace());
      else if (shown.type !== undefined) {
        const fields = this.records.liveOf(key).filter(field => this.records.isShown(field, shown));
        cache.put(
          key,
          fields.map(({ name, ref }) => ({ name, value: this.#store.valueInPlace(ref) })),
        );
      }
    }
    const result = action();
    if (!mayStay) cache.drop(key);
    return result;
  }

  /** @returns an error if the command has exceeded a limit. */
  #changesOf(state: KeyState, { isReplaced, fields }: KeyEdits, self: ActorIndex): RecordChange[] | string {
    const { key, nowMs, tally, shown } = state;
    const edits = isReplaced ? this.cache.fieldsOf(key) : [...fields.values()];
    const written = edits.filter(({ value }) => value !== undefined);
    const error = written.length === 0 ? undefined : this.#exceededLimit(state, written);
    if (error !== undefined) return error;
    const hasChanged = isReplaced || written.length > 0 || this.cache.sizeOf(key) < shown.size;
    const changes = hasChanged ? this.#deletionsBefore(state, isReplaced, written) : [];
    // A key that begins anew does not take over the expiry of the one before.
    if (written.length > 0 && (isReplaced || shown.type === undefined)) {
      const atMs = this.cache.find(key)!.expiryAtMs;
      if (atMs !== pendingExpiryOf(tally ?? NO_EXPIRY, nowMs))
        changes.push(expiryChangeOf(key, { atMs, cutMs: shown.cutMs }, nowMs));
    }
    for (const edit of tally === undefined ? written : edits) {
      const change = this.#changeOf(state, edit);
      if (
        change?.mutation.kind === 'add' &&
        !this.#store.canAdd(slotOf(key), this.#store.hashOf(change.key), change.key, self)
      )
        return TOO_MANY_HAVE_ADDED.error;
      if (change !== undefined) changes.push(change);
    }
    return changes;
  }

  #exceededLimit({ key, shown }: KeyState, written: readonly FieldEdit[]): string | undefined {
    if (key.length > MAX_COLLECTION_KEY_BYTES) return KEY_IS_TOO_LONG;
    if (written.some(({ name }) => name.length - 1 > MAX_FIELD_BYTES)) return FIELD_IS_TOO_LONG;
    // Merging refuses nothing, so a collection may be larger.
    return this.cache.sizeOf(key) > Math.max(MAX_FIELDS, shown.size) ? TOO_MANY_FIELDS : undefined;
  }

  /** Who writes to a key deletes the fields that are hidden, so that they do not show later. */
  #deletionsBefore({ key, shown }: KeyState, isReplaced: boolean, written: readonly FieldEdit[]): RecordChange[] {
    if (!isReplaced && !shown.hidesFields) return [];
    const overwritten = new Set(written.filter(({ origin }) => origin === undefined).map(({ name }) => keyName(name)));
    const deletions: RecordChange[] = [];
    for (const field of this.#fieldsOf(key)) {
      const isShown = this.records.isShown(field, shown);
      if ((isShown && !isReplaced) || overwritten.has(keyName(field.name))) continue;
      if (!isShown && !this.records.hasExpired(field, shown.cutMs))
        this.#conflicts.add(field.fieldKey, this.#store.dotOf(field.ref), this.#store.valueOf(field.ref));
      deletions.push(deletionOf(field.fieldKey));
    }
    return deletions;
  }

  /** A field that was deleted before is deleted again: too few replicas may have acknowledged that. */
  #changeOf({ key, nowMs, shown }: KeyState, { name, value, origin }: FieldEdit): RecordChange | undefined {
    const fieldKey = fieldKeyOf(key, name);
    if (value !== undefined && origin === undefined) return writeOf(fieldKey, value, nowMs);
    const ref = this.records.find(fieldKey);
    if (value === undefined) return ref === NO_RECORD ? undefined : deletionOf(fieldKey);
    const isShown = ref !== NO_RECORD && !this.#store.isTombstone(ref) && this.records.isShown({ name, ref }, shown);
    const before = isShown ? this.#store.valueInPlace(ref) : undefined;
    return additionOf(fieldKey, before, value, nowMs) ?? writeOf(fieldKey, value, nowMs);
  }

  #fieldsOf(key: Buffer): readonly LiveField[] {
    return this.records.liveOf(key).filter(({ name }) => typeOfName(name) !== undefined);
  }
}

function mayGrow({ args }: Call): boolean {
  return knownCommand(args)?.has('denyoom') === true;
}

function refusal(error: string): Effect {
  return { outcome: { status: 'refused', error }, changes: [], events: [] };
}
