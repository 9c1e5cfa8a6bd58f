import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import type { ClusterPort } from '../ports/cluster.ts';
import { isKeyword, parseName } from '../syntax/arguments.ts';
import { echo, FAULTS_ARE_OFF, SYNTAX_ERROR } from '../syntax/errors.ts';
import { COTERIE_ADMIN_DEFAULTS } from './coterie-command.ts';

const FAULT_INJECTION_DEFAULTS = {
  ...COTERIE_ADMIN_DEFAULTS,
  complexity: 'O(N) where N is the number of members',
} as const;

/** `COTERIE LINK DOWN|UP node node`. */
export const LINK: ConnectionCommand<ClusterPort> = {
  ...FAULT_INJECTION_DEFAULTS,
  name: 'link',
  usage: '(DOWN|UP) node node',
  summary: 'Fault injection: cut the link between two nodes, or restore it',
  run: context => injectFault(context, context.args.slice(3)),
};

/** Disconnects (`DOWN`) or reconnects (`UP`) the named nodes. */
export function injectFault(
  { args, connection, reply, server }: CommandContext<ClusterPort>,
  about: readonly Buffer[],
): void {
  const down = isKeyword(args[2]!, 'down');
  if (!down && !isKeyword(args[2]!, 'up')) return reply.error(SYNTAX_ERROR);
  if (!server.faultCommands) return reply.error(FAULTS_ARE_OFF);
  const names = server.membership.nodes(connection.db).map(({ name }) => name);
  const wanted = about.map(parseName);
  const unknown = about.find((_, i) => !names.includes(wanted[i]!));
  if (unknown !== undefined) {
    return reply.errorBytes(`ERR unknown node '${echo(unknown)}': the members are ${names.join(', ')}`);
  }
  if (new Set(wanted).size < wanted.length) return reply.error('ERR LINK needs two different nodes');
  server.injectFault(wanted, down);
  reply.ok();
}
