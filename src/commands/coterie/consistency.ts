import { CONSISTENCY_LEVELS } from '../../lib/replica-count.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import { replyOutcome } from '../core/replies.ts';
import type { ClusterPort } from '../ports/cluster.ts';
import type { Consistency } from '../ports/connection.ts';
import type { KeyspacesPort } from '../ports/keyspaces.ts';
import { isKeyword, keywordIn } from '../syntax/arguments.ts';
import { notBootstrapped, SYNTAX_ERROR, wrongArity } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';
import { COTERIE_DEFAULTS } from './coterie-command.ts';

/** `COTERIE CONSISTENCY [READ count] [WRITE count]`: R and W of this connection, until it selects another keyspace. */
export const CONSISTENCY: ConnectionCommand<KeyspacesPort> = {
  ...COTERIE_DEFAULTS,
  name: 'consistency',
  usage: '[READ count] [WRITE count]',
  summary: 'Show or set the read quorum (R) and the write quorum (W) of this connection',
  complexity: 'O(1)',
  run(context) {
    const { args, connection, reply } = context;
    if (args.length === 2) {
      const { read, write } = connection.selected.consistency;
      writeData(reply, { read, write });
      return;
    }
    const settings = parse(context);
    if (typeof settings === 'string') return reply.error(settings);
    for (const [which, count] of settings) connection.selected.setConsistency(which, count);
    reply.ok();
  },
};

type Setting = readonly [which: 'read' | 'write', count: Consistency | undefined];

/** Parses all options before any is applied. @returns the settings, or a complete RESP error. */
function parse({ args, connection, server }: CommandContext<KeyspacesPort>): readonly Setting[] | string {
  const replicas = keyspaceWith(server.keyspaces(), connection.db)?.replicas ?? 0;
  const settings: Setting[] = [];
  for (let i = 2; i < args.length; i += 2) {
    const which = isKeyword(args[i]!, 'read') ? 'read' : isKeyword(args[i]!, 'write') ? 'write' : undefined;
    if (which === undefined || i + 1 === args.length) return SYNTAX_ERROR;
    const count = parseCount(args[i + 1]!, replicas);
    if (count === undefined) {
      return `ERR ${which.toUpperCase()} must be ONE, QUORUM, ALL, LOCAL-ONE, LOCAL-QUORUM, DEFAULT or a number from 1 to ${replicas}`;
    }
    settings.push([which, count === 'default' ? undefined : count]);
  }
  return settings;
}

/** A count above N is rejected, not clamped: a client that asks for five replicas must not silently get three. */
function parseCount(argument: Buffer, replicas: number): Consistency | 'default' | undefined {
  if (isKeyword(argument, 'default')) return 'default';
  const keyword = keywordIn(argument, CONSISTENCY_LEVELS);
  if (keyword !== undefined) return keyword;
  const count = parseInteger(argument);
  return count !== undefined && count >= 1 && count <= replicas ? count : undefined;
}

/** Far longer than any token. */
const MAX_TOKEN_BYTES = 16 << 20;

/** `COTERIE SESSION [token]`: transfers a session to another connection, possibly on another node. */
export const SESSION: ConnectionCommand<ClusterPort> = {
  ...COTERIE_DEFAULTS,
  name: 'session',
  usage: '[token]',
  waitsForAll: true,
  summary: "Return a token for this connection's session, or resume the session of a token",
  complexity: 'O(N) where N is the number of slots that the session has used since its last token',
  run({ args, connection, reply, server }) {
    if (args.length > 3) return reply.error(wrongArity('coterie|session'));
    if (server.membership.cluster === undefined) return reply.errorBytes(notBootstrapped(server.membership));
    const token = args[2]?.toString('latin1', 0, MAX_TOKEN_BYTES);
    if (token === undefined) {
      const fill = server.deferReply(connection);
      connection.selected.saveSession(made => fill(writer => writer.bulkString(made)));
      return;
    }
    replyOutcome(reply, connection.selected.restoreSession(token));
  },
};
