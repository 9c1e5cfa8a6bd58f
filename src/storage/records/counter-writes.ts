/** What each write, a flush and the passing of time do to a record with a counter (`generations.ts`). */
import type { Actors } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { compareDots, type Dot, EMPTY_VECTOR } from '../../cluster/clocks/vector-clock.ts';
import {
  type ActorTotal,
  addUnits,
  buildsOn,
  compareNames,
  type GenerationName,
  isLasting,
  isPending,
  isRaise,
  joinTotals,
  type Lifetime,
  lastingSince,
  markOf,
  NO_TTL,
  oldestStampOf,
  replaceAll,
  totalOfRaise,
  valueOnBase,
} from './counter-crdt.ts';
import { folded } from './folding.ts';
import {
  begunAfter,
  type CounterState,
  EMPTY_STATE,
  endOf,
  type Generation,
  hadEnded,
  hasContent,
  joinGenerations,
  laterLifetime,
  lifetimeOn,
  type Part,
  partsOf,
  recordOf,
  stateOf,
} from './generations.ts';
import { raisedAbove, sketchOf } from './hyperloglog-crdt.ts';
import { mergeRecords } from './merge-records.ts';
import { baseOf, compareOptionalDots, DELETED, type Expiry, laterDot, NEVER, type StoredRecord } from './record.ts';

/** An increment, or an addition to a HyperLogLog. */
export interface Update {
  readonly dot: Dot;
  /** The Unix time in milliseconds that decides whether the key has expired. */
  readonly wallMs: number;
  /** Whether the result will be `flattened`. */
  readonly isFlat: boolean;
  /** The totals of this node's earlier processes are `folded` up to this timestamp. */
  readonly foldsUpTo: Stamp;
}

/** Returns the record after an increment. It has the increment's dot, and the caller fills in its vector. */
export function withIncrement(
  actors: Actors,
  held: StoredRecord | undefined,
  update: Update,
  units: bigint,
): StoredRecord {
  const isLive = held?.value !== undefined && endOf(held.expiry) > update.wallMs;
  const isSimple = held?.counter?.sketches === undefined && held?.counter?.lifetimes?.isNewestAlone !== false;
  if (held === undefined || (isLive && isSimple)) return withSimpleIncrement(actors, held, update, units);
  const { dot, isFlat, foldsUpTo } = update;
  const state = asFound(actors, held, update);
  const { base, target } = targetsOf(
    actors,
    state,
    ({ sketch, since }, isOnBase) => sketch === undefined && (isFlat || !isOnBase || buildsOn(since, state.base!)),
    'newest',
  );
  const wanted = lifetimeOn(actors, state, base && state.expiry);
  const opened = (old: Lifetime | undefined): Lifetime | undefined => {
    const later = laterLifetime(actors, old, wanted);
    return endOf(later) === endOf(wanted) ? later : { dot, atMs: wanted?.atMs ?? NO_TTL, isDropped: false };
  };
  // Generations that were reset get the new lifetime, so that the record needs only one. Expired parts need a new one.
  const reuses = target === undefined && (base !== undefined || partsOf(actors, state).length === 0);
  const reused = state.generations
    .filter(each => reuses && !hasContent(each) && (each.lifetime?.dot.stamp ?? NO_STAMP) < dot.stamp)
    .map(each => ({ ...each, lifetime: opened(each.lifetime) }));
  const chosen =
    target?.generation?.since ?? sinceToOpen(state, reused, base === undefined ? undefined : state.base, dot);
  const since = isFlat ? flatSinceOf(held.counter?.totals ?? [], dot) : chosen;
  const before = state.generations.find(each => each.since === since && each.sketch === undefined);
  const lifetime = target === undefined ? opened(before?.lifetime) : target.lifetime;
  const written = {
    since,
    lifetime,
    totals: folded(actors, addUnits(actors, before?.totals ?? [], since, dot, units), dot, foldsUpTo),
    sketch: undefined,
  };
  const generations = joinGenerations(actors, state.generations, [...reused, written]);
  return { dot, vector: EMPTY_VECTOR, ...recordOf(actors, { ...state, generations }) };
}

