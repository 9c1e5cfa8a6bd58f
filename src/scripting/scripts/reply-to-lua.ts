import { type ByteRange, rangeOf } from '../../lib/byte-range.ts';
import { keepShape } from '../../lib/keep-shape.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { COLON, CR, DOLLAR, MINUS, PLUS, STAR, ZERO } from '../../protocol/resp/ascii.ts';
import type { LuaStack } from '../lua/lua-stack.ts';
import { latin1Of } from '../lua/stack-reader.ts';

const PERCENT = 0x25;

/** Pushes a command's encoded reply, converted as in Redis (script_lua.c, `redisProtocolToLuaType`). */
export function pushReply(lua: LuaStack, reply: ByteRange): void {
  new ReplyReader(reply).push(lua);
}

export function isError({ bytes, start }: ByteRange): boolean {
  return bytes[start] === MINUS;
}

class ReplyReader {
  readonly #bytes: Buffer;
  #at: number;

  constructor({ bytes, start }: ByteRange) {
    this.#bytes = bytes;
    this.#at = start;
  }

  push(lua: LuaStack): void {
    if (!lua.reserve(4)) lua.fail('too many values on the stack');
    const type = this.#bytes[this.#at++]!;
    if (type === DOLLAR || type === COLON) {
      const number = this.#integer();
      if (type === COLON) return lua.pushNumber(number);
      return number < 0 ? lua.pushBoolean(false) : this.#pushBulk(lua, number);
    }
    if (type === STAR) return this.#pushArray(lua, this.#integer());
    const head = this.#line();
    if (type !== PLUS) return this.#pushOther(lua, type, head);
    lua.newTable(0, 2);
    lua.pushText(head);
    lua.setField(-2, 'ok');
  }

  /** Errors, and the types that only RESP3 has. */
  #pushOther(lua: LuaStack, type: number, head: string): void {
    switch (String.fromCharCode(type)) {
      case '-':
        lua.newTable(0, 2);
        lua.pushText(head);
        lua.setField(-2, 'err');
        lua.pushBoolean(true);
        return lua.setField(-2, 'ignore_error_stats_update');
      case '_':
        return lua.pushNil();
      case '#':
        return lua.pushBoolean(head === 't');
      case ',':
        lua.newTable(0, 1);
        lua.pushNumber(doubleOf(head));
        return lua.setField(-2, 'double');
      case '(':
        return pushFields(lua, { big_number: head });
      case '=': {
        const text = this.#bulk(Number(head)).toString('latin1');
        lua.newTable(0, 1);
        pushFields(lua, { format: text.slice(0, 3), string: text.slice(4) });
        return lua.setField(-2, 'verbatim_string');
      }
      default:
        return this.#pushPairs(lua, type === PERCENT ? 'map' : 'set', Number(head));
    }
  }

  #pushBulk(lua: LuaStack, length: number): void {
    lua.pushBytes(this.#bytes, this.#at, this.#at + length);
    this.#at += length + 2;
  }

  #pushArray(lua: LuaStack, length: number): void {
    if (length < 0) return lua.pushBoolean(false);
    lua.newTable(length);
    for (let i = 1; i <= length; i++) {
      this.push(lua);
      lua.setElement(-2, i);
    }
  }

  /** The elements of a set are keys with the value true. */
  #pushPairs(lua: LuaStack, name: 'map' | 'set', length: number): void {
    lua.newTable(0, 1);
    lua.newTable(0, length);
    for (let i = 0; i < length; i++) {
      this.push(lua);
      if (name === 'map') this.push(lua);
      else lua.pushBoolean(true);
      lua.setPair(-3);
    }
    lua.setField(-2, name);
  }

  /** Rounded if it exceeds a double's precision, as Lua's numbers are. */
  #integer(): number {
    const bytes = this.#bytes;
    const isNegative = bytes[this.#at] === MINUS;
    if (isNegative) this.#at++;
    const digitsAt = this.#at;
    let number = 0;
    for (; bytes[this.#at] !== CR; this.#at++) number = 10 * number + bytes[this.#at]! - ZERO;
    // The loop rounds at each digit.
    if (number > Number.MAX_SAFE_INTEGER) number = Number(bytes.toString('latin1', digitsAt, this.#at));
    this.#at += 2;
    return isNegative ? -number : number;
  }

  #line(): string {
    let end = this.#at;
    while (this.#bytes[end] !== CR) end++;
    const line = latin1Of(this.#bytes, this.#at, end);
    this.#at = end + 2;
    return line;
  }

  #bulk(length: number): Buffer {
    const bulk = this.#bytes.subarray(this.#at, this.#at + length);
    this.#at += length + 2;
    return bulk;
  }
}

function pushFields(lua: LuaStack, fields: Readonly<Record<string, string>>): void {
  lua.newTable(0, 2);
  for (const name of Object.keys(fields)) {
    lua.pushText(fields[name]!);
    lua.setField(-2, name);
  }
}

function doubleOf(text: string): number {
  return text.endsWith('inf') ? Number(`${text.slice(0, -3)}Infinity`) : Number(text);
}

keepShape(new ReplyReader(rangeOf(NO_BYTES)));
