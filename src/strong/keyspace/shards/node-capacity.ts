import type { Peer } from '../../../cluster/peers/peer.ts';
import { evictionPolicyOf, type KeyspacePolicy } from '../../../engine-host/policy.ts';
import { sum } from '../../../lib/sum.ts';
import type { ShardId, Transfer } from '../../machine/shards/shard-map.ts';
import type { KeyspaceMemory } from '../../shard/evictor.ts';
import { replicasWanted } from '../../shard/voters.ts';
import type { ShardSet } from './shard-set.ts';

/** A node receives slots until it is this far above its limit. Otherwise full nodes could not exchange any. */
const OVERSHOOT_BYTES = 16 << 20;

/** Whether the nodes have the memory for a resharding. It assumes that all have the `maxmemory` of this one. */
export class NodeCapacity {
  readonly #shards: ShardSet;
  readonly #memory: KeyspaceMemory;
  readonly #policy: KeyspacePolicy;

  constructor(shards: ShardSet, memory: KeyspaceMemory, policy: KeyspacePolicy) {
    this.#shards = shards;
    this.#memory = memory;
    this.#policy = policy;
  }

  /** The first move that gives no full node more keys. A voter of both shards gains nothing. */
  firstThatFits(moves: IteratorObject<Transfer>): Transfer | undefined {
    const full = this.fullNodes;
    const votes = (peer: Peer, id: ShardId): boolean => this.#shards.get(id)!.view.voters().includes(peer);
    return moves.find(({ from, to }) => full.every(peer => !votes(peer, to) || votes(peer, from)));
  }

  /** Those that are above the limit, and cannot evict. */
  get fullNodes(): readonly Peer[] {
    const isStuck = (peer: Peer): boolean =>
      peer.isSelf ? !this.#memory.canEvict : peer.lacksMemoryFor(this.#policy.db, 1);
    return [...this.#loads()].flatMap(([peer, bytes]) => (this.#exceedsLimit(bytes) && isStuck(peer) ? peer : []));
  }

  /** The error for a number of shards that would overfill a node, even if the keys are spread evenly. */
  refusalOf(count: number): string | undefined {
    const { all, root } = this.#shards;
    const nodes = root.view.topology.members.length;
    const share = Math.ceil((count * replicasWanted(this.#policy, nodes)) / nodes) / count;
    const bytes = share * sum(all.map(({ view }) => view.memberBytes));
    if (evictionPolicyOf(this.#policy) !== 'noeviction' || !this.#exceedsLimit(bytes)) return undefined;
    if (bytes <= Math.max(...this.#loads().values())) return undefined;
    return `ERR a node would hold about ${Math.ceil(bytes / 2 ** 20)} MiB: raise maxmemory, or choose a multiple of ${nodes} shards`;
  }

  #exceedsLimit(bytes: number): boolean {
    const { maxMemoryBytes } = this.#policy;
    return maxMemoryBytes > 0 && bytes > maxMemoryBytes + OVERSHOOT_BYTES;
  }

  /** The bytes on each node. */
  #loads(): ReadonlyMap<Peer, number> {
    const loads = new Map<Peer, number>();
    for (const { view } of this.#shards.all)
      for (const peer of view.voters()) loads.set(peer, (loads.get(peer) ?? 0) + view.memberBytes);
    return loads;
  }
}
