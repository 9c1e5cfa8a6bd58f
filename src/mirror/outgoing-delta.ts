import { NO_STAMP } from '../cluster/clocks/hybrid-clock.ts';
import { assert } from '../lib/assert.ts';
import { isFieldKey } from '../lib/field-key.ts';
import {
  END_OF_KEYS,
  FIRST_POSITION,
  hashAt,
  type ScanPosition,
  scanPositionOf,
  slotAt,
} from '../storage/operations/key-page.ts';
import { MAX_EXPECTED, type RecordRef, type RecordStore } from '../storage/record-store.ts';
import { dotsOf } from '../storage/records/record.ts';
import { hasResets } from './change-log.ts';
import { type DeltaLimits, deltaBytesOf } from './delta-limits.ts';
import type { Change, DeltaPart, KeyRange } from './messages.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import type { SummaryVector } from './summary-vector.ts';

/** Limits the time that one part takes. */
const RECORDS_PER_PART = 50_000;
/** Fields are short, and a sweep changes them in bulk. A part is encoded and decoded without yielding. */
const FIELDS_PER_PART = 3_000;
const RECORDS_PER_SCAN = 256;

/** Keys that the receiver may lack. There is rarely more than one at a position. */
interface Candidate {
  readonly position: ScanPosition;
  /** The writes to them that the receiver has. */
  readonly known: SummaryVector;
  /** Whether the change log lists an unknown write to one of them. */
  readonly isListed: boolean;
  /** The number of records that were visited to find them. */
  readonly visited: number;
}

/**
 * The records that a peer lacks, sent in parts.
 *
 * A *round* visits the keys in scan order, so that one position says how far it has come. It finds them in the change
 * log, or else by scanning the store. Writes made meanwhile follow in another, shorter round. The delta ends when a
 * round ends without such writes: the receiver then has the sender's state at the time of the last part.
 */
export class OutgoingDelta {
  readonly id: number;
  readonly #keyspace: MirrorKeyspace;
  readonly #limits: DeltaLimits;
  /** What the receiver has before the next round. */
  #ranges: readonly KeyRange[];
  /** What the receiver has after this round. */
  #after: SummaryVector;
  /** Undefined between rounds. */
  #round: Iterator<Candidate, undefined, void> | undefined;
  /** The candidate whose large value has been announced for the next part. */
  #announced: Candidate | undefined;
  #isFirstRound = true;
  #parts = 0;
  #sentBytes = 0;
  /** The rounds get shorter as long as `MirrorKeyspace.writtenBytes` stays below this. */
  writeLimit: number;

  /** @param known the writes that the receiver has, except in `ranges`. */
  constructor(
    id: number,
    keyspace: MirrorKeyspace,
    limits: DeltaLimits,
    known: SummaryVector,
    ranges: readonly KeyRange[],
  ) {
    this.id = id;
    this.#keyspace = keyspace;
    this.#limits = limits;
    this.#ranges = partition(known, ranges);
    this.#after = known;
    this.writeLimit = keyspace.writtenBytes + limits.writeAllowanceBytes;
  }

  get isLarge(): boolean {
    return this.#sentBytes > this.#limits.partBytes;
  }

