/** Integers up to this magnitude are written with all their digits. */
const MAX_EXACT_INTEGER = 2 ** 62;

/**
 * Formats a double with the fewest digits that identify it, in the notation of Redis 7.2 (util.c, `d2string`): `0.1`,
 * `1e-7`, `1e+20`, `inf`, `nan`.
 */
export function shortestDouble(value: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  if (Object.is(value, -0)) return '-0';
  if (Number.isSafeInteger(value)) return String(value);
  const magnitude = Math.abs(value);
  if (magnitude >= 1e-3 && magnitude < 1e4) return String(value);
  if (Number.isInteger(value) && magnitude <= MAX_EXACT_INTEGER) return String(BigInt(value));
  const scientific = value.toExponential();
  const [mantissa, power] = magnitude.toExponential().split('e') as [string, string];
  const digits = mantissa.replace('.', '');
  const trailingZeros = Number(power) + 1 - digits.length;
  if (trailingZeros >= 0)
    return trailingZeros < 8 ? `${value < 0 ? '-' : ''}${digits}${'0'.repeat(trailingZeros)}` : scientific;
  // Up to six decimals need no exponent. JavaScript uses none for these numbers either.
  return trailingZeros > -7 ? String(value) : scientific;
}
