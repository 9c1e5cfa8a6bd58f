import { describe, expect, it } from 'vitest';
import { decodeStrong } from '../../src/strong/member/messages.ts';
import { type Client, LinkedNodes } from '../node/linked-nodes.ts';
import { asRelease080, type Nodes } from '../node/test-nodes.ts';
import { ShardedNodes } from './shards/sharded-nodes.ts';
import { groupSeenBy, keyspaceOf, ON_DISK, STRONG } from './strong-nodes.ts';

/** The leader of the first group, and then the other nodes. */
function leaderFirst(nodes: Nodes): readonly [string, string, string, ...string[]] {
  const { leader } = groupSeenBy(nodes, nodes.names[0]!);
  return [leader, ...nodes.names.filter(name => name !== leader)] as [string, string, string];
}

function addressOf(nodes: Nodes, name: string): string {
  const { host, port } = nodes.node(name).server.membership.self.client;
  return `${host} ${port}`;
}

function leadersOf(nodes: Nodes, seenBy: string): readonly (string | undefined)[] {
  return nodes
    .node(seenBy)
    .server.groups()
    .map(({ leader }) => leader);
}

describe('FAILOVER', () => {
  it('replies when the named voter leads, and Sentinel clients are told', () => {
    const nodes = new LinkedNodes();
    const [leader, , target] = leaderFirst(nodes);
    const [client, subscriber] = [nodes.client(leader), nodes.client(leader, 'SUBSCRIBE +switch-master')];
    expect(client.call(`FAILOVER TO ${addressOf(nodes, target)}`)).toBe('+OK');
    expect(client.ask('SENTINEL get-master-addr-by-name mymaster')).toEqual(addressOf(nodes, target).split(' '));
    expect(subscriber.received()).toContain(`mymaster ${addressOf(nodes, leader)} ${addressOf(nodes, target)}`);
    nodes.advance(60_000);
    expect(leaderFirst(nodes)[0]).toBe(target);
  });

  it.for([STRONG, ON_DISK, { ...STRONG, reads: 'local' } as const])(
    'fails no command and repeats none: durability $durability, reads $reads',
    policy => {
      const nodes = new LinkedNodes({ keyspaces: [policy], defaultKeyspace: policy.db });
      const writers = nodes.names.map(name => nodes.client(name));
      const blocked = nodes.client('n1', 'BLPOP jobs 0');
      const replies: string[] = [];
      let sent = 0;
      for (let round = 0; round < 6; round++) {
        const [leader] = leaderFirst(nodes);
        const operator = nodes.client(leader);
        operator.send('FAILOVER');
        while (operator.session.isWaiting) {
          for (const writer of writers) sent += writer.sendTogether(['INCR n', 'GET n']) / 2;
          nodes.advance(20);
        }
        expect([operator.received(), leaderFirst(nodes)[0] === leader]).toEqual(['+OK', false]);
        nodes.advance(1_000);
        replies.push(...writers.map(writer => writer.received()));
      }
      expect(replies.join(' ')).not.toContain('-');
      expect(writers[0]!.ask('GET n')).toBe(`${sent}`);
      writers[1]!.call('RPUSH jobs job');
      nodes.advance(2_000);
      expect(blocked.received()).toContain('job');
    },
  );

  it("gives Redis's errors", () => {
    const nodes = new LinkedNodes();
    const [leader, follower, other] = leaderFirst(nodes);
    const client = nodes.client(leader);
    const errorOf = (rest: string): string => client.call(`FAILOVER ${rest}`).replace(/^-ERR (FAILOVER )?/, '');
    expect(['TO a', 'ABORT FORCE', 'TIMEOUT 1 TIMEOUT 1'].map(errorOf)).toEqual(Array(3).fill('syntax error'));
    expect(errorOf('TIMEOUT 0')).toBe('timeout must be greater than 0');
    expect(errorOf('TO a b')).toBe('value is not an integer or out of range');
    expect(errorOf('ABORT')).toBe('No failover in progress.');
    expect(errorOf('FORCE')).toBe('with force option requires both a timeout and target HOST and IP.');
    for (const target of ['nowhere 1', addressOf(nodes, leader)])
      expect(errorOf(`TO ${target}`)).toBe('target HOST and PORT is not a replica.');
    expect(nodes.client(follower).call('FAILOVER')).toBe('-ERR FAILOVER is not valid when server is a replica.');
    const address = addressOf(nodes, other);
    nodes.stop(other);
    nodes.advance(15_000);
    expect(errorOf(`TO ${address}`)).toMatch(/^target (replica is not online|HOST and PORT is not a replica)\.$/);
    const alone = new LinkedNodes({}, undefined, 1).client('n1');
    expect(alone.call('FAILOVER')).toBe('-ERR FAILOVER requires connected replicas.');
    expect(alone.call('SENTINEL FAILOVER mymaster')).toBe('-NOGOODSLAVE No suitable replica to promote');
  });

  it('never pauses writes for a voter that is behind, and ends by its timeout or ABORT', () => {
    const nodes = new LinkedNodes();
    const [leader, behind] = leaderFirst(nodes);
    const [client, operator] = [nodes.client(leader, 'SELECT 3'), nodes.client(leader)];
    nodes.lost = ({ to, bytes }) => to === behind && bytes.includes('only-for-the-others');
    client.call('SET k only-for-the-others');
    nodes.advance(1_000);
    expect(operator.call(`FAILOVER TO ${addressOf(nodes, behind)} TIMEOUT 500`)).toMatch(
      `-ERR FAILOVER timed out: ${leader} still leads, because ${behind} is behind`,
    );
    operator.send(`FAILOVER TO ${addressOf(nodes, behind)}`);
    nodes.advance(200);
    client.send('INCR n');
    nodes.advance(40);
    expect(client.received()).toBe(':1');
    expect(client.call('INFO replication')).toContain('master_failover_state:waiting-for-sync');
    expect(client.call('FAILOVER')).toBe('-ERR FAILOVER already in progress.');
    expect([client.call('FAILOVER ABORT'), operator.received()]).toEqual(['+OK', '-ERR FAILOVER was aborted']);
    nodes.lost = () => false;
    nodes.advance(5_000);
    expect(leaderFirst(nodes)[0]).toBe(leader);
  });

  it('leaves the former leader of the root shard without any shard for 30 s', () => {
    const nodes = new ShardedNodes({ shards: 3 });
    nodes.advance(40_000);
    const [drained] = leaderFirst(nodes);
    expect(nodes.client(drained).call('FAILOVER')).toBe('+OK');
    for (let second = 0; second < 28; second++) {
      nodes.advance(1_000);
      expect(leadersOf(nodes, drained)).not.toContain(drained);
    }
    nodes.advanceUntil(() => new Set(leadersOf(nodes, drained)).size === 3);
  });

  it('is not passed on by a target that has restarted while the planned leader was drained', () => {
    const nodes = new ShardedNodes({ shards: 3, durability: 'sync' });
    nodes.advance(40_000);
    const [root, planned] = leadersOf(nodes, 'n1') as [string, string];
    const target = nodes.names.find(name => name !== root && name !== planned)!;
    expect(nodes.client(planned).call(`FAILOVER TO ${addressOf(nodes, root)}`)).toBe('+OK');
    nodes.stop(target);
    nodes.bringBack(target);
    nodes.advance(5_000);
    expect(nodes.client(root).call(`FAILOVER TO ${addressOf(nodes, target)}`)).toBe('+OK');
    nodes.advance(5_000);
    expect(leadersOf(nodes, root)[1]).toBe(target);
  });

  it('moves all shards that its node leads, also idle ones, and no other', () => {
    const nodes = new ShardedNodes({ shards: 6 });
    nodes.advance(40_000);
    const before = leadersOf(nodes, 'n2');
    expect(before).toContain('n2');
    expect(nodes.client('n2').call('FAILOVER')).toBe('+OK');
    const after = leadersOf(nodes, 'n2');
    expect(after.map((leader, i) => leader !== before[i])).toEqual(before.map(leader => leader === 'n2'));
  });
});

