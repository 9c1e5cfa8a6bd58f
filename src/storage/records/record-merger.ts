import type { ActorIndex, Actors } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { EMPTY_VECTOR } from '../../cluster/clocks/vector-clock.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { PackedRecords, RecordRef } from '../hash-table/packed-records.ts';
import { isLasting, isSameLifetimes } from './counter-crdt.ts';
import { flattened, needsFlattening, withOverwrite } from './counter-writes.ts';
import { extraBytesOf, type Sketch } from './hyperloglog-crdt.ts';
import { isIncrementOf, mergeRecords } from './merge-records.ts';
import { baseOf, compareOptionalDots, DELETED, isSameDot, type StoredRecord } from './record.ts';
import { RecordDraft } from './record-draft.ts';

/**
 * The outcome of merging a remote record. `stored`: some of it was new. `same`: all of it was already stored. `behind`:
 * the store has a later version, so the writer must retry with a higher timestamp.
 */
export type MergeOutcome = 'stored' | 'same' | 'behind';

/**
 * The CRDT merge `mergeRecords` on packed records: compares a new version with the stored record and leaves the result
 * in `draft`, without allocating per write.
 */
export class RecordMerger {
  /** Holds the new version before a call, and the result after it. */
  readonly draft = new RecordDraft();
  readonly #actors: Actors;
  readonly #records: PackedRecords;
  #changed = false;
  #isConflict = false;
  readonly #allowsLifetimes: () => boolean;
  /** A node that has written `Lifetimes`, a lasting generation or a fold knew that all members decode them. */
  #hasSeenLifetimes = false;

  /** @param allowsLifetimes as for `RecordStore`. */
  constructor(actors: Actors, records: PackedRecords, allowsLifetimes: () => boolean) {
    this.#allowsLifetimes = allowsLifetimes;
    this.#actors = actors;
    this.#records = records;
  }

  /** Whether counters must stay `flattened`. */
  get isFlat(): boolean {
    return !this.#hasSeenLifetimes && !this.#allowsLifetimes();
  }

  /** Call this with each record that comes from another node or from the disk. */
  observe({ counter }: StoredRecord): void {
    if (counter === undefined || !this.isFlat) return;
    this.#hasSeenLifetimes =
      counter.lifetimes !== undefined || counter.totals.some(({ since, isFolded }) => isLasting(since) || isFolded);
  }

