import { run } from '../cli/server-process.ts';
import type { TestCluster, TestNode } from '../e2e/test-cluster.ts';
import type { Addresses } from './application.ts';

/** The name of the node that leads the strong keyspace. */
export async function leaderOf(port: number): Promise<string> {
  const [[group]] = (await run(port, 'COTERIE GROUPS')) as [[string[]]];
  return group[group.indexOf('leader') + 1]!;
}

/** Sentinel clients use the leader. */
export async function masterOf(cluster: TestCluster): Promise<{ master: TestNode; addresses: Addresses }> {
  const leader = await leaderOf(cluster.nodes[0]!.port);
  const nodes = cluster.nodes.toSorted((a, b) => Number(b.name === leader) - Number(a.name === leader));
  const sentinels = nodes.map(node => `127.0.0.1:${node.port}`);
  return { master: nodes[0]!, addresses: { sentinels, otherNodes: sentinels.slice(1) } };
}
