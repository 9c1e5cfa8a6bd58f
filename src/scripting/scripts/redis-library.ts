import { viewOf } from '../../lib/byte-range.ts';
import { sha1Hex } from '../../lib/sha.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { printfG } from '../../protocol/redis/printf-g.ts';
import { redisVersionIn } from '../../protocol/redis/redis-version.ts';
import { shortestDouble } from '../../protocol/redis/shortest-double.ts';
import { decimalBytes } from '../../protocol/resp/decimal.ts';
import { errorIn } from '../../protocol/resp/encoded-reply.ts';
import { toInt } from '../lua/libraries/c-integers.ts';
import {
  failArgument,
  type Library,
  type LibraryFields,
  numberAt,
  type StackFunction,
  setFields,
} from '../lua/libraries/library.ts';
import type { Lua } from '../lua/lua.ts';
import type { LuaStack } from '../lua/lua-stack.ts';
import type { HostFunction } from '../lua/machine.ts';
import { bytesOfText } from '../lua/stack-reader.ts';
import { stepsForBytes } from '../lua/wasm.ts';
import { isError, pushReply } from './reply-to-lua.ts';
import type { CallResult, ScriptHost } from './script-host.ts';

/** Redis's log levels for `redis.log`. */
const LOG_LEVELS = { LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 } as const;
const REPLICATION = { REPL_NONE: 0, REPL_AOF: 1, REPL_SLAVE: 2, REPL_REPLICA: 2, REPL_ALL: 3 } as const;

/** The cost of a command in script steps. `redis.call` is the most common source of slowness. */
const STEPS_PER_CALL = 400;
const STEPS_PER_ARGUMENT = 100;
export const STEPS_PER_SHORT_CALL = 3 + STEPS_PER_CALL;

/** Prevents a script from filling the disk with log lines. */
export const STEPS_PER_LOG_LINE = 500_000;

/** The state after `srand48(0)`. Before log version 8 each script started from it, as in Redis before 7.0. */
const FIRST_RANDOM = 0x330en;
const RANDOM_FACTOR = 0x5deece66dn;
const MAX_RANDOM = 2 ** 31 - 1;

/** The functions of the `redis` table (script_lua.c, `luaRegisterRedisAPI`), and the generator behind `math.random`. */
export class RedisLibrary {
  #host: ScriptHost | undefined;
  #protocol: 2 | 3 = 2;
  /** Undefined until the script uses or seeds the generator. */
  #random: bigint | undefined;

  /** Call this before each script. */
  begin(host: ScriptHost): void {
    this.#host = host;
    this.#protocol = 2;
    this.#random = undefined;
  }

  /** Drops the host, which may hold the script's commands and their replies. */
  end(): void {
    this.#host = undefined;
  }

  /** That of the running script. */
  get host(): ScriptHost {
    return this.#host!;
  }

  /** The RESP version that the script has chosen. */
  get protocol(): 2 | 3 {
    return this.#protocol;
  }

  /** Pushes the `redis` table of scripts and functions. */
  pushTable(lua: Lua, push: (f: HostFunction) => void): void {
    lua.newTable();
    setFields(lua, push, this.fieldsOf(lua.version));
  }

