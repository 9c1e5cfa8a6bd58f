import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import { MAX_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import {
  type ActorTotal,
  beginningOf,
  type Counter,
  type GenerationName,
  type Lifetime,
  type Lifetimes,
  MAX_NUMBER_BYTES,
  NO_TTL,
} from './counter-crdt.ts';
import type { Sketch, Sketches } from './hyperloglog-crdt.ts';

const BASE = 1;
const ON_VALUE = 2;
const BASE_VALUE = 4;
const DELETION = 8;
const SKETCHES = 16;
const LIFETIMES = 32;

/** The flags of `Lifetimes`, and of one lifetime. */
const [HAS_BASE_VALUE, NEWEST_ALONE] = [1, 2];
const [PRESENT, DROPPED] = [1, 2];

/** In the count of totals: each is followed by a byte that says whether it is folded. 0.8.0 cannot decode that. */
const HAS_FOLDED = 0x8000;

/** A total has at least an actor of one byte, three timestamps, and two integers. */
const LEAST_TOTAL_BYTES = 28;

interface DotCodec {
  writeDot(out: ByteWriter, actor: ActorIndex, stamp: Stamp): void;
  readDot(input: ByteReader): Dot;
  readStamp(input: ByteReader): Stamp;
}

/**
 * Encodes and decodes the counter CRDT of a record.
 *
 *     flags u8 (1 base, 2 on a value, 4 the base's value, 8 deletion, 16 sketches, 32 lifetimes)
 *     · [base: dot] · [deletion: dot] · [value: u16 length, bytes]
 *     · u16 × (dot of the last increment, since f64, sum, timestamp f64 and sum that was replaced, [is folded u8])
 *     · [sketches: evicted up to f64, u16 × (since: dot, checksum u32, is the value u8, registers: u16 length, bytes)]
 *     · [lifetimes: mark f64, ended up to f64, early end f64, flags u8, lifetime, u16 × lifetime]
 *
 * A lifetime is flags u8 (1 present, 2 dropped) · [dot, time f64].
 *
 * A sum is an integer of any size: a length (u8), then twice its magnitude, plus 1 if it is negative.
 */
export class CounterCodec {
  readonly #dots: DotCodec;

  constructor(dots: DotCodec) {
    this.#dots = dots;
  }

  write(out: ByteWriter, { base, deletion, isOnValue, baseValue, totals, sketches, lifetimes, mark }: Counter): void {
    out.u8(
      (base === undefined ? 0 : BASE) |
        (isOnValue ? ON_VALUE : 0) |
        (baseValue === undefined ? 0 : BASE_VALUE) |
        (deletion === undefined ? 0 : DELETION) |
        (sketches === undefined ? 0 : SKETCHES) |
        (lifetimes === undefined ? 0 : LIFETIMES),
    );
    if (base !== undefined) this.#dots.writeDot(out, base.actor, base.stamp);
    if (deletion !== undefined) this.#dots.writeDot(out, deletion.actor, deletion.stamp);
    if (baseValue !== undefined) {
      out.u16(baseValue.length);
      out.raw(baseValue);
    }
    this.writeTotals(out, totals);
    if (sketches !== undefined) this.#writeSketches(out, sketches);
    if (lifetimes === undefined) return;
    out.f64(mark);
    out.f64(lifetimes.endedUpTo);
    out.f64(lifetimes.earlyEndMs);
    out.u8((lifetimes.hasBaseValue ? HAS_BASE_VALUE : 0) | (lifetimes.isNewestAlone ? NEWEST_ALONE : 0));
    this.#writeLifetime(out, lifetimes.ofBase);
    out.u16(lifetimes.ofGenerations.length);
    for (const lifetime of lifetimes.ofGenerations) this.#writeLifetime(out, lifetime);
  }

  #writeLifetime(out: ByteWriter, lifetime: Lifetime | undefined): void {
    if (lifetime === undefined) return out.u8(0);
    out.u8(PRESENT | (lifetime.isDropped ? DROPPED : 0));
    this.#dots.writeDot(out, lifetime.dot.actor, lifetime.dot.stamp);
    out.f64(lifetime.atMs);
  }

  #writeSketches(out: ByteWriter, { live, evictedUpTo }: Sketches): void {
    out.f64(evictedUpTo);
    out.u16(live.length);
    for (const { since, checksum, isValue, registers } of live) {
      this.#dots.writeDot(out, since.actor, since.stamp);
      out.u32(checksum);
      out.u8(isValue ? 1 : 0);
      out.u16(registers?.length ?? 0);
      if (registers !== undefined) out.raw(registers);
    }
  }

  writeTotals(out: ByteWriter, totals: readonly ActorTotal[]): void {
    const hasFolded = totals.some(({ isFolded }) => isFolded);
    out.u16(totals.length | (hasFolded ? HAS_FOLDED : 0));
    for (const { actor, stamp, since, sum, replacedStamp, replaced, isFolded } of totals) {
      this.#dots.writeDot(out, actor, stamp);
      out.f64(since);
      writeSum(out, sum);
      out.f64(replacedStamp);
      writeSum(out, replaced);
      if (hasFolded) out.u8(isFolded ? 1 : 0);
    }
  }

  read(input: ByteReader, markOf: (counter: Omit<Counter, 'mark'>) => number): Counter {
    const flags = input.u8();
    const base = flags & BASE ? this.#dots.readDot(input) : undefined;
    const deletion = flags & DELETION ? this.#dots.readDot(input) : undefined;
    // A copy, because the store keeps it longer than the message.
    const baseValue = flags & BASE_VALUE ? Buffer.from(input.raw(lengthOf(input))) : undefined;
    const totals = this.readTotals(input);
    const sketches = flags & SKETCHES ? this.#readSketches(input) : undefined;
    const isOnValue = (flags & ON_VALUE) !== 0;
    if (isOnValue && base === undefined) throw new MalformedMessageError('Cannot read a counter: its value has no dot');
    const mark = flags & LIFETIMES ? readInteger(input) : 0;
    const lifetimes = flags & LIFETIMES ? this.#readLifetimes(input) : undefined;
    const counter = { base, deletion, isOnValue, baseValue, totals, sketches, lifetimes, mark };
    if (lifetimes === undefined) counter.mark = markOf(counter);
    return counter;
  }

  #readLifetimes(input: ByteReader): Lifetimes {
    const [endedUpTo, earlyEndMs, flags] = [this.#dots.readStamp(input), readInteger(input), input.u8()];
    const [hasBaseValue, isNewestAlone] = [(flags & HAS_BASE_VALUE) !== 0, (flags & NEWEST_ALONE) !== 0];
    const ofBase = this.#readLifetime(input);
    const ofGenerations: (Lifetime | undefined)[] = [];
    for (let left = input.u16(); left > 0; left--) ofGenerations.push(this.#readLifetime(input));
    return { ofBase, hasBaseValue, isNewestAlone, ofGenerations, endedUpTo, earlyEndMs };
  }

  #readLifetime(input: ByteReader): Lifetime | undefined {
    const flags = input.u8();
    if (flags === 0) return undefined;
    return { dot: this.#dots.readDot(input), atMs: readInteger(input, NO_TTL), isDropped: (flags & DROPPED) !== 0 };
  }

  #readSketches(input: ByteReader): Sketches {
    const evictedUpTo = this.#dots.readStamp(input);
    const live: Sketch[] = [];
    for (let left = input.u16(); left > 0; left--) {
      const [since, checksum, isValue] = [this.#dots.readDot(input), input.u32(), input.u8() === 1];
      const bytes = input.raw(input.u16());
      live.push({ since, checksum, isValue, registers: bytes.length === 0 ? undefined : Buffer.from(bytes) });
    }
    return { live, evictedUpTo };
  }

  readTotals(input: ByteReader): readonly ActorTotal[] {
    const totals: ActorTotal[] = [];
    const header = input.u16();
    const count = header & ~HAS_FOLDED;
    if (count * LEAST_TOTAL_BYTES > input.remaining)
      throw new MalformedMessageError(
        `Cannot read a counter: ${count} totals do not fit into ${input.remaining} bytes`,
      );
    for (let left = count; left > 0; left--) {
      const { actor, stamp } = this.#dots.readDot(input);
      const [since, sum] = [readSince(input), readSum(input)];
      const replacedStamp = this.#dots.readStamp(input);
      const replaced = readSum(input);
      const isFolded = (header & HAS_FOLDED) !== 0 && input.u8() === 1;
      totals.push({ actor, since, sum, stamp, replaced, replacedStamp, isFolded });
    }
    return totals;
  }
}

