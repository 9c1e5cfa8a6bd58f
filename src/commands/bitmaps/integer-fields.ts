import { MAX_INTEGER_BYTES, parseExactInt64, parseInteger } from '../../protocol/resp/int64.ts';
import { isKeyword, keywordIn } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../syntax/errors.ts';
import { byteOfBit, NOT_A_BIT_OFFSET, parseBitOffset } from './bitmap-command.ts';

/** A big-endian integer of up to 64 bits at any bit offset of a string. */
export interface BitField {
  /** The offset of the first bit. */
  readonly offset: number;
  readonly width: number;
  readonly isSigned: boolean;
}

const OVERFLOWS = ['wrap', 'sat', 'fail'] as const;

export interface BitFieldOperation {
  readonly kind: 'get' | 'set' | 'incrby';
  readonly field: BitField;
  /** The value of `SET`, or the increment of `INCRBY`. */
  readonly amount: bigint;
  readonly overflow: (typeof OVERFLOWS)[number];
}

const HASH = 0x23;
const INVALID_TYPE = 'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.';

/** Parses `[GET type offset|OVERFLOW …|SET type offset value|INCRBY type offset n]…`, or returns an error. */
export function parseBitFields(args: readonly Buffer[]): readonly BitFieldOperation[] | string {
  const operations: BitFieldOperation[] = [];
  let overflow: BitFieldOperation['overflow'] = 'wrap';
  for (let i = 0; i < args.length; i++) {
    const left = args.length - i - 1;
    if (isKeyword(args[i]!, 'overflow') && left >= 1) {
      const given = keywordIn(args[i + 1]!, OVERFLOWS);
      if (given === undefined) return 'ERR Invalid OVERFLOW type specified';
      overflow = given;
      i++;
      continue;
    }
    const kind = keywordIn(args[i]!, ['get', 'set', 'incrby']);
    const operands = kind === 'get' ? 2 : 3;
    if (kind === undefined || left < operands) return SYNTAX_ERROR;
    const field = parseField(args[i + 1]!, args[i + 2]!);
    if (typeof field === 'string') return field;
    const amount = kind === 'get' ? 0n : parseAmount(args[i + 3]!);
    if (amount === undefined) return NOT_AN_INTEGER;
    operations.push({ kind, field, amount, overflow });
    i += operands;
  }
  return operations;
}

/** @param type `i` or `u` and the width. @param position a bit offset, or `#n` for n times the width. */
function parseField(type: Buffer, position: Buffer): BitField | string {
  const sign = type.toString('latin1', 0, 1);
  const width = parseInteger(type.subarray(1));
  const isSigned = sign === 'i';
  if ((!isSigned && sign !== 'u') || width === undefined || width < 1 || width > (isSigned ? 64 : 63))
    return INVALID_TYPE;
  const isCounted = position[0] === HASH;
  const given = isCounted ? parseInteger(position.subarray(1)) : undefined;
  const offset = parseBitOffset(given === undefined ? position : Buffer.from(String(given * width)));
  return offset === undefined ? NOT_A_BIT_OFFSET : { offset, width, isSigned };
}

function parseAmount(argument: Buffer): bigint | undefined {
  return argument.length > MAX_INTEGER_BYTES ? undefined : parseExactInt64(argument.toString('latin1'));
}

/** Bits past the end of the string are 0. */
export function readField(bytes: Uint8Array, { offset, width, isSigned }: BitField): bigint {
  const end = offset + width;
  const covering = integerOf(bytes, byteOfBit(offset), byteOfBit(end + 7));
  const bits = covering >> BigInt(unusedBits(end));
  return isSigned ? BigInt.asIntN(width, bits) : BigInt.asUintN(width, bits);
}

/** Returns the bytes that cover the field, starting at `byteOfBit(offset)`, with the field set to `value`. */
export function bytesWithField(bytes: Uint8Array, { offset, width }: BitField, value: bigint): Buffer {
  const end = offset + width;
  const [first, last] = [byteOfBit(offset), byteOfBit(end + 7)];
  const shift = BigInt(unusedBits(end));
  const mask = ((1n << BigInt(width)) - 1n) << shift;
  let all = (integerOf(bytes, first, last) & ~mask) | (BigInt.asUintN(width, value) << shift);
  const written = Buffer.alloc(last - first);
  for (let i = written.length - 1; i >= 0; i--, all >>= 8n) written[i] = Number(all & 0xffn);
  return written;
}

/** The number of bits between `end` and the next byte boundary. */
function unusedBits(end: number): number {
  return (8 - (end % 8)) % 8;
}

function integerOf(bytes: Uint8Array, from: number, to: number): bigint {
  let integer = 0n;
  for (let i = from; i < to; i++) integer = (integer << 8n) | BigInt(bytes[i] ?? 0);
  return integer;
}

/** The field's value after `SET` or `INCRBY`; undefined on overflow with `FAIL`. */
export function resultOf(before: bigint, { kind, field, amount, overflow }: BitFieldOperation): bigint | undefined {
  const { width, isSigned } = field;
  // As in Redis, a negative value wraps to a large one for an unsigned field.
  const set = isSigned ? amount : BigInt.asUintN(64, amount);
  const result = kind === 'set' ? set : before + amount;
  const min = isSigned ? -(1n << BigInt(width - 1)) : 0n;
  const max = min + (1n << BigInt(width)) - 1n;
  if (result >= min && result <= max) return result;
  if (overflow === 'sat') return result < min ? min : max;
  if (overflow === 'fail') return undefined;
  return isSigned ? BigInt.asIntN(width, result) : BigInt.asUintN(width, result);
}
