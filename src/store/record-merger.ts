import type { ActorIndex, Actors } from '../clock/actors.ts';
import type { Stamp } from '../clock/hybrid-clock.ts';
import type { PackedRecords, RecordRef } from './packed-records.ts';
import { baseOf, compareBases, counterBehind, DELETED, isSameDot, mergeRecords, type StoredRecord } from './record.ts';
import { RecordDraft } from './record-draft.ts';

/**
 * The outcome of merging a record from elsewhere. `stored`: at least a part of it was new and is now stored. `same`:
 * all of it was stored already. `behind`: the store has a later version, so the writer must stamp again above it.
 */
export type MergeOutcome = 'stored' | 'same' | 'behind';

/**
 * `mergeRecords` on packed records: compares a new version with the stored record and leaves the result in `draft`,
 * without allocating an object for each write.
 */
export class RecordMerger {
  /** Before a call the new version, after it the result. */
  readonly draft = new RecordDraft();
  readonly #actors: Actors;
  readonly #records: PackedRecords;
  #changed = false;
  #isConflict = false;

  constructor(actors: Actors, records: PackedRecords) {
    this.#actors = actors;
    this.#records = records;
  }

  /** Negative if the record's dot is the lesser, 0 if it equals this one, positive if it is the greater. */
  compareToDot(ref: RecordRef, stamp: Stamp, actor: ActorIndex): number {
    return this.#records.stampOf(ref) - stamp || this.#actors.compare(this.#records.actorOf(ref), actor);
  }