/**
 * The generation for an increment that can join no live one. After a `SET` or deletion of a counter it is always the
 * same lasting one, or each of them would add a generation.
 *
 * @param reused the generations that such a write has reset.
 * @param base undefined unless it has a live value.
 */
function sinceToOpen(
  state: CounterState,
  reused: readonly Generation[],
  base: Dot | undefined,
  dot: Dot,
): GenerationName {
  const found = reused.findLast(({ since }) => (base === undefined ? isLasting(since) : buildsOn(since, base)));
  if (found !== undefined) return found.since;
  const isFirst = reused.length > 0 && !state.generations.some(({ since }) => isLasting(since));
  return isFirst ? lastingSince((base ?? state.deletion ?? state.base ?? dot).stamp) : (base ?? dot).stamp;
}

/** The hot path of `withIncrement`, at a third of the cost: for a new key, or a live one whose parts have one expiry. */
function withSimpleIncrement(
  actors: Actors,
  held: StoredRecord | undefined,
  { dot, isFlat, foldsUpTo }: Update,
  units: bigint,
): StoredRecord {
  const old = held?.counter;
  const base = held && baseOf(held);
  const isOnValue = old?.isOnValue ?? held !== undefined;
  const before = old?.totals ?? [];
  const lifetimes = old?.lifetimes;
  const since = isFlat
    ? flatSinceOf(before, dot)
    : lifetimes !== undefined
      ? newestSinceOf(before)
      : sinceToJoin(before, dot, isOnValue ? base : undefined);
  const totals = folded(actors, addUnits(actors, before, since, dot, units), dot, foldsUpTo);
  const current = lifetimes === undefined ? totals : totals.filter(total => total.since === since);
  const hasBase = isOnValue && lifetimes === undefined;
  const { value, baseValue } = valueOnBase(hasBase ? (old?.baseValue ?? held!.value) : undefined, current);
  const mark = markOf(actors, { base, isOnValue: hasBase, totals: current });
  const counter = { base, deletion: old?.deletion, isOnValue, baseValue, totals, sketches: undefined, lifetimes, mark };
  return { dot, value, vector: EMPTY_VECTOR, expiry: held?.expiry, counter };
}

/** Of generations with one expiry, the one for this increment. @param base undefined unless it has a value. */
function sinceToJoin(totals: readonly ActorTotal[], { actor, stamp }: Dot, base: Dot | undefined): GenerationName {
  let preferred = NO_STAMP;
  for (const total of totals) {
    const { since } = total;
    const isPreferred = base === undefined ? isLasting(since) : buildsOn(since, base);
    if (total.actor === actor && isPending(total) && (isPreferred || base === undefined)) return since;
    if (isPreferred && compareNames(since, preferred) > 0 && !isRaise(total)) preferred = since;
  }
  if (preferred !== NO_STAMP) return preferred;
  const newest = newestSinceOf(totals);
  if (base === undefined) return newest || stamp;
  return newest === NO_STAMP ? base.stamp : lastingSince(base.stamp);
}

/** `NO_STAMP` if there is no generation. */
function newestSinceOf(totals: readonly ActorTotal[]): GenerationName {
  let newest = NO_STAMP;
  for (const total of totals) if (compareNames(total.since, newest) > 0 && !isRaise(total)) newest = total.since;
  return newest;
}

/** In a flat counter, an actor has one total. */
function flatSinceOf(totals: readonly ActorTotal[], { actor, stamp }: Dot): GenerationName {
  return totals.findLast(total => total.actor === actor && !isRaise(total))?.since ?? stamp;
}

