import { distanceBetween } from '../../types/geo/geohash.ts';
import { fail, unsupported } from '../errors.ts';
import { asPoint } from '../point.ts';
import { mapText, trimBytes } from '../text/unicode.ts';
import { asNumber, asText, heapBytesOf, type Value } from '../value.ts';
import { dayOfYear, formatTime, parseTime } from './time-format.ts';

type Call = (operands: readonly Value[]) => Value;
type Builtin = readonly [minOperands: number, maxOperands: number, call: Call];

const MAX_FORMATTED_BYTES = 16 << 20;
const MAX_SPLIT_PARTS = 1_024;

function text(value: Value = null): string {
  return typeof value === 'string' ? value : fail('Invalid type for an argument of a function: expected a string');
}

function number(value: Value = null): number {
  return asNumber(value) ?? fail('Invalid type for an argument of a function: expected a number');
}

function ofNumber(compute: (number: number) => number): Builtin {
  return [1, 1, ([value]) => compute(asNumber(value!) ?? Number.NaN)];
}

function ofText(change: (text: string) => string): Builtin {
  return [1, 1, ([value]) => (typeof value === 'string' ? mapText(value, change) : null)];
}

function ofTime(compute: (date: Date, operand: Value | undefined) => Value, maxOperands = 1): Builtin {
  const call: Call = ([value, operand]) => {
    const date = new Date(1_000 * (asNumber(value!) ?? Number.NaN));
    return date.getTime() >= 0 ? compute(date, operand) : null;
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

function contains([value, part]: readonly Value[]): number {
  const [whole, sought] = [text(value), text(part)];
  if (sought === '') return whole.length + 1;
  let count = 0;
  for (let at = whole.indexOf(sought); at >= 0; at = whole.indexOf(sought, at + 1)) count++;
  return count;
}

function format([template, ...values]: readonly Value[]): string {
  if (heapBytesOf([template!, values]) > MAX_FORMATTED_BYTES)
    fail(`ERR format takes at most ${MAX_FORMATTED_BYTES} bytes`);
  return text(template).replace(/%.?/gs, specifier => {
    if (specifier === '%%') return '%';
    if (specifier !== '%s') fail('Unknown format specifier passed');
    return values.length === 0 ? fail('Not enough arguments for format') : asText(values.shift() ?? '(null)');
  });
}

function split([value, separators = ',', stripped = ' ']: readonly Value[]): Value {
  const whole = text(value);
  const parts: string[] = [];
  for (let start = 0, end = 0; end <= whole.length && parts.length < MAX_SPLIT_PARTS; end++) {
    if (end < whole.length && !text(separators).includes(whole[end]!)) continue;
    const part = trimBytes(whole.slice(start, end), text(stripped));
    if (part !== '') parts.push(part);
    start = end + 1;
  }
  return parts;
}

/** Each point is a string, or two numbers. @returns metres, with two decimals. */
function geodistance(operands: readonly Value[]): number {
  const numbers = operands.join().split(/[ ,]+/, 5);
  const [a, b] = [asPoint(numbers.slice(0, 2).join()), asPoint(numbers.slice(2).join())];
  return a && b ? Math.round(100 * distanceBetween(a, b)) / 100 : Number.NaN;
}

const FUNCTIONS: ReadonlyMap<string, Builtin> = new Map(
  Object.entries<Builtin>({
    abs: ofNumber(Math.abs),
    ceil: ofNumber(Math.ceil),
    exp: ofNumber(Math.exp),
    floor: ofNumber(Math.floor),
    log: ofNumber(Math.log),
    log2: ofNumber(Math.log2),
    sqrt: ofNumber(Math.sqrt),
    to_number: [1, 1, ([value]) => number(value)],
    exists: [1, 1, ([value]) => Number(value !== null)],
    geodistance: [2, 4, geodistance],

    lower: ofText(each => each.toLowerCase()),
    upper: ofText(each => each.toUpperCase()),
    to_str: [1, 1, ([value]) => asText(value!)],
    strlen: [1, 1, ([value]) => text(value).length],
    startswith: [2, 2, ([value, prefix]) => Number(text(value).startsWith(text(prefix)))],
    contains: [2, 2, contains],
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
    timefmt: ofTime((date, pattern = '%FT%TZ') => formatTime(date, text(pattern)), 2),
    parsetime: [2, 2, ([value, pattern]) => parseTime(text(value), text(pattern))],
  }),
);

/** @throws CommandError */
export function functionNamed(name: string, operandCount: number): Call {
  if (name === 'matched_terms') unsupported(name);
  const [min, max, call] = FUNCTIONS.get(name) ?? fail(`Unknown function name '${name}'`);
  return operandCount >= min && operandCount <= max ? call : fail(`Invalid number of arguments for function '${name}'`);
}
