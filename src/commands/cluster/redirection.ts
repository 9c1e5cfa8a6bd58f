import type { CommandContext } from '../core/context.ts';
import type { RegisteredCommand } from '../core/registered-command.ts';
import type { ClusterViewPort } from '../ports/cluster.ts';
import { READ_ONLY } from '../syntax/errors.ts';

/** The error with which a Redis Cluster would turn the command away; undefined if this node runs it. */
export function redirectionOf(
  { connection, server: { clusterView: view }, strong }: CommandContext<ClusterViewPort>,
  command: RegisteredCommand,
  args: readonly Buffer[],
): string | undefined {
  if (command.isOperational) return undefined;
  if (!command.hasKeys) return command.has('write') && view.endpointOf(connection)?.master ? READ_ONLY : undefined;
  const keys = command.keyIndexes(args).map(index => args[index]!);
  const error = view.redirect(connection, keys, command.isWrite);
  // A transaction ends where it has begun, even if its slot has moved meanwhile.
  const hasBegun = strong?.isWatching || (connection.transaction?.commands.length ?? 0) > 0;
  return hasBegun && error?.startsWith('MOVED') ? undefined : error;
}
