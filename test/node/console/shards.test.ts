import { expect, it } from 'vitest';
import { STRONG } from '../../strong/strong-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { metricOf } from '../metrics/scraped.ts';
import { WatchedNodes } from './watched-nodes.ts';

it('the console and the metrics show each shard, and the one that is lost', SLOW, () => {
  const nodes = new WatchedNodes([{ ...STRONG, shards: 3, replicas: 1 }]);
  nodes.advance(15_000);
  const groupsAt = (name?: string) => nodes.look(name).cluster.groups.filter(({ db }) => db === STRONG.db);
  const groups = groupsAt();
  expect(groups.map(({ leader }) => leader).sort()).toEqual(['n1', 'n2', 'n3']);
  for (const { shard, leader } of groups)
    expect(metricOf(nodes.node(leader!), `raft_leader{keyspace="strong",shard="${shard}"}`)).toBe(1);
  expect(metricOf(nodes.node('n1'), 'resharding_slots{keyspace="strong"}')).toBe(0);

  nodes.crash(groups[1]!.leader!);
  nodes.advance(10_000);
  expect(groupsAt(groups[0]!.leader).map(({ hasMajority }) => hasMajority)).toEqual([true, false, true]);
});
