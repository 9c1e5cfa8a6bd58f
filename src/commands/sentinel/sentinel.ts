import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { ADMIN_DEFAULTS, type Command, type ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { CommandContext } from '../core/context.ts';
import { FAILOVER_DEFAULTS, type FailoverPorts, failOver, haveSuccessors } from '../core/failover.ts';
import type { ClusterPort, SentinelPort, ServerNode } from '../ports/cluster.ts';
import { truncatedText } from '../syntax/arguments.ts';
import { type ReplyFields, writeData } from '../syntax/reply-map.ts';

/*
 * The Sentinel commands that clients use, so that applications configured for Sentinel can list the nodes as their
 * sentinels. All nodes name the same master (`node/sentinel/`), for any master name.
 */

type Ports = ClusterPort & SentinelPort;

/** node-redis queries the next sentinel after an error, but not after a master that is down. */
const NO_MASTER = 'IDONTKNOW this node is cut off from the majority: ask another sentinel';

const SENTINEL_DEFAULTS = {
  ...ADMIN_DEFAULTS,
  since: '2.8.4',
  group: 'sentinel',
  complexity: 'O(N) where N is the number of nodes',
} as const;

const GET_MASTER: ConnectionCommand<Ports> = {
  ...SENTINEL_DEFAULTS,
  name: 'get-master-addr-by-name',
  usage: 'master-name',
  summary: "Reply with the master's host and port, whatever the name",
  run: context =>
    replyWithMaster(context, nameIn(context), (reply, master) =>
      master === undefined ? reply.nullArray() : writeData(reply, [master.client.host, String(master.client.port)]),
    ),
};

const MASTERS: ConnectionCommand<Ports> = {
  ...SENTINEL_DEFAULTS,
  name: 'masters',
  summary: 'Describe the only master',
  run(context) {
    const { server } = context;
    const name = server.sentinel.masterName;
    replyWithMaster(context, name, (reply, master) => writeData(reply, [describeMaster(server, name, master)]));
  },
};

const MASTER: ConnectionCommand<Ports> = {
  ...SENTINEL_DEFAULTS,
  name: 'master',
  usage: 'master-name',
  summary: 'Describe the master, whatever the name',
  run(context) {
    const name = nameIn(context);
    replyWithMaster(context, name, (reply, master) =>
      master === undefined ? reply.error(NO_MASTER) : writeData(reply, describeMaster(context.server, name, master)),
    );
  },
};

const SENTINELS: ConnectionCommand<ClusterPort> = {
  ...SENTINEL_DEFAULTS,
  name: 'sentinels',
  usage: 'master-name',
  summary: 'Describe the other nodes as sentinels',
  run({ reply, server }) {
    const others = othersOf(server).map(node =>
      instanceOf(node, `${node.client.host}:${node.client.port}`, 'sentinel'),
    );
    writeData(reply, others);
  },
};

const FAILOVER: ConnectionCommand<FailoverPorts & SentinelPort> = {
  ...SENTINEL_DEFAULTS,
  ...FAILOVER_DEFAULTS,
  group: 'sentinel',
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

const noReplicas = (name: string): ConnectionCommand => ({
  ...SENTINEL_DEFAULTS,
  name,
  usage: 'master-name',
  summary: 'Reply with an empty list: no node is read-only',
  run: ({ reply }) => reply.array(0),
});

function nameIn({ args }: CommandContext): string {
  return truncatedText(args[2]!);
}

function replyWithMaster(
  { connection, server }: CommandContext<Ports>,
  name: string,
  write: (reply: ReplyWriter, master: ServerNode | undefined) => void,
): void {
  const fill = server.deferReply(connection);
  server.sentinel.findMaster(name, master => fill(reply => write(reply, master)));
}

function othersOf(server: ClusterPort): readonly ServerNode[] {
  return server.membership.nodes(0).filter(({ isSelf, status }) => !isSelf && status === 'alive');
}

/** Without a master, the node lists itself as down. redis-py then queries the next sentinel, but not after an error. */
function describeMaster(server: ClusterPort, name: string, master: ServerNode | undefined): ReplyFields {
  const counts = { 'num-slaves': '0', 'num-other-sentinels': String(othersOf(server).length), quorum: '1' };
  const flags = master === undefined ? 's_down,master,disconnected' : 'master';
  return { ...instanceOf(master ?? server.membership.self, name, flags), ...counts };
}

function instanceOf({ client, clusterNodeId }: ServerNode, name: string, flags: string): ReplyFields {
  return { name, ip: client.host, port: String(client.port), runid: clusterNodeId, flags };
}

export const SENTINEL: Command = container(
  { name: 'sentinel', summary: 'Support clients of Redis Sentinel', since: '2.8.4', group: 'sentinel' },
  [GET_MASTER, MASTERS, MASTER, SENTINELS, FAILOVER, noReplicas('replicas'), noReplicas('slaves')],
);
