import type { ActorIndex, Actors } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import {
  compareDots,
  type Dot,
  EMPTY_VECTOR,
  joinVectors,
  MAX_VECTOR_ENTRIES,
  type VersionVector,
  withDot,
} from '../../cluster/clocks/vector-clock.ts';
import {
  type ActorTotal,
  addUnits,
  type Counter,
  includesTotals,
  isPending,
  joinTotals,
  markOf,
  oldestStampOf,
  replaceAll,
  totalOfRaise,
  valueOnBase,
} from './counter-crdt.ts';
import { joinSketches, raiseSketches, type Sketches, sketchesOnBase, unpackSketches } from './hyperloglog-crdt.ts';

/**
 * When the value expires: a last-writer-wins register with its own dot. It applies only to the version that it is
 * stored with, so an `EXPIRE` at a stale replica is discarded together with the stale value.
 */
export interface Expiry {
  readonly dot: Dot;
  /** Unix milliseconds, or `NEVER`, which is what `PERSIST` writes. */
  readonly atMs: number;
}

export const NEVER = 0;

/**
 * The expiry time that marks a deleted field or an evicted key. Like any expiry it applies only to the version that its node has
 * observed, so a later concurrent write survives (observed remove).
 */
export const DELETED = -1;

/** One version of a key: a value or a tombstone. */
export interface StoredRecord {
  readonly dot: Dot;
  /** Undefined for a tombstone. */
  readonly value: Uint8Array | undefined;
  readonly vector: VersionVector;
  readonly expiry: Expiry | undefined;
  /** Set once the key has been incremented, or raised as a HyperLogLog. */
  readonly counter?: Counter | undefined;
  /** Only on a new write, on its way to the replicas: the timestamp of its writer's previous one in the slot. */
  readonly previous?: Stamp | undefined;
}

export function isSameDot(a: Dot | undefined, b: Dot | undefined): boolean {
  return a === b || (a !== undefined && b !== undefined && a.stamp === b.stamp && a.actor === b.actor);
}

/** The dots of all writes that make up the record. */
export function dotsOf({ dot, expiry, counter }: StoredRecord): readonly Dot[] {
  const dots = expiry === undefined ? [dot] : [dot, expiry.dot];
  if (counter === undefined) return dots;
  const { base, expired, totals } = counter;
  return [...dots, ...[base, expired].filter(part => part !== undefined), ...totals];
}

/**
 * The CRDT merge of two records, a last-writer-wins (LWW) register: the version with the higher (timestamp, actor), the
 * join of both vectors, and, for the same version, the expiry with the higher dot.
 *
 * - A superseded version never wins over its successor, because timestamps respect causality (invariant 2).
 * - The merge is commutative, associative and idempotent (invariant 3), which a definition by cases would not be. In
 *   one case the order matters: a later expiry replaces `DELETED` only if no counter has recorded that deletion yet.
 *   Replicas still converge, because the counter that has recorded it wins.
 * - Two records of one version have the same value (invariant 1), unless a replica dropped it after an expiry. A record
 *   with a later expiry then restores it.
 * - The increments of both records count, and so do their additions to a HyperLogLog (`mergeCounters`).
 *
 * `RecordMerger` does the same on packed records and is tested against this definition.
 */
export function mergeRecords(actors: Actors, a: StoredRecord, b: StoredRecord): StoredRecord {
  const order = compareDots(actors, a.dot, b.dot);
  const [winner, loser] = order >= 0 ? [a, b] : [b, a];
  const seen = withDot(joinVectors(winner.vector, loser.vector), loser.dot.actor, loser.dot.stamp);
  const vector = boundVector(actors, seen, winner.dot.actor);
  if (a.counter !== undefined || b.counter !== undefined)
    return { dot: winner.dot, vector, ...mergeCounters(actors, a, b) };
  if (order !== 0) return { dot: winner.dot, value: winner.value, vector, expiry: winner.expiry };
  const expiry = laterExpiry(actors, a.expiry, b.expiry);
  return { dot: winner.dot, value: expiry?.atMs === DELETED ? undefined : (a.value ?? b.value), vector, expiry };
}

