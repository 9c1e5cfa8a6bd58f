/** A bigint for an integer such as `1`, and a number for a float such as `1.0`. */
export type JsonNumber = bigint | number;

const INTEGER = /^(?:0|-?[1-9]\d{0,19})$/;
const MIN_INTEGER = -(2n ** 63n);
const MAX_INTEGER = 2n ** 64n - 1n;

export function isNumber(value: unknown): value is JsonNumber {
  return typeof value === 'bigint' || typeof value === 'number';
}

export function isInt64(value: JsonNumber): value is bigint {
  return typeof value === 'bigint' && BigInt.asIntN(64, value) === value;
}

/** The value of a valid JSON number. As in Redis, `-0` and integers beyond 64 bits are floats. May be infinite. */
export function numberIn(text: string): JsonNumber {
  if (!INTEGER.test(text)) return Number(text);
  const integer = BigInt(text);
  return integer >= MIN_INTEGER && integer <= MAX_INTEGER ? integer : Number(text);
}

/** The shortest text that reads back as the same finite number. A float always has a point or an exponent. */
export function numberText(value: JsonNumber): string {
  if (typeof value === 'bigint') return String(value);
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0';
  const magnitude = Math.abs(value);
  if (magnitude < 1e-5 || magnitude >= 1e16) return value.toExponential().replace('+', '');
  return Number.isInteger(value) ? `${value}.0` : String(value);
}

export interface FloatFormat {
  readonly name: string;
  readonly fractionBits: number;
  readonly maxExponent: number;
}

/** By the argument of `FPHA`. */
export const FLOAT_FORMATS = {
  fp16: { name: 'F16', fractionBits: 10, maxExponent: 15 },
  bf16: { name: 'BF16', fractionBits: 7, maxExponent: 127 },
  fp32: { name: 'F32', fractionBits: 23, maxExponent: 127 },
  fp64: { name: 'F64', fractionBits: 52, maxExponent: 1023 },
} as const satisfies Record<string, FloatFormat>;

/** Rounds to a format. @returns the shortest decimal that identifies the result; not finite if it is out of range. */
export function narrowed(value: number, format: FloatFormat): number {
  if (format === FLOAT_FORMATS.fp64) return value;
  const exact = rounded(value, format);
  if (exact === 0 || !Number.isFinite(exact)) return exact;
  for (let digits = 1; ; digits++) {
    const short = Number(exact.toPrecision(digits));
    if (rounded(short, format) === exact) return short;
  }
}

const BITS = new DataView(new ArrayBuffer(8));

/** Adding a large power of two makes the CPU round off the excess bits, with ties to even. */
function rounded(value: number, { fractionBits, maxExponent }: FloatFormat): number {
  BITS.setFloat64(0, Math.abs(value));
  const exponent = Math.max((BITS.getUint16(0) >>> 4) - 1023, 1 - maxExponent);
  const shifter = 2 ** (exponent + 52 - fractionBits);
  const magnitude = Math.abs(value) + shifter - shifter;
  return Math.sign(value) * (magnitude < 2 ** (maxExponent + 1) ? magnitude : Number.POSITIVE_INFINITY);
}