/** Like `withIncrement`, for a write that raises the key's registers to those of the HyperLogLog `value`. */
export function withRaise(
  actors: Actors,
  held: StoredRecord | undefined,
  update: Update,
  value: Uint8Array,
): StoredRecord {
  const state = held === undefined ? EMPTY_STATE : asFound(actors, held, update);
  const { base, target, isLastToEnd } = targetsOf(actors, state, ({ sketch }) => sketch !== undefined, 'oldest');
  const since = target?.generation?.sketch?.since ?? (base === undefined ? update.dot : state.base!);
  // The registers of a sketch that expires earlier must not live on in this one.
  const sketch = sketchOf(since, [isLastToEnd ? raisedAbove(value, held!.value!) : value]);
  const lifetime = target === undefined ? lifetimeOn(actors, state, base && state.expiry) : target.lifetime;
  const generations = joinGenerations(actors, state.generations, [
    { since: since.stamp, lifetime, totals: [], sketch },
  ]);
  const { dot, foldsUpTo } = update;
  const raises = folded(actors, joinTotals(actors, state.raises, [totalOfRaise(dot)]), dot, foldsUpTo);
  return { dot, vector: EMPTY_VECTOR, ...recordOf(actors, { ...state, generations, raises }) };
}

/**
 * What an update can build on: the base if it has a value, and of the matching generations the one that expires last.
 *
 * @returns `isLastToEnd` if another generation expires before that one.
 */
function targetsOf(
  actors: Actors,
  state: CounterState,
  matches: (generation: Generation, isOnBase: boolean) => boolean,
  prefers: 'oldest' | 'newest',
): { readonly base: Part | undefined; readonly target: Part | undefined; readonly isLastToEnd: boolean } {
  const shown = partsOf(actors, state).filter(({ isDropped }) => !isDropped);
  const base = shown.find(({ generation }) => generation === undefined);
  const matching = shown.filter(
    ({ generation }) => generation !== undefined && matches(generation, base !== undefined),
  );
  const endMs = Math.max(...[...matching, ...(base ? [base] : [])].map(({ lifetime }) => endOf(lifetime)));
  const last = matching.filter(({ lifetime }) => endOf(lifetime) === endMs);
  const target = last.at(prefers === 'oldest' ? 0 : -1);
  return { base, target, isLastToEnd: target !== undefined && last.length < matching.length };
}

/**
 * The state on which an update builds. If the key has expired, the update begins a generation, and the expired parts
 * stay for a concurrent `EXPIRE`. Their predecessors end for good, or each window of a rate limiter would add one.
 * Those that are lasting are reset instead.
 */
function asFound(actors: Actors, held: StoredRecord, { dot, wallMs, isFlat }: Update): CounterState {
  let state = stateOf(actors, held);
  if (state.expiry?.atMs === DELETED)
    state = { ...state, isOnValue: false, deletion: laterDot(actors, state.deletion, state.expiry.dot) };
  const endMs = endOf(held.expiry);
  if (endMs > wallMs && (held.value !== undefined || endMs === Number.POSITIVE_INFINITY)) return state;
  // A timestamp below the expiry time, after the clock has stepped back, would not hide the expired parts.
  if (isFlat || !hadEnded(held.expiry, dot.stamp)) return deleted(actors, held, state, held.expiry!.dot);
  const expired = partsOf(actors, state).map(({ generation }) => generation?.since ?? state.base!.stamp);
  const oldest = Math.min(...expired.filter(since => !isLasting(since)));
  const starts = [state.isOnValue ? state.base!.stamp : NO_STAMP, ...state.generations.map(({ since }) => since)];
  const endedUpTo = Math.max(state.endedUpTo, ...starts.filter(since => since < oldest && !isLasting(since)));
  const left = dropped(actors, state, endMs);
  const generations = left.generations.flatMap(each =>
    isLasting(each.since) && !expired.includes(each.since) ? reset([each]) : each,
  );
  return { ...left, generations, endedUpTo };
}

/** Observed reset: the generations stay with their lifetimes, for increments that the write has not seen. */
function reset(generations: readonly Generation[]): readonly Generation[] {
  return generations.map(each => ({ ...each, totals: replaceAll(each.totals) }));
}

