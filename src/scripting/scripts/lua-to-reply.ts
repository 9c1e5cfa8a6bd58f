import { SINCE } from '../../protocol/redis/log-version.ts';
import { printfG } from '../../protocol/redis/printf-g.ts';
import { shortestDouble } from '../../protocol/redis/shortest-double.ts';
import { MAX_INT64, MIN_INT64 } from '../../protocol/resp/int64.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { MAX_BUFFER_BYTES } from '../lua/lua.ts';
import type { LuaStack } from '../lua/lua-stack.ts';

/** The limit on table nesting. Redis allows about 8,000 levels, more than any client can parse. */
const MAX_NESTING = 250;

/**
 * Pops the top of the stack and writes it as a reply, converted as in Redis (script_lua.c, `luaReplyToRedisReply`).
 *
 * @param protocol the RESP version that the script has chosen, which determines how booleans convert.
 */
export function writeResult(lua: LuaStack, reply: ReplyWriter, protocol: 2 | 3, nesting = 0): void {
  // This is room for the longest reply of a command, and for the framing of what the script has popped.
  const maxBytes = Math.min(2 * lua.maxBufferBytes(), MAX_BUFFER_BYTES);
  const type = lua.typeOf(-1);
  // At the highest limit the last string is free, as before log version 6.
  const nextBytes = type === 'string' && maxBytes < MAX_BUFFER_BYTES ? lua.lengthOf(-1) : 0;
  if (reply.byteLength + nextBytes > maxBytes) lua.fail(`the reply has more than ${maxBytes >> 20} MiB`);
  switch (type) {
    case 'string': {
      const bytes = lua.view(-1);
      reply.bulkRange(bytes, 0, bytes.length);
      break;
    }
    case 'number':
      reply.integer(integerOf(lua.number(-1)));
      break;
    case 'boolean':
      writeBoolean(reply, lua.boolean(-1), protocol);
      break;
    case 'table':
      if (nesting < MAX_NESTING && lua.reserve(5)) writeTable(lua, reply, protocol, nesting + 1);
      else reply.error('ERR reached lua stack limit');
      break;
    default:
      reply.nullBulk();
  }
  lua.pop();
}

function writeBoolean(reply: ReplyWriter, value: boolean, protocol: 2 | 3): void {
  if (protocol === 3) reply.boolean(value);
  else if (value) reply.integer(1);
  else reply.nullBulk();
}

/** As C casts a double on x86: truncated towards zero, and the minimum integer if out of range. */
function integerOf(value: number): number | bigint {
  const whole = Math.trunc(value);
  if (Number.isSafeInteger(whole)) return whole === 0 ? 0 : whole;
  const exact = Number.isFinite(whole) ? BigInt(whole) : MIN_INT64;
  return exact > MAX_INT64 || exact < MIN_INT64 ? MIN_INT64 : exact;
}

/** A table with one of these fields is not an array reply. The first match wins. */
export const TYPE_FIELDS = ['err', 'ok', 'double', 'big_number', 'verbatim_string', 'map', 'set'] as const;

function writeTable(lua: LuaStack, reply: ReplyWriter, protocol: 2 | 3, nesting: number): void {
  const error = textField(lua, 'err');
  if (error !== undefined) return reply.errorBytes(error.replace(/[\r\n]+$/, ''));
  const status = textField(lua, 'ok');
  if (status !== undefined) return reply.raw(Buffer.from(`+${oneLine(status)}\r\n`, 'latin1'));
  lua.pushField(-1, 'double');
  const double = lua.typeOf(-1) === 'number' ? lua.number(-1) : undefined;
  lua.pop();
  if (double !== undefined)
    return writeText(
      reply,
      ',',
      lua.version >= SINCE.redis72 ? shortestDouble(double) : printfG(double, 17, lua.version),
    );
  // In version 1 a big number ends at a NUL.
  const bigNumber = textField(lua, 'big_number', lua.version >= SINCE.redisLua);
  if (bigNumber !== undefined) return writeText(reply, '(', oneLine(bigNumber));
  if (writeVerbatim(lua, reply)) return;
  if (writePairs(lua, reply, protocol, nesting, 'map') || writePairs(lua, reply, protocol, nesting, 'set')) return;
  writeArray(lua, reply, protocol, nesting);
}

/** A field of the top table, truncated at a NUL unless `whole`. @returns undefined if it is not a string. */
function textField(lua: LuaStack, name: string, whole = false): string | undefined {
  lua.pushField(-1, name);
  const text = lua.typeOf(-1) === 'string' ? lua.text(-1) : undefined;
  lua.pop();
  return whole ? text : text?.split('\0', 1)[0];
}

function oneLine(text: string): string {
  return text.replaceAll(/[\r\n]/g, ' ');
}

/** Writes a RESP3-only text type. */
function writeText(reply: ReplyWriter, type: '(' | ',', text: string): void {
  const bytes = Buffer.from(text, 'latin1');
  if (reply.protocol === 3) reply.raw(Buffer.concat([Buffer.from(type), bytes, Buffer.from('\r\n')]));
  else reply.bulk(bytes);
}

function writeVerbatim(lua: LuaStack, reply: ReplyWriter): boolean {
  lua.pushField(-1, 'verbatim_string');
  const isTable = lua.typeOf(-1) === 'table';
  const format = isTable ? textField(lua, 'format') : undefined;
  if (format !== undefined) lua.pushField(-1, 'string');
  const isVerbatim = format !== undefined && lua.typeOf(-1) === 'string';
  if (isVerbatim) {
    const text = lua.bytes(-1);
    const prefix = Buffer.from(`${format.slice(0, 3).padEnd(3)}:`, 'latin1');
    if (reply.protocol === 2) reply.bulk(text);
    else reply.raw(Buffer.concat([Buffer.from(`=${text.length + 4}\r\n`), prefix, text, Buffer.from('\r\n')]));
  }
  lua.pop(format === undefined ? 1 : 2);
  return isVerbatim;
}

/** `{map = {…}}`, or `{set = {…}}`, whose elements are the keys. @returns false if the top value is neither. */
function writePairs(lua: LuaStack, reply: ReplyWriter, protocol: 2 | 3, nesting: number, type: 'map' | 'set'): boolean {
  lua.pushField(-1, type);
  const isPairs = lua.typeOf(-1) === 'table';
  if (isPairs) {
    const length = countPairs(lua);
    if (type === 'map') reply.map(length);
    else reply.set(length);
    lua.pushNil();
    while (lua.next(-2)) {
      lua.copy(-2);
      writeResult(lua, reply, protocol, nesting);
      if (type === 'map') writeResult(lua, reply, protocol, nesting);
      else lua.pop();
    }
  }
  lua.pop();
  return isPairs;
}

function countPairs(lua: LuaStack): number {
  let count = 0;
  lua.pushNil();
  for (; lua.next(-2); lua.pop()) count++;
  return count;
}

/** The elements before the first nil. */
function writeArray(lua: LuaStack, reply: ReplyWriter, protocol: 2 | 3, nesting: number): void {
  const length = countElements(lua);
  reply.array(length);
  for (let i = 1; i <= length; i++) {
    lua.pushElement(-1, i);
    writeResult(lua, reply, protocol, nesting);
  }
}

function countElements(lua: LuaStack): number {
  for (let count = 0; ; count++) {
    lua.pushElement(-1, count + 1);
    const isEnd = lua.typeOf(-1) === 'nil';
    lua.pop();
    if (isEnd) return count;
  }
}
