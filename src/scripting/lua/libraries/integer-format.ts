import type { Lua } from '../lua.ts';
import { isInt, toLong, toUnsignedLong } from './c-integers.ts';

/** An integer conversion in a format string. */
interface Item {
  /** The index of its argument. */
  readonly index: number;
  readonly letter: string;
  readonly flags: string;
  readonly width: number;
  readonly precision: number | undefined;
}

interface Format {
  readonly integers: readonly Item[];
  /** The format with `%s` substituted for the integer conversions. */
  readonly text: string;
}

const ITEM = /%(?:%|([-+ #0]*)(\d{0,2})(?:\.(\d{0,2}))?(.?))/gs;
/** Lua rejects a format with more flags. */
const MAX_FLAGS = 5;

const STEPS_PER_CALL = 100;
const STEPS_PER_INTEGER = 50;

/** A cache of parsed formats. */
const known = new Map<string, Format>();
const MAX_KNOWN = 500;
const MAX_KNOWN_LENGTH = 200;

/** Replaces the integer arguments of `string.format` with text, if any of them exceeds 32 bits. */
export function formatIntegers(lua: Lua): void {
  const { top } = lua;
  let index = 2;
  while (index <= top && fits(lua.number(index), 'u')) index++;
  if (index > top || lua.typeOf(1) !== 'string') return;
  lua.chargeSteps(STEPS_PER_CALL + lua.lengthOf(1));
  const { integers, text } = formatOf(lua.text(1));
  if (integers.every(item => item.index > top || fits(lua.number(item.index), item.letter))) return;
  for (const item of integers) {
    if (item.index > top) break;
    lua.chargeSteps(STEPS_PER_INTEGER);
    lua.pushText(textOf(lua.checkNumber(item.index), item));
    lua.replace(item.index);
  }
  lua.pushText(text);
  lua.replace(1);
}

/** Whether native Lua formats the number correctly. */
function fits(value: number, letter: string): boolean {
  return isInt(value) && (value >= 0 || isSigned(letter));
}

function isSigned(letter: string): boolean {
  return letter === 'd' || letter === 'i';
}

function formatOf(source: string): Format {
  const found = known.get(source);
  if (found !== undefined) return found;
  const integers: Item[] = [];
  let index = 1;
  const text = source.replaceAll(ITEM, (item, flags: string, width: string, precision: string, letter: string) => {
    if (item === '%%') return item;
    index++;
    if (letter === '' || !'diouxX'.includes(letter) || flags.length > MAX_FLAGS) return item;
    integers.push({
      index,
      letter,
      flags,
      width: Number(width),
      precision: precision === undefined ? undefined : Number(precision),
    });
    return '%s';
  });
  const format = { integers, text };
  if (known.size === MAX_KNOWN) known.clear();
  if (source.length <= MAX_KNOWN_LENGTH) known.set(source, format);
  return format;
}

/** Formats a `long` as C's `printf` does. */
function textOf(value: number, { letter, flags, width, precision }: Item): string {
  const whole = Math.trunc(value);
  const isExact = Number.isSafeInteger(whole) && (whole >= 0 || isSigned(letter));
  const long = isExact ? whole : isSigned(letter) ? toLong(value) : toUnsignedLong(value);
  const base = letter === 'o' ? 8 : letter === 'x' || letter === 'X' ? 16 : 10;
  const all = long.toString(base).replace('-', '');
  const digits = precision === undefined ? all : precision === 0 && all === '0' ? '' : all.padStart(precision, '0');
  const prefix = isSigned(letter) ? signOf(long < 0, flags) : flags.includes('#') ? prefixOf(base, all, digits) : '';
  const isLeft = flags.includes('-');
  const isFilled = flags.includes('0') && !isLeft && precision === undefined;
  const text = prefix + (isFilled ? digits.padStart(width - prefix.length, '0') : digits);
  const padded = isLeft ? text.padEnd(width) : text.padStart(width);
  return letter === 'X' ? padded.toUpperCase() : padded;
}

function signOf(isNegative: boolean, flags: string): string {
  if (isNegative) return '-';
  return flags.includes('+') ? '+' : flags.includes(' ') ? ' ' : '';
}

function prefixOf(base: number, all: string, digits: string): string {
  if (base === 16) return all === '0' ? '' : '0x';
  return base === 8 && !digits.startsWith('0') ? '0' : '';
}
