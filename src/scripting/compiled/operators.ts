import { toNumber, toTable, toText } from './conversions.ts';
import { LuaString } from './lua-string.ts';
import { fallBack, MAX_VALUES, meter, STEPS } from './meter.ts';
import { equal, type LibraryTable, LuaTable, type Results, type Value } from './table.ts';

/** Lua compares strings piece by piece, between their NULs. */
const STEPS_PER_COMPARED_BYTE = 6;

/** Pass the results to `first` or `all`, which charge for them. @param steps what the caller has yet to be charged. */
export function call(callee: Value, args: Value[], steps = 0): Results {
  if (typeof callee !== 'function' || args.length > MAX_VALUES) return fallBack();
  meter.spend(steps + STEPS.call + STEPS.value * (args.length + 1));
  meter.enter();
  const results = callee(args);
  meter.leave();
  return results;
}

export function first(results: Results): Value {
  if (!Array.isArray(results)) return results;
  meter.spend(STEPS.value * results.length);
  return results[0];
}

export function all(results: Results): Value[] {
  if (!Array.isArray(results)) return [results];
  meter.spend(STEPS.value * results.length);
  return results;
}

function get(table: Value, key: Value): Value {
  return table instanceof LuaTable ? table.get(key) : fieldOf(table, key);
}

function getField(table: Value, name: LuaString): Value {
  return table instanceof LuaTable ? table.getField(name) : fieldOf(table, name);
}

function fieldOf(library: Value, name: Value): Value {
  const value =
    library instanceof Map && name instanceof LuaString ? (library as LibraryTable).get(name.text) : undefined;
  return value === undefined ? fallBack() : value;
}

/** The text of one side of a comparison that is not between numbers. */
function comparedText(value: Value): string {
  if (!(value instanceof LuaString)) return fallBack();
  meter.spend(STEPS_PER_COMPARED_BYTE * value.length);
  return value.text;
}

/** Takes ownership of the array. */
export function concat(values: Value[]): LuaString {
  let length = 0;
  for (let i = 0; i < values.length; i++) {
    const part = toText(values[i]);
    values[i] = part;
    length += part.length;
  }
  meter.spend(STEPS.value * values.length + length);
  meter.intern(length);
  return LuaString.join(values as LuaString[], length);
}

/** All that generated code can reach, apart from its constants. */
export const OPERATORS = {
  meter,
  fallBack,
  toNumber,
  call,
  first,
  all,
  get,
  getField,
  equal,
  concat,

  newTable: (elements: number, fields: number): LuaTable => new LuaTable(elements, fields),
  set: (table: Value, key: Value, value: Value): void => toTable(table).set(key, value),
  setList: (table: Value, offset: number, values: Value[]): void => toTable(table).setList(offset, values),
  length: (value: Value): number => (value instanceof LuaString ? value.length : toTable(value).length),
  modulo: (a: number, b: number): number => a - Math.floor(a / b) * b,
  method: (value: Value, name: Value, strings: Value): Value => get(value instanceof LuaString ? strings : value, name),

  less: (a: Value, b: Value): boolean =>
    typeof a === 'number' && typeof b === 'number' ? a < b : comparedText(a) < comparedText(b),
  lessOrEqual: (a: Value, b: Value): boolean =>
    typeof a === 'number' && typeof b === 'number' ? a <= b : comparedText(a) <= comparedText(b),

  append(values: Value[], more: readonly Value[]): Value[] {
    for (let i = 0; i < more.length; i++) values.push(more[i]);
    return values;
  },
};
