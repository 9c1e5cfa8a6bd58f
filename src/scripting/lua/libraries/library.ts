import { SINCE } from '../../../protocol/redis/log-version.ts';
import type { Lua } from '../lua.ts';
import type { LuaStack } from '../lua-stack.ts';
import type { HostFunction } from '../machine.ts';
import { toLong } from './c-integers.ts';

/** A `HostFunction` that compiled scripts can call too. */
export type StackFunction = (lua: LuaStack) => number;

/** Functions in a global table, such as `bit.band`. */
export type Library = Readonly<Record<string, StackFunction>>;
export type LibraryFields = Readonly<Record<string, StackFunction | string | number>>;

/** Sets a global table with these functions, and leaves it on the stack. */
export function openLibrary(lua: Lua, push: (f: HostFunction) => void, name: string, library: Library): void {
  lua.newTable(0, Object.keys(library).length);
  lua.copy(-1);
  lua.setGlobal(name);
  setFields(lua, push, library);
}

/** Sets fields of the table on top of the stack. */
export function setFields(
  lua: Lua,
  push: (f: HostFunction) => void,
  fields: Readonly<Record<string, HostFunction | string | number>>,
): void {
  for (const [name, value] of Object.entries(fields)) {
    if (typeof value === 'function') push(value);
    else if (typeof value === 'number') lua.pushNumber(value);
    else lua.pushText(value);
    lua.setField(-2, name);
  }
}

/** Replaces a native Lua function with a wrapper, which can call the original with the arguments on the stack. */
export function replaceFunction(
  lua: Lua,
  push: (f: HostFunction) => void,
  table: string,
  name: string,
  make: (native: HostFunction) => HostFunction,
): void {
  lua.pushGlobal(table);
  lua.pushField(-1, name);
  push(make(lua.popNative()));
  lua.setField(-2, name);
  lua.pop();
}

/** Reads an argument that must be a number or numeric string. @param name the function's name, for version 1 errors. */
export function numberAt(lua: LuaStack, index: number, name: string): number {
  if (lua.version >= SINCE.redisLua) return lua.checkNumber(index);
  const type = lua.typeOf(index);
  const number = type === 'number' ? lua.number(index) : type === 'string' ? Number(lua.text(index)) : Number.NaN;
  if (type !== 'number' && Number.isNaN(number))
    failArgument(lua, index, name, `number expected, got ${typeName(type)}`);
  return number;
}

/** Reads an argument as Lua's libraries convert it to a C `long`. */
export function longAt(lua: LuaStack, index: number, name: string): number {
  return Number(toLong(numberAt(lua, index, name)));
}

export function optionalLongAt(lua: LuaStack, index: number, name: string, ifMissing: number): number {
  return lua.isGiven(index) ? longAt(lua, index, name) : ifMissing;
}

export function bytesAt(lua: LuaStack, index: number, name: string): Buffer {
  if (lua.version >= SINCE.redisLua) {
    lua.checkString(index);
    return lua.bytes(index);
  }
  const type = lua.typeOf(index);
  if (type !== 'string' && type !== 'number') failArgument(lua, index, name, `string expected, got ${typeName(type)}`);
  return lua.bytes(index);
}

/** Raises Lua's standard bad-argument error. */
export function failArgument(lua: LuaStack, index: number, name: string, reason: string): never {
  if (lua.version >= SINCE.redisLua) return lua.failArgument(index, reason);
  return lua.fail(`bad argument #${index} to '${name}' (${reason})`);
}

function typeName(type: string): string {
  return type === 'none' ? 'no value' : type;
}
