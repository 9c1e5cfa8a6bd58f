import { parseInteger } from '../../protocol/resp/int64.ts';
import { parseTimeout } from '../core/blocking.ts';
import { attributeError, CLIENT_NAMES, clientLine, idIn } from '../core/client-line.ts';
import type { Command, ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { CommandContext } from '../core/context.ts';
import { type ClientFilter, type ClientsPort, MAX_IDS } from '../ports/clients.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { quote, SYNTAX_ERROR, wrongSubcommandCall } from '../syntax/errors.ts';
import { CLIENT_ADMIN_DEFAULTS, CLIENT_DEFAULTS } from './client-command.ts';
import { KILL, UNBLOCK } from './client-kill.ts';
import { parseClientType } from './client-queries.ts';
import { TRACKING_COMMANDS } from './client-tracking.ts';
import { replyWithTexts } from './cluster-wide-replies.ts';

const ID: ConnectionCommand = {
  ...CLIENT_DEFAULTS,
  name: 'id',
  summary: 'Return the id of this connection',
  run: ({ connection, reply }) => reply.integer(connection.id),
};

const GETNAME: ConnectionCommand = {
  ...CLIENT_DEFAULTS,
  name: 'getname',
  summary: 'Return the name of this connection',
  run({ connection, reply }) {
    if (connection.name === '') reply.nullBulk();
    else reply.bulk(Buffer.from(connection.name, 'latin1'));
  },
};

const SETNAME: ConnectionCommand = {
  ...CLIENT_DEFAULTS,
  name: 'setname',
  usage: 'connection-name',
  summary: 'Give this connection a name for CLIENT LIST',
  run({ args, connection, reply }) {
    const error = attributeError(CLIENT_NAMES, args[2]!);
    if (error !== undefined) return reply.error(error);
    connection.name = args[2]!.toString('latin1');
    reply.ok();
  },
};

/** Client libraries send it, and treat an error as a sign of an older server. */
const SETINFO: ConnectionCommand = {
  ...CLIENT_DEFAULTS,
  name: 'setinfo',
  usage: '(LIB-NAME libname|LIB-VER libver)',
  summary: 'Record the name or version of the client library for CLIENT LIST',
  run({ args, connection, reply }) {
    const [, , attribute, value] = args as [Buffer, Buffer, Buffer, Buffer];
    const isName = isKeyword(attribute, 'lib-name');
    if (!isName && !isKeyword(attribute, 'lib-ver'))
      return reply.errorBytes(`ERR Unrecognized option '${quote(attribute)}'`);
    const error = attributeError(attribute.toString('latin1'), value);
    if (error !== undefined) return reply.error(error);
    if (isName) connection.libName = value.toString('latin1');
    else connection.libVersion = value.toString('latin1');
    reply.ok();
  },
};

const INFO: ConnectionCommand = {
  ...CLIENT_DEFAULTS,
  name: 'info',
  summary: "Show this connection's line of CLIENT LIST",
  run: ({ connection, reply, server }) => reply.verbatim('txt', clientLine(connection, server.monotonicMs())),
};

const LIST: ConnectionCommand<ClientsPort> = {
  ...CLIENT_ADMIN_DEFAULTS,
  name: 'list',
  usage: '[TYPE (NORMAL|MASTER|REPLICA|PUBSUB)|ID client-id...]',
  summary: 'Describe the clients of all nodes, one on each line',
  run: list,
};

const PAUSE: ConnectionCommand<ClientsPort> = {
  ...CLIENT_ADMIN_DEFAULTS,
  name: 'pause',
  usage: 'timeout [WRITE|ALL]',
  summary: 'Pause all commands or only writes on this node for some milliseconds',
  run: pause,
};

const UNPAUSE: ConnectionCommand<ClientsPort> = {
  ...CLIENT_ADMIN_DEFAULTS,
  name: 'unpause',
  summary: 'End a CLIENT PAUSE early',
  run({ reply, server }) {
    server.resumeClients();
    reply.ok();
  },
};

/** `CLIENT LIST [TYPE type | ID id …]`. */
function list(context: CommandContext<ClientsPort>): void {
  const { args, reply } = context;
  if (args.length === 4 && isKeyword(args[2]!, 'type')) {
    const type = parseClientType(args[3]!);
    if (type === undefined) reply.errorBytes(`ERR Unknown client type '${quote(args[3]!)}'`);
    else listMatching(context, { type });
  } else if (args.length > 3 && isKeyword(args[2]!, 'id')) {
    const ids = args.slice(3).map(parseInteger);
    if (ids.every(id => id !== undefined)) listByIds(context, ids);
    else reply.error('ERR Invalid client ID');
  } else if (args.length === 2) listMatching(context, {});
  else reply.error(SYNTAX_ERROR);
}

/** Lists clients grouped by node, and within a node by ascending id, which is the order of connection. */
function listMatching(context: CommandContext<ClientsPort>, filter: ClientFilter): void {
  const chunks: { readonly firstId: number; readonly bytes: Buffer }[] = [];
  const take = (lines: readonly string[]): void => {
    if (lines.length > 0) chunks.push({ firstId: idIn(lines[0]!), bytes: Buffer.from(lines.join(''), 'latin1') });
  };
  replyWithTexts(context, { about: 'clients', filter }, take, reply => {
    const inOrder = chunks.sort((a, b) => a.firstId - b.firstId);
    reply.verbatim('txt', Buffer.concat(inOrder.map(({ bytes }) => bytes)));
  });
}

/** Lists each client once, in the order of `ids`. */
function listByIds(context: CommandContext<ClientsPort>, ids: readonly number[]): void {
  const byId = new Map<number, string>(ids.map(id => [id, '']));
  const take = (lines: readonly string[]): void => {
    for (const line of lines) if (byId.has(idIn(line))) byId.set(idIn(line), line);
  };
  const filter = ids.length > MAX_IDS ? {} : { ids };
  replyWithTexts(context, { about: 'clients', filter }, take, reply =>
    reply.verbatim('txt', [...byId.values()].join('')),
  );
}

function toggleCommand(name: string, field: 'noEvict' | 'noTouch', summary: string): ConnectionCommand {
  return {
    ...CLIENT_DEFAULTS,
    name,
    usage: '(ON|OFF)',
    summary,
    run({ args, connection, reply }) {
      const isOn = isKeyword(args[2]!, 'on');
      if (!isOn && !isKeyword(args[2]!, 'off')) return reply.error(SYNTAX_ERROR);
      connection[field] = isOn;
      reply.ok();
    },
  };
}

const REPLY: ConnectionCommand = {
  ...CLIENT_DEFAULTS,
  name: 'reply',
  usage: '(ON|OFF|SKIP)',
  summary: 'Turn replies off or on, or skip the next one',
  run(context) {
    const { args, connection } = context;
    const mode = args[2]!;
    if (isKeyword(mode, 'on')) {
      connection.suppressedReplies = 0;
      context.reply.ok();
    } else if (isKeyword(mode, 'off')) connection.suppressedReplies = Number.POSITIVE_INFINITY;
    // Skips the replies to this command and the next.
    else if (isKeyword(mode, 'skip')) connection.suppressedReplies = Math.max(2, connection.suppressedReplies);
    else context.reply.error(SYNTAX_ERROR);
  },
};

export const CLIENT: Command = container(
  { name: 'client', summary: 'Inspect and control connections', group: 'connection' },
  [
    ID,
    GETNAME,
    SETNAME,
    SETINFO,
    INFO,
    LIST,
    REPLY,
    {
      ...toggleCommand('no-evict', 'noEvict', 'Only set or clear the flag e in CLIENT LIST'),
      ...CLIENT_ADMIN_DEFAULTS,
    },
    toggleCommand('no-touch', 'noTouch', "Keep this connection's reads from resetting OBJECT IDLETIME"),
    KILL,
    UNBLOCK,
    PAUSE,
    UNPAUSE,
    ...TRACKING_COMMANDS,
  ],
);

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
