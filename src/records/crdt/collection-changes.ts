import { type Stamp, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import type { ConflictJournal } from '../../storage/records/conflict-journal.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { CollectionDeleter } from './collection-deleter.ts';
import {
  cutoffOf,
  hasPassed,
  MAX_LIFETIMES,
  NO_EXPIRY,
  newestFirst,
  pendingExpiryOf,
  valueOfExpiry,
} from './expiry-crdt.ts';
import { idOfName } from './field-names.ts';
import { deadlineOf, type FieldRecords, isDue, type KeyState, type LiveField } from './field-records.ts';
import type { FieldEdit, KeyEdits } from './key-edits.ts';
import {
  FIELD_IS_TOO_LONG,
  KEY_IS_TOO_LONG,
  MAX_COLLECTION_KEY_BYTES,
  MAX_FIELD_BYTES,
  MAX_FIELDS,
  TOO_MANY_FIELDS,
} from './limits.ts';
import {
  deletionOf,
  expiryChangeOf,
  fieldExpiryOf,
  incrementOf,
  type RecordChange,
  writeOf,
} from './record-changes.ts';

/** What commands have done to a collection in the cache. */
export interface EditedCollection extends Pick<KeyEdits, 'isReplaced'> {
  /** If it was replaced, all of its fields. */
  readonly edits: readonly FieldEdit[];
  /** The number of its fields now. */
  readonly size: number;
  /** Whether the client asked to overwrite the key. */
  readonly isOverwrite: boolean;
  /** The expiry to set. A recreated key needs one, even `NEVER`: it does not inherit its predecessor's. */
  readonly expiryAtMs: number | undefined;
}

/** Turns the edits of a collection into changes of its records. */
export class CollectionChanges {
  readonly #records: FieldRecords;
  readonly #conflicts: ConflictJournal;
  readonly #deleter: CollectionDeleter;

  constructor(records: FieldRecords, conflicts: ConflictJournal, deleter: CollectionDeleter) {
    this.#deleter = deleter;
    this.#records = records;
    this.#conflicts = conflicts;
  }

  /**
   * @param state the key's records before the edits.
   * @param lastStamp the changes get the timestamps that follow it.
   * @returns an error if the edits have exceeded a limit.
   */
  of(state: KeyState, edited: EditedCollection, lastStamp: Stamp): RecordChange[] | string {
    const { nowMs, stats, visible } = state;
    const { isReplaced, edits, size, expiryAtMs } = edited;
    const written = edits.filter(({ value }) => value !== undefined);
    const error = written.length === 0 ? undefined : this.#exceededLimit(state, written, size);
    if (error !== undefined) return error;
    const hasChanged = isReplaced || written.length > 0 || size < visible.size;
    const changes = hasChanged ? this.#deletionsBefore(state, isReplaced, edited.isOverwrite, written) : [];
    const ofFields = (stats === undefined ? written : edits).flatMap(edit => this.#changesOf(state, edit));
    if (expiryAtMs !== undefined) {
      // The expiry must come after the timestamp of the last field.
      const lastMs = wallMsOf(lastStamp + changes.length + 2 + ofFields.length);
      const atMs = expiryAtMs === NEVER ? NEVER : Math.max(expiryAtMs, lastMs + 1);
      if (atMs !== pendingExpiryOf(stats ?? NO_EXPIRY, nowMs)) changes.push(this.ofExpiry(state, atMs));
    }
    return changes.concat(ofFields);
  }

  /** Sets the key's expiry: in the newest lifetime, or in a new one if that has expired. */
  ofExpiry({ key, nowMs, stats }: KeyState, atMs: number): RecordChange {
    const cutoffMs = cutoffOf(stats ?? NO_EXPIRY, nowMs);
    const write = (register: number, sinceMs = register): RecordChange => {
      const value = valueOfExpiry({ atMs, cutoffMs }, sinceMs === register ? undefined : sinceMs);
      return expiryChangeOf(key, register, value, nowMs);
    };
    const isExpired = stats !== undefined && hasPassed(stats.atMs, nowMs);
    if (!(isExpired || stats?.hasLifetimes)) return write(0);
    const lifetimes = newestFirst(this.#records.lifetimesOf(key));
    if (!isExpired) return write(lifetimes[0]!.register, lifetimes[0]!.sinceMs);
    // The newest registers decide the cutoff, and the other side of a partition may still extend one of the oldest.
    return write(lifetimes.length < MAX_LIFETIMES ? nowMs : lifetimes[MAX_LIFETIMES / 2]!.register, nowMs);
  }

  /**
   * The deletions that precede a write. Fields of another type are deleted, so that they cannot reappear. Expired
   * fields are left to the sweeper, because this node may have missed a later `EXPIRE`, unless:
   *
   * - The client asked to overwrite the key. Removing all visible fields, as `SPOP` may, does not count.
   * - The write increments an expired field, which must start from 0.
   * - A replica is down, so nothing is swept, and expired fields have piled up while the key was recreated repeatedly.
   *   A write then deletes more of them than it adds.
   */
  #deletionsBefore(
    state: KeyState,
    isReplaced: boolean,
    isOverwrite: boolean,
    written: readonly FieldEdit[],
  ): RecordChange[] {
    const { key, nowMs, stats, visible } = state;
    const { cutoffMs } = visible;
    const records = this.#records;
    if (stats === undefined || !(isReplaced || visible.hidesOtherType || stats.expired > 0)) return [];
    const idsWith = (isIncrement: boolean): Map<string, Buffer> =>
      new Map(
        written.filter(({ origin }) => (origin === 'sum') === isIncrement).map(({ name }) => [idOfName(name), name]),
      );
    const overwritten = idsWith(false);
    const mayHaveOthers = visible.hidesOtherType || (isReplaced && visible.type === undefined);
    const others = mayHaveOthers
      ? records
          .unexpiredOf(key, cutoffMs, type => type !== visible.type)
          .take(MAX_FIELDS)
          .toArray()
      : [];
    for (const field of others)
      if (!isDue(field, nowMs)) this.#conflicts.add(fieldKeyOf(key, field.name), field.dot, Buffer.from(field.value));
    if (isReplaced && isOverwrite) return this.#deleter.changesOf(state, name => overwritten.has(idOfName(name)));
    const toDelete = new Map<string, Buffer>();
    const add = (fields: Iterable<LiveField>): void => {
      for (const { name } of fields) if (!overwritten.has(idOfName(name))) toDelete.set(idOfName(name), name);
    };
    add(isReplaced ? records.unexpiredOf(key, cutoffMs) : others);
    if (stats.expired > MAX_FIELDS && stats.cutoffMs > 0 && cutoffMs === stats.cutoffMs)
      add(records.expiredOf(key, cutoffMs).take(2 * written.length));
    const incremented = [...idsWith(true).values()].flatMap(name => records.liveField(key, name) ?? []);
    add(incremented.filter(field => records.hasExpired(field, cutoffMs)));
    return Array.from(toDelete.values(), name => deletionOf(fieldKeyOf(key, name)));
  }

  /** An already deleted field is deleted again: too few replicas may have acknowledged the first deletion. */
  #changesOf(state: KeyState, { name, value, origin, base, atMs = NEVER }: FieldEdit): readonly RecordChange[] {
    const { key, nowMs, visible } = state;
    const fieldKey = fieldKeyOf(key, name);
    if (value !== undefined && origin === undefined) return [writeOf(fieldKey, value, nowMs, atMs)];
    if (origin === 'expiry') return [fieldExpiryOf(fieldKey, atMs)];
    if (value === undefined) return this.#records.hasVersion(key, name) ? [deletionOf(fieldKey)] : [];
    const field = this.#records.liveField(key, name);
    const stored = field !== undefined && this.#records.isVisible(field, visible) ? field : undefined;
    const increment = incrementOf((base ?? stored)?.value, value, nowMs);
    if (increment === undefined) return [writeOf(fieldKey, value, nowMs, atMs)];
    const keptMs = base === undefined && stored !== undefined ? deadlineOf(stored) : NEVER;
    const expiry = atMs === keptMs ? [] : [fieldExpiryOf(fieldKey, atMs)];
    return [
      ...(base === undefined ? [] : this.#changesOf(state, base)),
      { key: fieldKey, mutation: increment },
      ...expiry,
    ];
  }

  /** @param size the number of the collection's fields after the command. */
  #exceededLimit({ key, visible }: KeyState, written: readonly FieldEdit[], size: number): string | undefined {
    if (key.length > MAX_COLLECTION_KEY_BYTES) return KEY_IS_TOO_LONG;
    if (written.some(({ name }) => name.length - 1 > MAX_FIELD_BYTES)) return FIELD_IS_TOO_LONG;
    // A member of 0.8.0 has this limit. A merge never rejects fields, so a collection may already exceed the limit.
    return size > Math.max(MAX_FIELDS, visible.size) && !this.#deleter.hasRegisters ? TOO_MANY_FIELDS : undefined;
  }
}
