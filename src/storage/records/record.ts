import type { Actors } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { compareDots, type Dot, type VersionVector } from '../../cluster/clocks/vector-clock.ts';
import { type Counter, NO_TTL } from './counter-crdt.ts';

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

/** A missing dot sorts first. */
export function compareOptionalDots(actors: Actors, a: Dot | undefined, b: Dot | undefined): number {
  if (a === undefined || b === undefined) return (a === undefined ? 0 : 1) - (b === undefined ? 0 : 1);
  return compareDots(actors, a, b);
}

export function laterDot(actors: Actors, a: Dot | undefined, b: Dot | undefined): Dot | undefined {
  return compareOptionalDots(actors, a, b) >= 0 ? a : b;
}

/** The dot of the last `SET` or `DEL`. The dot of a counter's record belongs to its last increment, if that is later. */
export function baseOf({ dot, counter }: StoredRecord): Dot | undefined {
  return counter === undefined ? dot : counter.base;
}

/** The dots of all writes that make up the record. */
export function dotsOf({ dot, expiry, counter }: StoredRecord): readonly Dot[] {
  const dots = expiry === undefined ? [dot] : [dot, expiry.dot];
  if (counter === undefined) return dots;
  const { base, deletion, totals, lifetimes } = counter;
  const all = lifetimes === undefined ? [] : [lifetimes.ofBase, ...lifetimes.ofGenerations];
  const expiries = all.map(each => (each?.atMs === NO_TTL ? undefined : each?.dot));
  return [...dots, ...[base, deletion, ...expiries].filter(part => part !== undefined), ...totals];
}
