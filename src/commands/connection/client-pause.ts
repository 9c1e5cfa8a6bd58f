import { parseTimeout } from '../core/blocking.ts';
import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import type { ClientsPort } from '../ports/clients.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { wrongSubcommandCall } from '../syntax/errors.ts';
import { CLIENT_ADMIN_DEFAULTS } from './client-command.ts';

export const PAUSE: ConnectionCommand<ClientsPort> = {
  ...CLIENT_ADMIN_DEFAULTS,
  name: 'pause',
  usage: 'timeout [WRITE|ALL]',
  summary: 'Pause all commands or only writes on this node for some milliseconds',
  run: pause,
};

function pause({ args, reply, server }: CommandContext<ClientsPort>): void {
  if (args.length > 4) return reply.errorBytes(wrongSubcommandCall(args));
  const mode = args[3];
  const isOfWrites = mode !== undefined && isKeyword(mode, 'write');
  if (!isOfWrites && mode !== undefined && !isKeyword(mode, 'all'))
    return reply.error('ERR CLIENT PAUSE mode must be WRITE or ALL');
  const timeoutMs = parseTimeout(args[2]!);
  if (typeof timeoutMs === 'string') return reply.error(timeoutMs);
  server.pauseClients(isOfWrites ? 'writes' : 'all', timeoutMs);
  reply.ok();
}

export const UNPAUSE: ConnectionCommand<ClientsPort> = {
  ...CLIENT_ADMIN_DEFAULTS,
  name: 'unpause',
  summary: 'End a CLIENT PAUSE early',
  run({ reply, server }) {
    server.resumeClients();
    reply.ok();
  },
};
