import { expect, it } from 'vitest';
import { SimulatedCluster } from '../../../src/sim/simulated-cluster.ts';
import { SLOW } from '../../support/long.ts';

/** In a region of two nodes, a local quorum needs both. */
const REGIONS = [
  ['n1', 'n2'],
  ['n3', 'n4'],
] as const;

it('a healing partition makes no node believe that its own region is dead', SLOW, () => {
  const cluster = new SimulatedCluster({ nodes: 4, regions: 2 });
  const clients = cluster.nodes.map(node => cluster.client(node, 1));
  for (const client of clients) client.call('COTERIE', 'CONSISTENCY', 'READ', 'local-quorum', 'WRITE', 'local-quorum');
  for (let round = 0; round < 2; round++) {
    for (const a of REGIONS[0]) for (const b of REGIONS[1]) cluster.cut(a, b);
    cluster.advance(20_000);
    expect(String(clients[0]!.call('COTERIE', 'NODES')).match(/status,dead/g)).toHaveLength(2);
    for (const a of REGIONS[0]) for (const b of REGIONS[1]) cluster.mend(a, b);
    for (const endMs = cluster.nowMs + 2_000; cluster.nowMs < endMs; cluster.advance(10))
      for (const client of clients) expect(client.call('GET', 'k')).toBeNull();
    expect(cluster.settle()).toBe(true);
  }
});
