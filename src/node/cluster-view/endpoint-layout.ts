import { isLive } from '../../commands/cluster/cluster-slots.ts';
import type { ClusterEndpoint, ServerNode } from '../../commands/ports/cluster.ts';
import { sha1Hex } from '../../lib/sha.ts';
import { SLOT_COUNT, type SlotRange } from '../../protocol/redis/slots.ts';

export interface LayoutShard {
  readonly id: number;
  readonly slots: readonly SlotRange[];
  /** One of the layout's nodes. */
  readonly master: string;
  readonly voters: readonly string[];
}

export interface LayoutNode {
  readonly node: ServerNode;
  readonly replicaPorts: readonly number[];
}

interface Master extends ClusterEndpoint {
  readonly replicas: ClusterEndpoint[];
}

/**
 * Arranges shards as the masters and replicas of a Redis Cluster. Nodes with the same input get the same layout.
 *
 * A node's client port is the master of all shards that the node leads. Its replica ports, and its client port if it
 * leads none, each become the replica of one master in whose shards the node votes:
 *
 *                   n1               n2               n3
 *     client port   master A         master B         master C
 *     replica port  replica of C     replica of A     replica of B
 *     replica port  replica of B     replica of C     replica of A
 *
 * A node that votes nowhere is a master without slots. A dead one is left out once it has none, because Lettuce would
 * wait for it in every command on all masters.
 */
export class EndpointLayout {
  readonly endpoints: readonly ClusterEndpoint[];
  readonly #bySlot = new Array<ClusterEndpoint>(SLOT_COUNT);
  readonly #own: readonly ClusterEndpoint[];

  /** @param shards have all slots between them. */
  constructor(shards: readonly LayoutShard[], members: readonly LayoutNode[]) {
    const nodes = members.toSorted((a, b) => (a.node.name < b.node.name ? -1 : 1));
    const ledBy = Map.groupBy(shards, ({ master }) => master);
    const all = nodes.map(({ node }) => masterOf(node, ledBy.get(node.name) ?? []));
    const masters = all.filter(({ name }) => ledBy.has(name));
    assignReplicas(masters, ledBy, nodes);
    const serving = [...masters, ...masters.flatMap(({ replicas }) => replicas)];
    const ids = new Set(serving.map(({ clusterNodeId }) => clusterNodeId));
    const idle = all.filter(node => !ids.has(node.clusterNodeId) && (node.isSelf || isLive(node)));
    this.endpoints = [...serving, ...idle];
    this.#own = this.endpoints.filter(({ isSelf }) => isSelf);
    for (const master of masters)
      for (const { first, last } of master.slots) this.#bySlot.fill(master, first, last + 1);
  }

  masterOf(slot: number): ClusterEndpoint {
    return this.#bySlot[slot]!;
  }

  /** This node's endpoint with the announced port, if that has a role. */
  ownAt(port: number | undefined): ClusterEndpoint | undefined {
    return this.#own.find(({ client }) => client.port === port);
  }
}

function masterOf(node: ServerNode, led: readonly LayoutShard[]): Master {
  const slots: SlotRange[] = [];
  for (const { first, last } of led.flatMap(shard => shard.slots).sort((a, b) => a.first - b.first))
    slots.push({ first: slots.at(-1)?.last === first - 1 ? slots.pop()!.first : first, last });
  return { ...node, master: undefined, replicas: [], shards: led.map(({ id }) => id), slots };
}

/** The masters take turns, so that each has one replica before any has two. */
function assignReplicas(
  masters: readonly Master[],
  ledBy: ReadonlyMap<string, readonly LayoutShard[]>,
  nodes: readonly LayoutNode[],
): void {
  const unused = new Map(nodes.map(each => [each.node.name, portsOf(each).slice(ledBy.has(each.node.name) ? 1 : 0)]));
  const names = [...unused.keys()];
  const candidates = masters.map(({ name }) => votersOf(name, ledBy.get(name)!, names));
  while (candidates.some(({ length }) => length > 0))
    for (const [i, master] of masters.entries()) {
      const [best, ...others] = candidates[i]!.filter(name => unused.get(name)!.length > 0);
      candidates[i] = others;
      if (best === undefined) continue;
      const { shards, slots } = master;
      master.replicas.push({ ...unused.get(best)!.shift()!, master, replicas: [], shards, slots });
    }
}

/** The other voters of a master's shards, those of the most shards first. Ties go to the names after the master's. */
function votersOf(master: string, led: readonly LayoutShard[], names: readonly string[]): readonly string[] {
  const at = names.indexOf(master);
  const votesOf = (name: string): number => led.filter(({ voters }) => voters.includes(name)).length;
  return [...names.slice(at + 1), ...names.slice(0, at)]
    .filter(name => votesOf(name) > 0)
    .sort((a, b) => votesOf(b) - votesOf(a));
}

/** A live node once for each of its ports, the client port first. */
function portsOf({ node, replicaPorts }: LayoutNode): readonly ServerNode[] {
  const others = replicaPorts.map(port => ({
    ...node,
    client: { host: node.client.host, port },
    clusterNodeId: sha1Hex(Buffer.from(`${node.name}:${port}`)),
  }));
  return isLive(node) ? [node, ...others] : [];
}
