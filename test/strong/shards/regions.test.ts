import { expect, it } from 'vitest';
import type { StrongKeyspace } from '../../../src/strong/keyspace/strong-keyspace.ts';
import { RegionNodes } from '../../node/region-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { STRONG } from '../strong-nodes.ts';
import { MOVES } from './sharded-nodes.ts';

it('a resharding across regions takes few transfers, and keeps expiry times', SLOW, () => {
  const nodes = new RegionNodes('a1 b1 c1', { keyspaces: [{ ...STRONG, db: 0 }] });
  nodes.roundTripMs = 160;
  nodes.form().advance(10_000);
  nodes.call('a1', `EVAL "for i = 1, 30000 do redis.call('SET', i, i) end" 0`);
  nodes.call('a1', `SET ${MOVES} v EX 9000`);
  const before = nodes.call('a1', `PEXPIRETIME ${MOVES}`);
  const { shards, commands } = nodes.node('a1').cluster!.databases.get(0) as StrongKeyspace;
  for (const count of [2, 1]) {
    expect(nodes.call('a1', `COTERIE RESHARD 0 ${count}`)).toBe('+OK');
    nodes.until(() => shards.all.length === count && commands.describeShards().slotsToMove === 0);
  }
  expect(shards.map.version).toBeLessThan(80);
  expect(nodes.call('a1', `PEXPIRETIME ${MOVES}`)).toBe(before);
});
