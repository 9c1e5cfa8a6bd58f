import { distanceBetween } from '../../types/geo/geohash.ts';
import { fail, unsupported } from '../errors.ts';
import { asPoint } from '../point.ts';
import { changeAsciiCase } from '../text/unicode.ts';
import { asNumber, asText, heapBytesOf, type Value } from '../value.ts';
import { exp, log, log2 } from './exponentials.ts';
import { countOccurrences, formatText, splitText } from './strings.ts';
import { dayOfYear, formatTime, ISO_FORMAT, MAX_PATTERN_BYTES, parseTime } from './time-format.ts';

type Call = (operands: readonly Value[]) => Value;
type Builtin = readonly [minOperands: number, maxOperands: number, call: Call];
export type Functions = Readonly<Record<string, Builtin>>;

const MAX_FORMATTED_BYTES = 16 << 20;

export function text(value: Value = null): string {
  return typeof value === 'string' ? value : fail('Invalid type for an argument of a function: expected a string');
}

function number(value: Value = null): number {
  return asNumber(value) ?? fail('Invalid type for an argument of a function: expected a number');
}

export function ofNumber(compute: (number: number) => number): Builtin {
  return [1, 1, ([value]) => compute(asNumber(value!) ?? Number.NaN)];
}

export function ofText(change: (bytes: string) => string): Builtin {
  return [1, 1, ([value]) => (typeof value === 'string' ? change(value) : null)];
}

export function ofTime(
  compute: (date: Date, operand: Value | undefined) => Value,
  maxOperands = 1,
  minMs = 0,
): Builtin {
  const call: Call = ([value, operand]) => {
    const date = new Date(1_000 * (asNumber(value!) ?? Number.NaN));
    return date.getTime() >= minMs ? compute(date, operand) : null;
  };
  return [1, maxOperands, call];
}

function roundedDownTo(seconds: number): Builtin {
  return ofTime(date => seconds * Math.floor(date.getTime() / 1_000 / seconds));
}

function substr([value, from, length]: readonly Value[]): string {
  const [whole, start] = [text(value), number(from)];
  return start < -whole.length ? '' : whole.slice(start).slice(0, number(length));
}

function format([template, ...values]: readonly Value[]): string {
  if (heapBytesOf([template!, values]) > MAX_FORMATTED_BYTES)
    fail(`ERR format takes at most ${MAX_FORMATTED_BYTES} bytes`);
  const texts = values.map(value => asText(value ?? '(null)'));
  return formatText(text(template), texts);
}

function split([value, separators = ',', stripped = ' ']: readonly Value[]): Value {
  return splitText(text(value), value === '' ? '' : text(separators), text(stripped));
}

/** Each point is a string, or two numbers. @returns metres, with two decimals. */
function geodistance(operands: readonly Value[]): number {
  const numbers = operands.join().split(/[ ,]+/, 5);
  const [a, b] = [asPoint(numbers.slice(0, 2).join()), asPoint(numbers.slice(2).join())];
  return a && b ? Math.round(100 * distanceBetween(a, b)) / 100 : Number.NaN;
}

export const FUNCTIONS: Functions = {
  abs: ofNumber(Math.abs),
  ceil: ofNumber(Math.ceil),
  exp: ofNumber(exp),
  floor: ofNumber(Math.floor),
  log: ofNumber(log),
  log2: ofNumber(log2),
  sqrt: ofNumber(Math.sqrt),
  to_number: [1, 1, ([value]) => number(value)],
  exists: [1, 1, ([value]) => Number(value !== null)],
  geodistance: [2, 4, geodistance],

  lower: ofText(bytes => changeAsciiCase(bytes, 'lower')),
  upper: ofText(bytes => changeAsciiCase(bytes, 'upper')),
  to_str: [1, 1, ([value]) => asText(value!)],
  strlen: [1, 1, ([value]) => text(value).length],
  startswith: [2, 2, ([value, prefix]) => Number(text(value).startsWith(text(prefix)))],
  contains: [2, 2, ([value, part]) => countOccurrences(text(value), text(part))],
  substr: [3, 3, substr],
  format: [1, Number.POSITIVE_INFINITY, format],
  split: [1, 3, split],

  minute: roundedDownTo(60),
  hour: roundedDownTo(3_600),
  day: roundedDownTo(86_400),
  month: ofTime(date => Date.UTC(date.getUTCFullYear(), date.getUTCMonth()) / 1_000),
  year: ofTime(date => date.getUTCFullYear()),
  monthofyear: ofTime(date => date.getUTCMonth()),
  dayofyear: ofTime(dayOfYear),
  dayofmonth: ofTime(date => date.getUTCDate()),
  dayofweek: ofTime(date => date.getUTCDay()),
  timefmt: ofTime(
    (date, pattern = ISO_FORMAT) =>
      (text(pattern).length <= MAX_PATTERN_BYTES && formatTime(date, text(pattern))) || null,
    2,
    Number.NEGATIVE_INFINITY,
  ),
  parsetime: [2, 2, ([value, pattern]) => parseTime(text(value), text(pattern))],
};

/** @throws CommandError */
export function functionNamed(functions: Functions, name: string, operandCount: number, hasOldErrors: boolean): Call {
  if (name === 'matched_terms') unsupported(name);
  const [min, max, call] = Object.hasOwn(functions, name) ? functions[name]! : fail(`Unknown function name '${name}'`);
  if (operandCount >= min && operandCount <= max) return call;
  if (hasOldErrors) fail(`Invalid number of arguments for function '${name}'`);
  const expected = min === max ? min : `between ${min} and ${max}`;
  return fail(`SEARCH_EXPR Function '${name}' expects ${expected} arguments, but got ${operandCount}`);
}
