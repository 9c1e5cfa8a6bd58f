import { printfG } from '../../protocol/redis/printf-g.ts';
import type { LuaType } from '../lua/lua.ts';
import { LuaString } from './lua-string.ts';
import { fallBack, meter, STEPS } from './meter.ts';
import { LuaTable, type Value } from './table.ts';

/*
 * Lua's implicit conversions. Each falls back where Lua would raise an error, or where its C library and JavaScript
 * might differ.
 */

const DECIMAL = /^-?\d{1,20}(?:\.\d{0,20})?$/;
/** No numeral starts like this, not even `inf` or `nan`. */
const NO_NUMERAL = /^(?:$|[^\t-\r +\-.\dinIN])/;
/** The cost of formatting a number grows with its exponent. */
const MAX_FORMATTED = 1e21;
const MIN_FORMATTED = 1e-10;
const STEPS_PER_DIGIT = 100;

export function typeOf(value: Value): LuaType {
  if (value instanceof LuaString) return 'string';
  if (typeof value === 'number') return 'number';
  if (value === undefined) return 'nil';
  if (typeof value === 'boolean') return 'boolean';
  if (typeof value === 'function') return 'function';
  return value === null ? 'userdata' : 'table';
}

export function isTrue(value: Value): boolean {
  return value !== undefined && value !== false;
}

/** As `tonumber`. @param parse converts a string that is neither a plain decimal nor obviously no number. */
export function parseNumber(value: Value, parse: (numeral: LuaString) => Value = fallBack): number | undefined {
  if (!(value instanceof LuaString)) return typeof value === 'number' ? value : undefined;
  meter.spend(STEPS.numberText);
  const { shortInteger } = value;
  if (shortInteger === undefined && !DECIMAL.test(value.text))
    return NO_NUMERAL.test(value.text) ? undefined : (parse(value) as number | undefined);
  meter.spend(STEPS_PER_DIGIT * value.length);
  return shortInteger ?? Number(value.text);
}

export function toNumber(value: Value): number {
  return typeof value === 'number' ? value : (parseNumber(value) ?? fallBack());
}

/** Accepts only what C and JavaScript can compute with alike: whole numbers, far from overflow. */
export function toInteger(value: Value): number {
  const number = toNumber(value);
  return (number << 2) >> 2 === number ? number | 0 : fallBack();
}

export function toText(value: Value): LuaString {
  if (value instanceof LuaString) return value;
  if (typeof value !== 'number') return fallBack();
  const size = Math.abs(value);
  if (size !== 0 && !(size >= MIN_FORMATTED && size <= MAX_FORMATTED)) return fallBack();
  meter.spend(STEPS.numberText);
  return interned(printfG(value, 14));
}

export function toTable(value: Value): LuaTable {
  return value instanceof LuaTable ? value : fallBack();
}

/** Creates a string, and charges for it. */
export function interned(text: string): LuaString {
  meter.intern(text.length);
  return LuaString.ofText(text);
}
