import { NO_STAMP } from '../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../cluster/peers/peer.ts';
import { Placement } from '../cluster/replica-placement/placement.ts';
import type { Topology } from '../cluster/topology/topology.ts';
import type { QuarantinedRecord } from '../commands/ports/replication.ts';
import type {
  Engine,
  EngineMembership,
  NextEpoch,
  ReplicaRepair,
  Sharding,
  TransferProgress,
} from '../engine/engine.ts';
import type { EngineHost, TransactionHost } from '../engine-host/engine-host.ts';
import type { EngineGauges, ReplicationLag } from '../engine-host/engine-stats.ts';
import type { EngineStorage, StoragePorts } from '../engine-host/engine-storage.ts';
import { firstOperationId } from '../engine-host/operation-id.ts';
import type { KeyspacePolicy } from '../engine-host/policy.ts';
import { MessageType } from '../engine-host/wire/message-type.ts';
import { RecordCodec } from '../engine-host/wire/record-codec.ts';
import { assert } from '../lib/assert.ts';
import { clientKeyOf } from '../lib/field-key.ts';
import type { NodeName } from '../lib/ports/outbox.ts';
import { runAllSteps, type Steps } from '../lib/steps.ts';
import { EarlierProcesses } from '../records/earlier-processes.ts';
import type { EvictorPorts } from '../records/eviction/record-evictor.ts';
import { gaugesOf } from '../records/record-replica.ts';
import { AntiEntropy, type AntiEntropyOptions } from './anti-entropy/anti-entropy.ts';
import { ConvergenceCheck } from './anti-entropy/convergence-check.ts';
import { OwnershipHandoff } from './anti-entropy/ownership-handoff.ts';
import { ReplicaExchange } from './anti-entropy/replica-exchange.ts';
import { CollectionSweeper } from './coordinator/collection-sweeper.ts';
import { Coordinator } from './coordinator/coordinator.ts';
import { FirstOwners } from './coordinator/first-owners.ts';
import { ForwardServer } from './coordinator/forward-server.ts';
import { Forwarder } from './coordinator/forwarder.ts';
import { PrematurelyExpired } from './coordinator/prematurely-expired.ts';
import { FallbackReplica } from './hinted-handoff/fallback-replica.ts';
import { HintReplay } from './hinted-handoff/hint-replay.ts';
import { type HintOptions, Hints } from './hinted-handoff/hints.ts';
import { BatchedWrites } from './keyspace/batched-writes.ts';
import type { ReplicationCounters } from './keyspace/counters.ts';
import { HeldVersions } from './keyspace/held-versions.ts';
import { Keyspace } from './keyspace/keyspace.ts';
import { Quarantine, type QuarantineEntry } from './keyspace/quarantine.ts';
import { applyRemoteRecord, type ReplicationContext, type ReplicationLimits } from './keyspace/replication-context.ts';
import { RequestTimers } from './keyspace/request-timers.ts';
import { RingFreshness } from './keyspace/ring-freshness.ts';
import { LeaderlessDatabase } from './leaderless-database.ts';
import { MessageRouter } from './message-router.ts';
import { LeaderlessStorage } from './persistence/leaderless-storage.ts';
import { FutureEpochQueue } from './replica/future-epoch-queue.ts';
import { Replica } from './replica/replica.ts';
import { SlotVectors } from './sessions/slot-vectors.ts';
import { VectorQueries } from './sessions/vector-queries.ts';
import { CollectingReplica } from './tombstones/collecting-replica.ts';
import { DeliveryBarrier } from './tombstones/delivery-barrier.ts';
import { type CollectorOptions, TombstoneCollector } from './tombstones/tombstone-collector.ts';
import { Flushes } from './whole-keyspace/flushes.ts';
import { KeyCounter } from './whole-keyspace/key-counter.ts';
import { KeyLister } from './whole-keyspace/key-lister.ts';
import type { MemberPolls } from './whole-keyspace/member-polls.ts';
import { ForwardMessages } from './wire/forward-messages.ts';
import { LayoutCodec } from './wire/layout.ts';
import { ReplicaMessages } from './wire/replica-messages.ts';