/** Whether the encoded counter with these flags has `Lifetimes`. */
export function hasLifetimes(flags: number): boolean {
  return (flags & LIFETIMES) !== 0;
}

function readInteger(input: ByteReader, least = 0): number {
  const number = input.f64();
  if (Number.isInteger(number) && number >= least) return number;
  throw new MalformedMessageError(`Cannot read a counter: ${number} is not an integer of at least ${least}`);
}

function readSince(input: ByteReader): GenerationName {
  const since = input.f64();
  if (Number.isInteger(since) && beginningOf(since) <= MAX_STAMP) return since;
  throw new MalformedMessageError(`Cannot read a counter: ${since} is not the name of a generation`);
}

function lengthOf(input: ByteReader): number {
  const length = input.u16();
  if (length > MAX_NUMBER_BYTES)
    throw new MalformedMessageError(
      `Cannot read a counter: its value has ${length} bytes, the limit is ${MAX_NUMBER_BYTES}`,
    );
  return length;
}

/**
 * A sum on its way from or to a `bigint`, aligned to the end. Each operation on a `bigint` allocates, so it takes 64
 * bits.
 */
const SUM = new Uint8Array(256);
const SUM_WORDS = new DataView(SUM.buffer);

function writeSum(out: ByteWriter, sum: bigint): void {
  let code = sum < 0n ? -2n * sum + 1n : 2n * sum;
  let at = SUM.length - 8;
  for (; code > 0xffff_ffff_ffff_ffffn; code >>= 64n, at -= 8) SUM_WORDS.setBigUint64(at, code);
  SUM_WORDS.setBigUint64(at, code);
  while (SUM[at] === 0 && at < SUM.length - 1) at++;
  out.u8(SUM.length - at);
  out.raw(SUM, at);
}

function readSum(input: ByteReader): bigint {
  const length = input.u8();
  let at = (SUM.length - Math.max(1, length)) & ~7;
  SUM_WORDS.setBigUint64(at, 0n);
  input.copy(length, SUM, SUM.length - length);
  let code = SUM_WORDS.getBigUint64(at);
  for (at += 8; at < SUM.length; at += 8) code = (code << 64n) | SUM_WORDS.getBigUint64(at);
  return (SUM[SUM.length - 1]! & 1) === 0 ? code >> 1n : -(code >> 1n);
}
