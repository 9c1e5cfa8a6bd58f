import { randomElement } from '../../../lib/random.ts';
import { ROOT_SHARD, type ShardId } from '../../../strong/machine/shards/shard-map.ts';
import type { VirtualWorld } from '../../world/virtual-world.ts';
import { RaftTarget, VOTERS } from '../raft-group.ts';
import { leaderOf, newestMap, replicasOf, type ShardReplica } from './shard-replicas.ts';

/** The Raft groups of a sharded keyspace, as the nemesis sees them. */
export class ShardedTarget extends RaftTarget {
  readonly #world: VirtualWorld;

  constructor(world: VirtualWorld) {
    super(world);
    this.#world = world;
  }

  /** The leader of a random shard; during a transfer, of one that takes part. */
  protected override leadingReplica(): ShardReplica | undefined {
    const { shards, transfer } = newestMap(this.#world);
    const ids = transfer === null ? shards.map(({ id }) => id) : [ROOT_SHARD, transfer.from, transfer.to];
    return leaderOf(this.#world, randomElement(this.#world.random, ids)!);
  }

  override mayLoseOne(): boolean {
    return this.#world.drives !== undefined || (this.#world.machines.mayLoseOne() && this.mayLoseLog());
  }

  /** A shard without slots may lose its majority: the resharding must then replace it. */
  mayLoseLog(): boolean {
    const { runs, transfer } = newestMap(this.#world);
    const ids = new Set([transfer?.to ?? ROOT_SHARD, ...runs.map(({ shard }) => shard)]);
    return ids.values().every(id => hasAllVoters(this.#world, id));
  }
}

/** Whether the shard has a leader and enough voters, all of which are running and have its committed configuration. */
export function hasAllVoters(world: VirtualWorld, id: ShardId): boolean {
  const log = leaderOf(world, id)?.group.raft?.log;
  if (log === undefined || log.configurations.hasUncommitted(log.commit)) return false;
  const { voters } = log.configurations.latest;
  const informed = replicasOf(world, id).filter(({ group }) => group.configuration?.voters.join() === voters.join());
  return (
    voters.length >= Math.min(VOTERS, world.nodes) &&
    voters.every(voter => informed.some(({ group }) => group.id === voter))
  );
}
