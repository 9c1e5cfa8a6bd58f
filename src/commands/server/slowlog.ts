import { parseInteger } from '../../protocol/resp/int64.ts';
import type { Command, ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { CommandContext } from '../core/context.ts';
import type { ClientsPort } from '../ports/clients.ts';
import type { StatsPort } from '../ports/stats.ts';
import { wrongSubcommandCall } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';

const SLOWLOG_DEFAULTS = { scope: 'connection', flags: ['admin', 'loading', 'stale'], group: 'server' } as const;

const DEFAULT_COUNT = 10;

const GET: ConnectionCommand<ClientsPort & StatsPort> = {
  ...SLOWLOG_DEFAULTS,
  name: 'get',
  usage: '[count]',
  summary: 'Show the latest slow commands: 10 by default, all for -1',
  run: get,
};

/** Each entry: id, Unix time in seconds, microseconds, arguments, the client's address and its name. */
function get({ args, connection, reply, server }: CommandContext<ClientsPort & StatsPort>): void {
  if (args.length > 3) return reply.errorBytes(wrongSubcommandCall(args));
  const count = args.length === 2 ? DEFAULT_COUNT : parseInteger(args[2]!);
  if (count === undefined || count < -1) return reply.error('ERR count should be greater than or equal to -1');
  const { permissions } = connection.user.rules;
  const command = server.users.table.lookupCall(args)!;
  const commands = server.slowCommands
    .latest(Number.POSITIVE_INFINITY)
    .filter(({ db }) => permissions.mayObserve(db, command, args))
    .slice(0, count === -1 ? undefined : count);
  reply.array(commands.length);
  for (const { id, wallMs, micros, args: loggedArgs, address, name } of commands)
    writeData(reply, [id, Math.floor(wallMs / 1000), micros, loggedArgs, address, name]);
}

const LEN: ConnectionCommand<StatsPort> = {
  ...SLOWLOG_DEFAULTS,
  name: 'len',
  summary: "Count the entries of this node's slow log",
  run: ({ reply, server }) => reply.integer(server.slowCommands.length),
};

const RESET: ConnectionCommand<StatsPort> = {
  ...SLOWLOG_DEFAULTS,
  name: 'reset',
  summary: "Empty this node's slow log",
  run({ reply, server }) {
    server.slowCommands.clear();
    reply.ok();
  },
};

export const SLOWLOG: Command = container(
  { name: 'slowlog', summary: "Show this node's slow commands", group: 'server' },
  [GET, LEN, RESET],
);
