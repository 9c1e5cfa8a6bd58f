/**
 * A HyperLogLog as a CRDT, on top of the same last-writer-wins base as a counter.
 *
 * Registers merge by their maximum, which cannot be undone. So those that a write may remove separately are kept apart,
 * in *sketches*. Each node that finds the key missing begins one, and the value is their union:
 *
 *     n1   PFADD k a (1)   DEL k (3)
 *     n2                                PFADD k b (5)      k is {b}, whichever two records merge first
 *
 * A `SET`, deletion, expiry or flush removes the sketches that began before it, with all later additions to them. An
 * addition goes to the oldest sketch, so no sketch has registers from one that is removed earlier.
 *
 * Additions to a HyperLogLog that a `SET` has written are a sketch with the dot of that `SET`. A base with a value
 * hides all other sketches, which began concurrently.
 */
import type { Actors } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { compareDots, type Dot } from '../../cluster/clocks/vector-clock.ts';
import { murmurHash64 } from '../../lib/murmur-hash.ts';
import { unionOf } from '../../protocol/hyperloglog/hyperloglog.ts';

export interface Sketch {
  /** The dot of the first write that it is built on. */
  readonly since: Dot;
  /** A canonical HyperLogLog (`unionOf`). Undefined if `isValue`, or if it was dropped after the record's expiry. */
  readonly registers: Uint8Array | undefined;
  /** Whether the registers are the record's value, as in nearly every record. They are then stored only once. */
  readonly isValue: boolean;
  /** A 32-bit hash of the registers. It stays if they are dropped, so that digests do not change. */
  readonly checksum: number;
}

export interface Sketches {
  /** Oldest first. */
  readonly live: readonly Sketch[];
  /** An expiry or eviction has removed the sketches that began up to this timestamp; `NO_STAMP` if none has. */
  readonly expiredUpTo: Stamp;
}

/** As in `Counter`. */
interface Base {
  readonly base: Dot | undefined;
  readonly isOnValue: boolean;
}

/** The sketches of a record with this value, each with its own registers. The next three functions expect that. */
export function unpackSketches(sketches: Sketches | undefined, value: Uint8Array | undefined): Sketches | undefined {
  const unpack = (sketch: Sketch): Sketch =>
    sketch.isValue ? { ...sketch, registers: value, isValue: false } : sketch;
  return sketches && { ...sketches, live: sketches.live.map(unpack) };
}

/** The CRDT merge: the sketches of both sides, and the maximum of the registers of those that both have. */
export function joinSketches(actors: Actors, a: Sketches | undefined, b: Sketches | undefined): Sketches | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  const live: Sketch[] = [];
  for (const sketch of [...a.live, ...b.live].sort((x, y) => compareDots(actors, x.since, y.since))) {
    const isShared = live.length > 0 && compareDots(actors, live.at(-1)!.since, sketch.since) === 0;
    live.push(isShared ? joinSketch(live.pop()!, sketch) : sketch);
  }
  return { live, expiredUpTo: Math.max(a.expiredUpTo, b.expiredUpTo) };
}

function joinSketch(a: Sketch, b: Sketch): Sketch {
  if (a.registers === undefined && b.registers === undefined) return a.checksum >= b.checksum ? a : b;
  if (a.registers === undefined || b.registers === undefined) return a.registers === undefined ? b : a;
  return Buffer.compare(a.registers, b.registers) === 0 ? a : sketchOf(a.since, [a.registers, b.registers]);
}

function sketchOf(since: Dot, parts: readonly Uint8Array[]): Sketch {
  const registers = unionOf(parts);
  return { since, registers, isValue: false, checksum: murmurHash64(registers, 0).low };
}

/** Returns the sketches after the write `dot` has raised the registers to those of `value`. */
export function raiseSketches(
  actors: Actors,
  { base, isOnValue }: Base,
  sketches: Sketches | undefined,
  dot: Dot,
  value: Uint8Array,
): Sketches {
  const { live, expiredUpTo } = sketches ?? { live: [], expiredUpTo: NO_STAMP };
  const since = isOnValue ? base! : (live[0]?.since ?? dot);
  const held = live[0] && compareDots(actors, live[0].since, since) === 0 ? live[0] : undefined;
  const raised = sketchOf(since, held?.registers === undefined ? [value] : [held.registers, value]);
  return { live: [raised, ...live.filter(each => each !== held)], expiredUpTo };
}

/**
 * The sketches that remain on this base, as a record stores them, and the value that they give it.
 *
 * @returns no value if no registers are visible, and no sketches if the base alone says as much.
 */
export function sketchesOnBase(
  actors: Actors,
  { base, isOnValue }: Base,
  all: Sketches,
): { readonly sketches: Sketches | undefined; readonly value: Uint8Array | undefined } {
  const orderOf = ({ since }: Sketch): number => (base === undefined ? 1 : compareDots(actors, since, base));
  const expiredUpTo = base !== undefined && all.expiredUpTo < base.stamp ? NO_STAMP : all.expiredUpTo;
  const kept = all.live.filter(each =>
    orderOf(each) === 0 ? isOnValue : orderOf(each) > 0 && each.since.stamp > expiredUpTo,
  );
  if (kept.length === 0 && expiredUpTo === NO_STAMP) return { sketches: undefined, value: undefined };
  const visible = kept.filter(each => each.registers !== undefined && (!isOnValue || orderOf(each) === 0));
  const [first] = visible;
  if (first === undefined) return { sketches: { live: kept, expiredUpTo }, value: undefined };
  if (visible.length > 1)
    return { sketches: { live: kept, expiredUpTo }, value: unionOf(visible.map(({ registers }) => registers!)) };
  const live = kept.map(each => (each === first ? { ...each, registers: undefined, isValue: true } : each));
  return { sketches: { live, expiredUpTo }, value: first.registers };
}

/** The bytes of registers that a record has besides its value. */
export function extraBytesOf(sketches: Sketches | undefined): number {
  return sketches?.live.reduce((bytes, { registers }) => bytes + (registers?.length ?? 0), 0) ?? 0;
}

/** The sketches of a record whose value is dropped after its expiry. */
export function withoutRegisters(sketches: Sketches | undefined): Sketches | undefined {
  const drop = (sketch: Sketch): Sketch => ({ ...sketch, registers: undefined, isValue: false });
  return sketches && { ...sketches, live: sketches.live.map(drop) };
}
