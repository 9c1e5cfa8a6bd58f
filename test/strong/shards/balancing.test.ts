import { describe, expect, it } from 'vitest';
import { hashTagOf } from '../../../src/protocol/redis/slots.ts';
import { SLOW } from '../../support/long.ts';
import { STRONG } from '../strong-nodes.ts';
import { ShardedNodes } from './sharded-nodes.ts';

const shardsOf = (nodes: ShardedNodes, name = 'n1') => nodes.keyspaceOf(name).commands.describeShards().shards;

/** Whether each shard has three voters among these nodes, and voters and leaders are spread evenly. */
function isBalanced(nodes: ShardedNodes, names = [...nodes.nodes.keys()]): boolean {
  const lists = shardsOf(nodes, names[0]).map(({ voters }) => voters);
  const isEven = (all: readonly string[]): boolean =>
    all.every(name => names.includes(name)) &&
    names.every(name => Math.abs(all.filter(each => each === name).length - all.length / names.length) < 1);
  return lists.every(({ length }) => length === 3) && isEven(lists.flat()) && isEven(lists.map(([leader]) => leader!));
}

describe('Voters and leaders of shards', () => {
  it('follow a join and a leave without failing a write', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 4 });
    const writers = ['n1', 'n2', 'n3'].flatMap(name =>
      shardsOf(nodes).map(({ slots }) => ({
        client: nodes.client(name),
        key: name + hashTagOf(slots[0]!.first),
        count: 0,
      })),
    );
    const write = (): void => {
      for (const writer of writers) {
        const { client, key, count } = writer;
        client.session.resume();
        if (client.session.isWaiting) continue;
        expect(client.received()).toBe(count === 0 ? '' : `:${count}`);
        client.send(`INCR ${key}`);
        writer.count++;
      }
    };
    const writeUntil = (isReached: () => boolean): void =>
      nodes.advanceUntil(() => {
        write();
        return isReached();
      });
    nodes.areSlow = true;
    nodes.start('n4');
    nodes.connect('n4');
    writeUntil(() => isBalanced(nodes));
    nodes.client('n4').send('COTERIE NODE LEAVE');
    writeUntil(() => isBalanced(nodes, ['n1', 'n2', 'n3']));
  });

  it('do not wait for a dead node, move to it when it returns, and then stay', SLOW, () => {
    const nodes = new ShardedNodes({ durability: 'sync' }, 4);
    nodes.stop('n4');
    nodes.reshard(4);
    nodes.advanceUntil(() => isBalanced(nodes));
    nodes.bringBack('n4');
    nodes.advanceUntil(() => isBalanced(nodes));
    const before = shardsOf(nodes);
    nodes.advance(40_000);
    expect(shardsOf(nodes)).toEqual(before);
  });

  it('are in place before a shard gets slots', SLOW, () => {
    const nodes = new ShardedNodes({}, 6);
    nodes.reshard(2, () => {
      if (shardsOf(nodes)[1]?.slots.length) expect(isBalanced(nodes)).toBe(true);
    });
  });

  it('are created a few shards at a time', SLOW, () => {
    const nodes = new ShardedNodes({}, 1);
    const counts = new Set<number>();
    nodes.areSlow = true;
    nodes.reshard(11, () => counts.add(shardsOf(nodes).length));
    expect([...counts].filter(count => count > 1)).toEqual([9, 11]);
  });

  it('are shown to cluster clients, also after a failover', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 2 });
    const [stays, fails] = shardsOf(nodes).map(({ voters }) => voters[0]!);
    const client = nodes.client(stays!);
    const { group } = nodes.keyspaceOf(stays!).shards.get(1)!;
    const expectMaster = (name: string): void => {
      expect(client.call('CLUSTER SLOTS')).toMatch(new RegExp(`:0 :\\d+ \\*4 \\$\\d+ ${name}`));
      expect(client.call('CLUSTER NODES')).toMatch(new RegExp(` ${name}.* connected 0-`));
    };
    expectMaster(fails!);
    nodes.kill(fails!);
    nodes.advanceUntil(() => group.leader?.startsWith(fails!) === false);
    expectMaster(group.leader!.slice(0, 2));
  });
});

describe.for([1, 4])('A dead voter with a disk, in a keyspace of %i shards,', shards => {
  /** @returns the node that was killed, and a test of whether it still votes. */
  function kill(nodes: ShardedNodes): readonly [dead: string, alive: string, votes: () => boolean] {
    const [alive, dead] = shardsOf(nodes)[0]!.voters as [string, string];
    nodes.stop(dead);
    return [dead, alive, () => shardsOf(nodes, alive).some(({ voters }) => voters.includes(dead))];
  }

  it('keeps its place until replace-voter-after has passed', SLOW, () => {
    const nodes = new ShardedNodes({ shards, durability: 'sync', replaceVoterAfterMs: 20_000 }, 4);
    nodes.advance(5_000);
    const layout = (name: string) => shardsOf(nodes, name).map(({ voters }) => voters.toSorted());
    const before = layout('n1');
    const [, alive, votes] = kill(nodes);
    nodes.advance(19_000);
    expect(layout(alive)).toEqual(before);
    nodes.advance(15_000);
    expect(votes()).toBe(false);
    expect(layout(alive).flat()).toHaveLength(3 * shards);
  });

  it('is replaced at once when it is forgotten', SLOW, () => {
    const nodes = new ShardedNodes({ shards, durability: 'sync' }, 4);
    const [dead, alive, votes] = kill(nodes);
    nodes.advance(10_000);
    expect(nodes.client(alive).call(`COTERIE NODE FORGET ${dead}`)).toBe('+OK');
    nodes.advance(10_000);
    expect(votes()).toBe(false);
    expect(shardsOf(nodes, alive).flatMap(({ voters }) => voters)).toHaveLength(3 * shards);
  });
});

it('the shards setting of a later leader does not divide a keyspace', () => {
  const nodes = new ShardedNodes({ durability: 'sync' }, 1);
  nodes.client('n1', 'SET k v');
  nodes.kill('n1');
  nodes.add('n1', {
    alone: true,
    expectNodes: 1,
    keyspaces: [{ ...STRONG, db: 0, lastDb: 15, durability: 'sync', shards: 4 }],
  });
  nodes.advance(5_000);
  expect(nodes.client('n1').call('GET k')).toBe('$1 v');
  expect(shardsOf(nodes)).toHaveLength(1);
  expect(nodes.logged.join()).toContain('shards is ignored');
});

it('a stopping node gets no leadership back, however long its last save takes', SLOW, () => {
  const nodes = new ShardedNodes({ shards: 3 });
  const leads = (): boolean => nodes.keyspaceOf('n2').shards.all.some(({ group }) => group.leads);
  nodes.advanceUntil(leads);
  nodes.advance(3_000);
  nodes.advanceUntil(() => !nodes.nodes.get('n2')!.prepareShutdown());
  nodes.advance(45_000);
  expect(leads()).toBe(false);
});