export interface LeaderlessOptions {
  readonly replication: ReplicationLimits;
  readonly antiEntropy: AntiEntropyOptions;
  readonly hints: HintOptions;
  readonly collector: CollectorOptions;
  readonly keyspaces: readonly KeyspacePolicy[];
  /** The memory limit of each keyspace's conflict journal. */
  readonly conflictJournalBytes: number;
}

/**
 * The engine of `eventual` and `quorum` keyspaces, after G. DeCandia et al., "Dynamo: Amazon's Highly Available
 * Key-value Store", 2007: last-write-wins records on N replicas of the ring, any of which coordinates. This class wires
 * up the components, passes messages and ticks to them, and moves them from one ring epoch to the next.
 */
export class LeaderlessEngine implements Engine, EngineMembership, Sharding, ReplicaRepair {
  readonly membership = this;
  readonly sharding = this;
  readonly repair = this;
  readonly messageTypes = Object.values(MessageType).filter(
    type => type !== MessageType.control && type !== MessageType.strong && type !== MessageType.mirror,
  );
  readonly databases: ReadonlyMap<number, LeaderlessDatabase>;
  readonly keyspaces: ReadonlyMap<number, Keyspace>;
  readonly context: ReplicationContext;
  readonly forwarder: Forwarder;
  readonly forwardServer: ForwardServer;
  readonly firstOwners: FirstOwners;
  readonly coordinator: Coordinator;
  readonly antiEntropy: AntiEntropy;
  readonly vectorQueries: VectorQueries;
  readonly hints: Hints;
  readonly fallback: FallbackReplica;
  readonly handoff: OwnershipHandoff;
  readonly collector: TombstoneCollector;
  readonly convergence: ConvergenceCheck;
  readonly lister: KeyLister;
  readonly keyCounter: KeyCounter;
  readonly flushes: Flushes;
  readonly replica: Replica;
  readonly collectingReplica: CollectingReplica;
  readonly barrier: DeliveryBarrier;
  readonly hintReplay: HintReplay;
  readonly #polls: readonly Pick<MemberPolls<unknown, unknown>, 'tick' | 'ringChanged' | 'linkDown'>[];
  readonly #futureEpoch = new FutureEpochQueue();
  readonly #router: MessageRouter;
  readonly #batchedWrites: BatchedWrites;
  readonly #prematurelyExpired: readonly PrematurelyExpired[];
  readonly #earlierProcesses: readonly EarlierProcesses[];
  readonly #host: EngineHost;
  /** The awaited members at the last call of `progress` on the current ring. */
  #lastAwaited: readonly Peer[] = [];
  /** The placements of the next epoch, by N. Empty if the ring stays the same. */
  #prepared: { readonly next: NextEpoch; readonly placements: ReadonlyMap<number | 'all', Placement> } | undefined;

