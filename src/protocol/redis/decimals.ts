/** The formats that C's `strtold` accepts. */
const HEXADECIMAL = /^([+-]?)(0x[\da-f]+)$/i;
const SHORT_INTEGER = /^-?\d{1,19}$/;
const INFINITE = /^[+-]?inf(?:inity)?$/i;
const DECIMAL = /^([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d{1,5}))?$/;

/** The range of C's `long double`, with which Redis computes. */
const MAX_EXPONENT = 4_932;

/** The decimal places that Redis prints (util.c, `ld2string`). */
const SHOWN_DIGITS = 17;
const POWERS_OF_TEN = Array.from({ length: SHOWN_DIGITS + 1 }, (_, exponent) => 10n ** BigInt(exponent));
const UNITS_OF_ONE = POWERS_OF_TEN[SHOWN_DIGITS]!;

/** `digits` × 10^`exponent`. */
interface Decimal {
  readonly digits: bigint;
  readonly exponent: number;
}

/**
 * Parses a decimal as a fixed-point integer in units of 10^−17, rounded half away from zero; undefined if it is not a
 * finite number. Sums of such integers do not depend on their order, and 0.1 + 0.2 is 0.3.
 */
export function parseUnits(text: string): bigint | undefined {
  if (SHORT_INTEGER.test(text)) return BigInt(text) * UNITS_OF_ONE;
  const decimal = parseDecimal(text);
  return decimal && unitsOf(decimal);
}

export function isInfinite(text: string): boolean {
  return INFINITE.test(text);
}

/** Formats a fixed-point integer in units of 10^−17, without trailing zeros. */
export function textOfUnits(units: bigint): string {
  const integer = units / UNITS_OF_ONE;
  if (integer * UNITS_OF_ONE === units) return String(integer);
  const text = String(units < 0n ? -units : units).padStart(SHOWN_DIGITS + 1, '0');
  const fraction = text.slice(-SHOWN_DIGITS).replace(/0+$/, '');
  const whole = text.slice(0, -SHOWN_DIGITS);
  const sign = units < 0n ? '-' : '';
  return `${sign}${whole}.${fraction}`;
}

function parseDecimal(text: string): Decimal | undefined {
  const hexadecimal = HEXADECIMAL.exec(text);
  if (hexadecimal !== null) {
    const digits = BigInt(hexadecimal[2]!);
    return { digits: hexadecimal[1] === '-' ? -digits : digits, exponent: 0 };
  }
  const match = DECIMAL.exec(text);
  if (match === null) return undefined;
  const [, sign, whole = '', fraction = '', power = '0'] = match;
  if (whole + fraction === '' || Math.abs(Number(power)) > MAX_EXPONENT) return undefined;
  const digits = BigInt(whole + fraction);
  return { digits: sign === '-' ? -digits : digits, exponent: Number(power) - fraction.length };
}

function unitsOf({ digits, exponent }: Decimal): bigint {
  return digits < 0n ? -roundTo(-digits, exponent) : roundTo(digits, exponent);
}

/** `digits` × 10^`exponent` in units of 10^−17, rounded half up. */
function roundTo(digits: bigint, exponent: number): bigint {
  const shift = exponent + SHOWN_DIGITS;
  if (shift >= 0) return digits * (POWERS_OF_TEN[shift] ?? 10n ** BigInt(shift));
  const unit = 10n ** BigInt(-shift);
  return (digits + unit / 2n) / unit;
}
