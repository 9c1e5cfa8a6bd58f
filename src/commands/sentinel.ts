import type { ReplyWriter } from '../resp/reply-writer.ts';
import { type Command, type ConnectionCommand, OF_ADMIN } from './command.ts';
import { container } from './container.ts';
import type { Server, ServerNode } from './server.ts';

/*
 * What clients ask Redis Sentinel, so that programs that are configured for it work here with the addresses of nodes as
 * those of sentinels. Every node is a master that takes all commands, whatever name a client asks for.
 */

/** The name that most clients are configured for. */
const MASTER_NAME = 'mymaster';

const OF_SENTINEL = {
  ...OF_ADMIN,
  since: '2.8.4',
  group: 'sentinel',
  complexity: 'O(N) where N is the number of nodes',
} as const;

const GET_MASTER: ConnectionCommand = {
  ...OF_SENTINEL,
  name: 'get-master-addr-by-name',
  usage: 'master-name',
  arity: 3,
  summary: 'Get port and address of a master instance',
  run({ reply, server }) {
    const { host, port } = server.self.client;
    reply.array(2);
    reply.bulkString(host);
    reply.bulkString(String(port));
  },
};

const MASTERS: ConnectionCommand = {
  ...OF_SENTINEL,
  name: 'masters',
  arity: 2,
  summary: 'List the monitored masters',
  run({ reply, server }) {
    reply.array(1);
    writeMaster(reply, server.self, MASTER_NAME, othersOf(server).length);
  },
};

const MASTER: ConnectionCommand = {
  ...OF_SENTINEL,
  name: 'master',
  usage: 'master-name',
  arity: 3,
  summary: 'Shows the state of a master',
  run: ({ args, reply, server }) =>
    writeMaster(reply, server.self, args[2]!.toString('latin1'), othersOf(server).length),
};

/** The other nodes, as further sentinels. There are no replicas that a client could read from only. */
const SENTINELS: ConnectionCommand = {
  ...OF_SENTINEL,
  name: 'sentinels',
  usage: 'master-name',
  arity: 3,
  summary: 'List the Sentinel instances',
  run({ reply, server }) {
    const others = othersOf(server);
    reply.array(others.length);
    for (const node of others) writeInstance(reply, node, `${node.client.host}:${node.client.port}`, 'sentinel', {});
  },
};

const noReplicas = (name: string): ConnectionCommand => ({
  ...OF_SENTINEL,
  name,
  usage: 'master-name',
  arity: 3,
  summary: 'List the monitored replicas',
  run: ({ reply }) => reply.array(0),
});

function othersOf(server: Server): readonly ServerNode[] {
  return server.nodes(0).filter(({ isSelf, status }) => !isSelf && status === 'alive');
}

function writeMaster(reply: ReplyWriter, self: ServerNode, name: string, otherSentinels: number): void {
  const counts = { 'num-slaves': '0', 'num-other-sentinels': String(otherSentinels), quorum: '1' };
  writeInstance(reply, self, name, 'master', counts);
}

function writeInstance(
  reply: ReplyWriter,
  { client, clusterNodeId }: ServerNode,
  name: string,
  flags: string,
  more: Readonly<Record<string, string>>,
): void {
  const fields = { name, ip: client.host, port: String(client.port), runid: clusterNodeId, flags, ...more };
  reply.map(Object.keys(fields).length);
  for (const [field, value] of Object.entries(fields)) {
    reply.bulkString(field);
    reply.bulkString(value);
  }
}

export const SENTINEL: Command = container(
  { name: 'sentinel', summary: 'A container for Sentinel commands', since: '2.8.4', group: 'sentinel' },
  [GET_MASTER, MASTERS, MASTER, SENTINELS, noReplicas('replicas'), noReplicas('slaves')],
  [
    'GET-MASTER-ADDR-BY-NAME <master-name>',
    '    Return the ip and port number of the master with that name.',
    'MASTER <master-name>',
    '    Show the state and info of the specified master.',
    'MASTERS',
    '    Show a list of monitored masters and their state.',
    'REPLICAS <master-name>',
    '    Show a list of replicas for this master and their state.',
    'SENTINELS <master-name>',
    '    Show a list of Sentinel instances for this master and their state.',
  ],
);