  makePart(): DeltaPart {
    const { store, summary, isComplete } = this.#keyspace;
    const { partBytes, latePartBytes } = this.#limits;
    const maxBytes = this.#isFirstRound ? partBytes : latePartBytes;
    this.#round ??= this.#beginRound();
    const changes: Change[] = [];
    let position = FIRST_POSITION;
    let bytes = 0;
    let largeBytes = 0;
    let fields = 0;
    for (let budget = RECORDS_PER_PART; budget > 0 && bytes < maxBytes && fields < FIELDS_PER_PART;) {
      const isAnnounced = this.#announced !== undefined;
      const candidate: Candidate | undefined = this.#announced ?? this.#round.next().value;
      this.#announced = undefined;
      position = candidate?.position ?? END_OF_KEYS;
      if (candidate === undefined) break;
      const refs = missingAt(store, candidate);
      const valueBytes = refs.reduce((sum, ref) => sum + store.records.valueLength(ref), 0);
      if (valueBytes >= maxBytes && !isAnnounced) {
        this.#announced = candidate;
        largeBytes = valueBytes;
        break;
      }
      for (const ref of refs) {
        const key = store.records.keyOf(ref);
        changes.push({ key, record: store.records.read(ref) });
        bytes += deltaBytesOf(store, key, ref);
        if (isFieldKey(key)) fields++;
      }
      budget -= candidate.visited;
      // A resumed delta must not fetch this key again: another member may still have a record from before its deletion.
      position = Math.min(position + 1, END_OF_KEYS - 1);
    }
    this.#sentBytes += bytes;
    this.writeLimit += (fields < FIELDS_PER_PART ? Math.max(bytes, partBytes) : bytes) / 2;
    const isRoundOver = position === END_OF_KEYS;
    const isLast = isRoundOver && this.#after.includes(summary);
    if (isRoundOver) this.#endRound();
    // The receiver applies a flush at once. It would truncate keys that were written again before it, so a round
    // that a flush has overtaken counts only together with the next one.
    if (isRoundOver && !isLast && summary.flushedUpTo > this.#after.flushedUpTo) position = END_OF_KEYS - 1;
    const nextBytes = isLast ? 0 : Math.max(largeBytes, this.#isFirstRound ? 0 : latePartBytes);
    const status = { sender: { summary, isComplete }, progress: { position, summary: this.#after } };
    return { id: this.id, index: this.#parts++, changes, nextBytes, isLast, status };
  }

  #beginRound(): Iterator<Candidate, undefined, void> {
    this.#after = this.#keyspace.summary.copy();
    return candidatesIn(this.#keyspace, this.#ranges);
  }

  #endRound(): void {
    assert(this.#announced === undefined, 'Cannot end a round: an announced value has not been sent');
    this.#round = undefined;
    this.#ranges = partition(this.#after, []);
    this.#isFirstRound = false;
  }
}

/** Fills the gaps between ascending ranges, so that they cover all keys. */
function partition(summary: SummaryVector, ranges: readonly KeyRange[]): readonly KeyRange[] {
  const gapBefore = (index: number): KeyRange => ({
    from: ranges[index - 1]?.to ?? FIRST_POSITION,
    to: ranges[index]?.from ?? END_OF_KEYS,
    summary,
  });
  const all = [...ranges.flatMap((range, index) => [gapBefore(index), range]), gapBefore(ranges.length)];
  return all.filter(({ from, to }) => from < to);
}

function* candidatesIn(keyspace: MirrorKeyspace, ranges: readonly KeyRange[]): Generator<Candidate, undefined, void> {
  const { log, store, state } = keyspace;
  for (const range of ranges) {
    const known = range.summary;
    // The log omits repaired records, which a node that claims nothing needs. It also omits the pages of an unfinished
    // catch-up. A node that resumes its own needs them, but they would make the delta useless to a complete one.
    const needsUnlisted = state.hasGap ? ranges.length > 1 : known.greatest === NO_STAMP;
    // A damaged replica has records that neither its log nor its summary vector shows, and may be their only source.
    if (needsUnlisted || state.coverage === 'damaged' || !log.coversDelta(keyspace.summary, known))
      yield* scan(store, range);
    else {
      const positions = log.positionsMissingIn(known, range.from, range.to);
      for (let i = 0; i < positions.length; i++) {
        if (i % MAX_EXPECTED === 0) prefetch(store, positions.subarray(i, i + MAX_EXPECTED));
        yield { position: positions[i]!, known, isListed: true, visited: 1 };
      }
    }
  }
}

function prefetch({ prefetcher }: RecordStore, positions: Float64Array): void {
  for (const position of positions) prefetcher.expect(slotAt(position), hashAt(position));
  prefetcher.load();
}

function* scan(store: RecordStore, { from, to, summary: known }: KeyRange): Generator<Candidate, void, void> {
  for (let cursor = from; cursor < to;) {
    const slot = store.slots.firstFrom(slotAt(cursor));
    if (slot < 0 || scanPositionOf(slot, 0) >= to) return;
    const start = Math.max(cursor, scanPositionOf(slot, 0));
    // The start is a candidate in any case, so that a scan that finds nothing still reports its progress.
    const positions = new Set([start]);
    let visited = 1;
    const next = store.scan(slot, hashAt(start), RECORDS_PER_SCAN, (ref, hash) => {
      visited++;
      if (isMissing(store, ref, known, false)) positions.add(scanPositionOf(slot, hash));
    });
    for (const position of positions)
      if (position < to) yield { position, known, isListed: false, visited: position === start ? visited : 0 };
    cursor = next < 0 ? scanPositionOf(slot + 1, 0) : scanPositionOf(slot, next);
  }
}

function missingAt(store: RecordStore, { position, known, isListed }: Candidate): readonly RecordRef[] {
  const refs: RecordRef[] = [];
  const hash = hashAt(position);
  store.scan(slotAt(position), hash, 1, ref => isMissing(store, ref, known, isListed) && refs.push(ref), hash);
  return refs;
}

function isMissing(store: RecordStore, ref: RecordRef, known: SummaryVector, isListed: boolean): boolean {
  const counter = store.records.counterOf(ref);
  // A node that has the expiry's dot also has the value, because setting an expiry requires the value.
  if (counter === undefined) return !known.has(store.records.expiryOf(ref)?.dot ?? store.records.dotOf(ref));
  if (hasResets(counter) && (isListed || store.records.newestStampOf(ref) > known.base)) return true;
  return !dotsOf(store.records.read(ref)).every(dot => known.has(dot));
}
