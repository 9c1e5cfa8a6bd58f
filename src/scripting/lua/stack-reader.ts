import type { LuaMemory } from './memory-image.ts';

/*
 * Reads a coroutine's stack from Lua's memory. The C API needs seven calls into the module for each argument of
 * `redis.call`. The layouts are those of Lua 5.1 with 32-bit pointers (lstate.h, lobject.h), as indexes of 32-bit words.
 */

/** In `lua_State`: the first free value, and the first value of the running function. */
const TOP = 2;
const BASE = 3;

/** A `TValue` is a double or a pointer, followed by its type. */
const VALUE_WORDS = 4;
const TYPE = 2;
const NUMBER = 3;
const STRING = 4;

/** In `TString`. Its bytes follow the header. */
const LENGTH = 3;
const STRING_HEADER_BYTES = 16;

/** Larger calls are left to the C API, which meters them as it goes. */
const MAX_VALUES = 1_000;
const MAX_STRING_BYTES = 4_096;

/** Up to this length a loop copies faster than a call into the runtime. */
export const SHORT_BYTES = 48;

/** @returns as `Lua.shortArguments`. */
export function readArguments(memory: LuaMemory, coroutine: number): (Buffer | number)[] | undefined {
  const { bytes, words } = memory;
  const base = words[(coroutine >>> 2) + BASE]! >>> 2;
  const count = ((words[(coroutine >>> 2) + TOP]! >>> 2) - base) / VALUE_WORDS;
  if (count === 0 || count > MAX_VALUES) return undefined;
  const values = new Array<Buffer | number>(count);
  for (let i = 0, at = base; i < count; i++, at += VALUE_WORDS) {
    if (words[at + TYPE] === NUMBER) {
      values[i] = bytes.readDoubleLE(4 * at);
      continue;
    }
    if (words[at + TYPE] !== STRING) return undefined;
    const string = words[at]!;
    const length = words[(string >>> 2) + LENGTH]!;
    if (length > MAX_STRING_BYTES) return undefined;
    values[i] = copyOf(bytes, string + STRING_HEADER_BYTES, length);
  }
  return values;
}

export function copyOf(memory: Buffer, at: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  if (length > SHORT_BYTES) memory.copy(bytes, 0, at, at + length);
  else for (let i = 0; i < length; i++) bytes[i] = memory[at + i]!;
  return bytes;
}

export function bytesOfText(latin1: string): Buffer {
  if (latin1.length > SHORT_BYTES) return Buffer.from(latin1, 'latin1');
  const bytes = Buffer.allocUnsafe(latin1.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = latin1.charCodeAt(i);
  return bytes;
}

/** Up to this length a loop builds a string faster than a call into the runtime. */
const SHORT_TEXT = 6;

export function latin1Of(bytes: Buffer, from: number, to: number): string {
  if (to - from > SHORT_TEXT) return bytes.toString('latin1', from, to);
  let text = '';
  for (let i = from; i < to; i++) text += String.fromCharCode(bytes[i]!);
  return text;
}
