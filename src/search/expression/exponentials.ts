/*
 * Powers and logarithms that are the same on all replicas. Those of `Math` differ in the last digit between versions of
 * Node.js. These sum series in fixed point and round at the end, so 10^-5 equals 0.00001, as it does in C.
 */

const FRACTION_BITS = 160n;
const ONE = 1n << FRACTION_BITS;
const SCALE = Number(ONE);
const LN2 = lnOfMantissa(2n * ONE);

/** With this exponent, the power of any base but ±1 overflows or underflows. */
const MAX_EXPONENT = 1e30;
/** Beyond the binary exponent of any double. */
const MAX_DOUBLINGS = 1_100n;

export function exp(x: number): number {
  return Number.isNaN(x) ? x : exponential(toFixed(x));
}

export function log(x: number): number {
  return logarithm(x, ONE);
}

export function log2(x: number): number {
  return logarithm(x, LN2);
}

export function pow(base: number, exponent: number): number {
  if (base === 1 || exponent === 0) return 1;
  if (Number.isNaN(base) || Number.isNaN(exponent)) return Number.NaN;
  const size = Math.abs(base);
  const sign = (base < 0 || Object.is(base, -0)) && Math.abs(exponent % 2) === 1 ? -1 : 1;
  if (size === 0 || size === Number.POSITIVE_INFINITY) return sign * (exponent > 0 ? size : 1 / size);
  if (base < 0 && Math.floor(exponent) !== exponent) return Number.NaN;
  return sign * exponential((toFixed(exponent) * ln(size)) >> FRACTION_BITS);
}

function toFixed(x: number): bigint {
  return BigInt(Math.trunc(SCALE * Math.max(-MAX_EXPONENT, Math.min(x, MAX_EXPONENT))));
}

function logarithm(x: number, lnOfBase: bigint): number {
  if (x === 0) return Number.NEGATIVE_INFINITY;
  if (x < 0) return Number.NaN;
  return Number.isFinite(x) ? Number((ln(x) << FRACTION_BITS) / lnOfBase) / SCALE : x;
}

/** @param x positive and finite. */
function ln(x: number): bigint {
  let [mantissa, doublings] = [x, 0];
  for (; mantissa >= 2; doublings++) mantissa /= 2;
  for (; mantissa < 1; doublings--) mantissa *= 2;
  return BigInt(doublings) * LN2 + lnOfMantissa(toFixed(mantissa));
}

/** 2 (z + z³/3 + z⁵/5 + …) with z = (m − 1) / (m + 1), for m from 1 to 2. */
function lnOfMantissa(m: bigint): bigint {
  const z = ((m - ONE) << FRACTION_BITS) / (m + ONE);
  const square = (z * z) >> FRACTION_BITS;
  let sum = 0n;
  for (let n = 1n, power = z; power > 0n; n += 2n, power = (power * square) >> FRACTION_BITS) sum += power / n;
  return 2n * sum;
}

/** 2^k (1 + r + r²/2! + …) with x = k ln 2 + r. */
function exponential(x: bigint): number {
  const [k, r] = [x / LN2, x % LN2];
  if (k > MAX_DOUBLINGS) return Number.POSITIVE_INFINITY;
  if (k < -MAX_DOUBLINGS) return 0;
  let sum = 0n;
  for (let n = 1n, term = ONE; term !== 0n; term = ((term * r) >> FRACTION_BITS) / n++) sum += term;
  // 2^k alone may be out of range.
  return (Number(sum) / SCALE) * powerOfTwo(k / 2n) * powerOfTwo(k - k / 2n);
}

function powerOfTwo(k: bigint): number {
  return k < 0n ? 1 / Number(1n << -k) : Number(1n << k);
}
