import { toNumber, toTable, toText } from './conversions.ts';
import { fallBack, MAX_VALUES, meter, STEPS } from './meter.ts';
import { type LibraryTable, LuaTable, type Value } from './table.ts';

/** Lua compares strings piece by piece, between their NULs. */
const STEPS_PER_COMPARED_BYTE = 12;

export function call(callee: Value, args: Value[]): Value[] {
  if (typeof callee !== 'function' || args.length > MAX_VALUES) return fallBack();
  meter.spend(STEPS.call + STEPS.value * args.length);
  meter.enter();
  const results = callee(args);
  meter.leave();
  meter.spend(STEPS.value * results.length);
  return results;
}

function get(table: Value, key: Value): Value {
  if (table instanceof LuaTable) return table.get(key);
  const field = table instanceof Map ? (table as LibraryTable).get(key) : undefined;
  return field === undefined ? fallBack() : field;
}

function checkComparable(a: Value, b: Value): void {
  if (typeof a !== 'string' || typeof b !== 'string') fallBack();
  meter.spend(STEPS_PER_COMPARED_BYTE * Math.min(a.length, b.length));
}

function less(a: Value, b: Value): boolean {
  if (typeof a === 'number' && typeof b === 'number') return a < b;
  checkComparable(a, b);
  return a! < b!;
}

export function concat(values: readonly Value[], separator = ''): string {
  let text = '';
  for (let i = 0; i < values.length; i++) {
    text += i === 0 ? toText(values[i]) : separator + toText(values[i]);
    if (text.length > meter.left) fallBack();
  }
  meter.spend(STEPS.value * values.length + text.length);
  meter.intern(text.length);
  return text;
}

/** All that generated code can reach, apart from its constants and Lua's globals. */
export const OPERATORS = {
  meter,
  fallBack,
  toNumber,
  call,
  get,
  less,
  concat,

  newTable: (elements: number, fields: number): LuaTable => new LuaTable(elements, fields),
  set: (table: Value, key: Value, value: Value): void => toTable(table).set(key, value),
  setList: (table: Value, offset: number, values: Value[]): void => toTable(table).setList(offset, values),
  length: (value: Value): number => (typeof value === 'string' ? value.length : toTable(value).length),
  modulo: (a: number, b: number): number => a - Math.floor(a / b) * b,
  method: (value: Value, name: Value, strings: Value): Value => get(typeof value === 'string' ? strings : value, name),

  lessOrEqual(a: Value, b: Value): boolean {
    if (typeof a === 'number' && typeof b === 'number') return a <= b;
    checkComparable(a, b);
    return a! <= b!;
  },

  append(values: Value[], more: readonly Value[]): Value[] {
    for (let i = 0; i < more.length; i++) values.push(more[i]);
    return values;
  },
};
