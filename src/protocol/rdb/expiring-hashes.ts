// The RDB encodings of hashes with fields that expire. Redis 7.4 and Valkey 9 each have their own.

import type { CollectionEncoding, RdbElement } from './encodings.ts';
import { FIRST_VALKEY_VERSION } from './file-items.ts';
import { readListpack } from './packed-collections.ts';
import { RdbFormatError } from './rdb-error.ts';
import type { RdbInput } from './rdb-input.ts';
import type { RdbOutput } from './rdb-output.ts';
import { type ElementOutput, writeElement } from './value-output.ts';

/** The type byte that Redis writes for a large hash. It loads a small one from it too. */
export const EXPIRING_HASH = 24;
/** The first RDB version with that type, that of Redis 7.4. */
export const EXPIRING_HASH_VERSION = 12;

/** The latest expiry that Redis accepts for a field, in the year 4199. */
export const MAX_FIELD_EXPIRY_MS = 2 ** 46 - 1;

/** Each field begins with its expiry: 0 for none, or else 1 plus its distance from `baseMs`. */
function table(baseMs: number): CollectionEncoding {
  const readPart = (input: RdbInput): RdbElement[] => {
    const distance = input.length();
    return [field(input.string(), input.string(), distance === 0 ? undefined : baseMs + distance - 1)];
  };
  return { type: 'hash', isCounted: true, readPart };
}

const LISTPACK: CollectionEncoding = {
  type: 'hash',
  isCounted: false,
  readPart: input => triples(readListpack(input)),
};

/** By type byte. The first two are those of release candidates, and the others begin with the earliest expiry. */
const REDIS_EXPIRING_HASHES: Readonly<Record<number, CollectionEncoding>> = {
  22: table(1),
  23: LISTPACK,
  [EXPIRING_HASH]: { ...table(1), readHeader: input => table(timeIn(input)) },
  25: {
    ...LISTPACK,
    readHeader(input) {
      timeIn(input);
      return LISTPACK;
    },
  },
};

/** Each field ends with its expiry, which is -1 for none. */
const VALKEY_EXPIRING_HASHES: Readonly<Record<number, CollectionEncoding>> = {
  22: {
    type: 'hash',
    isCounted: true,
    readPart(input) {
      const [item, value, atMs] = [input.string(), input.string(), timeIn(input)];
      return [field(item, value, atMs === -1 ? undefined : atMs)];
    },
  },
};

/** @param version the RDB version of the file or payload. @returns undefined for any other type. */
export function expiringHashEncoding(type: number, version: number): CollectionEncoding | undefined {
  return (version >= FIRST_VALKEY_VERSION ? VALKEY_EXPIRING_HASHES : REDIS_EXPIRING_HASHES)[type];
}

function timeIn(input: RdbInput): number {
  return Number(input.raw(8).readBigInt64LE());
}

/** Field, value, and expiry or 0. */
function* triples(elements: Iterator<Buffer, unknown>): Generator<RdbElement> {
  for (let item = elements.next(); !item.done; item = elements.next()) {
    const [value, time] = [elements.next(), elements.next()];
    if (value.done || time.done) throw new RdbFormatError('the last field has no value or no expiry');
    const atMs = /^\d{1,19}$/.test(time.value.toString('latin1', 0, 20)) ? Number(String(time.value)) : -1;
    yield field(item.value, value.value, atMs === 0 ? undefined : atMs);
  }
}

/** Valkey allows later times than Redis. They become the latest one. */
function field(item: Buffer, value: Buffer, atMs: number | undefined): RdbElement {
  if (atMs === undefined) return { item, value };
  if (atMs < 0) throw new RdbFormatError('the expiry of a field is not a time');
  return { item, value, expiryAtMs: Math.min(Math.max(1, atMs), MAX_FIELD_EXPIRY_MS) };
}

/**
 * Begins a value of the type `EXPIRING_HASH`. Returns a function that writes a field, whose expiry is 0 if it has none.
 *
 * @param earliestMs no field expires before this time.
 */
export function beginExpiringHash(out: RdbOutput, count: number, earliestMs: number): ElementOutput {
  out.littleEndian(earliestMs, 8);
  out.count(count);
  return (name, value, atMs) => {
    out.count(atMs === 0 ? 0 : atMs - earliestMs + 1);
    writeElement(out, 'hash', name, value, 0);
  };
}
