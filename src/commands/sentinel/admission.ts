import type { RegisteredCommand } from '../core/registered-command.ts';

/** The commands of `sentinel-port`: those of a Redis Sentinel, except for administration and publishing. */
const SENTINEL_PORT_COMMANDS = new Set([
  'auth',
  'client',
  'command',
  'hello',
  'info',
  'ping',
  'psubscribe',
  'punsubscribe',
  'quit',
  'reset',
  'role',
  'sentinel',
  'subscribe',
  'unsubscribe',
]);

/** Handshakes and health checks use `HELLO` and `PING`. If these succeed, a client does not try another node. */
const ALSO_REFUSED = new Set(['hello', 'ping', 'multi', 'exec']);

/** @param command undefined if there is none; a container for its subcommands. */
export function isOnSentinelPort(command: RegisteredCommand | undefined): boolean {
  return command !== undefined && SENTINEL_PORT_COMMANDS.has(command.name);
}

/** Whether a node that refuses clients rejects this command. Operators can still inspect and repair the node. */
export function isRefusable(command: RegisteredCommand): boolean {
  if (command.isOperational) return false;
  return command.needsCluster || command.changesSubscriptions || ALSO_REFUSED.has(command.fullName);
}
