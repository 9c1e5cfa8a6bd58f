import type { LogVersion } from '../../protocol/redis/log-version.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { BIT } from '../lua/libraries/bit.ts';
import { Json } from '../lua/libraries/json.ts';
import type { LibraryFields } from '../lua/libraries/library.ts';
import { MESSAGE_PACK } from '../lua/libraries/message-pack.ts';
import { STRUCT } from '../lua/libraries/struct.ts';
import { writeResult } from '../scripts/lua-to-reply.ts';
import { RedisLibrary } from '../scripts/redis-library.ts';
import type { ScriptHost } from '../scripts/script-host.ts';
import { pushList, type ScriptCall } from '../scripts/script-runner.ts';
import { LuaString } from './lua-string.ts';
import type { NativeCalls } from './native-calls.ts';
import { call } from './operators.ts';
import {
  baseFunctions,
  type Fields,
  mathFields,
  type Native,
  stringFunctions,
  TABLE_FUNCTIONS,
} from './standard-library.ts';
import type { LuaFunction, Value } from './table.ts';
import { ValueStack } from './value-stack.ts';

/** The globals of compiled scripts. A script that reads a missing one, or changes any, falls back. */
export class Runtime {
  readonly globals: Map<string, Value>;
  readonly #redis = new RedisLibrary();
  readonly #json = new Json();
  readonly #stack: ValueStack;

  constructor(version: LogVersion, natives: NativeCalls) {
    const native: Native = (library, name) => args => natives.call(library, name, args);
    const { random, randomSeed: randomseed } = this.#redis;
    this.#stack = new ValueStack(version);
    this.globals = tableOf({
      ...baseFunctions(native),
      table: tableOf(TABLE_FUNCTIONS),
      string: tableOf(stringFunctions(native)),
      math: tableOf({ ...mathFields(native), ...this.#adapt({ random, randomseed }) }),
      redis: tableOf(this.#adapt(this.#redis.fieldsOf(version))),
      cjson: tableOf({ ...this.#adapt(this.#json.libraryOf(version)), null: null }),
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
      pushList(stack, args);
      pushList(stack, keys);
      this.globals.set('KEYS', stack.take()).set('ARGV', stack.take());
      stack.reset([call(main, [])[0]]);
      writeResult(stack, reply, this.#redis.protocol);
    } finally {
      // The arguments would keep their log entry in memory.
      this.globals.set('KEYS', undefined).set('ARGV', undefined);
      stack.reset([]);
      this.#redis.end();
    }
  }
}

function tableOf(fields: Fields): Map<string, Value> {
  return new Map(Object.entries(fields));
}
