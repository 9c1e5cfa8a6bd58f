import { bitsInBytes, indexOfOther } from '../../lib/bits.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { LongRead } from '../../types/dataset/dataset-keys.ts';
import type { KeyCommand } from '../core/command.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../syntax/errors.ts';
import { BITMAP_DEFAULTS, BYTES_PER_STEP, bitAt, byteOfBit } from './bitmap-command.ts';

/** A half-open range of bits; empty if `to <= from`. */
interface BitSpan {
  readonly from: number;
  readonly to: number;
}

const SEARCH_DEFAULTS = { ...BITMAP_DEFAULTS, scope: 'keys', flags: ['readonly'], keyFlags: ['RO', 'access'] } as const;

export const BITCOUNT: KeyCommand = {
  ...SEARCH_DEFAULTS,
  name: 'bitcount',
  usage: 'key [start end [BYTE|BIT]]',
  summary: 'Count the 1 bits of a string or of a range of it',
  run: ({ args, keys }) =>
    keys.readInSlices(args[1]!, value => {
      if (value === undefined) return known(0);
      const span = spanToCount(args.slice(2), value.length);
      return typeof span === 'string' ? refused(span) : countBits(value, span);
    }),
};

export const BITPOS: KeyCommand = {
  ...SEARCH_DEFAULTS,
  name: 'bitpos',
  usage: 'key bit [start [end [BYTE|BIT]]]',
  summary: 'Return the position of the first 0 or 1 bit in a string',
  run({ args, keys, reply }) {
    const bit = parseInteger(args[2]!);
    if (bit === undefined) return reply.error(NOT_AN_INTEGER);
    if (bit !== 0 && bit !== 1) return reply.error('ERR The bit argument must be 1 or 0.');
    keys.readInSlices(args[1]!, value => {
      // A missing key counts as an endless string of zeros.
      if (value === undefined) return known(bit === 1 ? -1 : 0);
      const span = spanToSearch(args.slice(3), value.length);
      if (typeof span === 'string') return refused(span);
      // The value is also padded with zeros, unless the client has given an end.
      const isZeroPadded = bit === 0 && args.length < 5 && span.from < span.to;
      return findBit(value, bit, span, isZeroPadded ? span.to : -1);
    });
  },
};

function countBits(value: Uint8Array, { from, to }: BitSpan): LongRead {
  const [first, end] = [byteOfBit(from), byteOfBit(to + 7)];
  if (from >= to) return known(0);
  // Subtract the bits of the first and last byte that lie outside the range.
  let bits = -countOneByOne(value, first * 8, from) - countOneByOne(value, to, end * 8);
  return {
    steps: Math.ceil((end - first) / BYTES_PER_STEP),
    run(step, lastStep) {
      bits += bitsInBytes(value, first + step * BYTES_PER_STEP, Math.min(end, first + lastStep * BYTES_PER_STEP));
      return false;
    },
    reply: reply => reply.integer(bits),
  };
}

function countOneByOne(value: Uint8Array, from: number, to: number): number {
  let bits = 0;
  for (let at = from; at < to; at++) bits += bitAt(value, at);
  return bits;
}

/** @param otherwise the reply if the span has no such bit. */
function findBit(value: Uint8Array, bit: 0 | 1, { from, to }: BitSpan, otherwise: number): LongRead {
  const [first, end] = [byteOfBit(from), byteOfBit(to + 7)];
  const skipped = bit === 1 ? 0 : 0xff;
  let found = otherwise;
  return {
    steps: Math.max(0, Math.ceil((end - first) / BYTES_PER_STEP)),
    run(step, lastStep) {
      const sliceEnd = Math.min(end, first + lastStep * BYTES_PER_STEP);
      const next = (at: number): number => indexOfOther(value, skipped, at, sliceEnd);
      for (let i = next(first + step * BYTES_PER_STEP); i < sliceEnd; i = next(i + 1)) {
        for (let at = Math.max(from, i * 8); at < Math.min(to, i * 8 + 8); at++) {
          if (bitAt(value, at) !== bit) continue;
          found = at;
          return true;
        }
      }
      return false;
    },
    reply: reply => reply.integer(found),
  };
}

function known(integer: number): LongRead {
  return { steps: 0, run: () => true, reply: reply => reply.integer(integer) };
}

function refused(error: string): LongRead {
  return { steps: 0, run: () => true, reply: reply => reply.error(error) };
}

/** Parses `[start end [BYTE|BIT]]`. @returns the range or an error. */
function spanToCount(args: readonly Buffer[], length: number): BitSpan | string {
  if (args.length === 0) return { from: 0, to: length * 8 };
  if (args.length === 1 || args.length > 3) return SYNTAX_ERROR;
  const [start, end] = [parseInteger(args[0]!), parseInteger(args[1]!)];
  if (start === undefined || end === undefined) return NOT_AN_INTEGER;
  // Redis validates the unit only after this check.
  if (start < 0 && end < 0 && start > end) return { from: 0, to: 0 };
  const unit = bitsPerUnit(args[2]);
  return unit === undefined ? SYNTAX_ERROR : spanOf(start, end, unit, length);
}

/** Parses `[start [end [BYTE|BIT]]]`. @returns the range or an error. */
function spanToSearch(args: readonly Buffer[], length: number): BitSpan | string {
  if (args.length > 3) return SYNTAX_ERROR;
  const start = args.length === 0 ? 0 : parseInteger(args[0]!);
  if (start === undefined) return NOT_AN_INTEGER;
  const unit = bitsPerUnit(args[2]);
  if (unit === undefined) return SYNTAX_ERROR;
  const end = args.length < 2 ? -1 : parseInteger(args[1]!);
  return end === undefined ? NOT_AN_INTEGER : spanOf(start, end, unit, length);
}

function bitsPerUnit(argument: Buffer | undefined): 1 | 8 | undefined {
  if (argument === undefined || isKeyword(argument, 'byte')) return 8;
  return isKeyword(argument, 'bit') ? 1 : undefined;
}

/** `start` and `end` are inclusive. Negative values count from the end. */
function spanOf(start: number, end: number, unit: 1 | 8, length: number): BitSpan {
  const units = (length * 8) / unit;
  const from = Math.max(0, start < 0 ? units + start : start);
  const last = Math.min(units - 1, Math.max(0, end < 0 ? units + end : end));
  return { from: from * unit, to: (last + 1) * unit };
}
