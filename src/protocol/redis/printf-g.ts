import { NEWEST_VERSION, SINCE } from './log-version.ts';

/**
 * Formats a number like C's `%.<digits>g`: in decimal or exponent notation, without trailing zeros.
 *
 * @param version 1 is what scripts got from Coterie 0.2.0: it rounds ties up, where C rounds to even, and NaN lacks the
 * sign that it has on x86.
 */
export function printfG(value: number, digits: number, version: number = NEWEST_VERSION): string {
  if (Number.isNaN(value)) return version < SINCE.redisLua ? 'nan' : '-nan';
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  if (value === 0) return Object.is(value, -0) ? '-0' : '0';
  if (Number.isSafeInteger(value)) {
    const plain = String(value);
    if (plain.length <= digits) return plain;
  }
  return decimalNumber(value, digits) ?? anyNumber(value, digits, version);
}

/** A ten times faster path for numbers that need no exponent and are not rounding ties. */
function decimalNumber(value: number, digits: number): string | undefined {
  if (Math.abs(value) < 1e-4) return undefined;
  const text = value.toPrecision(digits);
  if (text.includes('e')) return undefined;
  const point = text.indexOf('.');
  const decimals = point < 0 ? 0 : text.length - point - 1;
  // A tie has exactly one more decimal, which is a 5. So it is an odd multiple of a power of two.
  const isBetween = Math.abs((value * 2 ** (decimals + 1)) % 2) === 1;
  return isBetween ? undefined : withoutZeros(text);
}

function anyNumber(value: number, digits: number, version: number): string {
  const [mantissa, power] = exponential(value, digits, version).split('e') as [string, string];
  const exponent = Number(power);
  if (exponent < -4 || exponent >= digits) {
    const sign = exponent < 0 ? '-' : '+';
    return `${withoutZeros(mantissa)}e${sign}${String(Math.abs(exponent)).padStart(2, '0')}`;
  }
  const all = mantissa.replace(/[-.]/g, '').padStart(digits - Math.min(0, exponent), '0');
  const point = Math.max(1, exponent + 1);
  return `${value < 0 ? '-' : ''}${withoutZeros(`${all.slice(0, point)}.${all.slice(point)}`)}`;
}

function exponential(value: number, digits: number, version: number): string {
  const rounded = value.toExponential(digits - 1);
  const longer = version < SINCE.redisLua ? '' : value.toExponential(digits);
  // JavaScript rounds ties up. This is a tie if nothing follows the 5.
  if (!longer.includes('5e') || !/^0*e/.test(value.toExponential(MAX_DECIMALS).slice(longer.indexOf('e'))))
    return rounded;
  return /[02468]\.?5e/.test(longer) ? longer.replace(/\.?5e/, 'e') : rounded;
}

/** The maximum precision of `toExponential`. */
const MAX_DECIMALS = 100;

function withoutZeros(decimal: string): string {
  return decimal.includes('.') ? decimal.replace(/\.?0+$|\.$/, '') : decimal;
}
