import type { Lua } from '../lua.ts';
import type { HostFunction } from '../machine.ts';
import { isInt, toInt, toLong } from './c-integers.ts';
import { formatIntegers } from './integer-format.ts';
import { replaceFunction } from './library.ts';

/**
 * The module is compiled for 32 bits, and against a different C library than Redis. So these hooks first adjust some
 * arguments; then Lua's native functions do the work and raise the errors.
 */
const PREPARATIONS: Readonly<Record<string, Readonly<Record<string, (lua: Lua) => void>>>> = {
  _G: { tonumber: readDigits, tostring: nameNull, unpack: limitRange, select: narrow(toInt, 1, 1) },
  string: {
    format: formatIntegers,
    sub: narrow(toPosition, 2, 3),
    byte: narrow(toPosition, 2, 3),
    char: narrow(toInt, 1, Number.POSITIVE_INFINITY),
    find: narrow(toPosition, 3, 3),
    match: narrow(toPosition, 3, 3),
    gsub: narrow(toInt, 4, 4),
    rep: narrow(toInt, 2, 2),
  },
  table: { concat: narrow(toInt, 3, 4), remove: narrow(toInt, 2, 2) },
};

/** Makes Lua's native functions behave as in Redis. */
export function adaptNativeFunctions(lua: Lua, push: (f: HostFunction) => void): void {
  for (const [table, functions] of Object.entries(PREPARATIONS)) {
    for (const [name, prepare] of Object.entries(functions)) {
      replaceFunction(lua, push, table, name, native => running => {
        prepare(running);
        return native(running);
      });
    }
  }
}

/** `cjson.null` is the only value of this type. */
function nameNull(lua: Lua): void {
  if (lua.typeOf(1) !== 'userdata') return;
  lua.pushText('userdata: (nil)');
  lua.replace(1);
}

/** Converts the arguments in an index range that exceed 32 bits. */
function narrow(convert: (value: number) => number, from: number, to: number): (lua: Lua) => void {
  return lua => {
    const last = Math.min(to, lua.top);
    for (let index = from; index <= last; index++) {
      const value = lua.number(index);
      if (isInt(value)) continue;
      lua.pushNumber(convert(value));
      lua.replace(index);
    }
  };
}

const narrowRange = narrow(toInt, 2, 3);
/** More than `unpack` ever returns. */
const MAX_RESULTS = 100_000;

/** The module does not detect a range that exceeds 31 bits. */
function limitRange(lua: Lua): void {
  narrowRange(lua);
  const from = lua.isGiven(2) ? lua.number(2) : 1;
  const to = lua.isGiven(3) ? lua.number(3) : lua.lengthOf(1);
  const isWrong = lua.isGiven(3) && !lua.isNumeric(3);
  if (isWrong || to - from <= MAX_RESULTS) return;
  lua.top = 3;
  lua.pushNumber(from + MAX_RESULTS);
  lua.replace(3);
}

/** No string is long enough for a position beyond 31 bits to differ from its last or first position. */
function toPosition(value: number): number {
  return toLong(value) > 0 ? 2 ** 31 - 1 : -(2 ** 31);
}

const NUMERAL = /^[\t-\r ]*([-+]?)([\da-z]+)[\t-\r ]*(?:\0|$)/i;
const MAX_UNSIGNED_LONG = 2n ** 64n - 1n;
const STEPS_PER_DIGIT = 10;

/** Computes the result of `tonumber(text, base)` in advance. */
function readDigits(lua: Lua): void {
  const base = Math.trunc(lua.number(2));
  if (!(base >= 2 && base <= 36) || base === 10 || !['string', 'number'].includes(lua.typeOf(1))) return;
  const text = lua.text(1);
  lua.chargeSteps(STEPS_PER_DIGIT * (text.length + 10));
  const value = unsignedLongOf(text, base);
  lua.top = 0;
  if (value === undefined) lua.pushNil();
  else lua.pushNumber(Number(value));
}

/** Parses like C's `strtoul`. */
function unsignedLongOf(text: string, base: number): bigint | undefined {
  const [, sign, numeral] = NUMERAL.exec(text) ?? [];
  const digits = base === 16 ? numeral?.replace(/^0x/i, '') : numeral;
  if (!digits) return undefined;
  let value = 0n;
  for (const each of digits) {
    const digit = Number.parseInt(each, 36);
    if (digit >= base) return undefined;
    if (value <= MAX_UNSIGNED_LONG) value = value * BigInt(base) + BigInt(digit);
  }
  if (value > MAX_UNSIGNED_LONG) return MAX_UNSIGNED_LONG;
  return sign === '-' ? BigInt.asUintN(64, -value) : value;
}
