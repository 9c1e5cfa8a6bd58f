import type { TestCluster, TestNode } from '../e2e/test-cluster.ts';
import type { Addresses } from './application.ts';

/** Sentinel clients use the leader. */
export async function masterOf(cluster: TestCluster): Promise<{ master: TestNode; addresses: Addresses }> {
  const nodes = await cluster.leaderFirst();
  const sentinels = nodes.map(node => `127.0.0.1:${node.port}`);
  return { master: nodes[0], addresses: { sentinels, otherNodes: sentinels.slice(1) } };
}
