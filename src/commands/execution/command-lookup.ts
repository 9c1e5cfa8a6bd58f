import { createCommandTable } from '../all-commands.ts';
import type { RegisteredCommand } from '../core/registered-command.ts';

export const TABLE = createCommandTable();

/** The command that these arguments call, whether or not it can be replicated. */
export function knownCommand(args: readonly Buffer[]): RegisteredCommand | undefined {
  return TABLE.lookupCall(args);
}

/** Like `knownCommand`, but undefined for commands that cannot be in the log, and for internal ones. */
export function replicatedCommand(args: readonly Buffer[]): RegisteredCommand | undefined {
  const command = TABLE.lookupCall(args);
  return command?.isReplicable ? command : undefined;
}

/** The part of a strong keyspace's `Request` that names commands. */
interface Calls {
  readonly commands: readonly (readonly Buffer[])[];
  readonly resolved?: readonly (RegisteredCommand | undefined)[] | undefined;
}

/** The `knownCommand` of each call. */
export function commandsOf({ commands, resolved }: Calls): readonly (RegisteredCommand | undefined)[] {
  return resolved ?? commands.map(knownCommand);
}

/** Whether the request runs, loads or lists scripts or functions. */
export function isOnScripts(request: Calls): boolean {
  const commands = commandsOf(request);
  for (let i = 0; i < commands.length; i++) if (commands[i]?.isOnScripts) return true;
  return false;
}
