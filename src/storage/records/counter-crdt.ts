import type { ActorIndex, Actors } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { compareDots, type Dot } from '../../cluster/clocks/vector-clock.ts';
import { asBuffer } from '../../lib/own-bytes.ts';
import { parseUnits, textOfUnits } from '../../protocol/redis/decimals.ts';
import { toggleInto } from '../merkle/contribution.ts';
import type { Sketches } from './hyperloglog-crdt.ts';

/** Names a generation (`generations.ts`): the timestamp at which it began, negated if it is lasting. */
export type GenerationName = number;

/** One actor's share of a generation, in units of 10^−17 (`protocol/redis/decimals.ts`). */
export interface ActorTotal {
  readonly actor: ActorIndex;
  readonly since: GenerationName;
  /** The sum of the actor's increments, and the timestamp of the last one. */
  readonly sum: bigint;
  readonly stamp: Stamp;
  /**
   * The part of the sum that a `SET` or deletion has reset, and the total's timestamp at that point; `NO_STAMP`
   * if there was no reset.
   */
  readonly replaced: bigint;
  readonly replacedStamp: Stamp;
  /** Whether it has absorbed the older totals of its node, whose processes have ended like its own (`folding.ts`). */
  readonly isFolded: boolean;
}

/** The expiry of one part of a counter: a last-writer-wins register. */
export interface Lifetime {
  readonly dot: Dot;
  /** As in `Expiry`, or `NO_TTL`. */
  readonly atMs: number;
  /** Whether a replica has seen the time pass, so that the part is not in the record's value. */
  readonly isDropped: boolean;
}

/** Like `NEVER`, for a lifetime that no `PERSIST` has written: it has the dot of the `SET` or deletion that it follows. */
export const NO_TTL = -2;

export interface Lifetimes {
  readonly ofBase: Lifetime | undefined;
  /** False if the record's value is made of generations only. */
  readonly hasBaseValue: boolean;
  /** Whether only the newest generation is current, as in a rate limiter's later windows. */
  readonly isNewestAlone: boolean;
  /** Oldest first. */
  readonly ofGenerations: readonly (Lifetime | undefined)[];
  /** The base and the generations that began up to this timestamp have ended for good, unless `isLasting`. */
  readonly endedUpTo: Stamp;
  /** The Unix time in milliseconds at which a part of the value expires before the key does; `NEVER` if none will. */
  readonly earlyEndMs: number;
}

/**
 * A counter CRDT: a PN-counter with observed reset, on top of a last-writer-wins *base* that the last `SET` or deletion
 * wrote. Each actor updates only its own signed total, so concurrent increments all survive a merge.
 *
 * A record gets a counter with its first increment, and keeps it after a `SET`, which resets the increments that it has
 * observed. Concurrent increments count on top of the new value.
 *
 * A HyperLogLog has the same base, and names its writes in the totals (`totalOfRaise`).
 */
export interface Counter {
  /** The dot of the base; undefined if the key was missing at the first increment. */
  readonly base: Dot | undefined;
  /** The dot of the last eviction, or deletion of the field, unless a later base has replaced it. */
  readonly deletion: Dot | undefined;
  /** False if the base is a deletion, deleted or missing, and so counts as 0. */
  readonly isOnValue: boolean;
  /** The base's value, if the record's value includes increments. Undefined if the two are equal. */
  readonly baseValue: Uint8Array | undefined;
  /** Of all generations, in the order of `compareTotals`. */
  readonly totals: readonly ActorTotal[];
  /** Set if the key is or was a HyperLogLog. Its registers hide any increments. */
  readonly sketches?: Sketches | undefined;
  /** Undefined if the record's expiry applies to the base and all generations, as in nearly every record. */
  readonly lifetimes?: Lifetimes | undefined;
  /**
   * A fingerprint of the base, the effective increments, sketches and lifetimes: records with the same dot may have
   * merged different ones. It omits state that does not affect the value, because a replica that has collected a tombstone
   * lacks that state. 0 if the record's dot identifies the value.
   */
  readonly mark: number;
}

/** Limits the totals per counter. Folding leaves two for each node that has ever incremented a generation. */
export const MAX_TOTALS = 1_000;

/** A longer value is not a number. Redis has the same limit for floats (object.c, `getLongDoubleFromObject`). */
export const MAX_NUMBER_BYTES = 5_120;

/** Parses a value into units of 10^−17; undefined if it is not a number. */
export function unitsIn(value: Uint8Array): bigint | undefined {
  return value.length > MAX_NUMBER_BYTES ? undefined : parseUnits(latin1Of(value));
}

export function latin1Of(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('latin1');
}

/**
 * Names a *lasting* generation, which takes the increments after each `SET` or deletion of a counter. A node that has
 * missed those writes cannot know that it is in use again, so `endedUpTo` spares it. It begins with the write that has
 * this timestamp, so a flush removes the two together.
 */
