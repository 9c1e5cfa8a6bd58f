import { IDENTIFIER, IDENTIFIER_RULE } from '../../lib/identifier.ts';
import type { BackupResult } from '../../lib/ports/disk.ts';
import type { ConnectionCommand } from '../core/command.ts';
import type { StoragePort } from '../ports/storage.ts';
import { isKeyword, parseName } from '../syntax/arguments.ts';
import { NO_DISK, SYNTAX_ERROR } from '../syntax/errors.ts';
import { COTERIE_ADMIN_DEFAULTS } from './coterie-command.ts';

/** The error prefix if the request was not sent to the member. A direct request to its client port may still work. */
export const NO_REMOTE_BACKUP = 'UNAVAILABLE cannot forward the backup';

/**
 * `COTERIE BACKUP name [NODE node]`: replies with the backup's path once it is complete and durable. The configuration,
 * not the client, determines where backups are stored.
 */
export const BACKUP: ConnectionCommand<StoragePort> = {
  ...COTERIE_ADMIN_DEFAULTS,
  name: 'backup',
  usage: 'name [NODE node]',
  formerly: { arity: 3 },
  flags: ['admin'],
  waitsForAll: true,
  summary: "Back up a node's on-disk data while it runs",
  complexity: 'O(N) where N is the number of records on disk',
  run({ args, connection, reply, server }) {
    const name = parseName(args[2]!);
    if (args.length > 3 && !(args.length === 5 && isKeyword(args[3]!, 'node'))) return reply.error(SYNTAX_ERROR);
    const member = args[4] && parseName(args[4]);
    if (member === undefined && server.disk === undefined) return reply.error(NO_DISK);
    if (!IDENTIFIER.test(name)) return reply.error(`ERR invalid backup name: expected ${IDENTIFIER_RULE}`);
    const fill = server.deferReply(connection);
    const done = (made: BackupResult): void =>
      fill(later => ('path' in made ? later.bulkString(made.path) : later.error(made.error)));
    if (member === undefined) server.backup(name, done);
    else server.backupMember(member, name, done);
  },
};
