import type { Steps } from '../../lib/steps.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { type Meter, VALUE_UNITS } from '../dataset/meter.ts';
import { checkDepth, checkSize } from './limits.ts';
import { FLOAT_FORMATS, type FloatFormat, type JsonNumber, narrowed, numberText } from './text/numbers.ts';

const MAJOR = { unsigned: 0, negative: 1, bytes: 2, text: 3, array: 4, map: 5, tag: 6, simple: 7 } as const;

/** By the first byte. */
const SIMPLE_VALUES: Readonly<Record<number, (input: RdbInput) => string>> = {
  244: () => 'false',
  245: () => 'true',
  246: () => 'null',
  249: input => numberText(halfFloat(input.raw(2).readUInt16BE())),
  250: input => numberText(input.raw(4).readFloatBE()),
  251: input => numberText(input.raw(8).readDoubleBE()),
};

/** Readers for the elements of typed arrays (RFC 8746), by tag. The last is Redis's own, for bfloat16. */
const TYPED_ELEMENTS: Readonly<Record<number, (input: RdbInput) => JsonNumber>> = {
  64: input => BigInt(input.u8()),
  69: input => BigInt(input.unsigned(2)),
  70: input => BigInt(input.unsigned(4)),
  71: input => input.raw(8).readBigUInt64LE(),
  72: input => BigInt(input.raw(1).readInt8()),
  77: input => BigInt(input.raw(2).readInt16LE()),
  78: input => BigInt(input.raw(4).readInt32LE()),
  79: input => input.raw(8).readBigInt64LE(),
  84: input => halfFloat(input.unsigned(2)),
  85: input => input.raw(4).readFloatLE(),
  86: input => input.double(),
  65536: input => Buffer.of(0, 0, input.u8(), input.u8()).readFloatLE(),
};

const NARROW_FORMATS: Readonly<Record<number, FloatFormat>> = {
  84: FLOAT_FORMATS.fp16,
  85: FLOAT_FORMATS.fp32,
  65536: FLOAT_FORMATS.bf16,
};

function elementReaderOf(tag: number, logVersion: number): (input: RdbInput) => JsonNumber {
  const read = TYPED_ELEMENTS[tag] ?? malformed();
  // Redis saves floats in the narrowest type that holds them exactly. Earlier log versions take the shortest decimal
  // that is unique within that type, which turns 8192 into 8190.
  const format = logVersion < SINCE.exactFloats ? NARROW_FORMATS[tag] : undefined;
  return format === undefined ? read : input => narrowed(Number(read(input)), format);
}

const STRING_STEP_BYTES = 1 << 16;

/**
 * Translates the CBOR (RFC 8949) in which Redis 8.8 saves a document. The result still needs `parseJson`, which rejects
 * what JSON lacks. General decoders do not fit: they cannot yield, and they return `1.0` as `1`.
 *
 * @throws RdbFormatError or CommandError
 */
export function* cborToJson(bytes: Buffer, meter: Meter, logVersion: number): Steps<Buffer> {
  const input = new RdbInput(bytes);
  const out = meter.writer(256);

  /** @returns whether to yield. */
  function write(latin1: string): boolean {
    checkSize(out.length + latin1.length);
    out.raw(Buffer.from(latin1, 'latin1'));
    return meter.spendLinear(VALUE_UNITS + latin1.length);
  }

  function* item(depth: number): Steps<void> {
    const first = input.u8();
    const major = first >>> 5;
    if (major === MAJOR.simple) return void write((SIMPLE_VALUES[first] ?? malformed)(input));
    const argument = argumentOf(first, input);
    if (major === MAJOR.unsigned) write(String(argument));
    else if (major === MAJOR.negative) write(String(-1n - argument));
    else if (major === MAJOR.text) yield* string(input.raw(Number(argument)));
    else if (major === MAJOR.tag) yield* typedArray(elementReaderOf(Number(argument), logVersion));
    else if (major === MAJOR.bytes) malformed();
    else yield* container(major === MAJOR.map, Number(argument), depth + 1);
  }

  function* container(isMap: boolean, size: number, depth: number): Steps<void> {
    checkDepth(depth);
    write(isMap ? '{' : '[');
    for (let i = 0; i < (isMap ? 2 : 1) * size; i++) {
      if (i > 0 && write(isMap && i % 2 === 1 ? ':' : ',')) yield;
      yield* item(depth);
    }
    write(isMap ? '}' : ']');
  }

  /** Read as latin1, UTF-8 passes through `JSON.stringify` unchanged. */
  function* string(utf8: Buffer): Steps<void> {
    write('"');
    for (let at = 0; at < utf8.length; at += STRING_STEP_BYTES)
      if (write(JSON.stringify(utf8.toString('latin1', at, at + STRING_STEP_BYTES)).slice(1, -1))) yield;
    write('"');
  }

  function* typedArray(readElement: (from: RdbInput) => JsonNumber): Steps<void> {
    const first = input.u8();
    if (first >>> 5 !== MAJOR.bytes) malformed();
    const elements = new RdbInput(input.raw(Number(argumentOf(first, input))));
    write('[');
    while (elements.remaining > 0) if (write((elements.at > 0 ? ',' : '') + numberText(readElement(elements)))) yield;
    write(']');
  }

  yield* item(0);
  if (input.remaining > 0) malformed();
  return out.view();
}

function argumentOf(first: number, input: RdbInput): bigint {
  const info = first & 31;
  if (info < 24) return BigInt(info);
  return info < 28 ? BigInt(`0x${input.raw(1 << (info - 24)).toString('hex')}`) : malformed();
}

function halfFloat(bits: number): number {
  const exponent = (bits >>> 10) & 31;
  const fraction = bits & 1023;
  if (exponent === 31) malformed();
  const magnitude = (exponent === 0 ? fraction : (1024 + fraction) * (1 << (exponent - 1))) / (1 << 24);
  return bits >>> 15 === 0 ? magnitude : -magnitude;
}

function malformed(): never {
  throw new RdbFormatError('a JSON document is not valid CBOR');
}
