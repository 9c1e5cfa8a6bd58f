// The patterns are unambiguous, so that matching takes linear time.
const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
const HEXADECIMAL = /^([+-]?)0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?$/i;
const INFINITE = /^([+-]?)inf(?:inity)?$/i;

/**
 * Parses a whole text like C's `strtod`; undefined for anything else, including NaN.
 *
 * @param isExact whether to reject a number that overflows to infinity or underflows to 0.
 */
export function parseDouble(text: string, isExact: boolean): number | undefined {
  const infinite = INFINITE.exec(text);
  if (infinite !== null) return infinite[1] === '-' ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  const value = DECIMAL.test(text) ? Number(text) : parseHexadecimal(text);
  if (value === undefined || !isExact) return value;
  const isLost = value === 0 ? /[1-9a-f]/i.test(digitsOf(text)) : !Number.isFinite(value);
  return isLost ? undefined : value;
}

/** A double holds any integer of this many digits exactly. */
const EXACT_DIGITS = 15;
const ZERO = 0x30;
const POINT = 0x2e;

/**
 * Like `parseDouble` for a short, unsigned decimal without an exponent, but needs no string. Undefined for anything else.
 * The digits and the power of ten are both exact, so their quotient is correctly rounded.
 */
export function parseShortDecimal(bytes: Uint8Array): number | undefined {
  if (bytes.length === 0 || bytes.length > EXACT_DIGITS) return undefined;
  let digits = 0;
  /** 0 until the point. */
  let divisor = 0;
  for (let at = 0; at < bytes.length; at++) {
    const digit = bytes[at]! - ZERO;
    if (digit >= 0 && digit <= 9) {
      digits = 10 * digits + digit;
      divisor *= 10;
    } else if (bytes[at] === POINT && at > 0 && divisor === 0) divisor = 1;
    else return undefined;
  }
  return digits / (divisor || 1);
}

function parseHexadecimal(text: string): number | undefined {
  const match = HEXADECIMAL.exec(text);
  if (match === null) return undefined;
  const [, sign, whole = '', fraction = '', power = '0'] = match;
  const value = Number(BigInt(`0x${whole}${fraction}`)) * 2 ** (Number(power) - 4 * fraction.length);
  return sign === '-' ? -value : value;
}

/** Without the exponent. */
function digitsOf(text: string): string {
  return /x/i.test(text) ? text.replace(/p.*/i, '') : text.replace(/e.*/i, '');
}
