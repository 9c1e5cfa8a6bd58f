import type { NodeName } from '../../lib/ports/outbox.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { ADMIN_DEFAULTS, type ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import { replyOutcome } from '../core/replies.ts';
import type { ClusterPort, ClusterViewPort, SentinelPort } from '../ports/cluster.ts';
import type { KeyspacesPort } from '../ports/keyspaces.ts';
import type { ReplicationPort, ServerGroup } from '../ports/replication.ts';
import { isKeyword, truncatedText } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../syntax/errors.ts';

/*
 * Planned failovers transfer the leadership of Raft groups. The three commands differ in which groups they choose.
 * Unlike in Redis they reply when the new leaders serve, and the options that would give up writes change nothing.
 */

type Ports = ClusterPort & ClusterViewPort & KeyspacesPort & ReplicationPort & SentinelPort;
type Context = CommandContext<Ports>;

const DEFAULT_TIMEOUT_MS = 10_000;

const FAILOVER_DEFAULTS = {
  ...ADMIN_DEFAULTS,
  name: 'failover',
  flags: ['admin', 'noscript', 'stale'],
  isBarrier: true,
  logVersion: SINCE.plannedFailovers,
} as const;

interface FailoverOptions {
  target?: { readonly host: string; readonly port: number };
  timeoutMs?: number;
  isForced?: true;
}

export const FAILOVER: ConnectionCommand<Ports> = {
  ...FAILOVER_DEFAULTS,
  usage: '[TO (host port [FORCE])] [ABORT] [TIMEOUT milliseconds]',
  summary: 'Make other nodes lead the strong keyspaces and shards that this node leads',
  run(context) {
    const { args, reply, server } = context;
    if (args.length === 2 && isKeyword(args[1]!, 'abort')) return abort(context);
    const options = parseOptions(args);
    if (typeof options === 'string') return reply.error(options);
    const { target, timeoutMs, isForced } = options;
    const all = server.groups();
    const led = all.filter(({ leader }) => leader === server.membership.self.name);
    const nodes = server.membership.nodes(0);
    const to = nodes.find(({ client }) => client.host === target?.host && client.port === target.port)?.name;
    if (all.some(({ isFailingOver }) => isFailingOver)) reply.error('ERR FAILOVER already in progress.');
    else if (led.length === 0 && all.length > 0) reply.error('ERR FAILOVER is not valid when server is a replica.');
    else if (!haveSuccessors(context, led)) reply.error('ERR FAILOVER requires connected replicas.');
    else if (isForced && (target === undefined || timeoutMs === undefined))
      reply.error('ERR FAILOVER with force option requires both a timeout and target HOST and IP.');
    else if (target !== undefined && !led.every(group => to !== undefined && followersOf(group).includes(to)))
      reply.error('ERR FAILOVER target HOST and PORT is not a replica.');
    else if (!haveSuccessors(context, led, to)) reply.error('ERR FAILOVER target replica is not online.');
    else failOver(context, led, to, timeoutMs);
  },
};

/** @returns the options, or an error reply. */
function parseOptions(args: readonly Buffer[]): FailoverOptions | string {
  const options: FailoverOptions = {};
  for (let i = 1; i < args.length; i++) {
    const left = args.length - 1 - i;
    if (isKeyword(args[i]!, 'timeout') && left >= 1 && options.timeoutMs === undefined) {
      const timeoutMs = parseInteger(args[++i]!);
      if (timeoutMs === undefined) return NOT_AN_INTEGER;
      if (timeoutMs <= 0) return 'ERR FAILOVER timeout must be greater than 0';
      options.timeoutMs = timeoutMs;
    } else if (isKeyword(args[i]!, 'to') && left >= 2 && options.target === undefined) {
      const [host, port] = [truncatedText(args[++i]!), parseInteger(args[++i]!)];
      if (port === undefined) return NOT_AN_INTEGER;
      options.target = { host, port };
    } else if (isKeyword(args[i]!, 'force') && !options.isForced) options.isForced = true;
    else return SYNTAX_ERROR;
  }
  return options;
}

function abort({ reply, server }: Context): void {
  if (!server.groups().some(({ isFailingOver }) => isFailingOver)) return reply.error('ERR No failover in progress.');
  server.abortFailovers('ERR FAILOVER was aborted');
  reply.ok();
}

export const SENTINEL_FAILOVER: ConnectionCommand<Ports> = {
  ...FAILOVER_DEFAULTS,
  group: 'sentinel',
  since: '2.8.4',
  complexity: 'O(1)',
  usage: 'master-name',
  summary: 'Make another node the master, whatever the name',
  run(context) {
    const { reply, server } = context;
    const groups = server.groups().filter(({ db, shard = 0 }) => db === server.sentinel.db && shard === 0);
    if (groups[0]?.isFailingOver) reply.error('INPROG Failover already in progress');
    else if (!haveSuccessors(context, groups)) reply.error('NOGOODSLAVE No suitable replica to promote');
    else failOver(context, groups);
  },
};

export const CLUSTER_FAILOVER: ConnectionCommand<Ports> = {
  ...FAILOVER_DEFAULTS,
  group: 'cluster',
  flags: [...FAILOVER_DEFAULTS.flags, 'no_async_loading'],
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

/** The voters other than the leader. */
function followersOf({ leader, members }: ServerGroup): readonly NodeName[] {
  return members.flatMap(({ node, isVoter }) => (isVoter && node !== leader ? node : []));
}

/** Whether there are groups, and each has a live follower. @param to the only one that counts. */
function haveSuccessors({ server }: Context, groups: readonly ServerGroup[], to?: NodeName): boolean {
  const live = server.membership.nodes(0).filter(({ name, status }) => status === 'alive' && name === (to ?? name));
  return groups.length > 0 && groups.every(group => live.some(({ name }) => followersOf(group).includes(name)));
}

/** Replies when all groups have new leaders, or with the first error. */
function failOver(
  { connection, server }: Context,
  groups: readonly ServerGroup[],
  to?: NodeName,
  timeoutMs = DEFAULT_TIMEOUT_MS,
): void {
  const fill = server.deferReply(connection);
  const errors: (string | undefined)[] = [];
  const done = (error: string | undefined): void => {
    if (errors.push(error) === groups.length) fill(reply => replyOutcome(reply, errors.find(Boolean)));
  };
  for (const group of groups) server.failOver(group, to, timeoutMs, done);
}