export function lastingSince(stamp: Stamp): GenerationName {
  return -stamp;
}

export function isLasting(since: GenerationName): boolean {
  return since < 0;
}

export function beginningOf(since: GenerationName): Stamp {
  return Math.abs(since);
}

/** Oldest first. A lasting generation precedes the other one that began with the same write. */
export function compareNames(a: GenerationName, b: GenerationName): number {
  return beginningOf(a) - beginningOf(b) || a - b;
}

/** Whether the generation takes the increments that build on the value of this base. */
export function buildsOn(since: GenerationName, base: Dot): boolean {
  return since === base.stamp || isLasting(since);
}

/** The timestamp of the first write that a record is built on. @param stamp that of the record's dot. */
export function oldestStampOf(stamp: Stamp, counter: Counter | undefined): Stamp {
  if (counter === undefined) return stamp;
  let oldest = Math.min(stamp, (counter.base ?? counter.deletion)?.stamp ?? stamp);
  for (const { since } of counter.totals) oldest = Math.min(oldest, beginningOf(since));
  return Math.min(oldest, counter.sketches?.live[0]?.since.stamp ?? oldest);
}

export function isSameLifetime(a: Lifetime | undefined, b: Lifetime | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.dot.stamp === b.dot.stamp && a.dot.actor === b.dot.actor && a.atMs === b.atMs && a.isDropped === b.isDropped;
}

export function isSameLifetimes(a: Lifetimes | undefined, b: Lifetimes | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return (
    a.endedUpTo === b.endedUpTo &&
    a.hasBaseValue === b.hasBaseValue &&
    isSameLifetime(a.ofBase, b.ofBase) &&
    a.ofGenerations.length === b.ofGenerations.length &&
    a.ofGenerations.every((lifetime, i) => isSameLifetime(lifetime, b.ofGenerations[i]))
  );
}

/** Whether the total has increments that were not reset. */
export function isPending({ stamp, replacedStamp }: ActorTotal): boolean {
  return stamp !== replacedStamp;
}

/**
 * The value of a record with these totals: the base plus the increments that were not reset. A non-numeric base is
 * unchanged.
 */
export function valueOnBase(
  baseValue: Uint8Array | undefined,
  totals: readonly ActorTotal[],
): Pick<Counter, 'baseValue'> & { readonly value: Uint8Array | undefined } {
  const pending = totals.filter(isPending);
  const base = baseValue === undefined ? 0n : unitsIn(baseValue);
  if (pending.length === 0 || base === undefined) return { value: baseValue, baseValue: undefined };
  const sum = pending.reduce((units, total) => units + total.sum - total.replaced, base);
  return { value: Buffer.from(textOfUnits(sum)), baseValue };
}

export function compareTotals(actors: Actors, a: ActorTotal, b: ActorTotal): number {
  return actors.compare(a.actor, b.actor) || compareNames(a.since, b.since);
}

/**
 * The CRDT merge of two lists of totals: for each actor and generation, the latest sum and the latest reset. What a folded
 * total has absorbed is left out.
 */
export function joinTotals(actors: Actors, a: readonly ActorTotal[], b: readonly ActorTotal[]): readonly ActorTotal[] {
  if (a.length === 0 || b.length === 0) return a.length === 0 ? b : a;
  const joined: ActorTotal[] = [];
  for (const total of [...a, ...b].sort((x, y) => compareTotals(actors, x, y))) {
    const last = joined.at(-1);
    if (last?.actor !== total.actor) joined.push(total);
    else if (last.since === total.since) joined[joined.length - 1] = joinTotal(last, total);
    else joined[joined.length - (isRaise(last) && isRaise(total) ? 1 : 0)] = total;
  }
  if (!joined.some(({ isFolded }) => isFolded)) return joined;
  const folded = joined.filter(({ isFolded }) => isFolded);
  return joined.filter(total => !folded.some(later => isPredecessor(actors, total, later)));
}

/** Whether `total` is older than `later` and of the same node, and both are raises or belong to one generation. */
export function isPredecessor(actors: Actors, total: ActorTotal, later: ActorTotal): boolean {
  if (!actors.isSameNode(total.actor, later.actor) || compareDots(actors, total, later) >= 0) return false;
  return isRaise(later) ? isRaise(total) : total.since === later.since && !isRaise(total);
}

/** Whether `joinTotals` would add nothing to `a`. */
export function includesTotals(a: readonly ActorTotal[], b: readonly ActorTotal[]): boolean {
  const includes = (x: ActorTotal, y: ActorTotal): boolean =>
    x.actor === y.actor && x.since === y.since && compareSums(x, y) >= 0 && x.replacedStamp >= y.replacedStamp;
  return b.every(y => a.some(x => includes(x, y)));
}

