import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { FAILOVER_DEFAULTS, failOver, followersOf } from '../core/failover.ts';
import type { ServerGroup } from '../ports/replication.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import type { ClusterCommand } from './cluster-command.ts';

export const FAILOVER: ClusterCommand = {
  ...FAILOVER_DEFAULTS,
  group: 'cluster',
  flags: ['admin', 'stale', 'no_async_loading'],
  usage: '[FORCE|TAKEOVER]',
  summary: "Make this node lead its master's shards, or in the default view all shards of which it is a voter",
  run(context) {
    const { args, connection, reply, server } = context;
    if (args.length > 3 || (args[2] !== undefined && !isKeyword(args[2], 'force') && !isKeyword(args[2], 'takeover')))
      return reply.error(SYNTAX_ERROR);
    const { name } = server.membership.self;
    const endpoint = server.clusterView.endpointOf(connection);
    const isInView = ({ db, shard = 0 }: ServerGroup): boolean =>
      db === keyspaceWith(server.keyspaces(), connection.db)?.db && (endpoint?.shards.includes(shard) ?? true);
    const groups = server.groups().filter(group => isInView(group) && followersOf(group).includes(name));
    if (groups.length === 0) reply.error('ERR You should send CLUSTER FAILOVER to a replica');
    else if (groups.some(({ isFailingOver }) => isFailingOver)) reply.error('ERR FAILOVER already in progress.');
    else failOver(context, groups, name);
  },
};
