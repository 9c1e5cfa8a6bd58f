import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import { replyOutcome } from '../core/replies.ts';
import type { ClusterPort } from '../ports/cluster.ts';
import { isKeyword, parseName } from '../syntax/arguments.ts';
import { echo, SYNTAX_ERROR } from '../syntax/errors.ts';
import { COTERIE_ADMIN_DEFAULTS } from './coterie-command.ts';
import { injectFault } from './fault-injection.ts';

/**
 * `COTERIE NODE LEAVE|FORGET|DOWN|UP node`. LEAVE and FORGET reply once the ring change is committed, before the data
 * has moved.
 */
export const NODE: ConnectionCommand<ClusterPort> = {
  ...COTERIE_ADMIN_DEFAULTS,
  name: 'node',
  usage: '(LEAVE|FORGET|DOWN|UP) [node]',
  summary: 'Decommission a node, remove a dead one, or isolate one for fault injection',
  complexity: 'O(N) where N is the number of members',
  run(context) {
    const { args, reply } = context;
    const isLeave = isKeyword(args[2]!, 'leave');
    if (args.length > 4 || (args.length === 3 && !isLeave)) return reply.error(SYNTAX_ERROR);
    if (isLeave || isKeyword(args[2]!, 'forget')) changeRing(context, isLeave ? 'leave' : 'forget');
    else injectFault(context, args.slice(3));
  },
};

/** Without a name, this node leaves. */
function changeRing(
  { args, connection, reply, server }: CommandContext<ClusterPort>,
  change: 'leave' | 'forget',
): void {
  const named = args[3];
  const names = server.membership.nodes(connection.db).map(({ name }) => name);
  const name = named === undefined ? server.membership.self.name : parseName(named);
  if (named !== undefined && !names.includes(name))
    return reply.errorBytes(`ERR unknown node '${echo(named)}': the members are ${names.join(', ')}`);
  const fill = server.deferReply(connection);
  server[change](name, error => fill(later => replyOutcome(later, error && `ERR ${error}`)));
}