  /** The same for the dot of the record's expiry. A record without expiry sorts below every dot. */
  compareToExpiryDot(ref: RecordRef, stamp: Stamp, actor: ActorIndex): number {
    if (!this.#records.hasExpiry(ref)) return -1;
    return this.#records.expiryStamp(ref) - stamp || this.#actors.compare(this.#records.expiryActor(ref), actor);
  }

  /**
   * Makes the draft's version the successor of the record, if there is one: its vector takes in the record's dot and
   * vector, and additions to the record count as replaced.
   */
  supersede(ref: RecordRef): void {
    const { draft } = this;
    const records = this.#records;
    if (ref !== 0) {
      const actor = records.actorOf(ref);
      if (actor !== draft.actor) draft.vector.add(actor, records.stampOf(ref));
      records.joinVector(ref, draft.vector);
      const counter = records.counterOf(ref);
      if (counter !== undefined && draft.counter === undefined)
        draft.counter = counterBehind(counter, { actor: draft.actor, stamp: draft.stamp }, draft.value);
    }
    if (draft.vector.size > 0) draft.vector.bound(this.#actors, draft.actor);
  }

  /**
   * Merges an incoming record with the stored one, if there is one. `changed` then says whether the store must take
   * over the draft. It may have to even if the outcome is `behind`, because the vector has gained entries.
   */
  merge(ref: RecordRef, incoming: StoredRecord): MergeOutcome {
    if (ref !== 0 && (incoming.counter !== undefined || this.#records.counterOf(ref) !== undefined))
      return this.#mergeCounter(ref, incoming);
    const order = ref === 0 ? -1 : this.compareToDot(ref, incoming.dot.stamp, incoming.dot.actor);
    this.#isConflict = false;
    if (order < 0) {
      this.draft.setVersion(incoming);
      if (ref !== 0)
        this.#isConflict = !this.#isSupersededByDraft(this.#records.actorOf(ref), this.#records.stampOf(ref));
      this.supersede(ref);
      this.#changed = true;
      return 'stored';
    }
    this.load(ref);
    if (order > 0) this.#isConflict = !this.#isSupersededByDraft(incoming.dot.actor, incoming.dot.stamp);
    this.draft.vector.addAll(incoming.vector);
    if (order > 0) this.draft.vector.add(incoming.dot.actor, incoming.dot.stamp);
    this.draft.vector.bound(this.#actors, this.draft.actor);
    const learned = !this.#records.vectorIs(ref, this.draft.vector);
    if (order > 0) {
      this.#changed = learned;
      return 'behind';
    }
    return this.#mergeSameVersion(ref, incoming, learned);
  }

  /**
   * As `merge`, if somebody has added to the key. An addition is never `behind`, because it counts on top of any value.
   */
  #mergeCounter(ref: RecordRef, incoming: StoredRecord): MergeOutcome {
    const held = this.#records.read(ref);
    const [heldBase, base] = [baseOf(held), baseOf(incoming)];
    const order = compareBases(this.#actors, heldBase, base);
    const [later, earlier] = order > 0 ? [held, base.base] : [incoming, heldBase.base];
    this.draft.setVersion(later);
    this.#isConflict = order !== 0 && earlier !== undefined && !this.#isSupersededByDraft(earlier.actor, earlier.stamp);
    const merged = mergeRecords(this.#actors, held, incoming);
    this.draft.setVersion(merged);
    this.draft.vector.bound(this.#actors, merged.dot.actor);
    this.#changed = !isSameRecord(held, merged);
    const isReplacement = isSameDot(base.base, incoming.dot);
    if (order > 0 && isReplacement) return 'behind';
    return this.#changed ? 'stored' : 'same';
  }

  /** Whether the last `merge` left a draft that differs from the stored record. */
  get changed(): boolean {
    return this.#changed;
  }

  /** Whether the two versions of the last `merge` were concurrent: the winner's vector does not cover the loser. */
  get isConflict(): boolean {
    return this.#isConflict;
  }

  /** An actor's writes to a key always succeed each other, because a replica stamps on top of its own record. */
  #isSupersededByDraft(actor: ActorIndex, stamp: Stamp): boolean {
    return actor === this.draft.actor || this.draft.vector.covers(actor, stamp);
  }

  /** Fills the draft with the record. The draft's value is valid until the store changes. */
  load(ref: RecordRef): void {
    const { draft } = this;
    const records = this.#records;
    draft.stamp = records.stampOf(ref);
    draft.actor = records.actorOf(ref);
    draft.value = records.valueView(ref);
    draft.valueInPlace = draft.value !== undefined;
    draft.expires = records.hasExpiry(ref);
    draft.expiryAtMs = records.expiryAtMs(ref);
    draft.expiryStamp = records.expiryStamp(ref);
    draft.expiryActor = records.expiryActor(ref);
    draft.vector.clear();
    records.joinVector(ref, draft.vector);
    draft.counter = records.counterOf(ref);
  }

  /**
   * Merges two records with the same dot. The expiry with the greater dot wins. If this replica has dropped the value
   * because it knew only an earlier expiry, the incoming value is restored.
   *
   * The outcome is `behind` only for an expiry that was written separately. The version's own write is stored, whatever
   * has happened to its expiry since, so it is acknowledged with `same`.
   */
  #mergeSameVersion(ref: RecordRef, incoming: StoredRecord, learned: boolean): MergeOutcome {
    const { draft } = this;
    const { dot, expiry, value } = incoming;
    const order = expiry === undefined ? 1 : this.compareToExpiryDot(ref, expiry.dot.stamp, expiry.dot.actor);
    if (order < 0) draft.setExpiry(expiry!.atMs, expiry!.dot.stamp, expiry!.dot.actor);
    const isDeleted = draft.expires && draft.expiryAtMs === DELETED;
    if (isDeleted) draft.dropValue();
    const valueCameBack = draft.value === undefined && value !== undefined && !isDeleted;
    if (valueCameBack) {
      draft.value = value;
      draft.valueInPlace = false;
    }
    this.#changed = order < 0 || valueCameBack || learned;
    if (order > 0 && expiry !== undefined && !isSameDot(expiry.dot, dot)) return 'behind';
    // A value from a sender with an older expiry is not news: this replica would drop the value again and again.
    const isNews = order < 0 || learned || (order === 0 && valueCameBack);
    return isNews ? 'stored' : 'same';
  }
}

/** Whether both records, of which one was merged into the other, know the same. */
function isSameRecord(a: StoredRecord, b: StoredRecord): boolean {
  const [baseA, baseB] = [baseOf(a), baseOf(b)];
  const [totalsA, totalsB] = [a.counter?.totals ?? [], b.counter?.totals ?? []];
  return (
    isSameDot(a.dot, b.dot) &&
    isSameDot(baseA.base, baseB.base) &&
    isSameDot(baseA.expired, baseB.expired) &&
    isSameDot(a.expiry?.dot, b.expiry?.dot) &&
    (a.value === undefined) === (b.value === undefined) &&
    a.vector.size === b.vector.size &&
    [...a.vector].every(([actor, stamp]) => b.vector.get(actor) === stamp) &&
    totalsA.length === totalsB.length &&
    totalsA.every(({ since, stamp, replacedStamp }, i) => {
      const other = totalsB[i]!;
      return since === other.since && stamp === other.stamp && replacedStamp === other.replacedStamp;
    })
  );
}
