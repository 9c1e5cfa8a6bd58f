import { isMember } from '../../cluster/topology/topology.ts';
import { joinKills, type KillDone, type KillTarget } from '../../commands/ports/keyspaces.ts';
import type { FailoverDone, FeedGauges, ServerGroup, ServerShards } from '../../commands/ports/replication.ts';
import type { EngineHost } from '../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import type { ClientQueue, RequestSource, StrongCommands, StrongRequest } from '../../engine-host/strong-request.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { sum } from '../../lib/sum.ts';
import { errorIn } from '../../protocol/resp/encoded-reply.ts';
import { internalRequest } from '../machine/requests/internal-request.ts';
import { commandOf, WANT_SHARDS } from '../machine/shards/shard-commands.ts';
import { isSharded, ROOT_SHARD, type ShardId } from '../machine/shards/shard-map.ts';
import type { KeyspaceMemory } from '../shard/evictor.ts';
import { BlockedClients } from './blocked-clients/blocked-clients.ts';
import { FeedForwarder } from './change-feeds/feed-forwarder.ts';
import { FeedMeter } from './change-feeds/feed-meter.ts';
import { Recovery } from './recovery.ts';
import { type QueueContext, RequestQueue, submitAlone } from './request-queue.ts';
import { ClientSearches } from './search/client-searches.ts';
import { reservedBytesOf } from './search/index-reserve.ts';
import { IndexWarmUp } from './search/index-warm-up.ts';
import { Resharder } from './shards/resharder.ts';
import { ScriptSharing } from './shards/script-sharing.ts';
import type { ShardSet } from './shards/shard-set.ts';
import { slotsToMove } from './shards/slot-plan.ts';

/**
 * The requests of this node's clients and operators to a strong keyspace, whatever its shards.
 *
 *     a connection's RequestQueue → Shard
 *     BlockedClients → RequestQueue → Shard
 *     ClientSearches → RequestQueue → all shards
 */
export class KeyspaceCommands implements StrongCommands {
  readonly blocked: BlockedClients;
  readonly searches: ClientSearches;
  readonly recovery: Recovery;
  readonly scripts: ScriptSharing;
  readonly #shards: ShardSet;
  readonly #host: EngineHost;
  readonly #queues: QueueContext;
  readonly #resharder: Resharder;
  readonly #feeds: FeedForwarder;
  readonly #feedMeter: FeedMeter;
  readonly #warmUp: IndexWarmUp;

