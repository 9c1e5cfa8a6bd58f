import type { ActorIndex, Actors } from '../clock/actors.ts';
import type { Stamp } from '../clock/hybrid-clock.ts';
import type { Dot } from '../clock/version-vector.ts';
import { type ByteReader, MalformedMessageError } from '../lib/byte-reader.ts';
import type { ByteWriter } from '../lib/byte-writer.ts';
import { type ActorTotal, type Counter, MAX_NUMBER_BYTES, markOf } from '../store/records/counter-crdt.ts';
import { readStamp } from './checked-reads.ts';

const BASE = 1;
const ON_VALUE = 2;
const BASE_VALUE = 4;
const EXPIRED = 8;

/** A total has at least an actor of one byte, three timestamps, and two integers. */
const LEAST_TOTAL_BYTES = 28;

interface DotCodec {
  writeDot(out: ByteWriter, actor: ActorIndex, stamp: Stamp): void;
  readDot(input: ByteReader): Dot;
}

/**
 * Encodes and decodes the counter CRDT of a record.
 *
 *     flags u8 (1 base, 2 on a value, 4 the base's value, 8 expired) · [base: dot] · [expired: dot]
 *     · [value: u16 length, bytes]
 *     · u16 × (dot of the last increment, since f64, sum, timestamp f64 and sum that was replaced)
 *
 * A sum is an integer of any size: a length (u8), then twice its magnitude, plus 1 if it is negative.
 */
export class CounterCodec {
  readonly #actors: Actors;
  readonly #dots: DotCodec;

  constructor(actors: Actors, dots: DotCodec) {
    this.#actors = actors;
    this.#dots = dots;
  }

  write(out: ByteWriter, { base, expired, isOnValue, baseValue, totals }: Counter): void {
    out.u8(
      (base === undefined ? 0 : BASE) |
        (isOnValue ? ON_VALUE : 0) |
        (baseValue === undefined ? 0 : BASE_VALUE) |
        (expired === undefined ? 0 : EXPIRED),
    );
    for (const dot of [base, expired]) if (dot !== undefined) this.#dots.writeDot(out, dot.actor, dot.stamp);
    if (baseValue !== undefined) {
      out.u16(baseValue.length);
      out.raw(baseValue);
    }
    this.writeTotals(out, totals);
  }

  writeTotals(out: ByteWriter, totals: readonly ActorTotal[]): void {
    out.u16(totals.length);
    for (const { actor, stamp, since, sum, replacedStamp, replaced } of totals) {
      this.#dots.writeDot(out, actor, stamp);
      out.f64(since);
      writeSum(out, sum);
      out.f64(replacedStamp);
      writeSum(out, replaced);
    }
  }

  read(input: ByteReader): Counter {
    const flags = input.u8();
    const base = flags & BASE ? this.#dots.readDot(input) : undefined;
    const expired = flags & EXPIRED ? this.#dots.readDot(input) : undefined;
    // A copy, because the store keeps it longer than the message.
    const baseValue = flags & BASE_VALUE ? Buffer.from(input.raw(lengthOf(input))) : undefined;
    const totals = this.readTotals(input);
    const counter = { base, expired, isOnValue: (flags & ON_VALUE) !== 0, baseValue, totals };
    return { ...counter, mark: markOf(this.#actors, counter) };
  }

  readTotals(input: ByteReader): readonly ActorTotal[] {
    const totals: ActorTotal[] = [];
    const count = input.u16();
    if (count * LEAST_TOTAL_BYTES > input.remaining)
      throw new MalformedMessageError(
        `Cannot read a counter: ${count} totals do not fit into ${input.remaining} bytes`,
      );
    for (let left = count; left > 0; left--) {
      const { actor, stamp } = this.#dots.readDot(input);
      const [since, sum] = [readStamp(input), readSum(input)];
      totals.push({ actor, since, sum, stamp, replacedStamp: readStamp(input), replaced: readSum(input) });
    }
    return totals;
  }
}

function lengthOf(input: ByteReader): number {
  const length = input.u16();
  if (length > MAX_NUMBER_BYTES)
    throw new MalformedMessageError(
      `Cannot read a counter: its value has ${length} bytes, the limit is ${MAX_NUMBER_BYTES}`,
    );
  return length;
}

function writeSum(out: ByteWriter, sum: bigint): void {
  const hex = (sum < 0n ? -2n * sum + 1n : 2n * sum).toString(16);
  const bytes = Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex');
  out.u8(bytes.length);
  out.raw(bytes);
}

function readSum(input: ByteReader): bigint {
  const code = BigInt(`0x0${input.raw(input.u8()).toString('hex')}`);
  return code % 2n === 0n ? code / 2n : -(code / 2n);
}
