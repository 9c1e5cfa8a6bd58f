import { SINCE } from '../../protocol/redis/log-version.ts';
import type { Command, ConnectionCommand, PlainCommand } from '../core/command.ts';
import { databaseIn } from '../core/database-argument.ts';
import { DEFAULT_USER } from '../permissions/users.ts';
import type { ClientsPort } from '../ports/clients.ts';
import { NO_SUCH_DATABASE, parseDatabase, parseName } from '../syntax/arguments.ts';
import { SYNTAX_ERROR, wrongArity } from '../syntax/errors.ts';
import { authenticate, HELLO, LOGIN_DEFAULTS, WRONG_PASSWORD } from './hello.ts';

const NOTHING = Buffer.alloc(0);

const PING: PlainCommand = {
  name: 'ping',
  logVersion: SINCE.genericCommands,
  scope: 'none',
  usage: '[message]',
  flags: ['fast'],
  summary: 'Reply PONG, or with the argument',
  group: 'connection',
  run({ args, connection, reply }) {
    const isSubscriber = connection?.subscriptions?.isSubscribed === true && connection.protocol === 2;
    if (args.length > 2) reply.error(wrongArity('ping'));
    else if (isSubscriber) {
      reply.array(2);
      reply.bulkString('pong');
      reply.bulkRange(args[1] ?? NOTHING, 0, args[1]?.length ?? 0);
    } else if (args.length === 1) reply.simple('PONG');
    else reply.bulkRange(args[1]!, 0, args[1]!.length);
  },
};

const ECHO: PlainCommand = {
  name: 'echo',
  logVersion: SINCE.genericCommands,
  scope: 'none',
  usage: 'message',
  flags: ['loading', 'stale', 'fast'],
  summary: 'Reply with the argument',
  group: 'connection',
  run: ({ args, reply }) => reply.bulkRange(args[1]!, 0, args[1]!.length),
};

const SELECT: Command = {
  name: 'select',
  scope: 'connection',
  usage: 'index',
  flags: ['loading', 'stale', 'fast'],
  summary: 'Switch this connection to the database with this number',
  group: 'connection',
  logVersion: SINCE.databases,
  formerly: { isLocal: true },
  databasesIn: args => args.slice(1),
  runOnReplica({ args, databases, reply }) {
    databases.select(databaseIn(databases, args[1]!));
    reply.ok();
  },
  run({ args, connection, reply }) {
    const db = parseDatabase(args[1]!);
    if (typeof db === 'string') reply.error(db);
    else if (connection.selected.select(db)) reply.ok();
    else reply.error(NO_SUCH_DATABASE);
  },
};

const AUTH: ConnectionCommand<ClientsPort> = {
  ...LOGIN_DEFAULTS,
  name: 'auth',
  usage: '[username] password',
  summary: 'Authenticate as a named user or as the default user',
  run(context) {
    const { args, reply, server } = context;
    const password = args[args.length - 1]!;
    const user = args.length === 2 ? DEFAULT_USER : parseName(args[1]!);
    if (args.length > 3) reply.error(SYNTAX_ERROR);
    else if (args.length === 2 && !server.users.get(user)!.rules.needsPassword) {
      reply.error(
        'ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?',
      );
    } else if (authenticate(context, user, password)) reply.ok();
    else reply.error(WRONG_PASSWORD);
  },
};

const QUIT: ConnectionCommand = {
  ...LOGIN_DEFAULTS,
  name: 'quit',
  arity: -1,
  summary: 'Reply OK and close the connection',
  run({ connection, reply }) {
    reply.ok();
    connection.closeAfterReply();
  },
};

const RESET: ConnectionCommand<ClientsPort> = {
  ...LOGIN_DEFAULTS,
  name: 'reset',
  summary: 'Reset this connection to its initial state',
  run(context) {
    context.server.monitors.end(context.connection);
    context.server.tracking.end(context.connection);
    context.connection.subscriptions?.clear();
    context.unwatch();
    context.connection.reset();
    context.reply.simple('RESET');
  },
};

export const PING_SELECT_COMMANDS: readonly Command[] = [PING, ECHO, SELECT, HELLO, AUTH, QUIT, RESET];
