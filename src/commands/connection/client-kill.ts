import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import type { Users } from '../permissions/users.ts';
import type { ClientFilter, ClientsPort } from '../ports/clients.ts';
import { isKeyword, parseName } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER, quote, SYNTAX_ERROR, wrongSubcommandCall } from '../syntax/errors.ts';
import { CLIENT_ADMIN_DEFAULTS } from './client-command.ts';
import { matchesFilter, parseClientType } from './client-queries.ts';
import { replyWithSum } from './cluster-wide-replies.ts';

export const KILL: ConnectionCommand<ClientsPort> = {
  ...CLIENT_ADMIN_DEFAULTS,
  name: 'kill',
  usage:
    '(ip:port|[ID client-id] [TYPE (NORMAL|MASTER|REPLICA|PUBSUB)] [USER username] [ADDR ip:port] [LADDR ip:port] [SKIPME (YES|NO)] [MAXAGE seconds])',
  arity: -3,
  summary: 'Disconnect the clients that match, on all nodes',
  run: kill,
};

/** `CLIENT KILL ip:port`, or with filters, all of which must match. */
function kill(context: CommandContext<ClientsPort>): void {
  const { args, reply } = context;
  if (args.length === 3)
    return killMatching(context, { address: parseName(args[2]!) }, false, (later, killed) => {
      if (killed > 0) later.ok();
      else later.error('ERR No such client');
    });
  if (args.length % 2 === 1) return reply.error(SYNTAX_ERROR);
  let filter: ClientFilter = {};
  let skipsOwn = true;
  for (let i = 2; i < args.length; i += 2) {
    if (isKeyword(args[i]!, 'skipme')) {
      skipsOwn = isKeyword(args[i + 1]!, 'yes');
      if (!skipsOwn && !isKeyword(args[i + 1]!, 'no')) return reply.error(SYNTAX_ERROR);
      continue;
    }
    const parsed = parseFilter(args[i]!, args[i + 1]!, context.server.users);
    if (typeof parsed === 'string') return reply.errorBytes(parsed);
    filter = { ...filter, ...parsed };
  }
  killMatching(context, filter, skipsOwn, (later, killed) => later.integer(killed));
}

/** If the calling connection matches, it is closed after the reply. */
function killMatching(
  context: CommandContext<ClientsPort>,
  filter: ClientFilter,
  skipsOwn: boolean,
  write: (reply: ReplyWriter, killed: number) => void,
): void {
  const { connection } = context;
  const killsOwn = !skipsOwn && matchesFilter(connection, filter, context.server.monotonicMs());
  if (killsOwn) connection.closeAfterReply();
  replyWithSum(context, { about: 'kill', filter: { ...filter, exceptId: connection.id } }, (reply, others) =>
    write(reply, others + (killsOwn ? 1 : 0)),
  );
}

/** Parses one filter, or returns an error in latin1. */
function parseFilter(name: Buffer, value: Buffer, users: Users): ClientFilter | string {
  if (isKeyword(name, 'id')) {
    const id = parseInteger(value) ?? 0;
    return id > 0 ? { ids: [id] } : 'ERR client-id should be greater than 0';
  }
  if (isKeyword(name, 'type')) {
    const type = parseClientType(value);
    return type === undefined ? `ERR Unknown client type '${quote(value)}'` : { type };
  }
  if (isKeyword(name, 'maxage')) {
    const minAgeSeconds = parseInteger(value);
    if (minAgeSeconds === undefined) return 'ERR maxage is not an integer or out of range';
    return minAgeSeconds > 0 ? { minAgeSeconds } : 'ERR maxage should be greater than 0';
  }
  const text = parseName(value);
  if (isKeyword(name, 'user'))
    return users.get(text) !== undefined ? { user: text } : `ERR No such user '${quote(value)}'`;
  if (isKeyword(name, 'addr')) return { address: text };
  return isKeyword(name, 'laddr') ? { localAddress: text } : SYNTAX_ERROR;
}

const UNBLOCKED = 'UNBLOCKED client unblocked via CLIENT UNBLOCK';

export const UNBLOCK: ConnectionCommand<ClientsPort> = {
  ...CLIENT_ADMIN_DEFAULTS,
  name: 'unblock',
  usage: 'client-id [TIMEOUT|ERROR]',
  summary: 'Unblock a blocked client with a timeout or an error',
  run(context) {
    const { args, reply } = context;
    const reason = args[3];
    const id = parseInteger(args[2]!);
    if (args.length > 4) reply.errorBytes(wrongSubcommandCall(args));
    else if (reason !== undefined && !isKeyword(reason, 'timeout') && !isKeyword(reason, 'error'))
      reply.error('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
    else if (id === undefined) reply.error(NOT_AN_INTEGER);
    else {
      const error = reason !== undefined && isKeyword(reason, 'error') ? { error: UNBLOCKED } : {};
      replyWithSum(context, { about: 'unblock', id, ...error }, (later, unblocked) => later.integer(unblocked));
    }
  },
};