  /** The record in a form that every member can decode. */
  decodable(record: StoredRecord): StoredRecord {
    return needsFlattening(this.#actors, record) && this.isFlat ? flattened(this.#actors, record) : record;
  }

  /** Compares the record's dot with the given one: negative if it is lower, 0 if equal, positive if higher. */
  compareToDot(ref: RecordRef, stamp: Stamp, actor: ActorIndex): number {
    return this.#records.stampOf(ref) - stamp || this.#actors.compare(this.#records.actorOf(ref), actor);
  }

  /** Compares the dot of the record's expiry with the given one. A record without expiry sorts below every dot. */
  compareToExpiryDot(ref: RecordRef, stamp: Stamp, actor: ActorIndex): number {
    if (!this.#records.hasExpiry(ref)) return -1;
    return this.#records.expiryStamp(ref) - stamp || this.#actors.compare(this.#records.expiryActor(ref), actor);
  }

  /**
   * Makes the draft the successor of the record, if any: its vector absorbs the record's dot and vector, and the
   * record's increments are reset.
   */
  supersede(ref: RecordRef): void {
    const { draft } = this;
    const records = this.#records;
    if (ref !== 0) {
      const actor = records.actorOf(ref);
      if (actor !== draft.actor) draft.vector.add(actor, records.stampOf(ref));
      records.joinVector(ref, draft.vector);
      if (draft.counter === undefined && records.counterOf(ref) !== undefined) {
        const dot = { actor: draft.actor, stamp: draft.stamp };
        const expiry = draft.expires ? { dot, atMs: draft.expiryAtMs } : undefined;
        const written = { dot, value: draft.value, vector: EMPTY_VECTOR, expiry };
        const held = records.read(ref, records.hasValue(ref) ? NO_BYTES : undefined);
        draft.counter = this.decodable(withOverwrite(this.#actors, held, written)).counter;
      }
    }
    if (draft.vector.size > 0) draft.vector.bound(this.#actors, draft.actor);
  }

  /**
   * Merges an incoming record, which the draft must hold, with the stored one, if any. If `changed` is then true, the
   * store must write the draft. That can happen even with `behind`, if the vector has gained entries.
   */
  merge(ref: RecordRef, incoming: StoredRecord): MergeOutcome {
    if (ref !== 0 && (incoming.counter !== undefined || this.#records.counterOf(ref) !== undefined))
      return this.#mergeCounter(ref, incoming);
    const order = ref === 0 ? -1 : this.compareToDot(ref, incoming.dot.stamp, incoming.dot.actor);
    this.#isConflict = false;
    if (order < 0) {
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

  /** `merge` for a key with a counter. An increment is never `behind`, because it counts on top of any value. */
  #mergeCounter(ref: RecordRef, incoming: StoredRecord): MergeOutcome {
    const version = this.#records.read(ref, NO_BYTES);
    if (isIncrementOf(incoming, version)) {
      this.draft.vector.addAll(version.vector);
      this.draft.vector.bound(this.#actors, incoming.dot.actor);
      return this.succeeded();
    }
    const held = this.#records.read(ref);
    const [heldBase, base] = [baseOf(held), baseOf(incoming)];
    const order = compareOptionalDots(this.#actors, heldBase, base);
    const [later, earlier] = order > 0 ? [held, base] : [incoming, heldBase];
    this.draft.setVersion(later);
    this.#isConflict = order !== 0 && earlier !== undefined && !this.#isSupersededByDraft(earlier.actor, earlier.stamp);
    const merged = this.decodable(mergeRecords(this.#actors, held, incoming));
    this.draft.setVersion(merged);
    this.draft.vector.bound(this.#actors, merged.dot.actor);
    this.#changed = !isSameRecord(held, merged);
    if (isSameDot(base, incoming.dot) && !isSameDot(base, baseOf(merged))) return 'behind';
    return this.#changed ? 'stored' : 'same';
  }

  /** Ends a merge whose incoming record is a successor of the stored one. */
  succeeded(): MergeOutcome {
    this.#isConflict = false;
    this.#changed = true;
    return 'stored';
  }

  /** Whether the last `merge` left a draft that differs from the stored record. */
  get changed(): boolean {
    return this.#changed;
  }

  /** Whether the two versions of the last `merge` were concurrent: the winner's vector does not cover the loser. */
  get isConflict(): boolean {
    return this.#isConflict;
  }

  /** An actor's writes to a key are never concurrent, because a replica timestamps each above its own record. */
  #isSupersededByDraft(actor: ActorIndex, stamp: Stamp): boolean {
    return actor === this.draft.actor || this.draft.vector.covers(actor, stamp);
  }

  /** Fills the draft with the record. The draft's value is valid until the store changes. */
  load(ref: RecordRef): void {
    const { draft } = this;
    const records = this.#records;
    draft.stamp = records.stampOf(ref);
    draft.actor = records.actorOf(ref);
    draft.value = records.hasValue(ref) ? records.valueView(ref) : undefined;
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
   * Merges two records with the same dot. The expiry with the higher dot wins. If this replica dropped the value
   * because it knew only an earlier expiry, the incoming value is restored.
   *
   * Only a separately written expiry can be `behind`. The version's own write is already stored, whatever happened to
   * its expiry since, so it is acknowledged with `same`.
   */
  #mergeSameVersion(ref: RecordRef, incoming: StoredRecord, learned: boolean): MergeOutcome {
    const { draft } = this;
    const { dot, expiry, value } = incoming;
    const order = expiry === undefined ? 1 : this.compareToExpiryDot(ref, expiry.dot.stamp, expiry.dot.actor);
    if (order < 0) draft.setExpiry(expiry!.atMs, expiry!.dot.stamp, expiry!.dot.actor);
    const isDeleted = draft.expires && draft.expiryAtMs === DELETED;
    if (isDeleted) draft.dropValue();
    const isValueRestored = draft.value === undefined && value !== undefined && !isDeleted;
    if (isValueRestored) {
      draft.value = value;
      draft.valueInPlace = false;
    }
    this.#changed = order < 0 || isValueRestored || learned;
    if (order > 0 && expiry !== undefined && !isSameDot(expiry.dot, dot)) return 'behind';
    // A value from a sender with an older expiry does not count as new: this replica would drop it again each time.
    const isNews = order < 0 || learned || (order === 0 && isValueRestored);
    return isNews ? 'stored' : 'same';
  }
}

/** Whether merging `incoming` would leave `held` unchanged. */
export function includesRecord(actors: Actors, held: StoredRecord, incoming: StoredRecord): boolean {
  return isSameRecord(held, mergeRecords(actors, held, incoming));
}

function isSameSketches({ counter: a }: StoredRecord, { counter: b }: StoredRecord): boolean {
  if (a?.sketches === undefined || b?.sketches === undefined) return a?.sketches === b?.sketches;
  const [x, y] = [a.sketches, b.sketches];
  const isSame = ({ since, checksum }: Sketch, i: number): boolean =>
    isSameDot(since, x.live[i]?.since) && checksum === x.live[i]!.checksum;
  return (
    a.mark === b.mark && x.evictedUpTo === y.evictedUpTo && extraBytesOf(x) === extraBytesOf(y) && y.live.every(isSame)
  );
}

/** Whether two records, one of which was merged into the other, have the same state. */
function isSameRecord(a: StoredRecord, b: StoredRecord): boolean {
  const [totalsA, totalsB] = [a.counter?.totals ?? [], b.counter?.totals ?? []];
  return (
    isSameDot(a.dot, b.dot) &&
    isSameDot(baseOf(a), baseOf(b)) &&
    isSameDot(a.counter?.deletion, b.counter?.deletion) &&
    a.counter?.isOnValue === b.counter?.isOnValue &&
    isSameLifetimes(a.counter?.lifetimes, b.counter?.lifetimes) &&
    isSameDot(a.expiry?.dot, b.expiry?.dot) &&
    (a.value === undefined) === (b.value === undefined) &&
    isSameSketches(a, b) &&
    a.vector.size === b.vector.size &&
    [...a.vector].every(([actor, stamp]) => b.vector.get(actor) === stamp) &&
    totalsA.length === totalsB.length &&
    totalsA.every(({ since, stamp, replacedStamp }, i) => {
      const other = totalsB[i]!;
      return since === other.since && stamp === other.stamp && replacedStamp === other.replacedStamp;
    })
  );
}
