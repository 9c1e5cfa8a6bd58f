/**
 * A counter or HyperLogLog is a last-writer-wins *base*, which the last `SET` or `DEL` wrote, and a list of
 * *generations*. Each has its own expiry, and either totals (`counter-crdt.ts`) or a sketch (`hyperloglog-crdt.ts`).
 *
 *     n1   INCRBY k 50   EXPIRE k 6   │ EXPIRE k 3600                  generation 1: 50, for an hour
 *     n2                              │ (partitioned)   6 s   INCR k   generation 2: 1
 *
 * The merge (`joinStates`) joins each field by itself, so it is associative. An expiry removes nothing from the state.
 * What a client sees is derived afterwards (`recordOf`):
 *
 * - The value is the base plus the *current* generations. A part is no longer current if it had expired when the newest
 *   one began. That depends on no clock, so a replica that has collected the old parts has the same version.
 * - The key expires with its last part. A part that expires earlier is *dropped* by each replica, like a value.
 * - The expiry of a base with a value also applies to the generations that overlap it, unless they have a later one.
 *   Increments that build on that value have its expiry even then: the later one was meant for an older value.
 */
import type { Actors } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import { compareDots, type Dot } from '../../cluster/clocks/vector-clock.ts';
import { unionOf } from '../../protocol/hyperloglog/hyperloglog.ts';
import {
  type ActorTotal,
  beginningOf,
  buildsOn,
  type Counter,
  compareNames,
  compareTotals,
  type GenerationName,
  isLasting,
  isPending,
  isRaise,
  isSameLifetime,
  joinTotals,
  type Lifetime,
  markOf,
  NO_TTL,
  valueOnBase,
} from './counter-crdt.ts';
import { joinSketch, type Sketch } from './hyperloglog-crdt.ts';
import { compareOptionalDots, DELETED, type Expiry, isSameDot, laterDot, NEVER, type StoredRecord } from './record.ts';

export interface Generation {
  /** The timestamp of the `SET` or the first update of a missing key that began it, or `lastingSince`. */
  readonly since: GenerationName;
  readonly lifetime: Lifetime | undefined;
  /** Empty if there is a sketch. */
  readonly totals: readonly ActorTotal[];
  readonly sketch: Sketch | undefined;
}

/** The replicated state of a record. A record without a counter has only the base. */
export interface CounterState extends Pick<Counter, 'base' | 'deletion' | 'isOnValue'> {
  /** The base's value and expiry. */
  readonly value: Uint8Array | undefined;
  readonly expiry: Expiry | undefined;
  /** Oldest first. */
  readonly generations: readonly Generation[];
  /** See `totalOfRaise`. */
  readonly raises: readonly ActorTotal[];
  /** As in `Lifetimes` and `Sketches`. */
  readonly endedUpTo: Stamp;
  readonly evictedUpTo: Stamp;
}

/** The base or a generation, while it is current. */
export interface Part {
  /** Undefined for the base. */
  readonly generation: Generation | undefined;
  /** The one that applies, which may be the base's. */
  readonly lifetime: Lifetime | undefined;
  readonly isDropped: boolean;
}

/** The fields of a record that its state determines. */
interface Counted extends Pick<StoredRecord, 'value' | 'expiry'> {
  readonly counter: Counter;
}

const NO_BASE = { base: undefined, isOnValue: false, value: undefined, expiry: undefined } as const;

export const EMPTY_STATE: CounterState = {
  ...NO_BASE,
  deletion: undefined,
  generations: [],
  raises: [],
  endedUpTo: NO_STAMP,
  evictedUpTo: NO_STAMP,
};

/** The Unix time in milliseconds at which something with this expiry ends; infinite without a TTL. */
export function endOf(expiry: Expiry | undefined): number {
  return expiry !== undefined && expiry.atMs > NEVER ? expiry.atMs : Number.POSITIVE_INFINITY;
}

/** Whether the expiry had been set, and had passed, when the write with this timestamp was made. */
export function hadEnded(expiry: Expiry | undefined, stamp: Stamp): boolean {
  return endOf(expiry) <= wallMsOf(stamp) && expiry!.dot.stamp < stamp;
}

/** False if all its increments were reset. */
export function hasContent({ totals, sketch }: Generation): boolean {
  return sketch !== undefined || totals.some(isPending);
}

