import { MAX_SHARDS } from '../../protocol/redis/databases.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ConnectionCommand } from '../core/command.ts';
import { replyOutcome } from '../core/replies.ts';
import type { ReplicationPort } from '../ports/replication.ts';
import { NOT_AN_INTEGER } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';
import { COTERIE_ADMIN_DEFAULTS, COTERIE_DEFAULTS } from './coterie-command.ts';

export const SHARDS: ConnectionCommand<ReplicationPort> = {
  ...COTERIE_DEFAULTS,
  name: 'shards',
  logVersion: SINCE.shards,
  usage: 'db',
  summary: 'Show the shards of a strong keyspace, and the progress of a resharding',
  complexity: 'O(N) where N is the number of shards',
  run({ args, reply, server }) {
    const db = parseInteger(args[2]!);
    const found = db === undefined ? NOT_AN_INTEGER : server.shards(db);
    if (typeof found === 'string') return reply.error(found);
    writeData(reply, {
      version: found.version,
      wanted: found.wanted,
      'slots-to-move': found.slotsToMove,
      problem: found.problem ?? '',
      shards: found.shards.map(({ id, slots, voters, bytes }) => ({
        id,
        slots: slots.flatMap(({ first, last }) => [first, last]),
        voters,
        bytes: Math.ceil(bytes),
      })),
      'would-split': found.hasSplitMset ? ['mset'] : [],
      'would-refuse': [...found.refusals].map(([command, calls]) => ({ command, calls })),
    });
  },
};

export const RESHARD: ConnectionCommand<ReplicationPort> = {
  ...COTERIE_ADMIN_DEFAULTS,
  name: 'reshard',
  logVersion: SINCE.shards,
  usage: 'db shards',
  summary: 'Start to divide a strong keyspace among this many shards',
  complexity: 'O(1). The slots move in the background',
  run({ args, connection, reply, server }) {
    const [db, count] = [parseInteger(args[2]!), parseInteger(args[3]!)];
    if (db === undefined || count === undefined) return reply.error(NOT_AN_INTEGER);
    if (count < 1 || count > MAX_SHARDS) return reply.error(`ERR a keyspace has 1 to ${MAX_SHARDS} shards`);
    const fill = server.deferReply(connection);
    server.reshard(db, count, error => fill(later => replyOutcome(later, error)));
  },
};
