import type { ActorIndex, Actors } from '../../cluster/clocks/actors.ts';
import {
  compareDots,
  joinVectors,
  MAX_VECTOR_ENTRIES,
  type VersionVector,
  withDot,
} from '../../cluster/clocks/vector-clock.ts';
import { includesTotals, isRaise, isSameLifetimes, joinTotals, markOf, valueOnBase } from './counter-crdt.ts';
import { joinStates, recordOf, stateOf } from './generations.ts';
import { DELETED, type Expiry, isSameDot, type StoredRecord } from './record.ts';

/**
 * The CRDT merge of two records, a last-writer-wins (LWW) register: the version with the higher (timestamp, actor), the
 * join of both vectors, and, for the same version, the expiry with the higher dot.
 *
 * - A superseded version never wins over its successor, because timestamps respect causality (invariant 2).
 * - The merge is commutative, associative and idempotent (invariant 3), which a definition by cases would not be.
 * - Two records of one version have the same value (invariant 1), unless a replica dropped it after an expiry. A record
 *   with a later expiry then restores it. Whether the bytes of an expired value are still held is no part of a version.
 * - The increments of both records count, and so do their additions to a HyperLogLog (`generations.ts`).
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

function mergeCounters(actors: Actors, a: StoredRecord, b: StoredRecord): Omit<StoredRecord, 'dot' | 'vector'> {
  // Concurrent increments are the usual case, and this takes half the time.
  if (differsInTotalsOnly(a, b) && b.value !== undefined && a.counter!.lifetimes === undefined) {
    const { base, deletion, isOnValue } = a.counter!;
    const totals = joinTotals(actors, a.counter!.totals, b.counter!.totals);
    const { value, baseValue } = valueOnBase(isOnValue ? (a.counter!.baseValue ?? a.value) : undefined, totals);
    const mark = markOf(actors, { base, isOnValue, totals });
    const counter = { base, deletion, isOnValue, baseValue, totals, sketches: undefined, lifetimes: undefined, mark };
    if (value !== undefined && !totals.some(isRaise)) return { value, expiry: a.expiry, counter };
  }
  return recordOf(actors, joinStates(actors, stateOf(actors, a), stateOf(actors, b)));
}

/** Whether both are counters with the same base and expiries, and the first has a value. */
function differsInTotalsOnly(first: StoredRecord, second: StoredRecord): boolean {
  const [a, b] = [first.counter, second.counter];
  if (a === undefined || b === undefined || first.value === undefined) return false;
  if ((a.sketches ?? b.sketches) !== undefined || !isSameLifetimes(a.lifetimes, b.lifetimes)) return false;
  const hasSameBase = isSameDot(a.base, b.base) && isSameDot(a.deletion, b.deletion) && a.isOnValue === b.isOnValue;
  return hasSameBase && isSameDot(first.expiry?.dot, second.expiry?.dot);
}

/** Whether `later` is `held` after further increments, as from a slot's first owner. It is then their merge. */
export function isIncrementOf(later: StoredRecord, held: StoredRecord): boolean {
  const isLater = later.dot.actor === held.dot.actor && later.dot.stamp > held.dot.stamp;
  if (!isLater || !differsInTotalsOnly(later, held)) return false;
  // Comparing many totals pairwise would cost more than joining them.
  const { totals } = held.counter!;
  return totals.length <= MAX_VECTOR_ENTRIES && includesTotals(later.counter!.totals, totals);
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