/**
 * Keeps the later base with its expiry, and all increments and sketches. A record's dot belongs to its last write of any
 * kind, so it does not show which base is later.
 */
function mergeCounters(
  actors: Actors,
  a: StoredRecord,
  b: StoredRecord,
): Pick<StoredRecord, 'value' | 'expiry' | 'counter'> {
  const [baseA, baseB] = [baseOf(a), baseOf(b)];
  const order = compareBases(actors, baseA, baseB);
  const totals = joinTotals(actors, a.counter?.totals ?? [], b.counter?.totals ?? []);
  const sketches = joinSketches(actors, sketchesOf(a), sketchesOf(b));
  if (order !== 0) {
    const later = order > 0 ? a : b;
    const expiry = besideCounter(later.expiry);
    return { expiry, ...counted(actors, order > 0 ? baseA : baseB, totals, sketches, wasDropped(later)) };
  }
  const base = { ...baseA, value: baseA.value ?? baseB.value };
  const expiry = besideCounter(laterExpiry(actors, a.expiry, b.expiry));
  return { expiry, ...counted(actors, base, totals, sketches, wasDropped(a) && wasDropped(b)) };
}

/** Whether `later` is `held` after further increments, as from a slot's first owner. It is then their merge. */
export function isIncrementOf(later: StoredRecord, held: StoredRecord): boolean {
  const [a, b] = [later.counter, held.counter];
  if (a === undefined || b === undefined || a.sketches !== undefined || b.sketches !== undefined) return false;
  if (later.dot.actor !== held.dot.actor || later.dot.stamp <= held.dot.stamp || later.value === undefined)
    return false;
  const hasSameBase = isSameDot(a.base, b.base) && isSameDot(a.expired, b.expired) && a.isOnValue === b.isOnValue;
  const hasSameExpiry = isSameDot(later.expiry?.dot, held.expiry?.dot) && later.expiry?.atMs !== DELETED;
  // Comparing many totals pairwise would cost more than joining them.
  return hasSameBase && hasSameExpiry && b.totals.length <= MAX_VECTOR_ENTRIES && includesTotals(a.totals, b.totals);
}

/** Whether the value was dropped after its expiry. A counter whose increments were flushed has had none to drop. */
function wasDropped(record: StoredRecord): boolean {
  const { value, expiry, counter } = record;
  if (value !== undefined || expiry === undefined || hasDeletedBase(record)) return false;
  return counter === undefined || counter.isOnValue || counter.totals.some(isPending);
}

/** Whether the record is a field whose base was deleted (`withDeletion`). */
function hasDeletedBase({ expiry, counter }: StoredRecord): boolean {
  return expiry !== undefined && (expiry.atMs === DELETED || isSameDot(expiry.dot, counter?.expired));
}

/**
 * A counter records a deletion itself, and increments that the deletion has not observed survive. Only the expiry's dot
 * remains, to distinguish this version from the previous one.
 */
function besideCounter(expiry: Expiry | undefined): Expiry | undefined {
  return expiry?.atMs === DELETED ? { dot: expiry.dot, atMs: NEVER } : expiry;
}

/** Computes the value and counter of a record with this base. A dropped value stays dropped. */
function counted(
  actors: Actors,
  { value, base, expired, isOnValue }: Base,
  totals: readonly ActorTotal[],
  all?: Sketches,
  isDropped = false,
): Required<Pick<StoredRecord, 'value' | 'counter'>> {
  const union = all && sketchesOnBase(actors, { base, isOnValue }, all);
  const sum =
    isDropped || union?.value !== undefined
      ? { value: union?.value, baseValue: undefined }
      : valueOnBase(value, totals);
  const counter = { base, expired, isOnValue, baseValue: sum.baseValue, totals, sketches: union?.sketches, mark: 0 };
  counter.mark = markOf(actors, counter);
  return { value: sum.value, counter };
}

function sketchesOf(record: StoredRecord | undefined): Sketches | undefined {
  return unpackSketches(record?.counter?.sketches, record?.value);
}

