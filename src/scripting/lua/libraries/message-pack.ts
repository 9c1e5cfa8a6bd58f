import { ByteWriter } from '../../../lib/byte-writer.ts';
import { keepShape } from '../../../lib/keep-shape.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import type { LuaStack } from '../lua-stack.ts';
import { toInt } from './c-integers.ts';
import { bytesAt, failArgument, type Library, longAt, numberAt } from './library.ts';
import { type IsDue, NO_WORK, runInSlices, type Task, type Work } from './time-slices.ts';

/** The nesting limit when packing; deeper tables become nil. */
const MAX_NESTING = 16;
/** The nesting limit when unpacking. */
const MAX_DEPTH = 500;

const STEPS_PER_VALUE = 25;
const STEPS_PER_CALL = 150;

/** Redis's `cmsgpack` library for MessagePack (msgpack.org). */
export const MESSAGE_PACK: Library = {
  pack: lua => runInSlices(lua, isDue => packArguments(lua, isDue)),
  unpack: lua => unpack(lua, Number.POSITIVE_INFINITY, 0, false),
  unpack_one: lua => unpack(lua, 1, integerAt(lua, 2, 'unpack_one', true), true),
  unpack_limit: lua =>
    unpack(lua, integerAt(lua, 2, 'unpack_limit', false), integerAt(lua, 3, 'unpack_limit', true), true),
};

function integerAt(lua: LuaStack, index: number, name: string, isOptional: boolean): number {
  if (isOptional && !lua.isGiven(index)) return 0;
  // Version 1 yields different integers for numbers beyond 64 bits.
  return lua.version < SINCE.redisLua ? Math.trunc(numberAt(lua, index, name)) : longAt(lua, index, name);
}

function* packArguments(lua: LuaStack, isDue: IsDue): Task<number> {
  const { top } = lua;
  if (top === 0) failArgument(lua, 0, 'pack', 'MessagePack pack needs input.');
  lua.chargeSteps(STEPS_PER_CALL, SINCE.libraryCharges);
  const out = new ByteWriter();
  for (let i = 1; i <= top; i++) {
    if (isDue()) yield;
    lua.copy(i);
    yield* pack(lua, out, 0, isDue);
  }
  lua.pushBytes(out.view());
  return 1;
}

/** Encodes and pops the top value. For a table, the returned work does that. */
function pack(lua: LuaStack, out: ByteWriter, nesting: number, isDue: IsDue): Work {
  lua.chargeSteps(STEPS_PER_VALUE, SINCE.libraryCharges);
  if (out.length > lua.maxBufferBytes() || !lua.reserve(4)) lua.fail('not enough memory');
  const type = lua.typeOf(-1);
  if (type === 'string') packBytes(out, lua.view(-1));
  else if (type === 'number') packNumber(lua, out, lua.number(-1));
  else if (type === 'boolean') out.u8(lua.boolean(-1) ? 0xc3 : 0xc2);
  else if (type === 'table' && nesting < MAX_NESTING) return [packTable(lua, out, nesting + 1, isDue)];
  else out.u8(0xc0);
  lua.pop();
  return NO_WORK;
}

function packBytes(out: ByteWriter, bytes: Buffer): void {
  if (bytes.length < 32) out.u8(0xa0 | bytes.length);
  else if (bytes.length < 256) {
    out.u8(0xd9);
    out.u8(bytes.length);
  } else packLength(out, bytes.length, 0xda);
  out.raw(bytes);
}

/** Writes a 16-bit length, or a 32-bit one with the next opcode. */
function packLength(out: ByteWriter, length: number, opcode: number): void {
  if (length <= 0xffff) {
    out.u8(opcode);
    out.u16(length);
  } else {
    out.u8(opcode + 1);
    out.u32(length);
  }
}

/** The NaN that Redis produces on x86. JavaScript may write any NaN, and does so in version 1. */
const NAN = Buffer.from('cbfff8000000000000', 'hex');

