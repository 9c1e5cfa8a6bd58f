import { SINCE } from '../../../protocol/redis/log-version.ts';
import type { LuaStack } from '../lua-stack.ts';
import { type Library, numberAt } from './library.ts';

/** LuaJIT's `bit` library (bitop.luajit.org): 32-bit operations with signed results. */
export const BIT: Library = {
  tobit: unary('tobit', a => a),
  bnot: unary('bnot', a => ~a),
  bswap: unary('bswap', a => (a >>> 24) | ((a >>> 8) & 0xff00) | ((a & 0xff00) << 8) | (a << 24)),
  band: folded('band', (a, b) => a & b),
  bor: folded('bor', (a, b) => a | b),
  bxor: folded('bxor', (a, b) => a ^ b),
  lshift: shift('lshift', (a, by) => a << by),
  rshift: shift('rshift', (a, by) => a >>> by),
  arshift: shift('arshift', (a, by) => a >> by),
  rol: shift('rol', (a, by) => (a << by) | (a >>> (32 - by))),
  ror: shift('ror', (a, by) => (a << (32 - by)) | (a >>> by)),
  /** The lowest digits, eight by default; in upper case if the count is negative. */
  tohex(lua) {
    const bits = bitsAt(lua, 1, 'tohex');
    const digits = lua.typeOf(2) === 'none' ? 8 : bitsAt(lua, 2, 'tohex');
    const text = (bits >>> 0)
      .toString(16)
      .padStart(8, '0')
      .slice(8 - Math.min(8, Math.abs(digits)));
    lua.pushText(digits < 0 ? text.toUpperCase() : text);
    return 1;
  },
};

const DOUBLE = new DataView(new ArrayBuffer(8));

function bitsAt(lua: LuaStack, index: number, name: string): number {
  const number = numberAt(lua, index, name);
  if (lua.version < SINCE.redisLua) return bitsIn1(number);
  // This sum holds the nearest integer in its low bits, with ties to even.
  DOUBLE.setFloat64(0, number + (2 ** 52 + 2 ** 51));
  return DOUBLE.getInt32(4);
}

/** Version 1 yields different bits for large numbers. */
function bitsIn1(number: number): number {
  const half = Math.abs(number % 1) === 0.5;
  // Round to the nearest integer, with ties to even.
  return half ? 2 * Math.round(number / 2) : Math.round(number) | 0;
}

function push(lua: LuaStack, bits: number): 1 {
  lua.pushNumber(bits | 0);
  return 1;
}

function unary(name: string, operation: (a: number) => number): Library[string] {
  return lua => push(lua, operation(bitsAt(lua, 1, name)));
}

function folded(name: string, operation: (a: number, b: number) => number): Library[string] {
  return lua => {
    let bits = bitsAt(lua, 1, name);
    // Version 1 checks the arguments in the opposite order.
    for (let i = 2; i <= lua.top; i++)
      bits = operation(bits, bitsAt(lua, lua.version < SINCE.redisLua ? i : lua.top + 2 - i, name));
    return push(lua, bits);
  };
}

function shift(name: string, operation: (a: number, by: number) => number): Library[string] {
  return lua => push(lua, operation(bitsAt(lua, 1, name), bitsAt(lua, 2, name) & 31));
}
