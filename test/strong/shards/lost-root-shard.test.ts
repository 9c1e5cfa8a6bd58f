import { describe, expect, it } from 'vitest';
import { Resharder } from '../../../src/strong/keyspace/shards/resharder.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { MOVES, ShardedNodes } from './sharded-nodes.ts';

const RECOVER = 'COTERIE GROUPS BOOTSTRAP 0/0 FORCE';
const LOAD = `FUNCTION LOAD "#!lua name=l\\nredis.register_function('f', function() return 7 end)"`;

/** Two shards with an index and a function. The only voter of the root shard is gone, and `idle` has no shard. */
function withLostRoot(): { nodes: ShardedNodes; survivor: string; idle: string } {
  const nodes = new ShardedNodes({ shards: 2, replicas: 1, durability: 'sync' });
  nodes.client('n1', 'FT.CREATE index SCHEMA n TAG', `HSET ${MOVES} n 1`, LOAD);
  nodes.advance(3_000);
  const { shards } = nodes.keyspaceOf('n1').commands.describeShards();
  const [lost, survivor] = shards.map(({ voters }) => voters[0]!) as [string, string];
  nodes.stop(lost);
  nodes.advance(3_000);
  return { nodes, survivor, idle: [...nodes.nodes.keys()].find(name => name !== survivor)! };
}

describe('A root shard that is recovered without a replica', () => {
  it('keeps its indexes, functions and map through a restart, even before its first entry', SLOW, () => {
    const { nodes, survivor } = withLostRoot();
    plant(Resharder.prototype, 'tick', { value: () => {} });
    nodes.client(survivor, RECOVER);
    nodes.restartAll();
    expect(nodes.client(survivor).pipeline(['FT._LIST', 'FT.TAGVALS index n'])).toBe('*1 $5 index *1 $1 1');
    const { replica, shard } = nodes.keyspaceOf(survivor).group.machine;
    expect([replica.libraries.count, shard.map.shards.length]).toEqual([1, 2]);
  });
});
