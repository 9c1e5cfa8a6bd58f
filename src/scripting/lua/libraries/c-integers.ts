/** Casts from numbers to C integers as in Redis on x86, where scripts can observe overflow. */

const MIN_LONG = -(2n ** 63n);

/** To 64 bits. An out-of-range value becomes the minimum integer. */
export function toLong(value: number): bigint {
  return Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : MIN_LONG;
}

export function toUnsignedLong(value: number): bigint {
  if (value >= 2 ** 64) return 0n;
  return value >= 2 ** 63 ? BigInt(value) : BigInt.asUintN(64, toLong(value));
}

/** To 64 bits first, then truncated to the low 32. */
export function toInt(value: number): number {
  return isInt(value) ? value | 0 : Number(BigInt.asIntN(32, toLong(value)));
}

/** Whether the number's integer part fits in 32 bits. */
export function isInt(value: number): boolean {
  return value > -(2 ** 31) - 1 && value < 2 ** 31;
}