function deleted(actors: Actors, held: StoredRecord, state: CounterState, dot: Dot): CounterState {
  const evictedUpTo = held.counter?.sketches === undefined ? NO_STAMP : held.dot.stamp;
  const generations = reset(state.generations.filter(({ sketch }) => sketch === undefined));
  return { ...state, isOnValue: false, deletion: laterDot(actors, state.deletion, dot), generations, evictedUpTo };
}

/** Returns the record after an `EXPIRE` or `PERSIST`, or with `DELETED` after a field's deletion or an eviction. */
export function withExpiry(actors: Actors, held: StoredRecord, expiry: Expiry): StoredRecord {
  const { dot, atMs } = expiry;
  const state = stateOf(actors, held);
  if (atMs === DELETED) return { ...held, ...recordOf(actors, deleted(actors, held, state, dot)) };
  const shown = new Set(partsOf(actors, state).flatMap(({ generation, isDropped }) => (isDropped ? [] : [generation])));
  const generations = state.generations.map(each => {
    if (!shown.has(each) && !lacksTtl(each)) return each;
    // Increments that have expired with the base stay expired.
    const isDropped = !shown.has(each) && hasContent(each);
    const written = { dot, atMs: isDropped ? state.expiry!.atMs : atMs, isDropped };
    return { ...each, lifetime: laterLifetime(actors, each.lifetime, written) };
  });
  const ofBase = shown.has(undefined) ? expiry : state.expiry;
  return { ...held, ...recordOf(actors, { ...state, expiry: ofBase, generations }) };
}

/**
 * Returns a field's record after the deletion of an earlier version. What was added since remains with its TTL, which is
 * written again, so that the record has the deletion's dot. It lacks that dot if nothing of the version was left.
 */
export function withDeletionOf(actors: Actors, held: StoredRecord, observed: StoredRecord, dot: Dot): StoredRecord {
  const expiry = { dot, atMs: DELETED };
  const deleted = observed.counter ? withExpiry(actors, observed, expiry) : { ...observed, value: undefined, expiry };
  const left = mergeRecords(actors, held, deleted);
  if (left.value === undefined || left.counter?.mark === held.counter?.mark) return left;
  return withExpiry(actors, left, { dot, atMs: left.expiry?.atMs ?? NEVER });
}

function lacksTtl({ sketch, lifetime }: Generation): boolean {
  return sketch === undefined && endOf(lifetime) === Number.POSITIVE_INFINITY;
}

/**
 * Whether an `EXPIRE` must be written although the key is missing. A `DEL` or the expiry of a concurrent `SET` may have
 * come between it and the first increment, and increments could then survive without a TTL.
 */
export function awaitsExpiry(actors: Actors, held: StoredRecord): boolean {
  return stateOf(actors, held).generations.some(lacksTtl);
}

/** Returns the version of a `SET` or `DEL` that overwrites a record with a counter. */
export function withOverwrite(actors: Actors, held: StoredRecord, written: StoredRecord): StoredRecord {
  const state = stateOf(actors, held);
  const { base, isOnValue, value, expiry } = stateOf(actors, written);
  const generations = reset(state.generations);
  return { ...written, ...recordOf(actors, { ...state, base, isOnValue, value, expiry, generations }) };
}

/**
 * Returns the record of a `SET` as if it had observed these totals too. It has the dot that merging them would give it.
 * With a new dot, `Counter.mark` would not distinguish it from a later `SET` whose timestamp is lower than that dot's.
 */
export function withReset(actors: Actors, written: StoredRecord, observed: readonly ActorTotal[]): StoredRecord {
  const { actor, stamp } = observed.reduce((a, b) => (compareDots(actors, a, b) >= 0 ? a : b));
  const counter = { ...recordOf(actors, EMPTY_STATE).counter, totals: replaceAll(observed) };
  const dot = { actor, stamp };
  return mergeRecords(actors, written, { dot, value: undefined, vector: EMPTY_VECTOR, expiry: undefined, counter });
}