  constructor(shards: ShardSet, memory: KeyspaceMemory, policy: KeyspacePolicy, host: EngineHost, timeoutMs: number) {
    this.#shards = shards;
    this.#host = host;
    this.scripts = new ScriptSharing(shards, policy.db, host);
    this.#resharder = new Resharder(shards, memory, policy, host, timeoutMs);
    this.searches = new ClientSearches(host);
    this.#warmUp = new IndexWarmUp(memory);
    this.#queues = { host, policy, shards, scripts: this.scripts, timeoutMs, stalled: new Set() };
    this.#feeds = new FeedForwarder(shards, this, host);
    this.#feedMeter = new FeedMeter(policy.db, host.clock);
    this.recovery = new Recovery(shards, policy.db, host);
    this.blocked = new BlockedClients(this.#queues, () => this.#departureError);
  }

  openQueue(source: RequestSource): ClientQueue {
    return new RequestQueue(this.#queues, source);
  }

  submit(request: StrongRequest): void {
    submitAlone(this.#queues, request);
  }

  /** As `RequestQueue.retry`. */
  retryStalled(): void {
    const { stalled } = this.#queues;
    if (stalled.size === 0) return;
    const nowMs = this.#host.clock.monotonicMs();
    for (const queue of [...stalled]) queue.retry(nowMs);
  }

  killScripts(target: KillTarget, done: KillDone): void {
    const { all } = this.#shards;
    const doneInShard = joinKills(all.length, done);
    for (const { busyScript } of all) busyScript.kill(target, doneInShard);
  }

  abortRequests(): void {
    for (const queue of [...this.#queues.stalled]) queue.failHeld();
    for (const shard of this.#shards.all) shard.abortRequests();
  }

  get reachableLeader(): NodeName | undefined {
    const { view } = this.#shards.root;
    return view.reachesLeader ? view.leader : undefined;
  }

  get lags(): boolean {
    return this.#shards.all.some(({ lags }) => lags);
  }

  get keptBytes(): number {
    return sum(
      this.#shards.all.map(shard => {
        const { keptBytes } = shard;
        return keptBytes === 0 ? 0 : keptBytes + reservedBytesOf(shard);
      }),
    );
  }

  tick(): void {
    this.blocked.tick();
    this.retryStalled();
    this.scripts.tick();
    this.#feeds.tick();
    this.searches.tick();
    for (const shard of this.#shards.all) this.#warmUp.check(shard);
    this.#resharder.tick();
    this.recovery.tick();
  }

  // Operators

  describeGroups(): readonly ServerGroup[] {
    const { all, map } = this.#shards;
    return all.map(shard => ({
      ...shard.view.describe(),
      localReads: shard.reads.localCount,
      ...(shard.lags && shard.view.voterCount > 1 && { isLagging: true }),
      ...(this.#warmUp.check(shard) && { isIndexing: true }),
      ...(shard.failover.isInProgress && { isFailingOver: true }),
      ...(isSharded(map) && { shard: shard.id }),
    }));
  }

  describeFeeds(): readonly FeedGauges[] {
    return this.#shards.all.flatMap(({ hasMember, group }) => (hasMember ? this.#feedMeter.read(group) : []));
  }

  get shardCount(): number {
    return this.#shards.all.length;
  }

  describeShards(): ServerShards {
    const { all, map, problem, refusals, hasSplitMset } = this.#shards;
    const runs = Map.groupBy(map.runs, ({ shard }) => shard);
    return {
      version: map.version,
      wanted: map.wanted,
      slotsToMove: slotsToMove(map),
      problem,
      shards: all.map(({ id, view, isDown }) => ({
        id,
        slots: runs.get(id) ?? [],
        leader: view.liveLeader,
        isDown,
        voters: view.voters().map(({ name }) => name),
        bytes: view.memberBytes,
      })),
      refusals,
      hasSplitMset,
    };
  }

  leaderOf(slot: number): NodeName | undefined {
    return this.#shards.ownerOf(slot).view.liveLeader;
  }

  failOver(shard: ShardId | undefined, to: NodeName | undefined, timeoutMs: number, done: FailoverDone): void {
    this.#shards.get(shard ?? ROOT_SHARD)!.failover.begin(to, timeoutMs, done);
  }

  abortFailovers(error: string): void {
    for (const { failover } of this.#shards.all) failover.end(error);
  }

  reshard(count: number, done: (error: string | undefined) => void): void {
    const { obstacle } = this.#resharder;
    if (obstacle !== undefined) return done(`UNAVAILABLE ${obstacle}`);
    const refusal = this.#resharder.capacity.refusalOf(count);
    if (refusal !== undefined) return done(refusal);
    const command = commandOf(WANT_SHARDS, count);
    this.#shards.root.batcher.submit(internalRequest('write', 0, command, reply => done(errorIn(reply))));
  }

  // Shutdown and departure

  prepareShutdown(): boolean {
    const arePopsResolved = this.blocked.resolvePops();
    return this.#shards.all.map(shard => shard.prepareShutdown(this.#hasLeft)).includes(true) || !arePopsResolved;
  }

  /** Whether a leaving node must stay: a shard has yet to remove it, or its last pops are unresolved. */
  get delaysDeparture(): boolean {
    return this.#hasMember || (this.#departureError !== undefined && !this.blocked.isIdle);
  }

  /**
   * The error for blocking commands once this node is about to leave the cluster. Afterwards no leader would wake its
   * clients, and it could neither learn the outcome of a pop nor undo it.
   */
  get #departureError(): string | undefined {
    if (this.#hasLeft) return 'UNAVAILABLE this node has left the cluster';
    const isDeparting = this.#shards.root.view.topology.departing.some(({ name }) => name === this.#host.self.name);
    return isDeparting && !this.#hasMember ? 'UNAVAILABLE this node is leaving the cluster' : undefined;
  }

  get #hasLeft(): boolean {
    return !isMember(this.#shards.root.view.topology, this.#host.self.name);
  }

  get #hasMember(): boolean {
    return this.#shards.all.some(({ hasMember }) => hasMember);
  }
}
