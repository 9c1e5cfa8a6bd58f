import { SINCE } from '../../../protocol/redis/log-version.ts';
import type { LuaStack } from '../lua-stack.ts';
import { toUnsignedLong } from './c-integers.ts';
import { bytesAt, failArgument, type Library, numberAt, optionalLongAt } from './library.ts';

const MAX_INTEGER_BYTES = 32;

/** Charged per format item, and once per call. */
const STEPS_PER_ITEM = 150;

const SIZES: Readonly<Record<string, number>> = { b: 1, B: 1, h: 2, H: 2, l: 8, L: 8, T: 8, f: 4, d: 8, x: 1 };

/** Redis's `struct` (R. Ierusalimschy's library): C structs as strings, little-endian unless the format says `>`. */
export const STRUCT: Library = {
  pack(lua) {
    const format = new Format(lua, 'pack');
    // As in Redis, errors see nil after the last argument.
    if (lua.version >= SINCE.redisLua) lua.pushNil();
    const chunks: Buffer[] = [];
    let at = 0;
    let argument = 2;
    for (let item = format.next(at); item !== undefined; item = format.next(at)) {
      const bytes = item.option === 'x' ? Buffer.alloc(1) : packed(lua, item, argument++);
      at += item.padding + bytes.length;
      if (at > lua.maxBufferBytes()) lua.fail('not enough memory');
      chunks.push(Buffer.alloc(item.padding), bytes);
    }
    lua.pushBytes(Buffer.concat(chunks));
    return 1;
  },
  unpack(lua) {
    const format = new Format(lua, 'unpack');
    const bytes = bytesAt(lua, 2, 'unpack');
    let at = lua.version < SINCE.redisLua ? offsetIn1(lua) : offsetOf(lua, format);
    lua.top = 2;
    for (let item = format.next(at); item !== undefined; item = format.next(at)) {
      at += item.padding;
      if (!lua.reserve(2)) lua.fail('too many results');
      at += unpackOne(lua, item, bytes, at);
    }
    lua.pushNumber(at + 1);
    return lua.top - 2;
  },
  size(lua) {
    const format = new Format(lua, 'size');
    let at = 0;
    for (let item = format.next(at); item !== undefined; item = format.next(at)) {
      if (item.option === 's') failArgument(lua, 1, 'size', "option 's' has no fixed size");
      if (item.option === 'c' && item.size === 0) failArgument(lua, 1, 'size', "option 'c0' has no fixed size");
      at += item.padding + item.size;
    }
    lua.pushNumber(at);
    return 1;
  },
};

/** The offset at which `unpack` starts. */
function offsetOf(lua: LuaStack, format: Format): number {
  const offset = optionalLongAt(lua, 3, 'unpack', 1);
  if (offset === 0) failArgument(lua, 3, 'unpack', 'offset must be 1 or greater');
  // In C a negative offset wraps to a very large one.
  const isInside = offset > 0 && offset <= lua.lengthOf(2) + 1;
  if (!isInside && !format.isEmpty) failArgument(lua, 2, 'unpack', 'data string too short');
  return offset - 1;
}

/** Version 1 ignores strings, and rejects negative offsets. */
function offsetIn1(lua: LuaStack): number {
  const at = lua.typeOf(3) === 'number' ? Math.trunc(lua.number(3)) - 1 : 0;
  if (at < 0) failArgument(lua, 3, 'unpack', 'offset must be 1 or greater');
  return at;
}

interface Item {
  readonly option: string;
  /** In bytes; 0 for a string of any length. */
  readonly size: number;
  readonly isLittle: boolean;
  /** The number of zero bytes before it. */
  readonly padding: number;
}

/** Parses a format string one option at a time. */
class Format {
  readonly #lua: LuaStack;
  readonly #name: string;
  readonly #text: string;
  #at = 0;
  #isLittle = true;
  #alignment = 1;

  constructor(lua: LuaStack, name: string) {
    this.#lua = lua;
    lua.chargeSteps(STEPS_PER_ITEM, SINCE.libraryCharges);
    this.#name = name;
    const text = bytesAt(lua, 1, name).toString('latin1');
    // In version 1 a format does not end at a NUL.
    this.#text = lua.version < SINCE.redisLua ? text : text.split('\0', 1)[0]!;
  }

  get isEmpty(): boolean {
    return this.#text === '';
  }