function packNumber(lua: LuaStack, out: ByteWriter, number: number): void {
  if (Number.isNaN(number) && lua.version >= SINCE.redisLua) return out.raw(NAN);
  const isInteger = Number.isInteger(number) && number >= -(2 ** 63) && number < 2 ** 63;
  if (isInteger) packInteger(out, number);
  else if (Math.fround(number) === number) {
    const float = Buffer.alloc(5, 0xca);
    float.writeFloatBE(number, 1);
    out.raw(float);
  } else {
    out.u8(0xcb);
    out.f64(number);
  }
}

function packInteger(out: ByteWriter, number: number): void {
  const isNegative = number < 0;
  if (number >= -32 && number <= 127) return out.u8(number & 0xff);
  // The one's complement of a negative number.
  const size = isNegative ? -number - 1 : number;
  const limit = isNegative ? 2 : 1;
  const opcode = isNegative ? 0xd0 : 0xcc;
  if (size < 0x100 / limit) {
    out.u8(opcode);
    out.u8(number & 0xff);
  } else if (size < 0x10000 / limit) {
    out.u8(opcode + 1);
    out.u16(number & 0xffff);
  } else if (size < 2 ** 32 / limit) {
    out.u8(opcode + 2);
    out.u32(number >>> 0);
  } else {
    const long = Buffer.alloc(9, opcode + 3);
    long.writeBigInt64BE(BigInt(number), 1);
    out.raw(long);
  }
}

function* packTable(lua: LuaStack, out: ByteWriter, nesting: number, isDue: IsDue): Task {
  const { pairs, isList } = yield* measure(lua, isDue);
  if (pairs < 16) out.u8((isList ? 0x90 : 0x80) | pairs);
  else packLength(out, pairs, isList ? 0xdc : 0xde);
  if (isList) {
    for (let i = 1; i <= pairs; i++) {
      if (isDue()) yield;
      lua.pushElement(-1, i);
      yield* pack(lua, out, nesting, isDue);
    }
  } else {
    lua.pushNil();
    while (lua.next(-2)) {
      if (isDue()) yield;
      lua.copy(-2);
      yield* pack(lua, out, nesting, isDue);
      yield* pack(lua, out, nesting, isDue);
    }
  }
  lua.pop();
}

/** A list has the keys 1 to n and no others. */
function* measure(lua: LuaStack, isDue: IsDue): Task<{ readonly pairs: number; readonly isList: boolean }> {
  let pairs = 0;
  let max = 0;
  let hasOtherKeys = false;
  lua.pushNil();
  for (; lua.next(-2); lua.pop()) {
    const key = lua.typeOf(-2) === 'number' ? lua.number(-2) : 0;
    pairs++;
    if (Number.isInteger(key) && key > 0) max = Math.max(max, key);
    else hasOtherKeys = true;
    if (isDue()) yield;
  }
  return { pairs, isList: !hasOtherKeys && max === pairs };
}

/** @param returnsOffset whether the first result is the offset of the remaining input, or −1 at the end. */
function unpack(lua: LuaStack, limit: number, offset: number, returnsOffset: boolean): number {
  const bytes = bytesAt(lua, 1, 'unpack');
  // Version 1 shows the untruncated number in its errors.
  const shown = lua.version < SINCE.redisLua ? offset : toInt(offset);
  if (offset < 0 || limit < 0)
    lua.fail(`Invalid request to unpack with offset of ${shown} and limit of ${bytes.length}.`);
  if (offset > bytes.length) lua.fail(`Start offset ${shown} greater than input length ${bytes.length}.`);
  lua.top = 1;
  // As in Redis, no limit and no offset means everything.
  const isAll = !returnsOffset || (limit === 0 && offset === 0);
  return runInSlices(lua, isDue => new PackReader(lua, bytes, offset, isDue).pushResults(isAll ? undefined : limit));
}

class PackReader {
  readonly #lua: LuaStack;
  readonly #bytes: Buffer;
  readonly #isDue: IsDue;
  #at: number;

  constructor(lua: LuaStack, bytes: Buffer, at: number, isDue: IsDue) {
    this.#isDue = isDue;
    this.#lua = lua;
    this.#bytes = bytes;
    this.#at = at;
  }

