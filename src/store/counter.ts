import type { ActorIndex, Actors } from '../clock/actors.ts';
import { NO_STAMP, type Stamp } from '../clock/hybrid-clock.ts';
import { toggleInto } from '../digest/contribution.ts';
import { parseUnits, textOfUnits } from '../lib/decimals.ts';
import type { Dot } from './record.ts';

/** What one process has added to a key, in units of 10^−17 (`lib/decimals.ts`). */
export interface ActorTotal {
  readonly actor: ActorIndex;
  /**
   * The stamp of its first addition. A process whose copy of the key was removed begins anew with a greater one, which
   * replaces the total from before.
   */
  readonly since: Stamp;
  /** The sum of its additions, and the stamp of the last one. */
  readonly sum: bigint;
  readonly stamp: Stamp;
  /**
   * How much of the sum a `SET`, a deletion or an expiry has replaced, and the stamp that the total had then. `NO_STAMP`
   * if there was none.
   */
  readonly replaced: bigint;
  readonly replacedStamp: Stamp;
}

/**
 * The additions to a key, apart from the value that they were added to: its *base*, which the last `SET` or deletion
 * wrote. Two nodes that add at the same time change totals of their own, so merged records have both additions.
 *
 * A record has a counter as soon as somebody has added to its key, and keeps it after a `SET`: then all that the `SET`
 * has seen counts as replaced. What it has not seen counts on top of its value.
 */
export interface Counter {
  /** The write of the base; undefined if the key was missing when the first addition came. */
  readonly base: Dot | undefined;
  /** The expiry that has ended the base, and additions to it, before the next addition came. */
  readonly expired: Dot | undefined;
  /** False if there was nothing to add to: the base is a deletion, has expired, or is missing. Then it counts as 0. */
  readonly isOnValue: boolean;
  /** The base's value, if the record's value is the sum of it and the additions. Otherwise both are the same. */
  readonly baseValue: Uint8Array | undefined;
  /** In the order of `Actors.compare`. */
  readonly totals: readonly ActorTotal[];
  /**
   * Distinguishes this counter from others in records with the same dot, which may have been merged from different
   * additions. It stands for the value that was added to and for the additions that count. What makes no difference to
   * the record's value is left out, because a replica that has removed a tombstone does not have it. 0 if the record's
   * dot says all.
   */
  readonly mark: number;
}

/** Each process that adds to a key takes part in its counter until the key is deleted. */
export const MAX_TOTALS = 1_000;

/** A longer value is no number. Redis reads a float from at most as many bytes (object.c, `getLongDoubleFromObject`). */
export const MAX_NUMBER_BYTES = 5_120;

/** The number of a value, in units of 10^−17; undefined if it is none. */
export function unitsIn(value: Uint8Array): bigint | undefined {
  return value.length > MAX_NUMBER_BYTES ? undefined : parseUnits(latin1Of(value));
}

export function latin1Of(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}

/** Whether a part of the total counts on top of the base. */
export function isPending({ stamp, replacedStamp }: ActorTotal): boolean {
  return stamp !== replacedStamp;
}

/**
 * The value of a record with these totals: the base and all that was added to it since. A base that is no number stays
 * as it is.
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

/** What is known of both lists: each total up to its last addition, and the greatest part of it that was replaced. */
export function joinTotals(actors: Actors, a: readonly ActorTotal[], b: readonly ActorTotal[]): readonly ActorTotal[] {
  if (a.length === 0 || b.length === 0) return a.length === 0 ? b : a;
  const joined = new Map<ActorIndex, ActorTotal>();
  for (const total of a) joined.set(total.actor, total);
  for (const total of b) {
    const other = joined.get(total.actor);
    joined.set(total.actor, other === undefined ? total : joinTotal(other, total));
  }
  return [...joined.values()].sort((x, y) => actors.compare(x.actor, y.actor));
}

function joinTotal(a: ActorTotal, b: ActorTotal): ActorTotal {
  if (a.since !== b.since) return a.since > b.since ? a : b;
  const { sum, stamp } = a.stamp >= b.stamp ? a : b;
  const { replaced, replacedStamp } = a.replacedStamp >= b.replacedStamp ? a : b;
  return { actor: a.actor, since: a.since, sum, stamp, replaced, replacedStamp };
}

/** The totals after a write that replaces the value and has seen all of them. */
export function replaceAll(totals: readonly ActorTotal[]): readonly ActorTotal[] {
  if (!totals.some(isPending)) return totals;
  return totals.map(total => ({ ...total, replaced: total.sum, replacedStamp: total.stamp }));
}

/** The totals after this process has added `units`. */
export function addUnits(
  actors: Actors,
  totals: readonly ActorTotal[],
  { actor, stamp }: Dot,
  units: bigint,
): readonly ActorTotal[] {
  const held = totals.find(total => total.actor === actor);
  const first = { actor, since: stamp, sum: units, stamp, replaced: 0n, replacedStamp: NO_STAMP };
  if (held === undefined) return joinTotals(actors, totals, [first]);
  return totals.map(total => (total === held ? { ...held, sum: held.sum + units, stamp } : total));
}

/** Added to the word of an actor, so that the same dot counts differently in each place. */
const BASE_TAG = 0x2c1b3c6d;
const SUM_TAG = 0x297a2d39;
const REPLACED_TAG = 0x1b56c4e9;

/** The `mark` of a counter, 53 bits. */
export function markOf(actors: Actors, { base, isOnValue, totals }: Omit<Counter, 'mark'>): number {
  const pending = totals.filter(isPending);
  // A field was set while another node deleted later additions to it. Then the record's dot does not stand for its value.
  const isBaseEarlier = isOnValue && base !== undefined && totals.some(({ stamp }) => stamp >= base.stamp);
  if (pending.length === 0 && !isBaseEarlier) return 0;
  const words = new Uint32Array(2);
  const add = ({ actor, stamp }: Dot, tag: number): void => toggleInto(words, 0, 0, stamp, actors.wordOf(actor) ^ tag);
  if (base !== undefined && isOnValue) add(base, BASE_TAG);
  for (const { actor, stamp, replacedStamp } of pending) {
    add({ actor, stamp }, SUM_TAG);
    if (replacedStamp !== NO_STAMP) add({ actor, stamp: replacedStamp }, REPLACED_TAG);
  }
  return words[0]! + (words[1]! & 0x1f_ffff) * 2 ** 32;
}