/** The last-writer-wins merge. Of two copies of one write, the one that has not been dropped wins. */
export function laterLifetime(actors: Actors, a: Lifetime | undefined, b: Lifetime | undefined): Lifetime | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  // 0.8.0 restarts an expired counter under the dot of its expiry, so one dot can have a time and `NO_TTL`.
  const rank = ({ atMs, isDropped }: Lifetime): number => (atMs > NEVER ? Number(!isDropped) : 4 + atMs);
  return (compareDots(actors, a.dot, b.dot) || rank(a) - rank(b)) >= 0 ? a : b;
}

/** The lifetime of a generation that is written on top of this base, which has this expiry. */
export function lifetimeOn(
  actors: Actors,
  { base, deletion, isOnValue }: Pick<Counter, 'base' | 'deletion' | 'isOnValue'>,
  expiry: Expiry | undefined,
  hasValue = true,
): Lifetime | undefined {
  if (expiry !== undefined) return { dot: expiry.dot, atMs: expiry.atMs, isDropped: !hasValue && expiry.atMs > NEVER };
  const dot = isOnValue ? base : laterDot(actors, base, deletion);
  return dot && { dot, atMs: NO_TTL, isDropped: false };
}

function compareGenerations(actors: Actors, a: Generation, b: Generation): number {
  return compareNames(a.since, b.since) || compareOptionalDots(actors, a.sketch?.since, b.sketch?.since);
}

/** The generations of both lists. Those of one name are merged. */
export function joinGenerations(actors: Actors, a: readonly Generation[], b: readonly Generation[]): Generation[] {
  const joined: Generation[] = [];
  for (const next of [...a, ...b].sort((x, y) => compareGenerations(actors, x, y))) {
    const last = joined.at(-1);
    if (last === undefined || compareGenerations(actors, last, next) !== 0) joined.push(next);
    else
      joined[joined.length - 1] = {
        since: next.since,
        lifetime: laterLifetime(actors, last.lifetime, next.lifetime),
        totals: joinTotals(actors, last.totals, next.totals),
        sketch: next.sketch && joinSketch(last.sketch!, next.sketch),
      };
  }
  return joined;
}

export function stateOf(actors: Actors, { dot, value, expiry, counter }: StoredRecord): CounterState {
  if (counter === undefined)
    return { ...EMPTY_STATE, base: dot, isOnValue: value !== undefined || expiry !== undefined, value, expiry };
  const { base, deletion, isOnValue, baseValue, totals, sketches, lifetimes } = counter;
  const shared = lifetimeOn(actors, counter, expiry, value !== undefined);
  const found: Generation[] = [];
  const raises: ActorTotal[] = [];
  const bySince = new Map<GenerationName, ActorTotal[]>();
  for (const total of totals) (isRaise(total) ? raises : bySince.getOrInsert(total.since, [])).push(total);
  for (const [since, own] of bySince) found.push({ since, lifetime: shared, totals: own, sketch: undefined });
  for (const stored of sketches?.live ?? []) {
    const sketch = stored.isValue ? { ...stored, registers: value, isValue: false } : stored;
    found.push({ since: sketch.since.stamp, lifetime: shared, totals: [], sketch });
  }
  found.sort((a, b) => compareGenerations(actors, a, b));
  const ofBase = lifetimes === undefined ? expiry : lifetimes.ofBase;
  return {
    base,
    isOnValue,
    value: isOnValue && lifetimes?.hasBaseValue !== false ? (baseValue ?? value) : undefined,
    expiry: isOnValue && ofBase !== undefined ? { dot: ofBase.dot, atMs: ofBase.atMs } : undefined,
    deletion,
    generations: lifetimes ? found.map((each, i) => ({ ...each, lifetime: lifetimes.ofGenerations[i] })) : found,
    raises,
    endedUpTo: lifetimes?.endedUpTo ?? NO_STAMP,
    evictedUpTo: sketches?.evictedUpTo ?? NO_STAMP,
  };
}

/** The CRDT merge. `recordOf` removes what the later base or a watermark has replaced. */
export function joinStates(actors: Actors, a: CounterState, b: CounterState): CounterState {
  const order = compareOptionalDots(actors, a.base, b.base);
  const [x, y] = order === 0 ? [a, b] : order > 0 ? [a, a] : [b, b];
  return {
    base: x.base,
    isOnValue: x.isOnValue && y.isOnValue,
    value: x.value ?? y.value,
    expiry: compareOptionalDots(actors, x.expiry?.dot, y.expiry?.dot) >= 0 ? x.expiry : y.expiry,
    deletion: laterDot(actors, a.deletion, b.deletion),
    generations: joinGenerations(actors, a.generations, b.generations),
    raises: joinTotals(actors, a.raises, b.raises),
    endedUpTo: Math.max(a.endedUpTo, b.endedUpTo),
    evictedUpTo: Math.max(a.evictedUpTo, b.evictedUpTo),
  };
}