describe('SENTINEL FAILOVER', () => {
  it('moves the master through a node that is no voter', () => {
    const nodes = new LinkedNodes({}, undefined, 4);
    const { leader, members } = groupSeenBy(nodes, 'n1');
    const outsider = nodes.names.find(name => !members.some(({ node }) => node === name))!;
    expect(nodes.client(outsider).call('SENTINEL FAILOVER mymaster')).toBe('+OK');
    expect(groupSeenBy(nodes, outsider).leader).not.toBe(leader);
  });

  it('waits until its node reaches the leader', () => {
    const nodes = new LinkedNodes();
    const [leader, follower, other] = leaderFirst(nodes);
    nodes.lost = ({ from, to }) => to === follower && from === leader;
    nodes.advance(1_600);
    const client = nodes.client(follower);
    client.send('SENTINEL FAILOVER mymaster');
    nodes.lost = () => false;
    nodes.advanceUntil(() => !client.session.isWaiting);
    expect(client.received()).toBe('+OK');
    expect([follower, other]).toContain(leaderFirst(nodes)[0]);
  });

  it('sends no request that a node of 0.8.0 would not know', () => {
    const nodes = asRelease080(() => new LinkedNodes());
    const [leader, follower] = leaderFirst(nodes);
    expect(nodes.client(follower).call('SENTINEL FAILOVER mymaster')).toBe(
      `-UNAVAILABLE some nodes may run 0.8.0: send FAILOVER to the leader, ${leader}`,
    );
    expect(nodes.client(leader).call('FAILOVER')).toBe('+OK');
  });

  it('moves nothing by a request that arrives after its term', () => {
    const nodes = new LinkedNodes();
    const [leader, follower] = leaderFirst(nodes);
    let request: Buffer | undefined;
    nodes.lost = ({ bytes }) => {
      if (bytes.includes('transfer')) request ??= Buffer.from(bytes);
      return false;
    };
    expect(nodes.client(follower).call('SENTINEL FAILOVER mymaster')).toBe('+OK');
    expect(nodes.client(leader, 'SELECT 3').call('CLUSTER FAILOVER')).toBe('+OK');
    nodes.advance(3_000);
    const shard = keyspaceOf(nodes, leader).shards.root;
    shard.receive(shard.host.peerOf(follower)!, decodeStrong(request!));
    nodes.advance(3_000);
    expect(leaderFirst(nodes)[0]).toBe(leader);
  });
});

describe('CLUSTER FAILOVER', () => {
  const takeOver = (client: Client, option = ''): string => client.call(`CLUSTER FAILOVER ${option}`);

  it('makes its node the leader', () => {
    const nodes = new LinkedNodes();
    const [leader, , follower] = leaderFirst(nodes);
    expect(takeOver(nodes.client(leader, 'SELECT 3'))).toBe('-ERR You should send CLUSTER FAILOVER to a replica');
    expect(takeOver(nodes.client(follower, 'SELECT 3'), 'NOW')).toBe('-ERR syntax error');
    expect(takeOver(nodes.client(follower, 'SELECT 3'), 'TAKEOVER')).toBe('+OK');
    expect(leaderFirst(nodes)[0]).toBe(follower);
  });
});
