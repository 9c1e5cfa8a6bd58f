import { interned, isTrue, parseNumber, toInteger, toNumber, toTable, toText, typeOf } from './conversions.ts';
import { LuaString } from './lua-string.ts';
import { fallBack, MAX_BUILT_LENGTH, MAX_VALUES, meter, STEPS } from './meter.ts';
import { all, call, concat } from './operators.ts';
import type { LuaFunction, LuaTable, Value } from './table.ts';

/*
 * Lua's standard library for compiled code. Only functions on tables and the simplest others are written here. Patterns,
 * formats and mathematics stay with Lua's own functions.
 */

export type Fields = Readonly<Record<string, Value>>;

/** Lua's own function of this name. It takes and returns no tables or functions. */
export type Native = (library: string, name: string) => (args: Value[]) => Value[];

/** Matching recurses for the items of a pattern, and must stay far from the limit on Lua's call depth. */
const MAX_PATTERN_LENGTH = 200;

export function baseFunctions(native: Native): Fields {
  const tonumber = native('_G', 'tonumber');
  const parse = (numeral: LuaString): Value => tonumber([numeral])[0];
  return {
    assert: args => (isTrue(args[0]) ? args : fallBack()),
    ipairs: args => [nextElement, toTable(args[0]), 0],
    // In Lua 5.1 this is not the function that `pairs` returns.
    next: args => nextPair(args),
    pairs: args => [nextPair, toTable(args[0]), undefined],
    pcall: args => [true, ...all(call(args[0], args.slice(1)))],
    select(args) {
      if (args[0] instanceof LuaString && args[0].text === '#') return [args.length - 1];
      const index = toInteger(args[0]);
      return index > 0 ? args.slice(index) : fallBack();
    },
    tonumber: args => (args.length === 1 ? parseNumber(args[0], parse) : tonumber(args)),
    tostring(args) {
      const value = firstOf(args);
      return [value === undefined || typeof value === 'boolean' ? interned(String(value ?? 'nil')) : toText(value)];
    },
    type: args => interned(typeOf(firstOf(args))),
    unpack: args => elementsOf(toTable(args[0]), args[1], args[2]),
  };
}

export const TABLE_FUNCTIONS: Fields = {
  concat(args) {
    const separator = args[1] === undefined ? undefined : toText(args[1]);
    const elements = elementsOf(toTable(args[0]), args[2], args[3]);
    const text = concat(separator === undefined ? elements : elements.flatMap(each => [separator, each]).slice(1));
    return text.length <= MAX_BUILT_LENGTH ? [text] : fallBack();
  },
  getn: args => [toTable(args[0]).length],
  insert(args) {
    const table = toTable(args[0]);
    const end = table.length + 1;
    const position = args.length === 2 ? end : args.length === 3 ? toInteger(args[1]) : fallBack();
    meter.spend(STEPS.stackValue * Math.max(0, end - position));
    for (let i = end; i > position; i--) table.set(i, table.get(i - 1));
    table.set(position, args[args.length - 1]);
    return [];
  },
  remove(args) {
    const table = toTable(args[0]);
    const last = table.length;
    const position = integerOr(args[1], last);
    if (position < 1 || position > last) return [];
    const removed = table.get(position);
    meter.spend(STEPS.stackValue * (last - position));
    for (let i = position; i < last; i++) table.set(i, table.get(i + 1));
    table.set(last, undefined);
    return [removed];
  },
};

export function stringFunctions(native: Native): Fields {
  const matching = (name: string): LuaFunction => {
    const match = native('string', name);
    return args => (toText(args[1]).length <= MAX_PATTERN_LENGTH ? match(args) : fallBack());
  };
  return {
    ...natives(native, 'string', 'byte char format lower rep reverse upper'),
    find: matching('find'),
    gsub: matching('gsub'),
    match: matching('match'),
    len: args => [toText(args[0]).length],
    sub(args) {
      const { text } = toText(args[0]);
      const positionOf = (index: number): number => Math.max(0, index < 0 ? text.length + 1 + index : index);
      const first = Math.max(1, positionOf(toInteger(args[1])));
      return [interned(text.slice(first - 1, positionOf(integerOr(args[2], -1))))];
    },
  };
}

export function mathFields(native: Native): Fields {
  return {
    ...natives(native, 'math', 'exp fmod frexp ldexp log log10 modf pow sqrt'),
    abs: args => [Math.abs(toNumber(args[0]))],
    ceil: args => [Math.ceil(toNumber(args[0]))],
    floor: args => [Math.floor(toNumber(args[0]))],
    max: args => [extremeOf(args, 1)],
    min: args => [extremeOf(args, -1)],
    huge: Number.POSITIVE_INFINITY,
    pi: Math.PI,
  };
}

function natives(native: Native, library: string, names: string): Fields {
  return Object.fromEntries(names.split(' ').map(name => [name, native(library, name)]));
}

/** Unlike `Math.max`, this keeps the first of two numbers that are equal or unordered. @param sign −1 for the minimum. */
function extremeOf(args: readonly Value[], sign: 1 | -1): number {
  let extreme = toNumber(args[0]);
  for (let i = 1; i < args.length; i++) {
    const number = toNumber(args[i]);
    if (sign * number > sign * extreme) extreme = number;
  }
  return extreme;
}

function nextPair(args: Value[]): Value[] {
  return toTable(args[0]).next(args[1]) ?? [undefined];
}

function nextElement(args: Value[]): Value[] {
  const index = toInteger(args[1]) + 1;
  const value = toTable(args[0]).get(index);
  return value === undefined ? [] : [index, value];
}

function elementsOf(table: LuaTable, from: Value, to: Value): Value[] {
  const first = integerOr(from, 1);
  const last = integerOr(to, table.length);
  if (last - first >= MAX_VALUES) return fallBack();
  const elements: Value[] = [];
  for (let i = first; i <= last; i++) elements.push(table.get(i));
  meter.spend(STEPS.stackValue * elements.length);
  return elements;
}

/** An argument that may be nil, but not missing. */
function firstOf(args: readonly Value[]): Value {
  return args.length > 0 ? args[0] : fallBack();
}

function integerOr(value: Value, ifNil: number): number {
  return value === undefined ? ifNil : toInteger(value);
}