  constructor(options: LeaderlessOptions, host: TransactionHost, counters: ReplicationCounters) {
    this.#host = host;
    const { log } = host;
    this.keyspaces = makeKeyspaces(options, host);
    const records = new RecordCodec(host.actors);
    this.#batchedWrites = new BatchedWrites(host, peer => this.antiEntropy.syncSoon(peer));
    this.context = this.#makeContext(options, counters, records);
    this.hints = new Hints(this.context, options.hints, log, host.workingMemory, peer =>
      this.antiEntropy.syncSoon(peer),
    );
    this.hintReplay = new HintReplay(this.context, this.hints, options.hints.replayRate);
    this.fallback = new FallbackReplica(this.context, this.hints);
    this.firstOwners = new FirstOwners(this.context, () => this.forwarder.routesChanged());
    this.antiEntropy = new AntiEntropy(this.context, options.antiEntropy, log);
    this.vectorQueries = new VectorQueries(this.context, this.antiEntropy);
    this.coordinator = new Coordinator(this.context, this.hints, this.vectorQueries, {
      firstOwners: this.firstOwners,
      forward: (keyspace, operation, sink) => this.forwarder.forward(keyspace, operation, sink),
      forwardElsewhere: (...args) => this.forwarder.forwardElsewhere(...args),
    });
    this.forwarder = new Forwarder(this.context, this.coordinator, this.firstOwners);
    this.forwardServer = new ForwardServer(this.context, this.coordinator, this.firstOwners, this.forwarder);
    const keyspaces = [...this.keyspaces.values()];
    this.#prematurelyExpired = keyspaces.map(
      keyspace => new PrematurelyExpired(this.context, keyspace, this.coordinator.reads),
    );
    this.handoff = new OwnershipHandoff(this.context, this.antiEntropy);
    this.convergence = new ConvergenceCheck(this.context);
    this.lister = new KeyLister(this.context, (keyspace, operation, sink) =>
      this.forwarder.run(keyspace, operation, sink),
    );
    this.keyCounter = new KeyCounter(this.context, this.lister);
    this.flushes = new Flushes(this.context, this.hints);
    this.#polls = [this.lister.polls, this.keyCounter.polls, this.flushes.polls];
    this.barrier = new DeliveryBarrier(this.context, {
      minStamp: () =>
        this.handoff.any ? NO_STAMP : Math.min(this.coordinator.minUndeliveredStamp(), this.#futureEpoch.minStamp()),
      confirm: upTo => {
        this.fallback.confirm(upTo);
        this.#futureEpoch.confirm(upTo);
      },
      whenDurable: done => host.whenDurable(done),
    });
    this.#earlierProcesses = keyspaces.map(
      keyspace => new EarlierProcesses(keyspace, host, new ReplicaExchange(this.context, keyspace, this.barrier)),
    );
    this.collectingReplica = new CollectingReplica(this.context, this.barrier);
    this.collector = new TombstoneCollector(this.context, this.collectingReplica, options.collector);
    this.replica = new Replica(this.context, this.coordinator.replicator.relay, this.flushes);
    this.#router = new MessageRouter(this, this.#futureEpoch);
    for (const keyspace of keyspaces) {
      keyspace.vectors = new SlotVectors(this.context, keyspace);
      keyspace.freshness = this.#freshnessOf(keyspace);
      const { sweep } = new CollectionSweeper(this.context, keyspace, this.coordinator);
      keyspace.start(this.#evictorPorts(keyspace), sweep);
      keyspace.store.prefetcher.touchSlot = slot =>
        keyspace.placement.isWrittenHere(slot) ? keyspace.placement.writersOf(slot).length : 0;
    }
    this.databases = new Map(keyspaces.map(keyspace => [keyspace.db, new LeaderlessDatabase(keyspace, this)]));
  }

