import { regionOf } from '../../../lib/region.ts';
import type { NodeName } from '../../../ports/outbox.ts';
import { stayingMembers } from '../../../raft-host/group-members.ts';
import { type RegionQuotas, regionQuotas } from '../../../raft-host/region-quotas.ts';
import type { EngineHost } from '../../engine-host.ts';
import type { KeyspacePolicy } from '../../policy.ts';
import { replicasWanted } from '../group/voters.ts';
import { ROOT_SHARD, type ShardEntry, type ShardId, type ShardMap } from './shard-map.ts';
import type { ShardSet } from './shard-set.ts';
import { type PlanCluster, type PlanShard, planVoters } from './voter-plan.ts';

const CHECK_INTERVAL_MS = 500;
/** A node that was down must be up for this long before voters and leaders move to it. */
const STABLE_AFTER_MS = 30_000;
/** The limit on voters that are being copied for balance at the same time. */
const MAX_MOVING_VOTERS = 2;
/** A move that has no learner this long after the last plan lacks memory, and must not hold up the others. */
const MOVE_BEGINS_MS = 3_000;

/**
 * On the leader of the root shard: observes nodes and shards for `planVoters`. The `Resharder` commits the plan in the
 * map, and each shard's leader carries out its part (`Voters`).
 */
export class Balancer {
  readonly #shards: ShardSet;
  readonly #policy: KeyspacePolicy;
  readonly #host: EngineHost;
  /** When each member was last seen down, on the monotonic clock. */
  #downMs: ReadonlyMap<NodeName, number> = new Map();
  #nextCheckMs = 0;
  #plannedMs = 0;
  #term: number | undefined;
  /** The inputs of the last check that found the keyspace balanced. */
  #balanced = '';

  constructor(shards: ShardSet, policy: KeyspacePolicy, host: EngineHost) {
    this.#shards = shards;
    this.#policy = policy;
    this.#host = host;
  }

  /** The number of voters that each shard should have. */
  get quotas(): RegionQuotas {
    const { topology, leaderRegion } = this.#shards.root.view;
    return regionQuotas(stayingMembers(topology), replicasWanted(this.#policy, topology.members.length), leaderRegion);
  }

  /** Gives new shards their voters. */
  place(entries: readonly ShardEntry[], wanted: number): readonly ShardEntry[] {
    return this.#plan(entries, wanted, this.#observe(), 0);
  }

  /** Call this often. @returns the shards of the next map, if their plan should change now. */
  rebalance({ version, shards, wanted }: ShardMap): readonly ShardEntry[] | undefined {
    const nowMs = this.#host.clock.monotonicMs();
    if (nowMs < this.#nextCheckMs) return undefined;
    this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
    const cluster = this.#observe();
    const { term } = this.#shards.root.group.raft!;
    if (term !== this.#term) {
      // A new leader has yet to hear the nodes' `leader-region`.
      this.#term = term;
      return undefined;
    }
    const inputs = JSON.stringify([version, cluster, ...cluster.quotas]);
    if (inputs === this.#balanced) return undefined;
    const isUnderWay = ({ id }: ShardEntry): boolean =>
      nowMs - this.#plannedMs < MOVE_BEGINS_MS || this.#shards.get(id)!.view.hasLearner;
    const moving = shards
      .slice(0, wanted)
      .filter(isUnderWay)
      .flatMap(entry => this.#missingVoters(entry)).length;
    const next = this.#plan(shards, wanted, cluster, MAX_MOVING_VOTERS - moving);
    if (next.some(({ voters }, i) => voters.join() !== shards[i]!.voters.join())) {
      this.#plannedMs = nowMs;
      return next;
    }
    if (moving === 0) this.#balanced = inputs;
    return undefined;
  }

  /** Whether the shard has exactly its planned voters and leader. */
  isInPlace({ id, voters }: ShardEntry): boolean {
    const actual = this.#votersOf(id);
    return actual[0] === voters[0] && actual.toSorted().join() === voters.toSorted().join();
  }

  /** A shard without a leader copies nothing, and must not hold up the others. */
  #missingVoters({ id, voters }: ShardEntry): readonly NodeName[] {
    const actual = this.#votersOf(id);
    return actual.length === 0 ? [] : voters.filter(name => !actual.includes(name));
  }

  /** The leader first; none without a leader. */
  #votersOf(id: ShardId): readonly NodeName[] {
    const view = this.#shards.get(id)?.view;
    return view?.hasHeardLeader ? view.voters().map(({ name }) => name) : [];
  }

  /** Shards that are being emptied stay where they are. */
  #plan(entries: readonly ShardEntry[], wanted: number, cluster: PlanCluster, maxMoves: number): readonly ShardEntry[] {
    const shards = entries.slice(0, wanted).map(entry => this.#describe(entry));
    const plan = planVoters(shards, cluster, maxMoves);
    return entries.map(({ id, voters }, i) => ({ id, voters: [...(plan[i] ?? voters)] }));
  }

  /** This node keeps the root shard, because a change of that leader aborts the slot transfer in progress. */
  #describe({ id, voters }: ShardEntry): PlanShard {
    const actual = this.#votersOf(id);
    if (id !== ROOT_SHARD) return { planned: voters, actual, keepsLeader: false };
    return { planned: [...new Set([this.#host.self.name, ...voters])], actual, keepsLeader: true };
  }

  #observe(): PlanCluster {
    const { topology, leaderRegion } = this.#shards.root.view;
    const nowMs = this.#host.clock.monotonicMs();
    const staying = stayingMembers(topology);
    const downMsOf = (name: NodeName): number => this.#downMs.get(name) ?? Number.NEGATIVE_INFINITY;
    this.#downMs = new Map(staying.map(({ name }) => [name, this.#canVote(name) ? downMsOf(name) : nowMs]));
    const nodes = staying
      .filter(({ name }) => this.#canVote(name))
      .map(member => ({
        name: member.name,
        region: regionOf(member),
        zone: member.zone,
        isStable: nowMs - downMsOf(member.name) >= STABLE_AFTER_MS,
      }));
    const { wanted, byRegion } = this.quotas;
    return { nodes, leaderRegion, quotas: byRegion ?? new Map(nodes.map(({ region }) => [region, wanted])) };
  }

  #canVote(name: NodeName): boolean {
    const isOutdated = this.#host.peerOf(name)?.features?.includes('commands-4') === false;
    return this.#host.processes.actorOf(name) !== undefined && !isOutdated;
  }
}
