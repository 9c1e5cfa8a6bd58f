import { SLOT_COUNT } from '../../lib/slots.ts';
import { hashAt, type ScanPosition, scanPositionOf, slotAt } from '../../store/key-page.ts';
import type { RecordRef, RecordStore } from '../../store/record-store.ts';
import type { Encoded } from '../../wire/message-type.ts';
import type { LoggedWrite } from './change-log.ts';
import { type DeltaPart, LARGE_BYTES, type MirrorMessages } from './messages.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import type { SummaryVector } from './summary-vector.ts';

/** A part ends when it has this many bytes. */
const PART_BYTES = LARGE_BYTES;
/** The same once a round of new writes has not fitted. Otherwise a steady writer would keep the delta from ending. */
const LATE_PART_BYTES = 16 << 20;
/** Limits the records visited for one part to about 10 ms of work. */
const RECORDS_PER_PART = 50_000;
const RECORDS_PER_PAGE = 256;

/**
 * The writes that a peer lacks, sent in parts.
 *
 * For causal consistency the receiver applies all parts atomically, and together they are the sender's state at the
 * time of the last part. Writes made while the first parts were in flight follow in another, shorter round, until a
 * round fits into the rest of a part.
 */
export class OutgoingDelta {
  readonly id: number;
  readonly #keyspace: MirrorKeyspace;
  readonly #messages: MirrorMessages;
  /** The writes of this round; undefined marks a scanned page of records. */
  #writes: Iterator<LoggedWrite | undefined, void, void> = [].values();
  /** What the receiver has before this round. */
  #before: SummaryVector;
  /** Whether this round's writes come from the change log, which may discard some meanwhile. */
  #isFromLog = false;
  /** What the receiver will have after this round. */
  #after: SummaryVector;
  /** A write whose large value has been announced for the next part. */
  #announced: LoggedWrite | undefined;
  #isDone = false;
  #rounds = 0;
  /** The size limit of the next part. */
  #nextPartBytes = PART_BYTES;
  /** The positions of the counter records sent in this round. The log lists each under several writes. */
  readonly #sentCounters = new Set<ScanPosition>();

  constructor(id: number, keyspace: MirrorKeyspace, known: SummaryVector, messages: MirrorMessages) {
    this.id = id;
    this.#keyspace = keyspace;
    this.#messages = messages;
    this.#before = known;
    this.#after = known;
    this.#beginRound();
  }

  /** Whether the last part has been encoded. */
  get isDone(): boolean {
    return this.#isDone;
  }

  /** The next part, valid until the next message is encoded. */
  makePart(): Encoded {
    const { summary, isComplete, policy } = this.#keyspace;
    const part = this.#messages.delta(policy.db, this.id);
    // A replica that is resyncing has no consistent state to send.
    if (!isComplete) {
      part.end(summary, isComplete);
      this.#isDone = true;
      return part.encoded();
    }
    const maxBytes = this.#nextPartBytes;
    if (this.#rounds > 1) {
      this.#nextPartBytes = LATE_PART_BYTES;
      part.announceLarge(LATE_PART_BYTES);
    }
    let hasBegunRound = false;
    for (let budget = RECORDS_PER_PART; budget > 0 && part.byteLength < maxBytes && !part.isFull; budget--) {
      const next = this.#announced === undefined ? this.#writes.next() : { done: false, value: this.#announced };
      if (next.done !== true) {
        if (next.value === undefined) budget -= RECORDS_PER_PAGE;
        else this.#add(next.value, part, maxBytes);
        if (this.#announced !== undefined) break;
      } else if (hasBegunRound) {
        part.end(summary, isComplete);
        this.#isDone = true;
        break;
      } else {
        this.#beginRound();
        hasBegunRound = true;
      }
    }
    return part.encoded();
  }

  /**
   * Starts a round with the writes made during the last one. It repeats that round if the log has discarded part of it.
   */
  #beginRound(): void {
    const { summary, log, store } = this.#keyspace;
    if (!this.#isFromLog || log.coversDelta(this.#after, this.#before)) this.#before = this.#after;
    this.#isFromLog = log.coversDelta(summary, this.#before);
    this.#after = summary.copy();
    this.#writes = this.#isFromLog ? log.missingIn(this.#before, this.#after) : recordsMissingIn(this.#before, store);
    this.#rounds++;
    this.#sentCounters.clear();
  }

  /** Adds the records of a write. Values of `maxBytes` are deferred to the next part. */
  #add(write: LoggedWrite, part: DeltaPart, maxBytes: number): void {
    const { store } = this.#keyspace;
    const isAnnounced = this.#announced === write;
    this.#announced = undefined;
    const refs = this.#unsentRecordsOf(write);
    const length = refs.reduce((sum, ref) => sum + store.valueLength(ref), 0);
    if (length >= maxBytes && !isAnnounced) {
      this.#announced = write;
      part.announceLarge(Math.max(length, this.#nextPartBytes));
      return;
    }
    for (const ref of refs) {
      if (store.counterOf(ref) !== undefined) this.#sentCounters.add(write.position);
      part.add(store.keyOf(ref), store.read(ref), length >= maxBytes && ref === refs.at(-1));
    }
  }

  /**
   * The written record, unless it was overwritten. A counter record combines several writes, and records which of them
   * were reset, so no dot identifies it: all counters whose keys share the position are included.
   */
  #unsentRecordsOf({ position, actor, stamp }: LoggedWrite): readonly RecordRef[] {
    const { store } = this.#keyspace;
    const refs: RecordRef[] = [];
    const visit = (ref: RecordRef): void => {
      const newest = newestDotOf(store, ref);
      const isWritten = newest.stamp === stamp && newest.actor === actor;
      if (store.counterOf(ref) === undefined ? isWritten : !this.#sentCounters.has(position)) refs.push(ref);
    };
    const hash = hashAt(position);
    store.scan(slotAt(position), hash, 1, visit, hash);
    return refs;
  }
}

/**
 * The dot of the record's last change. A node that has the expiry's dot also has the value, because
 * setting an expiry requires the value.
 */
function newestDotOf(store: RecordStore, ref: RecordRef): { readonly actor: number; readonly stamp: number } {
  return store.expiryOf(ref)?.dot ?? store.dotOf(ref);
}

/** Scans all records. */
function* recordsMissingIn(known: SummaryVector, store: RecordStore): Generator<LoggedWrite | undefined, void, void> {
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    for (let from = 0; from >= 0; ) {
      const missing: LoggedWrite[] = [];
      from = store.scan(slot, from, RECORDS_PER_PAGE, (ref, hash) => {
        const dot = newestDotOf(store, ref);
        const isMissing = store.counterOf(ref) === undefined ? !known.has(dot) : store.newestStampOf(ref) > known.base;
        if (isMissing) missing.push({ ...dot, position: scanPositionOf(slot, hash) });
      });
      yield* missing;
      if (store.slotRecords(slot) > 0) yield undefined;
    }
  }
}