  #freshnessOf(keyspace: Keyspace): RingFreshness {
    return new RingFreshness(this.context.clock, {
      peers: () => this.context.peers,
      ownersOf: slot => keyspace.placement.replicasOf(slot),
      canStore: () => keyspace.durability.hasBufferSpace,
      caughtUpMs: () => this.antiEntropy.caughtUpMs(keyspace),
      catchUp: missedMs => this.antiEntropy.catchUp(keyspace, missedMs),
      requestRound: peer => this.antiEntropy.requestRound(keyspace, peer),
    });
  }

  #evictorPorts(keyspace: Keyspace): EvictorPorts {
    return {
      peers: () => this.context.peers,
      mayWrite: () => true,
      isFetching: slot => keyspace.rebuild.isPending(slot) || keyspace.pendingSlots.isPending(slot),
      isCollectionBlocked: () => this.collector.isBlocked,
      write: (slot, changes) => this.coordinator.replicator.evict(keyspace, slot, changes),
      flush: upTo => this.flushes.flushUpTo(keyspace, upTo),
    };
  }

  // Ring changes

  *prepare(next: NextEpoch): Steps<void> {
    const placements = new Map<number | 'all', Placement>();
    if (!next.hasSameRing) {
      yield;
      for (const { policy, placement } of this.keyspaces.values()) {
        const { replicas } = policy;
        if (placements.has(replicas)) continue;
        placements.set(replicas, yield* Placement.make(next.members.rings, replicas, placement));
      }
    }
    this.#prepared = { next, placements };
  }

  adopt(next: NextEpoch): void {
    assert(this.#prepared?.next === next, `Cannot adopt epoch ${next.topology.epoch}: it was not prepared`);
    const { placements } = this.#prepared;
    const { topology, members, removed, hasSameRing } = next;
    this.#prepared = undefined;
    Object.assign(this.context, epochFields(topology, members.peers));
    this.barrier.abort();
    this.collector.ringChanged();
    if (hasSameRing) for (const { placement } of this.keyspaces.values()) placement.extendTo(topology.epoch);
    else this.#placeKeyspaces(placements);
    if (!hasSameRing) for (const each of this.#earlierProcesses) each.restart();
    this.firstOwners.ringChanged();
    // This completes client operations, whose clients may start new ones at once, so it must follow the new placement.
    for (const peer of removed) this.linkDown(peer);
    if (!hasSameRing) this.#ringChanged();
    for (const { from, message } of this.#futureEpoch.take()) this.receive(from, message);
  }

  #placeKeyspaces(placements: ReadonlyMap<number | 'all', Placement>): void {
    this.hintReplay.beforeRingChange();
    for (const keyspace of this.keyspaces.values()) {
      keyspace.adoptPlacement(placements.get(keyspace.policy.replicas)!);
      keyspace.vectors.marks.ringChanged();
    }
  }

  /** Called once the new ring is in effect. The hints, with the fallback records, must come before the slot handoff. */
  #ringChanged(): void {
    this.#lastAwaited = [];
    this.hints.ringChanged();
    this.antiEntropy.ringChanged();
    for (const { freshness } of this.keyspaces.values()) freshness.ringChanged();
    this.handoff.ringChanged();
    this.convergence.ringChanged();
    for (const polls of this.#polls) polls.ringChanged();
    this.coordinator.ringChanged();
    this.forwarder.ringChanged();
  }

  progress(): TransferProgress {
    // A slot's merge sources depend on the awaited members. When those change, a slot may be done without another
    // merge.
    const awaited = this.context.peers.filter(({ isAwaited }) => isAwaited);
    const isUnchanged =
      awaited.length === this.#lastAwaited.length && awaited.every((peer, i) => peer === this.#lastAwaited[i]);
    this.#lastAwaited = awaited;
    let left = 0;
    let all = 0;
    for (const { pendingSlots, transferring } of this.keyspaces.values()) {
      if (!isUnchanged) pendingSlots.completeMerged();
      left += pendingSlots.slotsLeft;
      all += transferring;
    }
    const leftovers = this.handoff.slots + (this.hints.holdsUnderReplicated ? 1 : 0);
    return { left, all, leftovers, bytes: this.context.counters.transferBytes };
  }

  receivers(): ReadonlySet<NodeName> {
    const names = new Set<NodeName>();
    for (const { placement } of this.keyspaces.values()) for (const { name } of placement.receivers()) names.add(name);
    return names;
  }

  mayEnd(adopted: ReadonlySet<NodeName>): boolean {
    return [...this.keyspaces.values()].every(keyspace => keyspace.mayEnd(adopted));
  }

  // Peers and time

  receive(from: Peer, message: Buffer): void {
    this.#router.receive(from, message);
  }

  peerReturned(peer: Peer): void {
    this.flushes.peerReturned(peer);
    for (const { freshness } of this.keyspaces.values()) freshness.fellBehind(peer);
    this.firstOwners.linkUp(peer);
    this.antiEntropy.syncSoon(peer);
  }

  linkDown(peer: Peer): void {
    this.#futureEpoch.discardFrom(peer);
    this.#batchedWrites.linkDown(peer);
    this.antiEntropy.onLinkDown(peer);
    // The peer may have been the relay for writes that the rest of its region now lacks.
    for (const other of this.context.peers)
      if (other.isRemote && other.region === peer.region && other.reachable) this.antiEntropy.syncSoon(other);
    this.hintReplay.onLinkDown(peer);
    this.firstOwners.linkDown(peer);
    this.forwarder.onLinkDown(peer);
    this.barrier.abort();
    this.collector.onLinkDown(peer);
    // The peer may return without what it has reported.
    for (const each of this.#earlierProcesses) if (each.isWaiting) each.restart();
    this.convergence.onLinkDown(peer);
    this.flushes.linkDown(peer);
    for (const polls of this.#polls) polls.linkDown();
  }

  tick(): void {
    if (this.#batchedWrites.hasBacklog()) this.context.timers.standStill();
    this.context.timers.tick();
    for (const { freshness } of this.keyspaces.values()) freshness.tick();
    this.firstOwners.tick();
    if (this.rebuildingSlots === 0) this.context.heldVersions.start(this.context.stamps.last);
    for (const keyspace of this.keyspaces.values()) keyspace.updatePeerFreeBytes(this.context.peers);
    this.context.quarantine.tick(this.context.clock.monotonicMs(), held => this.#release(held));
    this.coordinator.tick();
    this.vectorQueries.tick();
    this.forwardServer.tick();
    this.forwarder.tick();
    this.hints.tick();
    this.hintReplay.tick();
    this.antiEntropy.tick();
    this.handoff.tick();
    this.barrier.tick();
    this.collector.tick();
    for (const each of this.#earlierProcesses) each.tick();
    this.convergence.tick();
    this.flushes.tick();
    for (const polls of this.#polls) polls.tick();
    for (const { maintenance } of this.keyspaces.values()) maintenance.tick();
    for (const { evictor } of this.keyspaces.values()) evictor.tick();
    for (const prematurelyExpired of this.#prematurelyExpired) prematurelyExpired.tick();
  }

  /**
   * A quarantined record was not acknowledged, so its sender still has it, and hands it off if the slot has moved
   * since.
   */
  #release({ from, keyspace, slot, key, record }: QuarantineEntry): void {
    if (keyspace.placement.isWrittenHere(slot)) applyRemoteRecord(this.context, from, keyspace, slot, key, record);
  }

  // Rebuild and storage

  beginRebuild(): void {
    for (const keyspace of this.keyspaces.values()) keyspace.beginRebuild();
  }

  get rebuildingSlots(): number {
    let slots = 0;
    for (const keyspace of this.keyspaces.values()) slots += keyspace.rebuild.slotsLeft;
    return slots;
  }

  beginShutdown(): void {
    this.firstOwners.resign({
      hasUnsent: peer =>
        this.antiEntropy.expediteRepairs(({ policy }, each) => each === peer && policy.coordinator === 'first') ||
        this.hints.queues.has(peer),
      hasUnacknowledged: peer => this.coordinator.replicator.window.hasUnacknowledged(peer),
    });
  }

  /** `tick` does the work: it replays the writes that a link has refused, and repairs those that it has lost. */
  handOffWrites(): boolean {
    const servesOthers = this.firstOwners.isResigning || this.forwardServer.isServing;
    const isRepairing = this.antiEntropy.expediteRepairs(({ durability }) => !durability.isOnDisk);
    return isRepairing || this.hintReplay.hasDeliverable || servesOthers || this.vectorQueries.handOver();
  }

  isHeldWithout(lost: Peer): boolean {
    const others = this.context.peers.filter(peer => peer !== lost && !peer.isSelf);
    if (!this.context.isSettled || this.rebuildingSlots > 0) return false;
    const areComplete = others.every(({ reachable, rebuilding }) => reachable && !rebuilding);
    // Replicas in other regions do not count: they may lack the writes of local levels.
    return areComplete && [...this.keyspaces.values()].every(({ policy }) => policy.replicas !== 1);
  }

  get hasTooManyTombstones(): boolean {
    return [...this.keyspaces.values()].some(({ hasTooManyTombstones }) => hasTooManyTombstones);
  }

  openStorage(ports: StoragePorts): EngineStorage {
    return new LeaderlessStorage(this, ports, name => this.#host.peerOf(name));
  }

  // For operators

  gauges(): Partial<EngineGauges> {
    const { quarantine } = this.context;
    return {
      ...gaugesOf([...this.keyspaces.values()]),
      hintsPending: this.hints.size,
      hintsBytes: this.hints.byteLength,
      quarantined: quarantine.size,
      quarantineOverflowed: quarantine.overflowed,
    };
  }

  lag(): ReplicationLag {
    return { hints: this.hintReplay.backlogs(), antiEntropy: this.antiEntropy.ages() };
  }

  /** Records that are neither served nor acknowledged, because their timestamps are too far in the future. */
  quarantined(): readonly QuarantinedRecord[] {
    const { quarantine, actors, clock } = this.context;
    return [...quarantine.list()].map(({ from, keyspace, key, record }) => ({
      db: keyspace.db,
      key: clientKeyOf(key),
      dot: actors.dotText(record.dot),
      aheadMs: clock.aheadMs(record.dot.stamp),
      from: from.name,
    }));
  }

  /** Deletes the quarantined records of one key, or all of them. @returns how many there were. */
  dropQuarantined(of: { readonly db: number; readonly key: Buffer } | 'all'): number {
    const { quarantine } = this.context;
    if (of !== 'all') return quarantine.drop(of.db, of.key);
    const { size } = quarantine;
    quarantine.clear();
    return size;
  }

  #makeContext(options: LeaderlessOptions, counters: ReplicationCounters, records: RecordCodec): ReplicationContext {
    const host = this.#host;
    const batched = this.#batchedWrites;
    const afterBatch =
      (send: ReplicationContext['send']): ReplicationContext['send'] =>
      (to, message) => {
        batched.flush(to);
        return send(to, message);
      };
    return {
      ...host,
      ...epochFields(host.topology, host.members.peers),
      self: host.actors.intern(host.actor),
      firstId: firstOperationId(host),
      here: host.self,
      keyspaces: this.keyspaces,
      unconfiguredKeyspaces: new Set(),
      messages: new ReplicaMessages(records),
      forwardMessages: new ForwardMessages(records),
      codec: new LayoutCodec(records),
      limits: options.replication,
      timers: new RequestTimers(host.clock, options.replication.requestTimeoutMs),
      heldVersions: new HeldVersions(),
      quarantine: new Quarantine(host.clock),
      counters,
      sendBatched: (to, message, isOrdered) => batched.send(to, message, isOrdered),
      longMessagesTo: peer => batched.longMessagesTo(peer),
      sendTogether: action => batched.together(action),
      send: afterBatch((to, message) => host.send(to, message)),
      respond: afterBatch((to, message) => host.respond(to, message)),
      sendOrdered: afterBatch((to, message) => host.sendOrdered(to, message)),
    };
  }
}

/** The fields of the context that change with the epoch. They are plain fields because every message reads them. */
function epochFields(
  { epoch, change, departing }: Topology,
  peers: readonly Peer[],
): Pick<ReplicationContext, 'epoch' | 'peers' | 'isSettled'> {
  return { epoch, peers, isSettled: change === undefined && departing.length === 0 };
}

/** Makes empty keyspaces, by database number. Those with the same N share their placement. */
function makeKeyspaces(
  { keyspaces, conflictJournalBytes }: LeaderlessOptions,
  host: TransactionHost,
): ReadonlyMap<number, Keyspace> {
  const placements = new Map<number | 'all', Placement>();
  const make = (policy: KeyspacePolicy): Keyspace => {
    const { replicas } = policy;
    const placement = placements.get(replicas) ?? runAllSteps(Placement.make(host.members.rings, replicas));
    placements.set(replicas, placement);
    return new Keyspace(policy, host, conflictJournalBytes, placement);
  };
  return new Map(keyspaces.map(policy => [policy.db, make(policy)]));
}
