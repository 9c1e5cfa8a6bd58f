import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import { wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { RecordRef } from '../../storage/record-store.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import { DeletedWrites, valueOfDeletion } from './deletion-crdt.ts';
import { deletionNameOf, idOfName } from './field-names.ts';
import type { FieldRecords, KeyState } from './field-records.ts';
import { MAX_FIELDS } from './limits.ts';
import { observedDeletion } from './observed-fields.ts';
import { deletionOf, type RecordChange, writeOf } from './record-changes.ts';
import { sizeOfSpans, type Write } from './write-order.ts';

/** The most tombstones that a key's deleter writes at a time, also with the register of more than `MAX_FIELDS` fields. */
const TOMBSTONES_PER_STEP = 500;
/** Steps start small and grow, because each replica runs the first ones in code that V8 has yet to optimize. */
const [FIRST_STEP, STEP_GROWTH] = [100, 10];

/** What writing to a collection needs to know of its replica. */
export interface WriterHost {
  readonly self: ActorIndex;
  /** Whether all members know deletion registers. */
  hasRegisters(): boolean;
  /** Whether this replica has every write of the dot's process in the slot, up to that one. */
  hasWritesUpTo(slot: number, dot: Dot): boolean;
}

/** The dead fields that have changed since their deletion, as they were, by `idOfName`. */
type ChangedFields = Map<string, { readonly name: Buffer; readonly observed: StoredRecord }>;

/** The tombstones that a process owes for a key. */
interface Debt {
  /** The Unix time of the deletion that began it. Later ones add to it. */
  readonly sinceMs: number;
  readonly changed: ChangedFields;
}

/**
 * Deletes all fields of a collection: those of a large one with a deletion register (`deletion-crdt.ts`), after which it
 * owes their tombstones.
 *
 * A register cannot say how much of a counter it has removed. So if a concurrent increment reaches a dead field before
 * its turn, the deleter remembers what it held, and deletes that next. 100, deleted, plus 1 is then 1, after 101 for a
 * moment.
 */
export class CollectionDeleter {
  readonly #records: FieldRecords;
  readonly #host: WriterHost | undefined;
  /** The keys whose tombstones this process may owe, by `keyName`. */
  readonly #owing = new Map<string, Debt>();
  /** The tombstones of the next step. */
  #step = FIRST_STEP;

  /** @param host undefined for a store that is only read. */
  constructor(records: FieldRecords, host: WriterHost | undefined) {
    this.#records = records;
    this.#host = host;
  }

  /** False while a member runs 0.8.0. */
  get hasRegisters(): boolean {
    return this.#host?.hasRegisters() === true;
  }

  /**
   * The changes that delete the fields that this node has. A register covers only writes that have arrived without a gap,
   * so that it removes no field unseen, and no counters. Those get tombstones, unless they are too many for one command.
   *
   * @param isKept whether the command overwrites the field, which then needs no tombstone.
   */
  changesOf({ key, stats, nowMs }: KeyState, isKept: (name: Buffer) => boolean = () => false): RecordChange[] {
    const [records, host] = [this.#records, this.#host];
    const tombstonesOf = (fields: Iterable<{ readonly name: Buffer }>): RecordChange[] =>
      [...fields].flatMap(({ name }) => (isKept(name) ? [] : deletionOf(fieldKeyOf(key, name))));
    if (!stats?.isOrdered || stats.fields < records.orderedFields || !host?.hasRegisters())
      return tombstonesOf(records.fieldsOf(key));
    const deleted = records.deletionsOf(key)?.deleted;
    const isObserved = (write: Write): boolean =>
      deleted?.covers(write) || (!write.isIncremented && host.hasWritesUpTo(slotOf(key), write));
    const exact = records.index!.split(key, isObserved);
    const isTooMany = stats.fields > MAX_FIELDS && sizeOfSpans(exact.after) > TOMBSTONES_PER_STEP;
    const { before, after } = isTooMany ? records.index!.split(key, () => true) : exact;
    const tombstones = tombstonesOf(records.inSpans(key, after));
    if (before.length === 0) return tombstones;
    const { actors } = records.store;
    const covered = new DeletedWrites([...(deleted?.writes ?? []), ...before.map(({ last }) => last)]);
    const fieldKey = fieldKeyOf(key, deletionNameOf(actors.nameOf(host.self)));
    // With a new timestamp it could replace a later register of this process, which covers more.
    const mutation = { ...writeOf(fieldKey, valueOfDeletion(actors, covered), nowMs).mutation, isFinal: true };
    return [{ key: fieldKey, mutation }, ...tombstones];
  }

  /** Call this when a deletion register of the key has changed. */
  registerChanged(key: Buffer): void {
    this.#changedFieldsOf(key);
  }

  /** Call this before the record of a dead field changes. */
  deadFieldWillChange(key: Buffer, name: Buffer, ref: RecordRef): void {
    const { records } = this.#records.store;
    const observed = (): StoredRecord => records.read(ref, records.isTombstone(ref) ? undefined : Buffer.alloc(0));
    this.#changedFieldsOf(key)?.getOrInsertComputed(idOfName(name), () => ({
      name: Buffer.from(name),
      observed: observed(),
    }));
  }

  /** Undefined unless this process has deleted the key. */
  #changedFieldsOf(key: Buffer): ChangedFields | undefined {
    const deletions = this.#host && this.#records.deletionsOf(key);
    if (!deletions?.isWrittenBy(this.#host!.self)) return undefined;
    const newDebt = (): Debt => ({ sinceMs: wallMsOf(deletions.newestStamp), changed: new Map() });
    return this.#owing.getOrInsertComputed(keyName(key), newDebt).changed;
  }

  /** The keys that may have `owedChangesOf`. */
  get owingKeys(): Iterable<Buffer> {
    return this.#owing.keys().map(name => Buffer.from(name, 'latin1'));
  }

  mayOwe(key: Buffer): boolean {
    return this.#owing.has(keyName(key));
  }

  /** As in `Debt`; undefined unless it `mayOwe`. */
  owingSinceMs(key: Buffer): number | undefined {
    return this.#owing.get(keyName(key))?.sinceMs;
  }

  /** The next changes that this process owes for its deletion of the key. */
  owedChangesOf(key: Buffer): readonly RecordChange[] {
    const changed = this.#owing.get(keyName(key))?.changed;
    if (changed === undefined) return [];
    const corrections: RecordChange[] = [];
    for (const [id, { name, observed }] of changed) {
      const ofField = this.#correctionsOf(key, name, observed);
      if (ofField.length === 0) changed.delete(id);
      if (corrections.push(...ofField) >= TOMBSTONES_PER_STEP) break;
    }
    if (corrections.length > 0) return corrections;
    const dead = this.#records.expiredOf(key, 0).take(this.#step);
    const changes = Array.from(dead, ({ name }) => deletionOf(fieldKeyOf(key, name)));
    if (changes.length === 0) this.#owing.delete(keyName(key));
    this.#step = this.#owing.size === 0 ? FIRST_STEP : Math.min(this.#step + STEP_GROWTH, TOMBSTONES_PER_STEP);
    return changes;
  }

  /** Removes the observed part of a counter. What is left needs a new dot, if the register still covers its last one. */
  #correctionsOf(key: Buffer, name: Buffer, observed: StoredRecord): readonly RecordChange[] {
    const field = this.#records.liveField(key, name);
    const deletion = field && observedDeletion(this.#records, key, name, observed);
    if (field === undefined || deletion === undefined) return [];
    const { change, left } = deletion;
    if (left.value === undefined) return [change];
    const renewal: RecordChange = { key: change.key, mutation: { kind: 'add', amount: '0', isInteger: false } };
    return [...(field.value.equals(left.value) ? [] : [change]), ...(field.isDeleted ? [renewal] : [])];
  }
}
