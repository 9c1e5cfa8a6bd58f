import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { knownCommand, TABLE } from '../../commands/execution/command-lookup.ts';
import { type DirectHandler, DirectReply, type DirectValue, OK } from '../direct/direct-handler.ts';
import { HASH_HANDLERS } from '../direct/hashes.ts';
import { LIST_HANDLERS } from '../direct/lists.ts';
import { SET_HANDLERS } from '../direct/sets.ts';
import { STREAM_HANDLERS } from '../direct/streams.ts';
import { STRING_HANDLERS } from '../direct/strings.ts';
import { numberArgument, type RedisLibrary, STEPS_PER_SHORT_CALL, stepsOfArgument } from '../scripts/redis-library.ts';
import { isError, pushReply } from '../scripts/reply-to-lua.ts';
import type { Callee } from '../scripts/script-host.ts';
import { interned } from './conversions.ts';
import { LuaString } from './lua-string.ts';
import { fallBack, meter, STEPS } from './meter.ts';
import { type LuaFunction, LuaTable, type Value } from './table.ts';
import type { ValueStack } from './value-stack.ts';

const BY_NAME = { ...STRING_HANDLERS, ...HASH_HANDLERS, ...LIST_HANDLERS, ...SET_HANDLERS, ...STREAM_HANDLERS };

export const DIRECT_HANDLERS: ReadonlyMap<RegisteredCommand, DirectHandler> = new Map(
  Object.entries(BY_NAME).map(([name, handler]) => [TABLE.lookup(Buffer.from(name))!, handler]),
);

/** `redis.call` or `redis.pcall` for compiled code. The arguments bypass the stack, and any error falls back. */
export function commandCall(redis: RedisLibrary, stack: ValueStack, raises: boolean): LuaFunction {
  return values => {
    const name = values[0];
    if (!(name instanceof LuaString)) return fallBack();
    // Each value is replaced by its bytes.
    const args = values as unknown[] as Buffer[];
    let steps = STEPS_PER_SHORT_CALL;
    for (let i = 0; i < args.length; i++) {
      const value = values[i];
      const given = value instanceof LuaString ? value.bytes : typeof value === 'number' ? value : fallBack();
      const bytes = typeof given === 'number' ? numberArgument(stack, given) : given;
      args[i] = bytes;
      steps += STEPS.stackValue + stepsOfArgument(given) + bytes.length;
    }
    meter.spend(steps);
    const { host, protocol } = redis;
    const callee = protocol === 2 ? calleeNamed(name) : undefined;
    const reply = callee === undefined ? host.call(args, protocol, stack) : host.callResolved(args, callee, stack);
    if (reply instanceof DirectReply) return luaValueOf(reply.value);
    if (reply === undefined || (raises && isError(reply))) return fallBack();
    stack.reset([undefined], 0);
    pushReply(stack, reply);
    return stack.take();
  };
}

/** A name is nearly always a constant, so each call site looks it up once. Undefined for a container of subcommands. */
function calleeNamed(name: LuaString): Callee | undefined {
  if (name.callee === undefined) {
    const command = knownCommand([name.bytes]);
    if (command !== undefined && command.subcommands === undefined)
      name.callee = { command, direct: DIRECT_HANDLERS.get(command) };
  }
  return name.callee;
}

const [STATUS_FIELD, STATUS_OK] = [LuaString.ofText('ok'), LuaString.ofText('OK')];

/** The value that `pushReply` makes of the encoded reply, at the same charge. */
function luaValueOf(value: DirectValue): Value {
  meter.spend(STEPS.stackValue);
  if (typeof value === 'number') return value;
  if (typeof value === 'string') return interned(value);
  if (value === null) return false;
  if (value === OK) return statusTable();
  if (!Array.isArray(value)) {
    meter.intern(value.length);
    return LuaString.ofBytes(value, 0, value.length);
  }
  const table = new LuaTable(value.length, 0);
  for (let i = 0; i < value.length; i++) table.set(i + 1, luaValueOf(value[i]!));
  return table;
}

function statusTable(): LuaTable {
  meter.spend(STEPS.stackValue);
  meter.intern(STATUS_FIELD.length);
  meter.intern(STATUS_OK.length);
  const table = new LuaTable(0, 2);
  table.set(STATUS_FIELD, STATUS_OK);
  return table;
}
