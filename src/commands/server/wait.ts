import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { replyWithSum } from '../connection/cluster-wide-replies.ts';
import { parseTimeout } from '../core/blocking.ts';
import type { Command, ConnectionCommand } from '../core/command.ts';
import type { AnyContext } from '../core/context.ts';
import type { ClientsPort } from '../ports/clients.ts';
import type { ClusterPort } from '../ports/cluster.ts';
import { NOT_AN_INTEGER } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';

const WAIT_DEFAULTS = {
  scope: 'connection',
  flags: [],
  categories: ['connection'],
  group: 'generic',
  waitsForAll: true,
} as const;

/** A write is acknowledged only after W nodes hold it, so there is nothing to wait for. Replies with W − 1. */
const WAIT: ConnectionCommand = {
  ...WAIT_DEFAULTS,
  name: 'wait',
  usage: 'numreplicas timeout',
  summary: "Return how many additional replicas have acknowledged this connection's writes",
  logVersion: SINCE.serverCommands,
  formerly: { isLocal: true },
  run: context => replyReplicas(context, context.connection.selected.minCopies - 1),
  // The number of voters may differ when a replica applies the entry, so a script gets a lower bound.
  runOnReplica: context => replyReplicas(context, 0),
};

function replyReplicas({ args, reply }: AnyContext, replicas: number): void {
  if (parseInteger(args[1]!) === undefined) return reply.error(NOT_AN_INTEGER);
  const timeoutMs = parseTimeout(args[2]!);
  if (typeof timeoutMs === 'string') reply.error(timeoutMs);
  else reply.integer(replicas);
}

/**
 * Counts the copies of the connection's writes that are known to be on disk: the first as local, the others as replicas.
 * With `durability: sync` these are the W acknowledged ones. With `batched` all nodes flush first, and each member that
 * does not confirm it counts as a missing copy, because it may be one of the W.
 */
const WAITAOF: ConnectionCommand<ClientsPort & ClusterPort> = {
  ...WAIT_DEFAULTS,
  name: 'waitaof',
  logVersion: SINCE.redis72,
  usage: 'numlocal numreplicas timeout',
  flags: ['noscript'],
  isBarrier: true,
  summary: "Flush this connection's writes to disk, and return how many copies are there",
  run(context) {
    const { args, connection, reply, server } = context;
    const error = errorInArguments(args);
    if (error !== undefined) return reply.error(error);
    const { minCopies, minDurability } = connection.selected;
    if (minDurability === 'sync') return writeCopies(reply, minCopies);
    if (minDurability === 'none')
      return parseInteger(args[1]!) === 0
        ? writeCopies(reply, 0)
        : reply.error('ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.');
    const members = server.membership.nodes(connection.db).length;
    replyWithSum(context, { about: 'flush' }, (later, flushed) =>
      writeCopies(later, minCopies - Math.max(0, members - flushed)),
    );
  },
};

function errorInArguments(args: readonly Buffer[]): string | undefined {
  const [local, replicas] = [parseInteger(args[1]!), parseInteger(args[2]!)];
  if (local === undefined) return NOT_AN_INTEGER;
  if (local < 0 || local > 1) return 'ERR value is out of range, value must between 0 and 1';
  if (replicas === undefined || replicas < 0) return 'ERR value is out of range, must be positive';
  const timeoutMs = parseTimeout(args[3]!);
  return typeof timeoutMs === 'string' ? timeoutMs : undefined;
}

function writeCopies(reply: ReplyWriter, copies: number): void {
  writeData(reply, copies > 0 ? [1, copies - 1] : [0, 0]);
}

export const WAIT_COMMANDS: readonly Command[] = [WAIT, WAITAOF];