/** The sketches after an expiry or eviction has removed those of this record. */
function expiredSketchesOf({ dot, counter }: StoredRecord): Sketches | undefined {
  return counter?.sketches && { live: [], expiredUpTo: dot.stamp };
}

interface Base extends Pick<Counter, 'base' | 'expired' | 'isOnValue'> {
  readonly value: Uint8Array | undefined;
}

/** The last `SET` or deletion, without the increments. */
export function baseOf({ dot, value, expiry, counter }: StoredRecord): Base {
  if (counter === undefined && expiry?.atMs === DELETED) return { ...NO_BASE, base: dot, expired: expiry.dot };
  if (counter === undefined)
    return { base: dot, expired: undefined, isOnValue: value !== undefined || expiry !== undefined, value };
  const { base, expired, isOnValue, baseValue } = counter;
  return { base, expired, isOnValue, value: isOnValue ? (baseValue ?? value) : undefined };
}

/** A missing base sorts first, and a base sorts before the same base after its expiry. */
export function compareBases(actors: Actors, a: Base, b: Base): number {
  return compareOptional(actors, a.base, b.base) || compareOptional(actors, a.expired, b.expired);
}

function compareOptional(actors: Actors, a: Dot | undefined, b: Dot | undefined): number {
  if (a === undefined || b === undefined) return (a === undefined ? 0 : 1) - (b === undefined ? 0 : 1);
  return compareDots(actors, a, b);
}

/**
 * Prunes a vector to its newest `MAX_VECTOR_ENTRIES` entries, without the entry of `actor`, which the record's dot
 * covers. Entries are sorted by the total order of dots, which also picks the winner. So the dot and its vector are
 * always the newest merged entries, one per actor, in any merge order.
 */
function boundVector(actors: Actors, vector: VersionVector, actor: ActorIndex): VersionVector {
  const entries = [...vector].filter(([other]) => other !== actor);
  entries.sort(([x, xStamp], [y, yStamp]) => yStamp - xStamp || actors.compare(y, x));
  return new Map(entries.slice(0, MAX_VECTOR_ENTRIES));
}

function laterExpiry(actors: Actors, a: Expiry | undefined, b: Expiry | undefined): Expiry | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareDots(actors, a.dot, b.dot) >= 0 ? a : b;
}

/** Returns the record after an increment. It has the increment's dot, and the caller fills in its vector. */
export function withIncrement(
  actors: Actors,
  held: StoredRecord | undefined,
  increment: { readonly dot: Dot; readonly units: bigint; readonly hasExpired: boolean },
): StoredRecord {
  const { dot, units } = increment;
  const before = asFound(actors, held, increment.hasExpired);
  const base = before === undefined ? NO_BASE : baseOf(before);
  const totals = addUnits(actors, before?.counter?.totals ?? [], dot, units);
  const { value, counter } = counted(actors, base, totals, sketchesOf(before));
  return { dot, value, vector: EMPTY_VECTOR, expiry: besideCounter(before?.expiry), counter };
}

/** Like `withIncrement`, for a write that raises the key's registers to those of the HyperLogLog `value`. */
export function withRaise(
  actors: Actors,
  held: StoredRecord | undefined,
  { dot, value, hasExpired }: { readonly dot: Dot; readonly value: Uint8Array; readonly hasExpired: boolean },
): StoredRecord {
  const before = asFound(actors, held, hasExpired);
  const base = before === undefined ? NO_BASE : baseOf(before);
  const totals = joinTotals(actors, before?.counter?.totals ?? [], [totalOfRaise(dot)]);
  const after = counted(actors, base, totals, raiseSketches(actors, base, sketchesOf(before), dot, value));
  return { dot, vector: EMPTY_VECTOR, expiry: besideCounter(before?.expiry), ...after };
}

function asFound(actors: Actors, held: StoredRecord | undefined, hasExpired: boolean): StoredRecord | undefined {
  return hasExpired && !hasDeletedBase(held!) ? afterExpiry(actors, held!) : held;
}

