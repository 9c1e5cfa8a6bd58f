import { type LogVersion, SINCE } from '../../protocol/redis/log-version.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { BIT } from '../lua/libraries/bit.ts';
import { Json } from '../lua/libraries/json.ts';
import type { LibraryFields } from '../lua/libraries/library.ts';
import { MESSAGE_PACK } from '../lua/libraries/message-pack.ts';
import { STRUCT } from '../lua/libraries/struct.ts';
import { TYPE_FIELDS, writeResult } from '../scripts/lua-to-reply.ts';
import { RedisLibrary } from '../scripts/redis-library.ts';
import type { ScriptHost } from '../scripts/script-host.ts';
import type { ScriptCall } from '../scripts/script-runner.ts';
import { commandCall } from './command-call.ts';
import { LuaString } from './lua-string.ts';
import { meter, STEPS } from './meter.ts';
import type { NativeCalls } from './native-calls.ts';
import { call, first } from './operators.ts';
import {
  baseFunctions,
  type Fields,
  mathFields,
  type Native,
  stringFunctions,
  TABLE_FUNCTIONS,
} from './standard-library.ts';
import type { LuaFunction, Value } from './table.ts';
import { type LibraryTable, LuaTable } from './table.ts';
import { ValueStack } from './value-stack.ts';

/** Deeper arrays are left to `writeResult`, which has the limit. */
const MAX_PLAIN_NESTING = 8;

/** The globals of compiled scripts. A script that reads a missing one, or changes any, falls back. */
export class Runtime {
  readonly globals: LibraryTable;
  /** `KEYS` and `ARGV` are refilled for each run, so that no global ever changes. */
  readonly #keys = new LuaTable(0, 0, false);
  readonly #args = new LuaTable(0, 0, false);
  readonly #redis = new RedisLibrary();
  readonly #json = new Json();
  readonly #stack: ValueStack;

  constructor(version: LogVersion, natives: NativeCalls) {
    const native: Native = (library, name) => args => natives.call(library, name, args);
    const { random, randomSeed: randomseed } = this.#redis;
    this.#stack = new ValueStack(version);
    const redis = tableOf({
      ...this.#adapt(this.#redis.fieldsOf(version)),
      call: commandCall(this.#redis, this.#stack, true),
      pcall: commandCall(this.#redis, this.#stack, false),
    });
    this.globals = tableOf({
      ...baseFunctions(native),
      KEYS: this.#keys,
      ARGV: this.#args,
      table: tableOf(TABLE_FUNCTIONS),
      string: tableOf(stringFunctions(native)),
      math: tableOf({ ...mathFields(native), ...this.#adapt({ random, randomseed }) }),
      redis,
      server: redis,
      // Without `decode_array_with_array_mt`, which needs metatables.
      cjson: tableOf({ ...this.#adapt(this.#json.libraryOf(SINCE.shortScripts)), null: null }),
      cmsgpack: tableOf(this.#adapt(MESSAGE_PACK)),
      bit: tableOf(this.#adapt(BIT)),
      struct: tableOf(this.#adapt(STRUCT)),
    });
  }

  #adapt(fields: LibraryFields): Fields {
    const stack = this.#stack;
    const adapted = Object.entries(fields).map(([name, field]): [string, Value] => [
      name,
      typeof field === 'function'
        ? args => stack.call(field, args)
        : typeof field === 'string'
          ? LuaString.ofText(field)
          : field,
    ]);
    return Object.fromEntries(adapted);
  }

  /** Runs a script and writes its reply. @throws FALLBACK, possibly after a part of the reply. */
  run(main: LuaFunction, { keys, args }: ScriptCall, host: ScriptHost, reply: ReplyWriter): void {
    const stack = this.#stack;
    this.#redis.begin(host);
    this.#json.reset();
    try {
      this.#args.reset(stringsOf(args));
      this.#keys.reset(stringsOf(keys));
      this.#writeResult(first(call(main, [])), reply, 0);
    } finally {
      // The arguments would keep their log entry in memory.
      this.#args.reset([]);
      this.#keys.reset([]);
      stack.reset([]);
      this.#redis.end();
    }
  }

  /**
   * Writes strings and plain arrays itself. `writeResult` would look in each array for the fields that mark other types
   * of replies. The meter keeps a reply far below its limit.
   */
  #writeResult(value: Value, reply: ReplyWriter, nesting: number): void {
    if (value instanceof LuaString) {
      meter.spend(2 * value.length);
      return value.writeTo(reply);
    }
    if (!(value instanceof LuaTable) || value.hasHashPart || nesting > MAX_PLAIN_NESTING) {
      this.#stack.reset([value]);
      return writeResult(this.#stack, reply, this.#redis.protocol, nesting);
    }
    let length = 0;
    while (value.get(length + 1) !== undefined) length++;
    for (let i = 0; i < TYPE_FIELDS.length; i++) meter.intern(TYPE_FIELDS[i]!.length);
    meter.spend(STEPS.stackValue * (TYPE_FIELDS.length + 2 * length + 1));
    reply.array(length);
    for (let i = 1; i <= length; i++) this.#writeResult(value.get(i), reply, nesting + 1);
  }
}

function stringsOf(list: readonly Buffer[]): Value[] {
  meter.spend(STEPS.allocation + STEPS.stackValue + (STEPS.value + STEPS.stackValue) * list.length);
  const strings = new Array<Value>(list.length);
  for (let i = 0; i < list.length; i++) {
    meter.intern(list[i]!.length);
    strings[i] = LuaString.ofBytes(list[i]!, 0, list[i]!.length);
  }
  return strings;
}

function tableOf(fields: Fields): LibraryTable {
  return new Map(Object.entries(fields));
}
