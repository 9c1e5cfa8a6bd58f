import { IDENTIFIER, IDENTIFIER_RULE } from '../lib/identifier.ts';
import { parseName } from './arguments.ts';
import type { ConnectionCommand } from './command.ts';
import { OF_COTERIE_ADMIN } from './coterie-command.ts';
import { NO_DISK } from './errors.ts';

/**
 * `COTERIE BACKUP name`: replies with the backup's path once it is complete and durable. Only the operator's
 * configuration says where backups are stored, not the client.
 */
export const BACKUP: ConnectionCommand = {
  ...OF_COTERIE_ADMIN,
  name: 'backup',
  usage: 'name',
  arity: 3,
  flags: ['admin'],
  summary: 'Copy the data that this node has on disk to a backup, while it runs',
  complexity: 'O(N) where N is the number of records on disk',
  run({ args, connection, reply, server }) {
    const name = parseName(args[2]!);
    if (server.disk === undefined) return reply.error(NO_DISK);
    if (!IDENTIFIER.test(name)) return reply.error(`ERR invalid backup name: expected ${IDENTIFIER_RULE}`);
    const fill = server.deferReply(connection);
    server.backup(name, made => {
      fill(later => ('path' in made ? later.bulkString(made.path) : later.error(made.error)));
    });
  },
};