  /** @param position where the item would begin without padding. */
  next(position: number): Item | undefined {
    while (this.#at < this.#text.length) {
      const option = this.#text[this.#at++]!;
      this.#lua.chargeSteps(STEPS_PER_ITEM, SINCE.libraryCharges);
      const size = this.#sizeOf(option);
      if (size !== undefined) {
        const aligned = option === 'c' ? 0 : Math.min(size, this.#alignment);
        const padding = aligned === 0 ? 0 : (aligned - (position & (aligned - 1))) & (aligned - 1);
        return { option, size, isLittle: this.#isLittle, padding };
      }
      if (option === '>' || option === '<') this.#isLittle = option === '<';
      else if (option === '!') this.#align();
      // Version 1 rejects unknown letters and digits even where Redis ignores them.
      else if (this.#name === 'size' && /[\da-z]/i.test(option) && this.#lua.version >= SINCE.redisLua) continue;
      else if (option !== ' ') failArgument(this.#lua, 1, this.#name, `invalid format option '${option}'`);
    }
    return undefined;
  }

  /** Undefined for options that are not data items. */
  #sizeOf(option: string): number | undefined {
    if (option === 's') return 0;
    if (option === 'c') return this.#number(1);
    if (option !== 'i' && option !== 'I') return SIZES[option];
    const size = this.#number(4);
    if (size > MAX_INTEGER_BYTES) this.#lua.fail(`integral size ${size} is larger than limit of ${MAX_INTEGER_BYTES}`);
    return size;
  }

  #align(): void {
    const alignment = this.#number(8);
    if (alignment < 1 || (alignment & (alignment - 1)) !== 0)
      this.#lua.fail(`alignment ${alignment} is not a power of 2`);
    this.#alignment = alignment;
  }

  #number(ifMissing: number): number {
    const digits = /^\d*/.exec(this.#text.slice(this.#at, this.#at + 11))![0];
    this.#at += digits.length;
    if (digits === '') return ifMissing;
    if (Number(digits) >= 2 ** 31) this.#lua.fail('integral size overflow');
    return Number(digits);
  }
}

function packed(lua: LuaStack, { option, size, isLittle }: Item, argument: number): Buffer {
  if (option === 'c' || option === 's') {
    const bytes = bytesAt(lua, argument, 'pack');
    // Redis's error names the next argument.
    if (bytes.length < size)
      failArgument(lua, lua.version < SINCE.redisLua ? argument : argument + 1, 'pack', 'string too short');
    if (option === 's') return Buffer.concat([bytes, Buffer.alloc(1)]);
    return size === 0 ? bytes : bytes.subarray(0, size);
  }
  const number = numberAt(lua, argument, 'pack');
  const bytes = Buffer.alloc(size);
  // JavaScript may write any NaN, and does so in version 1.
  const nan = Number.isNaN(number) && lua.version >= SINCE.redisLua ? NAN[option] : undefined;
  if (nan !== undefined) bytes.write(nan, 'hex');
  else if (option === 'f') bytes.writeFloatLE(number);
  else if (option === 'd') bytes.writeDoubleLE(number);
  else {
    const long = Buffer.alloc(Math.max(8, size));
    long.writeBigUInt64LE(lua.version < SINCE.redisLua ? lastBitsOf(number) : toUnsignedLong(number));
    long.copy(bytes);
  }
  return isLittle ? bytes : bytes.reverse();
}

/** The NaN that Redis produces on x86. */
const NAN: Readonly<Record<string, string>> = { f: '0000c0ff', d: '000000000000f8ff' };

/** Version 1 yields different bits for out-of-range numbers. */
function lastBitsOf(number: number): bigint {
  return BigInt.asUintN(64, Number.isFinite(number) ? BigInt(Math.trunc(number)) : 0n);
}

/** Pushes an item. @returns its length. */
function unpackOne(lua: LuaStack, { option, size, isLittle }: Item, bytes: Buffer, at: number): number {
  const needs = (length: number): void => {
    if (at + length > bytes.length) failArgument(lua, 2, 'unpack', 'data string too short');
  };
  needs(size);
  if (option === 'x') return size;
  if (option === 's') {
    const end = bytes.indexOf(0, at);
    if (end < 0) lua.fail('unfinished string in data');
    lua.pushBytes(bytes.subarray(at, end));
    return end + 1 - at;
  }
  if (option === 'c') {
    const length = size > 0 ? size : takeLength(lua);
    needs(length);
    lua.pushBytes(bytes.subarray(at, at + length));
    return length;
  }
  const item = Buffer.from(bytes.subarray(at, at + size));
  if (!isLittle) item.reverse();
  lua.pushNumber(option === 'f' ? item.readFloatLE() : option === 'd' ? item.readDoubleLE() : integerIn(item, option));
  return size;
}

/** `c0` takes its length from the previous item. */
function takeLength(lua: LuaStack): number {
  // Version 1 does not accept numeric strings.
  const isNumber = lua.top >= 3 && (lua.version < SINCE.redisLua ? lua.typeOf(-1) === 'number' : lua.isNumeric(-1));
  if (!isNumber) lua.fail("format 'c0' needs a previous size");
  const length = Math.trunc(lua.number(-1));
  lua.pop();
  if (!(length >= 0)) failArgument(lua, 2, 'unpack', 'data string too short');
  return length;
}

/** Lower-case options are signed. Only the low 64 bits count. */
function integerIn(item: Buffer, option: string): number {
  const long = Buffer.alloc(Math.max(8, item.length));
  item.copy(long);
  const bits = 8 * Math.min(8, item.length);
  const value = long.readBigUInt64LE();
  return Number(option === option.toLowerCase() ? BigInt.asIntN(bits, value) : value);
}
