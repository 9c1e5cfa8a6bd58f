import { describe, expect, it } from 'vitest';
import type { ServerSlotRange } from '../../../src/commands/ports/cluster.ts';
import { type Client, newClient } from '../../node/linked-nodes.ts';
import { decodeReplies } from '../../protocol/resp/reference-reply-decoder.ts';
import { clientSeeing, memberView, words } from '../member-views.ts';

const [n1, n2, n3] = [memberView(1), memberView(2), memberView(3)];
const dead2 = memberView(2, { status: 'dead', linked: false });

const RANGES: readonly ServerSlotRange[] = [
  { first: 0, last: 99, nodes: [n1, n2, n3] },
  { first: 100, last: 100, nodes: [n1, n3, n2] },
  { first: 101, last: 16382, nodes: [n2, n1, n3] },
  { first: 16383, last: 16383, nodes: [n1, n2, n3] },
];

/** The same ring after the death of n2: live replicas first. */
const WITHOUT_2: readonly ServerSlotRange[] = [
  { first: 0, last: 99, nodes: [n1, n3, dead2] },
  { first: 100, last: 100, nodes: [n1, n3, dead2] },
  { first: 101, last: 16382, nodes: [n1, n3, dead2] },
  { first: 16383, last: 16383, nodes: [dead2] },
];

const clusterOf = (ranges: readonly ServerSlotRange[]): Client => clientSeeing([n1, n2, n3], ranges);

const ID = (number: number) => String(number).repeat(40);
const node = (number: number) => [`10.0.0.${number}`, ':6379', ID(number)];

describe('CLUSTER SLOTS', () => {
  it('lists every range with its replicas, the primary first', () => {
    expect(words(clusterOf(RANGES).run('CLUSTER', 'SLOTS'))).toEqual([
      ...[':0', ':99', ...node(1), ...node(2), ...node(3)],
      ...[':100', ':100', ...node(1), ...node(3), ...node(2)],
      ...[':101', ':16382', ...node(2), ...node(1), ...node(3)],
      ...[':16383', ':16383', ...node(1), ...node(2), ...node(3)],
    ]);
  });

  it('has the layout of Redis 7.0 in both protocols', () => {
    const one = clusterOf([{ first: 0, last: 16383, nodes: [n1] }]);
    const entry = `*3\r\n:0\r\n:16383\r\n*4\r\n$8\r\n10.0.0.1\r\n:6379\r\n$40\r\n${ID(1)}\r\n`;
    expect(one.run('CLUSTER', 'SLOTS')).toBe(`*1\r\n${entry}*0\r\n`);
    one.session.connection.protocol = 3;
    expect(one.run('CLUSTER', 'SLOTS')).toBe(`*1\r\n${entry}%0\r\n`);
  });

  it('leaves out dead replicas, and merges ranges that become equal', () => {
    expect(words(clusterOf(WITHOUT_2).run('CLUSTER', 'SLOTS'))).toEqual([
      ...[':0', ':16382', ...node(1), ...node(3)],
      ...[':16383', ':16383', ...node(2)],
    ]);
  });

  it('replies with thousands of ranges in a single reply', () => {
    const many = Array.from({ length: 8192 }, (_, i) => ({
      first: i * 2,
      last: i * 2 + 1,
      nodes: i % 2 ? [n1, n2] : [n2, n1],
    }));
    const replies = decodeReplies(Buffer.from(clusterOf(many).run('CLUSTER', 'SLOTS'), 'latin1'));
    expect(replies).toHaveLength(1);
    expect(replies[0]).toMatchObject({ type: 'array', items: { length: 8192 } });
  });
});

describe('CLUSTER SHARDS', () => {
  it('groups the slots that have the same list of nodes', () => {
    const text = words(clusterOf(RANGES).run('CLUSTER', 'SHARDS'));
    expect(text.filter(word => word === 'slots')).toHaveLength(3);
    expect(text.slice(0, 6)).toEqual(['slots', ':0', ':99', ':16383', ':16383', 'nodes']);
  });

  it('describes a node with the fields that Redis has', () => {
    const client = clusterOf([{ first: 0, last: 5, nodes: [n1, memberView(2, { refilling: true })] }]);
    client.run('HELLO', '3');
    const [reply] = decodeReplies(Buffer.from(client.run('CLUSTER', 'SHARDS')));
    expect(
      JSON.stringify(reply)
        .match(/"text":"[^"]*"/g)
        ?.map(text => text.slice(8, -1)),
    ).toEqual([
      ...['slots', '0', '5', 'nodes'],
      ...['id', ID(1), 'port', '6379', 'ip', '10.0.0.1', 'endpoint', '10.0.0.1', 'role', 'master'],
      ...['replication-offset', '0', 'health', 'online'],
      ...['id', ID(2), 'port', '6379', 'ip', '10.0.0.2', 'endpoint', '10.0.0.2', 'role', 'replica'],
      ...['replication-offset', '0', 'health', 'loading'],
    ]);
  });
});

describe('CLUSTER NODES', () => {
  it('shows every member as the master of the slots whose first live replica it is', () => {
    const client = clientSeeing([n1, n2, memberView(3, { status: 'suspect', linked: false })], RANGES);
    expect(words(client.run('CLUSTER', 'NODES')).join('')).toBe(
      `${ID(1)} 10.0.0.1:6379@16379 myself,master - 0 0 1 connected 0-100 16383\n` +
        `${ID(2)} 10.0.0.2:6379@16379 master - 0 0 1 connected 101-16382\n` +
        `${ID(3)} 10.0.0.3:6379@16379 master,fail? - 0 0 1 disconnected\n`,
    );
  });

  it('marks dead members, and a member without an address', () => {
    const client = clientSeeing([n1, dead2, memberView(3, { status: 'unknown', client: { host: '', port: 0 } })]);
    const text = client.run('CLUSTER', 'NODES');
    expect(text).toContain('10.0.0.2:6379@16379 master,fail - 0 0 1 disconnected\n');
    expect(text).toContain(' :0@16379 master,fail?,noaddr - ');
  });
});

describe('CLUSTER INFO', () => {
  it('fails while a slot has no live replica, and counts such slots', () => {
    const text = clusterOf(WITHOUT_2).run('CLUSTER', 'INFO');
    expect(text).toContain(
      'cluster_state:fail\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:16383\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:1\r\ncluster_known_nodes:3\r\ncluster_size:2\r\n',
    );
  });
});

describe('the other commands of cluster clients', () => {
  it('get the replies of a Redis Cluster', () => {
    const client = newClient();
    client.run('MSET', '{user1000}a', '1', '{user1000}b', '2', 'other', '3');
    expect(client.run('CLUSTER', 'MYID')).toBe(`$40\r\n${client.server.membership.self.clusterNodeId}\r\n`);
    expect(client.run('CLUSTER', 'KEYSLOT', '{user1000}.following')).toBe(':3443\r\n');
    expect(client.run('CLUSTER', 'COUNTKEYSINSLOT', '3443')).toBe(':2\r\n');
    expect(client.run('CLUSTER', 'COUNTKEYSINSLOT', '16384')).toBe('-ERR Invalid slot\r\n');
    expect(client.run('CLUSTER', 'COUNTKEYSINSLOT', 'x')).toBe('-ERR value is not an integer or out of range\r\n');
    for (const name of ['READONLY', 'READWRITE', 'ASKING']) expect(client.run(name)).toBe('+OK\r\n');
    expect(client.run('CLUSTER', 'HELP')).toMatch(/^\*\d+\r\n\+CLUSTER <subcommand> \[<argument>/);
  });
});
