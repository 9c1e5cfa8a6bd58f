import { MAX_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { AssertionError, assert } from '../../lib/assert.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { Digest } from '../../storage/merkle/contribution.ts';
import { readNatural, readSlot, readStamp, readWord } from './checked-reads.ts';
import type { RecordCodec } from './record-codec.ts';

/** The codec of one kind of value in a message. `write` asserts that `read` will return the value. */
export interface Field<T> {
  write(draft: Draft, value: T): void;
  /** @throws MalformedMessageError */
  read(input: ByteReader, records: RecordCodec): T;
}

/** A message that is being written. */
export interface Draft {
  readonly out: ByteWriter;
  readonly records: RecordCodec;
  /** The last field may put its last bytes here. They are sent by reference, without a copy. */
  body: Uint8Array | undefined;
}

export type ValueOf<F> = F extends Field<infer T> ? T : never;

/** Returns `value`, which must be an integer in [0, limit). */
function below(limit: number, value: number): number {
  if (Number.isInteger(value) && value >= 0 && value < limit) return value;
  throw new AssertionError(`Cannot write ${value}: it is not a non-negative integer below ${limit}`);
}

export const u8: Field<number> = { write: ({ out }, value) => out.u8(below(2 ** 8, value)), read: input => input.u8() };
export const u16: Field<number> = {
  write: ({ out }, value) => out.u16(below(2 ** 16, value)),
  read: input => input.u16(),
};
export const u32: Field<number> = {
  write: ({ out }, value) => out.u32(below(2 ** 32, value)),
  read: input => input.u32(),
};
export const f64: Field<number> = { write: ({ out }, value) => out.f64(value), read: input => input.f64() };
/** A non-negative safe integer. */
export const natural: Field<number> = {
  write: ({ out }, value) => out.natural(value),
  read: input => readNatural(input, 'a number'),
};
export const stamp: Field<Stamp> = { write: ({ out }, value) => out.f64(below(MAX_STAMP + 1, value)), read: readStamp };
export const slot: Field<number> = { write: ({ out }, value) => out.u16(below(SLOT_COUNT, value)), read: readSlot };

export const boolean: Field<boolean> = {
  write: ({ out }, value) => out.u8(value ? 1 : 0),
  read: input => input.u8() === 1,
};

/** Length-prefixed bytes (u32). */
export const bytes: Field<Uint8Array> = { write: ({ out }, value) => out.bytes(value), read: input => input.bytes() };
/** The bytes up to the end of the message. */
export const rest: Field<Uint8Array> = { write: ({ out }, value) => out.raw(value), read: input => input.rest() };

export const digest: Field<Digest> = {
  write({ out }, [low, high]) {
    out.u32(low);
    out.u32(high);
  },
  read: input => [input.u32(), input.u32()],
};

export const dot: Field<Dot> = {
  write: ({ out, records }, { actor, stamp }) => records.writeDot(out, actor, stamp),
  read: (input, records) => records.readDot(input),
};

/** One of `words`, as its index (u8). */
export function word<T extends string>(words: readonly T[]): Field<T> {
  return {
    write: ({ out }, value) => out.u8(below(words.length, words.indexOf(value))),
    read: input => readWord(input, words, 'a word'),
  };
}

/** A count, then each element. Nothing is preallocated, so a forged count only runs into the end of the message. */
export function list<T>(count: Field<number>, element: Field<T>): Field<readonly T[]> {
  return {
    write(draft, values) {
      count.write(draft, values.length);
      for (const value of values) element.write(draft, value);
    },
    read(input, records) {
      const values: T[] = [];
      for (let left = count.read(input, records); left > 0; left--) values.push(element.read(input, records));
      return values;
    },
  };
}

/** The fields one after another, in the order in which they are listed. */
export function struct<T extends object>(fields: { [Name in keyof T]: Field<T[Name]> }): Field<Readonly<T>> {
  const names = Object.keys(fields) as (keyof T)[];
  return {
    write(draft, value) {
      for (const name of names) fields[name].write(draft, value[name]);
    },
    read(input, records) {
      const value = {} as T;
      for (const name of names) value[name] = fields[name].read(input, records);
      return value;
    },
  };
}

/** Concatenates two structs into one object. */
export function concat<A extends object, B extends object>(first: Field<A>, second: Field<B>): Field<A & B> {
  return {
    write(draft, value) {
      first.write(draft, value);
      second.write(draft, value);
    },
    read: (input, records) => Object.assign(first.read(input, records), second.read(input, records)),
  };
}

/** @param fault validates a value in both directions, and returns the reason if it is invalid. */
export function checked<T>(field: Field<T>, fault: (value: T) => string | undefined): Field<T> {
  return {
    write(draft, value) {
      const reason = fault(value);
      assert(reason === undefined, `Cannot write a message: ${reason}`);
      field.write(draft, value);
    },
    read(input, records) {
      const value = field.read(input, records);
      const reason = fault(value);
      if (reason !== undefined) throw new MalformedMessageError(`Cannot read a message: ${reason}`);
      return value;
    },
  };
}

/** Rejects trailing bytes after the field. Other messages ignore them, so that a later version can append fields. */
export function last<T>(field: Field<T>): Field<T> {
  return {
    write: field.write,
    read(input, records) {
      const value = field.read(input, records);
      if (input.remaining === 0) return value;
      throw new MalformedMessageError(`Cannot read a message: it has ${input.remaining} trailing bytes`);
    },
  };
}