/** Removes the base and the whole generations that began up to this timestamp, but for the spared ones. */
export function begunAfter(
  state: CounterState,
  upTo: Stamp,
  isSpared?: (since: GenerationName) => boolean,
): CounterState {
  if (upTo === NO_STAMP) return state;
  const { base, deletion, generations, raises, evictedUpTo } = state;
  return {
    ...state,
    ...(base !== undefined && base.stamp <= upTo ? NO_BASE : undefined),
    deletion: deletion !== undefined && deletion.stamp > upTo ? deletion : undefined,
    generations: generations.filter(({ since }) => beginningOf(since) > upTo || isSpared?.(since)),
    raises: raises.filter(({ since }) => since > upTo),
    evictedUpTo: evictedUpTo > upTo ? evictedUpTo : NO_STAMP,
  };
}

/** The one representation of a state, without what is replaced for good. */
function canonical(actors: Actors, whole: CounterState): CounterState {
  const state = begunAfter(whole, whole.endedUpTo, isLasting);
  const { base, isOnValue, deletion, evictedUpTo } = state;
  const isKept = ({ sketch, since }: Generation): boolean => {
    if (sketch === undefined) return true;
    const order = compareOptionalDots(actors, sketch.since, base);
    return order === 0 ? isOnValue : order > 0 && since > evictedUpTo;
  };
  return {
    ...state,
    expiry: isOnValue ? state.expiry : undefined,
    deletion: compareOptionalDots(actors, deletion, base) >= 0 ? deletion : undefined,
    generations: state.generations.filter(isKept),
    evictedUpTo: base !== undefined && evictedUpTo < base.stamp ? NO_STAMP : evictedUpTo,
  };
}

/** The current parts, the base first. A base with a value hides the other sketches that overlap it. */
export function partsOf(actors: Actors, state: CounterState): readonly Part[] {
  const { base, value, expiry } = state;
  const ofBase = state.isOnValue && expiry?.atMs !== DELETED && lifetimeOn(actors, state, expiry, value !== undefined);
  const parts: Part[] = ofBase ? [{ generation: undefined, lifetime: ofBase, isDropped: value === undefined }] : [];
  for (const generation of state.generations) {
    const { since, lifetime: own, totals, sketch } = generation;
    if (sketch === undefined) {
      const overlaps = ofBase && !hadEnded(own, base!.stamp) && totals.every(({ stamp }) => !hadEnded(expiry, stamp));
      const follows = overlaps && (buildsOn(since, base!) || compareOptionalDots(actors, own?.dot, ofBase.dot) <= 0);
      const lifetime = follows ? ofBase : own;
      if (hasContent(generation)) parts.push({ generation, lifetime, isDropped: lifetime?.isDropped === true });
      continue;
    }
    const isDropped = sketch.registers === undefined;
    if (isSameDot(sketch.since, base)) {
      if (ofBase) parts.push({ generation, lifetime: ofBase, isDropped });
    } else if (!ofBase || hadEnded(expiry, since)) parts.push({ generation, lifetime: own, isDropped });
  }
  const newestStart = Math.max(base?.stamp ?? NO_STAMP, beginningOf(state.generations.at(-1)?.since ?? NO_STAMP));
  return parts.filter(({ lifetime }) => !hadEnded(lifetime, newestStart));
}

/** The expiry of the key: the time of its last part, under the dot of the latest write. */
function expiryOf(actors: Actors, state: CounterState, parts: readonly Part[]): Expiry | undefined {
  const newestOf = (expiries: readonly (Expiry | undefined)[], first?: Dot): Dot | undefined =>
    expiries.reduce((dot, each) => (each?.atMs === NO_TTL ? dot : laterDot(actors, dot, each?.dot)), first);
  if (parts.length === 0) {
    const dot = newestOf([state.expiry, ...state.generations.map(({ lifetime }) => lifetime)], state.deletion);
    return dot === undefined || compareOptionalDots(actors, dot, state.base) < 0 ? undefined : { dot, atMs: NEVER };
  }
  const dot = newestOf(parts.map(({ lifetime }) => lifetime));
  const endMs = Math.max(...parts.map(({ lifetime }) => endOf(lifetime)));
  return dot && { dot, atMs: endMs === Number.POSITIVE_INFINITY ? NEVER : endMs };
}