/** Returns an expired record as the next increment finds it: its expiry has removed the base and the increments. */
export function afterExpiry(actors: Actors, held: StoredRecord): StoredRecord {
  const left = { ...NO_BASE, base: baseOf(held).base, expired: held.expiry?.dot };
  const totals = replaceAll(held.counter?.totals ?? []);
  return { ...held, expiry: undefined, ...counted(actors, left, totals, expiredSketchesOf(held)) };
}

/** Returns a field's record after a deletion, which removes the observed base and increments. */
export function withDeletion(actors: Actors, held: StoredRecord, dot: Dot): StoredRecord {
  if (held.counter === undefined) return { ...held, value: undefined, expiry: { dot, atMs: DELETED } };
  const left = { ...NO_BASE, base: held.counter.base, expired: dot };
  const totals = replaceAll(held.counter.totals);
  return { ...held, expiry: { dot, atMs: NEVER }, ...counted(actors, left, totals, expiredSketchesOf(held)) };
}

/**
 * Returns the record of a `SET` as if it had observed these totals too. It has the dot that merging them would give it.
 * With a new dot, `Counter.mark` would not distinguish it from a later `SET` whose timestamp is lower than that dot's.
 */
export function withReset(actors: Actors, written: StoredRecord, totals: readonly ActorTotal[]): StoredRecord {
  const { actor, stamp } = totals.reduce((a, b) => (compareDots(actors, a, b) >= 0 ? a : b));
  const reset = counted(actors, NO_BASE, replaceAll(totals));
  return mergeRecords(actors, written, { dot: { actor, stamp }, vector: EMPTY_VECTOR, expiry: undefined, ...reset });
}

const NO_BASE: Base = { base: undefined, expired: undefined, isOnValue: false, value: undefined };

/** The counter of a new version that overwrites a record with the given counter. */
export function counterAfterOverwrite({ totals }: Counter, dot: Dot, value: Uint8Array | undefined): Counter {
  const isOnValue = value !== undefined;
  return { base: dot, expired: undefined, isOnValue, baseValue: undefined, totals: replaceAll(totals), mark: 0 };
}

/**
 * What survives a flush of a record with a counter: a base, totals and sketches that were started after the flush. An
 * actor that has not yet received the flush adds to a total or sketch that the flush deletes.
 *
 * @returns undefined if nothing survives.
 */
export function afterFlush(actors: Actors, record: StoredRecord, flushedUpTo: Stamp): StoredRecord | undefined {
  const { counter } = record;
  if (counter === undefined) return record.dot.stamp > flushedUpTo ? record : undefined;
  if (oldestStampOf(Number.POSITIVE_INFINITY, counter) > flushedUpTo) return record;
  const { base, expired } = counter;
  const isLater = (dot: Dot | undefined): dot is Dot => dot !== undefined && dot.stamp > flushedUpTo;
  const totals = counter.totals.filter(({ since }) => since > flushedUpTo);
  const hasBase = isLater(base);
  const all = sketchesOf(record);
  const sketches = all && { ...all, live: all.live.filter(({ since }) => isLater(since)) };
  const isDeleted = hasDeletedBase(record) && isLater(expired);
  // A deletion or expiry that has removed only flushed writes leaves no trace, as on a replica where nothing else
  // survives. Otherwise it would discard the TTL of a counter that such a replica starts.
  const isSpent = !hasBase && totals.every(({ replacedStamp }) => replacedStamp === NO_STAMP);
  const dots = [...totals, base, isDeleted || isSpent ? undefined : expired];
  const [dot] = dots.filter(isLater).sort((a, b) => compareDots(actors, b, a));
  if (dot === undefined) return undefined;
  const left = hasBase ? baseOf(record) : { ...NO_BASE, expired: isLater(expired) && !isSpent ? expired : undefined };
  return {
    dot: { actor: dot.actor, stamp: dot.stamp },
    vector: record.vector,
    expiry: hasBase || (isDeleted && !isSpent) ? record.expiry : undefined,
    ...counted(actors, left, totals, sketches, hasBase && wasDropped(record)),
  };
}