  fieldsOf(version: number): LibraryFields {
    return { ...this.#functions, ...LOG_LEVELS, ...REPLICATION, ...versionFields(version) };
  }

  /** Pushes the `redis` table that a library sees while loading, without `register_function`. */
  pushTableOfLibraries(lua: Lua, push: (f: HostFunction) => void): void {
    lua.newTable();
    setFields(lua, push, { log: this.#functions.log, ...LOG_LEVELS, ...versionFields(lua.version) });
  }

  /** `math.random`: `lrand48`, as in Redis. */
  readonly random: StackFunction = lua => {
    const previous = this.#random ?? this.#host!.randomSeed() ?? FIRST_RANDOM;
    this.#random = BigInt.asUintN(48, previous * RANDOM_FACTOR + 11n);
    const fraction = (Number(this.#random >> 17n) % MAX_RANDOM) / MAX_RANDOM;
    const { top } = lua;
    if (top > 2) lua.fail('wrong number of arguments');
    const low = top === 2 ? integerAt(lua, 1, 'random') : 1;
    const high = top === 0 ? 0 : integerAt(lua, top, 'random');
    if (top > 0 && low > high) failArgument(lua, top, 'random', 'interval is empty');
    // In version 1 the interval may exceed 32 bits.
    const size = lua.version < SINCE.redisLua ? high - low + 1 : toInt(high - low + 1);
    lua.pushNumber(top === 0 ? fraction : Math.floor(fraction * size) + low);
    return 1;
  };

  readonly randomSeed: StackFunction = lua => {
    this.#random = (BigInt.asUintN(32, BigInt(integerAt(lua, 1, 'randomseed'))) << 16n) | FIRST_RANDOM;
    return 0;
  };

  readonly #functions = {
    call: lua => this.#call(lua, true),
    pcall: lua => this.#call(lua, false),
    log: lua => this.#log(lua),
    sha1hex(lua) {
      if (lua.top !== 1) raiseError(lua, 'wrong number of arguments');
      const bytes = isText(lua, 1) ? lua.bytes(1) : Buffer.alloc(0);
      lua.chargeSteps(STEPS_PER_CALL + (bytes.length >>> 1));
      lua.pushText(sha1Hex(bytes));
      return 1;
    },
    error_reply(lua) {
      if (lua.top !== 1 || lua.typeOf(1) !== 'string') return pushError(lua, 'ERR wrong number or type of arguments');
      return pushError(lua, errorTextOf(lua.text(1).split('\0', 1)[0]!));
    },
    status_reply(lua) {
      if (lua.top !== 1 || lua.typeOf(1) !== 'string') return pushError(lua, 'ERR wrong number or type of arguments');
      lua.newTable(0, 1);
      lua.copy(1);
      lua.setField(-2, 'ok');
      return 1;
    },
    setresp: lua => {
      if (lua.top !== 1) raiseError(lua, 'redis.setresp() requires one argument.');
      // Version 1 rejects fractions.
      const version = lua.version < SINCE.redisLua ? lua.number(1) : Math.trunc(lua.number(1));
      if (version !== 2 && version !== 3) raiseError(lua, 'RESP version must be 2 or 3.');
      else this.#protocol = version;
      return 0;
    },
    // No-ops: every replica runs the whole script, and there is no debugger.
    set_repl(lua) {
      if (lua.version < SINCE.redisLua) return 0;
      if (lua.top !== 1)
        raiseError(
          lua,
          `redis.set_repl() requires ${lua.version >= SINCE.redis72 ? 'one argument' : 'two arguments'}.`,
        );
      const flags = Math.trunc(lua.number(1));
      if (flags >= REPLICATION.REPL_NONE && flags <= REPLICATION.REPL_ALL) return 0;
      return raiseError(lua, 'Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.');
    },
    replicate_commands: pushTrue,
    acl_check_cmd: lua => (lua.version < SINCE.redisLua ? pushTrue(lua) : this.#checkPermissions(lua)),
    debug: () => 0,
    breakpoint(lua) {
      lua.pushBoolean(false);
      return 1;
    },
  } satisfies Library;

  #checkPermissions(lua: LuaStack): number {
    const error = argumentError(lua);
    if (error !== undefined) return raiseError(lua, error);
    const isAllowed = this.#host!.allows(takeArguments(lua));
    if (isAllowed === undefined) return raiseError(lua, 'Invalid command passed to redis.acl_check_cmd()');
    lua.pushBoolean(isAllowed);
    return 1;
  }

  #call(lua: LuaStack, raises: boolean): number {
    const short = lua.shortArguments();
    const error = short === undefined ? argumentError(lua) : undefined;
    if (error !== undefined) {
      pushError(lua, `ERR ${error}`);
      return raises ? lua.raise() : 1;
    }
    const args = short === undefined ? takeArguments(lua) : takeShortArguments(lua, short);
    const { coroutine, pauses } = lua;
    const host = this.#host!;
    let reply = host.call(args, this.#protocol, lua);
    if (reply === undefined && pauses.arePossible(coroutine))
      return pauses.wait(coroutine, () => pushWhenDone(lua, host, raises));
    while (reply === undefined) reply = host.proceed(lua);
    pushReply(lua, reply);
    return raises && isError(reply) ? lua.raise() : pauses.return(coroutine, 1);
  }

  #log(lua: LuaStack): number {
    const { top } = lua;
    if (top < 2) raiseError(lua, 'redis.log() requires two arguments or more.');
    // Version 1 accepts different numeric strings.
    if (lua.version < SINCE.redisLua ? !isText(lua, 1) || Number.isNaN(Number(lua.text(1))) : !lua.isNumeric(1))
      raiseError(lua, 'First argument must be a number (log level).');
    const level = Math.trunc(lua.number(1));
    if (!(level >= LOG_LEVELS.LOG_DEBUG && level <= LOG_LEVELS.LOG_WARNING)) raiseError(lua, 'Invalid debug level.');
    if (level < LOG_LEVELS.LOG_NOTICE) return 0;
    lua.chargeSteps(STEPS_PER_LOG_LINE);
    limitArguments(lua);
    const texts = Array.from({ length: top - 1 }, (_, i) => (isText(lua, i + 2) ? lua.bytes(i + 2).toString() : ''));
    this.#host!.log(level === LOG_LEVELS.LOG_WARNING, texts.join(' '));
    return 0;
  }
}

/** Continues a long command for one time slice. */
function pushWhenDone(lua: LuaStack, host: ScriptHost, raises: boolean): number | undefined {
  let reply: CallResult;
  while (reply === undefined) {
    if (lua.pauses.areDue) return undefined;
    reply = host.proceed(lua);
  }
  if (raises && isError(reply)) {
    // The script can no longer catch the error, so it ends. An error without a code gets `ERR` later.
    const error = errorIn(viewOf(reply))!;
    lua.fail(error.startsWith('ERR ') || lua.version < SINCE.partialErrors ? error.slice('ERR '.length) : error);
  }
  pushReply(lua, reply);
  return 1;
}

/** `pcall`: scripts expect text, not the table that `redis.call` raises. */
export function catchText(native: HostFunction): HostFunction {
  return lua => {
    if (lua.top === 0) lua.pushBoolean(true);
    const results = native(lua);
    if (lua.boolean(1) || lua.typeOf(2) !== 'table') return results;
    lua.pushField(2, 'err');
    if (isText(lua, -1)) lua.replace(2);
    else lua.pop();
    return results;
  };
}

function limitArguments(lua: LuaStack): void {
  let bytes = 0;
  for (let i = 1; i <= lua.top; i++) bytes += lua.typeOf(i) === 'string' ? lua.lengthOf(i) : 0;
  if (bytes > lua.maxBufferBytes()) raiseError(lua, `the arguments have more than ${lua.maxBufferBytes() >> 20} MiB`);
}

function argumentError(lua: LuaStack): string | undefined {
  const { top } = lua;
  if (top === 0) return 'Please specify at least one argument for this redis lib call';
  for (let i = 1; i <= top; i++)
    if (!isText(lua, i)) return 'Lua redis lib command arguments must be strings or integers';
  return undefined;
}

function isText(lua: LuaStack, index: number): boolean {
  const type = lua.typeOf(index);
  return type === 'string' || type === 'number';
}

function integerAt(lua: LuaStack, index: number, name: string): number {
  if (lua.version >= SINCE.redisLua) return toInt(numberAt(lua, index, name));
  const number = numberAt(lua, index, name);
  return Number.isFinite(number) ? Math.trunc(number) : 0;
}

function argumentAt(lua: LuaStack, index: number): Buffer {
  return lua.typeOf(index) === 'number' ? numberArgument(lua, lua.number(index)) : lua.bytes(index);
}

/** Lua itself would round a number to 14 digits. */
export function numberArgument({ version }: LuaStack, number: number): Buffer {
  if (version < SINCE.redis72) return bytesOfText(printfG(number, 17, version));
  return Number.isSafeInteger(number) ? decimalBytes(number) : bytesOfText(shortestDouble(number));
}

function versionFields(logVersion: number): { readonly REDIS_VERSION_NUM: number; readonly REDIS_VERSION: string } {
  const version = redisVersionIn(logVersion);
  const [major, minor, patch] = version.split('.').map(Number) as [number, number, number];
  return { REDIS_VERSION_NUM: (major << 16) | (minor << 8) | patch, REDIS_VERSION: version };
}

/** Parses `-CODE text` as Redis does. An error without a code gets `ERR`. */
function errorTextOf(text: string): string {
  const whole = text.startsWith('-') ? text.slice(1) : text;
  const trimmed = whole.replace(/[\r\n]+$/, '');
  return trimmed.includes(' ') ? trimmed : `ERR ${trimmed}`;
}

function pushError(lua: LuaStack, text: string): 1 {
  lua.newTable(0, 1);
  lua.pushText(text);
  lua.setField(-2, 'err');
  return 1;
}

function raiseError(lua: LuaStack, text: string): never {
  pushError(lua, `ERR ${text}`);
  return lua.raise();
}

function pushTrue(lua: LuaStack): number {
  lua.pushBoolean(true);
  return 1;
}

/** Pops a command's arguments, and charges the steps of its call. */
function takeArguments(lua: LuaStack): readonly Buffer[] {
  limitArguments(lua);
  const args: Buffer[] = [];
  for (let i = 1, { top } = lua; i <= top; i++) args.push(argumentAt(lua, i));
  lua.chargeSteps(STEPS_PER_CALL + STEPS_PER_ARGUMENT * args.length);
  lua.top = 0;
  return args;
}

/**
 * The fast path of `argumentError` and `takeArguments`. It charges one step for each call of the C API that those make,
 * because replicas of all versions must stop a script at the same point.
 */
function takeShortArguments(lua: LuaStack, values: (Buffer | number)[]): readonly Buffer[] {
  let steps = STEPS_PER_SHORT_CALL;
  for (let i = 0; i < values.length; i++) {
    const value = values[i]!;
    steps += stepsOfArgument(value);
    if (typeof value === 'number') values[i] = numberArgument(lua, value);
  }
  lua.chargeSteps(steps);
  lua.top = 0;
  return values as Buffer[];
}

export function stepsOfArgument(value: Buffer | number): number {
  return STEPS_PER_ARGUMENT + (typeof value === 'number' ? 5 : 7 + stepsForBytes(value.length));
}
