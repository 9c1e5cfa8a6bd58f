import { REDIS_VERSION, redisMode } from '../../protocol/redis/redis-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { logDenial } from '../acl/authorization.ts';
import { attributeError, CLIENT_NAMES } from '../core/client-line.ts';
import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import type { ClientsPort } from '../ports/clients.ts';
import { isKeyword, parseName } from '../syntax/arguments.ts';
import { quote } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';

const NOT_AUTHENTICATED =
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time';

/** Shared by the commands that need no authentication. */
export const LOGIN_DEFAULTS = {
  scope: 'connection',
  flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'],
  group: 'connection',
} as const;

/** `HELLO [version [AUTH user password] [SETNAME name]]` (networking.c, `helloCommand`). */
export const HELLO: ConnectionCommand<ClientsPort> = {
  ...LOGIN_DEFAULTS,
  name: 'hello',
  usage: '[protover [AUTH username password] [SETNAME clientname]]',
  summary: 'Select RESP2 or RESP3, optionally authenticate, and describe the server',
  run(context) {
    const { args, connection } = context;
    const error = args.length > 1 ? (versionError(args[1]!) ?? applyOptions(context)) : undefined;
    if (error !== undefined) context.reply.errorBytes(error);
    else if (!connection.authenticated) context.reply.error(NOT_AUTHENTICATED);
    else {
      if (args.length > 1) connection.protocol = parseInteger(args[1]!) === 3 ? 3 : 2;
      greet(context);
    }
  },
};

function versionError(version: Buffer): string | undefined {
  const number = parseInteger(version);
  if (number === undefined) return 'ERR Protocol version is not an integer or out of range';
  return number < 2 || number > 3 ? 'NOPROTO unsupported protocol version' : undefined;
}

/** Changes nothing unless all options are valid and the client is then authenticated. @returns a latin1 error. */
function applyOptions(context: CommandContext<ClientsPort>): string | undefined {
  const { args, connection } = context;
  let login: readonly [username: Buffer, password: Buffer] | undefined;
  let name: Buffer | undefined;
  for (let i = 2; i < args.length; i++) {
    const option = args[i]!;
    const more = args.length - 1 - i;
    if (isKeyword(option, 'auth') && more >= 2) login = [args[++i]!, args[++i]!];
    else if (isKeyword(option, 'setname') && more >= 1) {
      name = args[++i]!;
      const error = attributeError(CLIENT_NAMES, name);
      if (error !== undefined) return error;
    } else return `ERR Syntax error in HELLO option '${quote(option)}'`;
  }
  if (login !== undefined && !authenticate(context, parseName(login[0]), login[1])) return WRONG_PASSWORD;
  if (name !== undefined && connection.authenticated) connection.name = name.toString('latin1');
  return undefined;
}

function greet({ connection, reply, server: { clusterView } }: CommandContext<ClientsPort>): void {
  const { protocol, id, isSentinel } = connection;
  const endpoint = clusterView.endpointOf(connection);
  const role = endpoint?.master === undefined ? 'master' : 'replica';
  const version = REDIS_VERSION;
  writeData(reply, {
    server: 'redis',
    version,
    proto: protocol,
    id,
    mode: redisMode(connection, endpoint !== undefined),
    role: isSentinel ? undefined : role,
    modules: [],
    availability_zone: clusterView.availabilityZone,
  });
}

export const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';

/** Authenticates the connection. A `nopass` user accepts any password, as in Redis. */
export function authenticate(context: CommandContext<ClientsPort>, username: string, password: Buffer): boolean {
  const login = context.server.users.logIn(username, password);
  if (login !== undefined) context.connection.logIn(login);
  else logDenial(context, { reason: 'auth', object: context.args[0]!.toString('latin1'), username });
  return login !== undefined;
}
