// @module-tag slow
// @module-tag heavy
import { describe, expect, it } from 'vitest';
import { SimulatedCluster } from '../../src/sim/index.ts';

/** One field of a node's reply to `COTERIE NODES`, by node. */
function seenBy(cluster: SimulatedCluster, node: string, field: string): Record<string, string> {
  const entries = cluster.client(node).call('COTERIE', 'NODES') as string[][];
  const valueIn = (entry: string[], name: string) => entry[entry.indexOf(name) + 1]!;
  return Object.fromEntries(entries.map(entry => [valueIn(entry, 'name'), valueIn(entry, field)]));
}

function restart(cluster: SimulatedCluster, node: string): void {
  cluster.down(node);
  cluster.advance(500);
  cluster.up(node);
}

describe('An injected fault', () => {
  it('that cuts a link survives a restart of both nodes, one after the other', () => {
    const cluster = new SimulatedCluster();
    cluster.client('n3').call('COTERIE', 'LINK', 'DOWN', 'n1', 'n2');
    for (const node of ['n1', 'n2']) {
      restart(cluster, node);
      cluster.advance(20_000);
    }
    expect(seenBy(cluster, 'n1', 'linked')).toEqual({ n1: 'yes', n2: 'no', n3: 'yes' });
    expect(seenBy(cluster, 'n2', 'linked')).toEqual({ n1: 'no', n2: 'yes', n3: 'yes' });
    cluster.client('n1').call('COTERIE', 'LINK', 'UP', 'n1', 'n2');
    // Not `settle`: if n2 led the placement group, it could not replace the voter of n1, and both voters are lost.
    cluster.advance(5_000);
    expect(seenBy(cluster, 'n2', 'linked')).toEqual({ n1: 'yes', n2: 'yes', n3: 'yes' });
  });

  it.each(['n1', 'n2'])('keeps a restarted node isolated, until it is cleared at %s', at => {
    const cluster = new SimulatedCluster();
    cluster.client('n1', 1).call('SET', 'k', 'v');
    cluster.client('n1').call('COTERIE', 'NODE', 'DOWN', 'n2');
    cluster.advance(20_000);
    restart(cluster, 'n2');
    cluster.advance(20_000);
    expect(() => cluster.client('n2', 1).call('GET', 'k')).toThrow('CLUSTERDOWN');
    expect(seenBy(cluster, 'n2', 'held-down')).toEqual({ n2: 'yes' });
    expect(seenBy(cluster, 'n1', 'status')).toEqual({ n1: 'alive', n2: 'dead', n3: 'alive' });
    cluster.client(at).call('COTERIE', 'NODE', 'UP', 'n2');
    expect(cluster.settle()).toBe(true);
    expect(cluster.client('n2', 1).call('GET', 'k')).toBe('v');
  });

  it('that cuts a link delays a ring change only temporarily', () => {
    const cluster = new SimulatedCluster({ nodes: 5 });
    cluster.client('n1').call('COTERIE', 'LINK', 'DOWN', 'n1', 'n2');
    cluster.client('n5').call('COTERIE', 'NODE', 'LEAVE');
    cluster.advance(20_000);
    expect(Object.keys(seenBy(cluster, 'n1', 'ring'))).toContain('n5');
    cluster.advance(60_000);
    expect(Object.keys(seenBy(cluster, 'n1', 'ring'))).toEqual(['n1', 'n2', 'n3', 'n4']);
  });
});
