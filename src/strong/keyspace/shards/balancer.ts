import { stayingMembers } from '../../../cluster/topology/group-members.ts';
import type { EngineHost } from '../../../engine-host/engine-host.ts';
import { evictionPolicyOf, type KeyspacePolicy } from '../../../engine-host/policy.ts';
import type { NodeName } from '../../../lib/ports/outbox.ts';
import { regionOf } from '../../../lib/region.ts';
import { type RegionQuotas, regionQuotas } from '../../../raft/host/region-quotas.ts';
import { ROOT_SHARD, type ShardEntry, type ShardId, type ShardMap } from '../../machine/shards/shard-map.ts';
import { replicasWanted } from '../../shard/voters.ts';
import type { ShardSet } from './shard-set.ts';
import { findUnplaced, type PlanCluster, type PlanNode, type PlanShard, planVoters } from './voter-plan.ts';

const CHECK_INTERVAL_MS = 500;
/** The sizes of shards change all the time, so a plan whose other inputs are the same is checked only this often. */
const RECHECK_MS = 5_000;
/** A node that was down must be up for this long before voters and leaders move to it. */
const STABLE_AFTER_MS = 30_000;
/** The limit on voters that are being copied for balance at the same time. */
const MAX_MOVING_VOTERS = 2;
/** A move that has no learner this long after the last plan is stuck, and must not hold up the others. */
const MOVE_BEGINS_MS = 3_000;

/**
 * On the leader of the root shard: observes nodes and shards for `planVoters`. The `Resharder` commits the plan in the
 * map, and each shard's leader carries out its part (`Voters`). Only this node sees all shards, so nothing else
 * chooses their voters.
 */
export class Balancer {
  /** Why the last plan leaves a shard short of voters. */
  problem: string | undefined;
  readonly #shards: ShardSet;
  readonly #policy: KeyspacePolicy;
  readonly #host: EngineHost;
  /** When each member was last seen down, on the monotonic clock. */
  #downMs = new Map<NodeName, number>();
  #nextCheckMs = 0;
  #plannedMs = 0;
  #recheckMs = 0;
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
    const { view, voters } = this.#shards.root;
    const wanted = replicasWanted(this.#policy, view.topology.members.length);
    return regionQuotas(stayingMembers(view.topology), wanted, voters.leaderRegionIn(view.topology));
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
      // Its predecessor has failed, or is being drained. Either way it must not get another shard's leadership at once.
      const [predecessor] = shards[0]!.voters;
      if (predecessor !== undefined && predecessor !== this.#host.self.name) this.#downMs.set(predecessor, nowMs);
      return undefined;
    }
    const hasLeaders = shards.map(({ id }) => this.#shards.get(id)!.view.hasHeardLeader);
    const inputs = JSON.stringify([version, hasLeaders, cluster, ...cluster.quotas]);
    if (inputs === this.#balanced && nowMs < this.#recheckMs) return undefined;
    this.#recheckMs = nowMs + RECHECK_MS;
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

  /**
   * A shard without a leader keeps its plan: it cannot change its voters, and this node does not know them. So does one
   * that no node has room for, because an empty plan would let its leader choose any.
   */
  #plan(entries: readonly ShardEntry[], wanted: number, cluster: PlanCluster, maxMoves: number): readonly ShardEntry[] {
    const shards = entries.map((entry, i) => this.#describe(entry, i >= wanted));
    const plan = planVoters(shards, cluster, maxMoves);
    const unplaced = findUnplaced(shards, cluster, plan);
    this.problem = unplaced < 0 ? undefined : lackOfMemory(entries[unplaced]!.id, shards[unplaced]!.bytes);
    return entries.map((entry, i) =>
      this.#hasLostLeader(entry) || plan[i]!.length === 0 ? entry : { id: entry.id, voters: [...plan[i]!] },
    );
  }

  #hasLostLeader({ id, voters }: ShardEntry): boolean {
    return voters.length > 0 && this.#votersOf(id).length === 0;
  }

  /** This node keeps the root shard, because a change of that leader aborts the slot transfer in progress. */
  #describe(entry: ShardEntry, isEmptying: boolean): PlanShard {
    const { id, voters } = entry;
    const shard = this.#shards.get(id);
    const isFixed = this.#hasLostLeader(entry);
    return {
      planned: id === ROOT_SHARD ? [...new Set([this.#host.self.name, ...voters])] : voters,
      actual: isFixed ? voters : this.#votersOf(id),
      keepsLeader: id === ROOT_SHARD || isFixed,
      isEmptying,
      bytes: shard?.view.memberBytes ?? 0,
      canAdd: !isFixed,
    };
  }

  #observe(): PlanCluster {
    const { view, voters } = this.#shards.root;
    const nowMs = this.#host.clock.monotonicMs();
    const staying = stayingMembers(view.topology);
    const isAlive = (name: NodeName): boolean => this.#host.processes.actorOf(name) !== undefined;
    const downMsOf = (name: NodeName): number => this.#downMs.get(name) ?? Number.NEGATIVE_INFINITY;
    this.#downMs = new Map(staying.map(({ name }) => [name, isAlive(name) ? downMsOf(name) : nowMs]));
    const stateOf = (name: NodeName): PlanNode['state'] => {
      if (!isAlive(name)) return 'down';
      return nowMs - downMsOf(name) >= STABLE_AFTER_MS ? 'stable' : 'returned';
    };
    const nodes = staying
      .filter(({ name }) => isAlive(name) || voters.awaits(name))
      .map(member => ({
        name: member.name,
        region: regionOf(member),
        zone: member.zone,
        state: stateOf(member.name),
        maxMemoryBytes: voters.maxMemoryOf(member.name),
      }));
    const { wanted, byRegion } = this.quotas;
    return {
      nodes,
      leaderRegion: voters.leaderRegionIn(view.topology),
      quotas: byRegion ?? new Map(nodes.map(({ region }) => [region, wanted])),
      // If every node must vote, no other could take the place of a full one.
      mayOverfill: evictionPolicyOf(this.#policy).startsWith('allkeys') || staying.length <= wanted,
    };
  }
}

function lackOfMemory(id: ShardId, bytes: number): string {
  return `no node has ${(bytes / 2 ** 20).toFixed(1)} MiB free for a replica of shard ${id}: raise maxmemory, or add nodes`;
}