/** Covers only what is current, and the lifetimes only as far as the record's expiry does not name them. */
function markOfState(actors: Actors, state: CounterState, parts: readonly Part[], expiry: Expiry | undefined): number {
  const isOnValue = parts.length > 0 && parts[0]!.generation === undefined;
  const totals = [...state.raises];
  const live: Sketch[] = [];
  const current = new Set(parts.map(({ generation }) => generation));
  for (const generation of state.generations) {
    const isCurrent = current.has(generation);
    if (isCurrent || !hasContent(generation)) totals.push(...generation.totals);
    if (generation.sketch && (isCurrent || isOnValue)) live.push(generation.sketch);
  }
  const others = parts.flatMap(({ generation, lifetime }) => {
    const dot = lifetime?.atMs === NO_TTL ? undefined : lifetime?.dot;
    return isSameDot(dot, expiry?.dot) ? [] : [{ since: generation?.since ?? NO_STAMP, dot }];
  });
  return markOf(actors, { base: state.base, isOnValue, totals, sketches: { live, evictedUpTo: NO_STAMP } }, others);
}

function isOwnPartOf(generation: Generation | undefined, part: Part): boolean {
  return generation !== undefined && part.generation === generation && part.lifetime === generation.lifetime;
}

/** The inverse of `stateOf`. */
export function recordOf(actors: Actors, whole: CounterState): Counted {
  const state = canonical(actors, whole);
  const { base, deletion, isOnValue, generations, endedUpTo, evictedUpTo } = state;
  const parts = partsOf(actors, state);
  const shown = parts.filter(({ isDropped }) => !isDropped);
  const registers = shown.flatMap(({ generation }) => generation?.sketch?.registers ?? []);
  const hasBaseValue = shown.some(({ generation }) => !generation || isSameDot(generation.sketch?.since, base));
  const { value, baseValue } =
    registers.length > 0
      ? { value: registers.length === 1 ? registers[0] : unionOf(registers), baseValue: undefined }
      : valueOnBase(
          hasBaseValue ? state.value : undefined,
          shown.flatMap(({ generation }) => generation?.totals ?? []),
        );
  const pack = (sketch: Sketch): Sketch =>
    shown.some(({ generation }) => generation?.sketch === sketch) && registers.length === 1
      ? { ...sketch, registers: undefined, isValue: true }
      : sketch;
  const live = generations.flatMap(({ sketch }) => (sketch === undefined ? [] : pack(sketch)));
  const expiry = expiryOf(actors, state, parts);
  const shared = lifetimeOn(actors, state, expiry, value !== undefined);
  const isBaseImplied =
    isSameDot(state.expiry?.dot, expiry?.dot) &&
    state.expiry?.atMs === expiry?.atMs &&
    hasBaseValue === (value !== undefined);
  const isImplied =
    endedUpTo === NO_STAMP &&
    (!isOnValue || isBaseImplied) &&
    generations.every(({ lifetime }) => isSameLifetime(lifetime, shared));
  const firstEndMs = Math.min(...shown.map(({ lifetime }) => endOf(lifetime)));
  const counter: Counter = {
    base,
    deletion,
    isOnValue,
    baseValue,
    totals: [...state.raises, ...generations.flatMap(({ totals }) => totals)].sort((a, b) =>
      compareTotals(actors, a, b),
    ),
    sketches: live.length === 0 && evictedUpTo === NO_STAMP ? undefined : { live, evictedUpTo },
    lifetimes: isImplied
      ? undefined
      : {
          ofBase: state.expiry && lifetimeOn(actors, state, state.expiry),
          hasBaseValue,
          isNewestAlone: parts.length === 1 && shown.length === 1 && isOwnPartOf(generations.at(-1), parts[0]!),
          ofGenerations: generations.map(({ lifetime }) => lifetime),
          endedUpTo,
          earlyEndMs: firstEndMs < endOf(expiry) ? firstEndMs : NEVER,
        },
    mark: markOfState(actors, state, parts, expiry),
  };
  return { value, expiry, counter };
}
