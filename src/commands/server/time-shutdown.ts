import { SINCE } from '../../protocol/redis/log-version.ts';
import { REDIS_VERSION } from '../../protocol/redis/redis-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { replicationOffsets } from '../cluster/slot-map.ts';
import type { Command, PlainCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import type { ProcessPort } from '../ports/stats.ts';
import type { StoragePort } from '../ports/storage.ts';
import { isKeyword, keywordIn } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';

const TIME: PlainCommand = {
  name: 'time',
  logVersion: SINCE.genericCommands,
  scope: 'none',
  flags: ['loading', 'stale', 'fast'],
  summary: "Read this node's clock, in seconds and microseconds",
  group: 'server',
  run({ reply, server }) {
    const micros = server.wallMicros();
    writeData(reply, [String(Math.floor(micros / 1_000_000)), String(micros % 1_000_000)]);
  },
};

/** In the default view every node accepts writes, so each is a master unless it refuses clients. */
const ROLE: Command = {
  name: 'role',
  scope: 'connection',
  flags: ['noscript', 'loading', 'stale', 'fast'],
  categories: ['admin', 'dangerous'],
  summary: 'Tell whether this port is a master or a replica',
  group: 'server',
  run({ connection, reply, server }) {
    const { sentinel, clusterView } = server;
    if (connection.isSentinel) return writeData(reply, ['sentinel', [sentinel.masterName]]);
    if (sentinel.refusal !== undefined) return writeData(reply, ['slave', '?', 0, 'connect', -1]);
    const endpoint = clusterView.endpointOf(connection);
    if (endpoint === undefined) return writeData(reply, ['master', 0, []]);
    const { master, replicas } = endpoint;
    const offset = replicationOffsets({ connection, server })(endpoint);
    if (master !== undefined) writeData(reply, ['slave', master.client.host, master.client.port, 'connected', offset]);
    else
      writeData(reply, ['master', offset, replicas.map(({ client }) => [client.host, `${client.port}`, `${offset}`])]);
  },
};

const LOLWUT: Command = {
  name: 'lolwut',
  scope: 'connection',
  usage: '[VERSION version]',
  flags: ['readonly', 'fast'],
  summary: "Show Coterie's version and motto",
  complexity: 'O(1)',
  group: 'server',
  run({ args, reply, server }) {
    const hasVersion = args.length > 2 && isKeyword(args[1]!, 'version');
    if (hasVersion && parseInteger(args[2]!) === undefined) return reply.error(NOT_AN_INTEGER);
    reply.verbatim('txt', `Coterie ${server.version}: one for all, and all for one. Redis ver. ${REDIS_VERSION}\n`);
  },
};

const SHUTDOWN_OPTIONS = ['nosave', 'save', 'now', 'force', 'abort'] as const;

const SHUTDOWN: Command = {
  name: 'shutdown',
  scope: 'connection',
  usage: '[NOSAVE|SAVE] [NOW] [FORCE] [ABORT]',
  flags: ['admin', 'noscript', 'loading', 'stale', 'no_multi', 'allow_busy'],
  summary: 'Shut this node down gracefully',
  group: 'server',
  run: shutDown,
};

/** There is no reply, as in Redis: the connection closes. */
function shutDown({ args, connection, reply, server }: CommandContext<ProcessPort & StoragePort>): void {
  const options = args.slice(1).map(option => keywordIn(option, SHUTDOWN_OPTIONS));
  const has = (name: (typeof SHUTDOWN_OPTIONS)[number]): boolean => options.includes(name);
  if (
    options.includes(undefined) ||
    (has('nosave') && has('save')) ||
    (has('abort') && !options.every(name => name === 'abort'))
  )
    return reply.error(SYNTAX_ERROR);
  if (has('abort')) return reply.error('ERR No shutdown in progress.');
  const stop = (): void => {
    connection.closeAfterReply();
    server.shutDown();
  };
  const { disk, saves } = server;
  const isForced = has('force');
  const mustFlush = disk !== undefined && !has('nosave') && !isForced;
  if (!mustFlush && saves === undefined) return stop();
  const fill = server.deferReply(connection);
  const end = (mayStop: boolean): void => {
    if (mayStop) stop();
    fill(later => {
      if (!mayStop) later.error('ERR Errors trying to SHUTDOWN. Check logs.');
    });
  };
  const save = (): void => {
    if (saves === undefined) end(true);
    else saves.prepareShutdown({ saves: has('nosave') ? false : has('save') || undefined, isForced }, end);
  };
  if (mustFlush) disk.save(error => (error === undefined ? save() : end(false)));
  else save();
}

export const TIME_SHUTDOWN_COMMANDS: readonly Command[] = [TIME, ROLE, LOLWUT, SHUTDOWN];
