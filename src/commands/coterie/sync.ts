import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import type { KeyspacesPort } from '../ports/keyspaces.ts';
import type { ReplicationPort } from '../ports/replication.ts';
import { wrongArity } from '../syntax/errors.ts';
import { COTERIE_DEFAULTS } from './coterie-command.ts';

export const CONVERGED: ConnectionCommand<KeyspacesPort & ReplicationPort> = {
  ...COTERIE_DEFAULTS,
  name: 'converged',
  usage: '[db]',
  summary: 'Count the slots whose replicas currently differ',
  complexity: 'O(N) where N is the number of members, one round trip',
  run: context =>
    replyLater(context, 'coterie|converged', (server, db, fill) => {
      server.converged(db, result => {
        if ('unavailable' in result) fill(reply => reply.error(`UNAVAILABLE ${result.unavailable}`));
        else fill(reply => reply.integer(result.differing));
      });
    }),
};

export const SYNC: ConnectionCommand<KeyspacesPort & ReplicationPort> = {
  ...COTERIE_DEFAULTS,
  name: 'sync',
  usage: '[db]',
  summary: 'Run one round of anti-entropy between this node and every other replica now',
  complexity: 'O(N) where N is the number of records that differ',
  run: context =>
    replyLater(context, 'coterie|sync', (server, db, fill) => {
      server.sync(db, unavailable => {
        if (unavailable === undefined) fill(reply => reply.ok());
        else fill(reply => reply.error(`UNAVAILABLE ${unavailable}`));
      });
    }),
};

/** Runs a request on the given or the selected keyspace, and replies later in the connection's reply order. */
function replyLater(
  { args, connection, reply, server }: CommandContext<KeyspacesPort & ReplicationPort>,
  name: string,
  request: (server: ReplicationPort, db: number, fill: (write: (reply: ReplyWriter) => void) => void) => void,
): void {
  if (args.length > 3) return reply.error(wrongArity(name));
  const db = args.length === 2 ? connection.db : parseInteger(args[2]!);
  const keyspace = keyspaceWith(server.keyspaces(), db ?? -1);
  if (keyspace === undefined) return reply.error('ERR DB index is out of range');
  request(server, keyspace.db, server.deferReply(connection));
}