  get #isAtEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  /** @param limit if set, the first result is the offset of the remaining input. @returns the number of results. */
  *pushResults(limit: number | undefined): Task<number> {
    let count = 0;
    for (; !this.#isAtEnd && (limit === undefined || count < limit); count++) {
      if (this.#isDue()) yield;
      yield* this.#push(0);
    }
    if (limit === undefined) return count;
    this.#lua.pushNumber(this.#isAtEnd ? -1 : this.#at);
    this.#lua.insert(2);
    return count + 1;
  }

  /** Pushes a value. For a table, the returned work does that. */
  #push(depth: number): Work {
    const lua = this.#lua;
    if (depth > MAX_DEPTH || !lua.reserve(4))
      lua.fail('too many return values at once; use unpack_one or unpack_limit instead.');
    lua.chargeSteps(STEPS_PER_VALUE, SINCE.libraryCharges);
    const opcode = this.#bytes[this.#skip(1)]!;
    if (opcode < 0x80) lua.pushNumber(opcode);
    else if (opcode >= 0xe0) lua.pushNumber(opcode - 256);
    else if (opcode < 0x90) return [this.#pushMap(opcode & 0xf, depth)];
    else if (opcode < 0xa0) return [this.#pushList(opcode & 0xf, depth)];
    else if (opcode < 0xc0) lua.pushBytes(this.#bytes, this.#skip(opcode & 0x1f), this.#at);
    else if (opcode === 0xdc || opcode === 0xdd)
      return [this.#pushList(this.#unsigned(opcode === 0xdc ? 2 : 4), depth)];
    else if (opcode === 0xde || opcode === 0xdf) return [this.#pushMap(this.#unsigned(opcode === 0xde ? 2 : 4), depth)];
    else this.#pushScalar(opcode);
    return NO_WORK;
  }

  #pushScalar(opcode: number): void {
    const lua = this.#lua;
    switch (opcode) {
      case 0xc0:
        return lua.pushNil();
      case 0xc2:
      case 0xc3:
        return lua.pushBoolean(opcode === 0xc3);
      case 0xca:
        return lua.pushNumber(this.#take(4).readFloatBE());
      case 0xcb:
        return lua.pushNumber(this.#take(8).readDoubleBE());
      case 0xcc:
      case 0xcd:
      case 0xce:
        return lua.pushNumber(this.#unsigned(1 << (opcode - 0xcc)));
      case 0xcf:
      case 0xd3:
        // Unsigned numbers above 2^63 turn negative, as in Redis.
        return lua.pushNumber(Number(this.#take(8).readBigInt64BE()));
      case 0xd0:
        return lua.pushNumber(this.#take(1).readInt8());
      case 0xd1:
        return lua.pushNumber(this.#take(2).readInt16BE());
      case 0xd2:
        return lua.pushNumber(this.#take(4).readInt32BE());
      case 0xd9:
      case 0xda:
      case 0xdb:
        return lua.pushBytes(this.#take(this.#unsigned(1 << (opcode - 0xd9))));
      default:
        return lua.fail('Bad data format in input.');
    }
  }

  *#pushList(length: number, depth: number): Task {
    this.#lua.newTable();
    for (let i = 1; i <= length; i++) {
      if (this.#isDue()) yield;
      const element = this.#push(depth + 1);
      if (element !== NO_WORK) yield* element;
      this.#lua.setElement(-2, i);
    }
  }

  *#pushMap(length: number, depth: number): Task {
    this.#lua.newTable();
    for (let i = 0; i < length; i++) {
      if (this.#isDue()) yield;
      const key = this.#push(depth + 1);
      if (key !== NO_WORK) yield* key;
      const value = this.#push(depth + 1);
      if (value !== NO_WORK) yield* value;
      this.#lua.setPair(-3);
    }
  }

  #unsigned(bytes: number): number {
    return this.#bytes.readUIntBE(this.#skip(bytes), bytes);
  }

  #take(length: number): Buffer {
    return this.#bytes.subarray(this.#skip(length), this.#at);
  }

  /** @returns the previous offset. */
  #skip(length: number): number {
    if (this.#at + length > this.#bytes.length) this.#lua.fail('Missing bytes in input.');
    this.#at += length;
    return this.#at - length;
  }
}

keepShape(new PackReader({} as LuaStack, NO_BYTES, 0, () => false));
