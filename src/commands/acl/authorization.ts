import { clientLine } from '../core/client-line.ts';
import type { CommandContext } from '../core/context.ts';
import type { RegisteredCommand } from '../core/registered-command.ts';
import { textOf } from '../permissions/denial.ts';
import type { AclLogEvent } from '../permissions/users.ts';
import type { ClientsPort } from '../ports/clients.ts';

type Client = Pick<CommandContext<ClientsPort>, 'connection' | 'server' | 'isInExec'>;

/** Checks the user's permissions. On denial, adds an entry to `ACL LOG` and returns the error in latin1. */
export function authorize(client: Client, command: RegisteredCommand, args: readonly Buffer[]): string | undefined {
  const { user, db, transaction } = client.connection;
  const denial = user.rules.permissions.denialOf(command, args, transaction?.db ?? db);
  if (denial === undefined) return undefined;
  logDenial(client, { reason: denial.reason, object: denial.object, username: user.name });
  return textOf(denial, client.isInExec ? 'exec' : 'call', user.name);
}

export function logDenial(
  { connection, server, isInExec }: Client,
  what: Omit<AclLogEvent, 'context' | 'clientInfo'>,
): void {
  const context = isInExec || connection.transaction !== undefined ? 'multi' : 'toplevel';
  server.users.log.add({ ...what, context, clientInfo: clientLine(connection, server.monotonicMs()).trimEnd() });
}