/** Orders the versions of one total. Two folds differ only if one has followed a reset, after which no sum counts. */
function compareSums(a: ActorTotal, b: ActorTotal): number {
  return a.stamp - b.stamp || Number(a.isFolded) - Number(b.isFolded) || Number(a.sum > b.sum) - Number(a.sum < b.sum);
}

function joinTotal(a: ActorTotal, b: ActorTotal): ActorTotal {
  const { sum, stamp, isFolded } = compareSums(a, b) >= 0 ? a : b;
  const { replaced, replacedStamp } = a.replacedStamp >= b.replacedStamp ? a : b;
  const isReset = replacedStamp === stamp;
  return { actor: a.actor, since: a.since, sum, stamp, replaced: isReset ? sum : replaced, replacedStamp, isFolded };
}

/** Resets all totals, for a write that has observed them and replaces the value. */
export function replaceAll(totals: readonly ActorTotal[]): readonly ActorTotal[] {
  if (!totals.some(isPending)) return totals;
  return totals.map(total => ({ ...total, replaced: total.sum, replacedStamp: total.stamp }));
}

/** Returns the totals after an increment of the generation `since` by `units`. */
export function addUnits(
  actors: Actors,
  totals: readonly ActorTotal[],
  since: GenerationName,
  { actor, stamp }: Dot,
  units: bigint,
): readonly ActorTotal[] {
  const held = totals.find(total => total.actor === actor && total.since === since && !isRaise(total));
  if (held === undefined) {
    // A total that begins with a sum of 0 would pass for a raise once it is reset.
    const replaced = units === 0n ? 1n : 0n;
    return joinTotals(actors, totals, [
      { actor, since, sum: units + replaced, stamp, replaced, replacedStamp: NO_STAMP, isFolded: false },
    ]);
  }
  const { sum, replaced, replacedStamp } = held;
  return totals.map(total =>
    total === held ? { actor, since, sum: sum + units, stamp, replaced, replacedStamp, isFolded: false } : total,
  );
}

/**
 * The total that names an actor's last write to a HyperLogLog, for gossip and sessions. It is reset from the start, so
 * it adds nothing to a number. It belongs to no generation, and supersedes the one for the actor's previous write.
 */
export function totalOfRaise({ actor, stamp }: Dot): ActorTotal {
  return { actor, since: stamp, sum: 0n, stamp, replaced: 0n, replacedStamp: stamp, isFolded: false };
}

export function isRaise({ since, stamp, replacedStamp, sum }: ActorTotal): boolean {
  return since === stamp && replacedStamp === stamp && sum === 0n;
}

/** XORed into the actor's hash, so that the same dot contributes differently in each role. */
const BASE_TAG = 0x2c1b3c6d;
const SUM_TAG = 0x297a2d39;
const REPLACED_TAG = 0x1b56c4e9;
const RAISE_TAG = 0x4cf5ad43;
const LIFETIME_TAG = 0x7f4a7c15;

const MARK_WORDS = new Uint32Array(2);

const NO_LIFETIMES: readonly never[] = [];

/**
 * Computes `Counter.mark` (53 bits).
 *
 * @param lifetimes the parts whose expiry is not the record's: when each began, and the dot of its expiry.
 */
export function markOf(
  actors: Actors,
  { base, isOnValue, totals, sketches }: Pick<Counter, 'base' | 'isOnValue' | 'totals' | 'sketches'>,
  lifetimes: readonly { readonly since: GenerationName; readonly dot: Dot | undefined }[] = NO_LIFETIMES,
): number {
  // A field was set while another node deleted later increments of it. The record's dot then does not identify its
  // value.
  const isBaseEarlier = isOnValue && base !== undefined && totals.some(({ stamp }) => stamp >= base.stamp);
  const oldest = sketches?.live[0]?.since;
  if (!totals.some(isPending) && !isBaseEarlier && oldest === undefined) return 0;
  const words = MARK_WORDS;
  words[0] = words[1] = 0;
  const add = ({ actor, stamp }: Dot, tag: number): void => toggleInto(words, 0, 0, stamp, actors.wordOf(actor) ^ tag);
  if (base !== undefined && isOnValue) add(base, BASE_TAG);
  for (const total of totals) {
    if (!isPending(total)) continue;
    add(total, SUM_TAG);
    if (total.replacedStamp !== NO_STAMP) add({ actor: total.actor, stamp: total.replacedStamp }, REPLACED_TAG);
  }
  for (const { since, dot } of lifetimes)
    toggleInto(
      words,
      0,
      since ^ LIFETIME_TAG,
      dot?.stamp ?? NO_STAMP,
      dot === undefined ? 0 : actors.wordOf(dot.actor),
    );
  if (oldest !== undefined) {
    for (const { since, checksum } of sketches!.live) add(since, checksum);
    for (const total of totals) if (total.stamp >= oldest.stamp) add(total, RAISE_TAG);
  }
  return words[0]! + (words[1]! & 0x1f_ffff) * 2 ** 32;
}