function dropped(actors: Actors, state: CounterState, wallMs: number): CounterState {
  const parts = new Map(partsOf(actors, state).map(part => [part.generation, part]));
  const generations = state.generations.map(each => {
    const { lifetime, sketch } = each;
    const applied = parts.get(each) ?? each;
    return {
      ...each,
      lifetime: endOf(lifetime) <= wallMs ? { ...lifetime!, isDropped: true } : lifetime,
      sketch: sketch !== undefined && endOf(applied.lifetime) <= wallMs ? { ...sketch, registers: undefined } : sketch,
    };
  });
  return { ...state, value: endOf(state.expiry) <= wallMs ? undefined : state.value, generations };
}

/** Drops the parts that have expired by this Unix time in milliseconds. The record's version does not change. */
export function withoutExpired(actors: Actors, held: StoredRecord, wallMs: number): StoredRecord {
  return { ...held, ...recordOf(actors, dropped(actors, stateOf(actors, held), wallMs)) };
}

/**
 * What survives a flush of a record: a base and generations that began after the flush. A node that has not yet
 * received the flush adds to a generation that the flush deletes.
 *
 * @returns undefined if nothing survives.
 */
export function afterFlush(actors: Actors, record: StoredRecord, flushedUpTo: Stamp): StoredRecord | undefined {
  if (oldestStampOf(record.dot.stamp, record.counter) > flushedUpTo) return record;
  if (record.counter === undefined) return undefined;
  const left = recordOf(actors, begunAfter(stateOf(actors, record), flushedUpTo));
  const last = left.counter.totals.reduce((dot, total) => laterDot(actors, dot, total), left.counter.base);
  return last && { dot: { actor: last.actor, stamp: last.stamp }, vector: record.vector, ...left };
}

/**
 * Whether `flattened` changes the record. In 0.8.0 an expiry belongs to the base, so it cannot be older than a deletion.
 * Given one that is, 0.8.0 would keep it in each merge, while the other members discard it.
 */
export function needsFlattening(actors: Actors, { counter, expiry }: StoredRecord): boolean {
  if (counter === undefined) return false;
  if (counter.lifetimes !== undefined) return true;
  return expiry !== undefined && compareOptionalDots(actors, expiry.dot, counter.deletion ?? counter.base) < 0;
}

/**
 * The record as 0.8.0 can decode it: one expiry for all parts, and one total for each actor. What is no longer current
 * is deleted, so a missed `EXPIRE` cannot bring it back.
 */
export function flattened(actors: Actors, record: StoredRecord): StoredRecord {
  if (!needsFlattening(actors, record)) return record;
  const state = stateOf(actors, record);
  const current = new Set(partsOf(actors, state).map(({ generation }) => generation));
  const isOnValue = current.has(undefined);
  const ended = state.generations.filter(each => hasContent(each) && !current.has(each));
  const ends = isOnValue ? [] : [state.expiry, ...ended.map(({ lifetime }) => lifetime)];
  const deletion = ends.reduce((dot, each) => laterDot(actors, dot, each?.dot), isOnValue ? undefined : state.deletion);
  const first = lifetimeOn(actors, { base: state.base, deletion, isOnValue }, isOnValue ? state.expiry : undefined);
  const later = (a: Lifetime | undefined, b: Generation | undefined) => laterLifetime(actors, a, b?.lifetime);
  const lifetime = isOnValue ? first : [...current].reduce(later, first);
  const newest = new Map(record.counter!.totals.map(({ actor, since }) => [actor, since]));
  const isNewest = ({ actor, since }: ActorTotal): boolean => newest.get(actor) === since;
  const generations = state.generations
    .map(each => ({ ...each, lifetime, totals: current.has(each) ? each.totals : replaceAll(each.totals) }))
    .map(each => ({ ...each, totals: each.totals.filter(isNewest) }));
  const evictedUpTo = Math.max(state.evictedUpTo, ...ended.map(each => (each.sketch && !isOnValue ? each.since : 0)));
  const raises = state.raises.filter(isNewest);
  const flat = recordOf(actors, { ...state, isOnValue, deletion, generations, raises, evictedUpTo });
  return { ...record, ...flat, counter: { ...flat.counter, lifetimes: undefined } };
}
