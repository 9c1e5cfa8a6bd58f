import { regionOf, regionsOf } from '../../lib/region.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { ConnectionCommand } from '../core/command.ts';
import type { ClusterPort } from '../ports/cluster.ts';
import { groupName, type ReplicationPort, type ServerGroup } from '../ports/replication.ts';
import { isKeyword, parseName } from '../syntax/arguments.ts';
import { echo, SYNTAX_ERROR } from '../syntax/errors.ts';
import { COTERIE_ADMIN_DEFAULTS } from './coterie-command.ts';

const LOST =
  'writes that the region acknowledged at local levels, at ONE or in mirror keyspaces and had not yet sent are lost';

/** `COTERIE REGION FORGET region [region ...] [FORCE]`. Replies once the ring change is committed, with what is lost. */
export const REGION: ConnectionCommand<ClusterPort & ReplicationPort> = {
  ...COTERIE_ADMIN_DEFAULTS,
  name: 'region',
  logVersion: SINCE.regions,
  usage: 'FORGET region [region ...] [FORCE]',
  summary: 'Remove all members of a dead region',
  complexity: 'O(N) where N is the number of members',
  run({ args, connection, reply, server }) {
    if (!isKeyword(args[2]!, 'forget')) return reply.error(SYNTAX_ERROR);
    const isForced = args.length > 4 && isKeyword(args.at(-1)!, 'force');
    const named = args.slice(3, isForced ? -1 : undefined);
    const members = server.membership.nodes(connection.db);
    const known = regionsOf(members);
    const unknown = named.find(region => !known.includes(parseName(region)));
    if (unknown !== undefined)
      return reply.errorBytes(`ERR unknown region '${echo(unknown)}': the regions are ${known.join(', ')}`);
    const regions = [...new Set(named.map(region => parseName(region)))];
    const names = members.filter(member => regions.includes(regionOf(member))).map(({ name }) => name);
    const fill = server.deferReply(connection);
    server.forgetRegions(regions, isForced, error => {
      if (error !== undefined) return fill(later => later.error(`ERR ${error}`));
      // Shard 0 is recovered last.
      const groups = server.groups().toSorted((a, b) => Number(a.shard === 0) - Number(b.shard === 0));
      const advice = groups.flatMap(group => adviceFor(group, names) ?? []);
      const text = [`OK removed ${names.join(', ')}: ${LOST}`, ...advice].join('; ');
      fill(later => later.simple(text));
    });
  },
};

/** What to do about a strong keyspace that has no majority without these members. */
function adviceFor(group: ServerGroup, removed: readonly string[]): string | undefined {
  const db = groupName(group);
  const voters = group.members.filter(({ isVoter }) => isVoter);
  const lost = voters.filter(({ node }) => removed.includes(node));
  if (lost.length === 0 || 2 * lost.length < voters.length) return undefined;
  const loss = `database ${db} has lost ${lost.length} of ${voters.length} voters`;
  return lost.length === voters.length
    ? `${loss}, and all its data: COTERIE GROUPS BOOTSTRAP ${db} restarts it empty`
    : `${loss}: run COTERIE GROUPS BOOTSTRAP ${db}`;
}
