/**
 * A HyperLogLog as a CRDT, with the same base and generations as a counter (`generations.ts`).
 *
 * Registers merge by their maximum, which cannot be undone. So those that a write may remove separately are kept apart,
 * in *sketches*, one for each generation. Each node that finds the key missing begins one, and the value is their union:
 *
 *     n1   PFADD k a (1)   DEL k (3)
 *     n2                                PFADD k b (5)      k is {b}, whichever two records merge first
 *
 * A `SET`, deletion or flush removes the sketches that began before it, with all later additions to them. An addition
 * goes to the oldest of the sketches that expire last, so no sketch has registers from one that is removed earlier.
 *
 * Additions to a HyperLogLog that a `SET` has written are a sketch with the dot of that `SET`. A base with a value
 * hides all other sketches, which began concurrently.
 */
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { murmurHash64 } from '../../lib/murmur-hash.ts';
import { HyperLogLog, REGISTERS, unionOf } from '../../protocol/hyperloglog/hyperloglog.ts';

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
  /** An eviction has removed the sketches that began up to this timestamp; `NO_STAMP` if none has. */
  readonly evictedUpTo: Stamp;
}

/** The CRDT merge of two copies of a sketch: the maximum of each register. */
export function joinSketch(a: Sketch, b: Sketch): Sketch {
  if (a.registers === undefined && b.registers === undefined) return a.checksum >= b.checksum ? a : b;
  if (a.registers === undefined || b.registers === undefined) return a.registers === undefined ? b : a;
  return Buffer.compare(a.registers, b.registers) === 0 ? a : sketchOf(a.since, [a.registers, b.registers]);
}

export function sketchOf(since: Dot, parts: readonly Uint8Array[]): Sketch {
  const registers = unionOf(parts);
  return { since, registers, isValue: false, checksum: murmurHash64(registers, 0).low };
}

/** A HyperLogLog with only those registers of `value` that are higher than in `before`. */
export function raisedAbove(value: Uint8Array, before: Uint8Array): Uint8Array {
  const [raised, old] = [new Uint8Array(REGISTERS), new Uint8Array(REGISTERS)];
  HyperLogLog.of(value).raiseAll(raised);
  HyperLogLog.of(before).raiseAll(old);
  const log = HyperLogLog.empty();
  for (let i = 0; i < REGISTERS; i++) if (raised[i]! > old[i]!) log.raise(i, raised[i]!);
  return log.invalidateAndGetBytes();
}

/** The bytes of registers that a record has besides its value. */
export function extraBytesOf(sketches: Sketches | undefined): number {
  return sketches?.live.reduce((bytes, { registers }) => bytes + (registers?.length ?? 0), 0) ?? 0;
}
