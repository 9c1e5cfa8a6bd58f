import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { knownCommand, TABLE } from '../../commands/execution/command-lookup.ts';
import { isErrorReply } from '../../protocol/resp/encoded-reply.ts';
import { numberArgument, type RedisLibrary, STEPS_PER_SHORT_CALL, stepsOfArgument } from '../scripts/redis-library.ts';
import { pushReply } from '../scripts/reply-to-lua.ts';
import { LuaString } from './lua-string.ts';
import { fallBack, meter, STEPS } from './meter.ts';
import type { LuaFunction } from './table.ts';
import type { ValueStack } from './value-stack.ts';

/** `redis.call` or `redis.pcall` for compiled code. The arguments bypass the stack, and any error falls back. */
export function commandCall(redis: RedisLibrary, stack: ValueStack, raises: boolean): LuaFunction {
  return values => {
    const name = values[0];
    if (!(name instanceof LuaString)) return fallBack();
    const args = new Array<Buffer>(values.length);
    let steps = STEPS_PER_SHORT_CALL;
    for (let i = 0; i < args.length; i++) {
      const value = values[i];
      const given = value instanceof LuaString ? value.bytes : typeof value === 'number' ? value : fallBack();
      args[i] = typeof given === 'number' ? numberArgument(stack, given) : given;
      steps += STEPS.stackValue + stepsOfArgument(given) + args[i]!.length;
    }
    meter.spend(steps);
    const reply = redis.host.call(args, redis.protocol, stack, commandNamed(name));
    if (reply === undefined || (raises && isErrorReply(reply))) return fallBack();
    stack.reset(values, 0);
    pushReply(stack, reply);
    return [values[0]];
  };
}

/** A name is nearly always a constant, so each call site looks it up once. Undefined for a container of subcommands. */
function commandNamed(name: LuaString): RegisteredCommand | undefined {
  if (name.binding?.table !== TABLE) {
    const command = knownCommand([name.bytes]);
    name.binding = { table: TABLE, value: command?.subcommands === undefined ? command : undefined };
  }
  return name.binding.value as RegisteredCommand | undefined;
}
