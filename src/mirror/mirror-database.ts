import { stampAt, wallMsOf } from '../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../cluster/peers/peer.ts';
import type { Unavailable } from '../commands/core/context.ts';
import {
  isPastDeadline,
  isWrite,
  type KeyOperation,
  type SlotTransaction,
  type WriteOperation,
} from '../commands/core/key-operation.ts';
import type { ServerKeyspace } from '../commands/ports/keyspaces.ts';
import type { ExplainSubject, ReplicaVersion } from '../commands/ports/replication.ts';
import type { Origin } from '../commands/ports/subscriptions.ts';
import { type ConvergenceResult, type KeyedDatabase, NEEDS_PEERS } from '../engine/database.ts';
import type { NextEpoch } from '../engine/engine.ts';
import { RecordDatabase } from '../engine/record-database.ts';
import { type CatchingUp, originOnNode } from '../engine-host/causes.ts';
import type { EngineHost, TransactionHost } from '../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../engine-host/policy.ts';
import { evictionPolicyOf } from '../engine-host/policy.ts';
import { AwaitsSpace, awaitsSpace } from '../engine-host/space-waits.ts';
import { readerOf } from '../lib/byte-reader.ts';
import { slotOf } from '../protocol/redis/slots.ts';
import { pageOfKeys, sizesOf } from '../records/crdt/all-keys.ts';
import type { SweepStep } from '../records/crdt/crdt-collections.ts';
import type { Sweep } from '../records/crdt/expired-collections.ts';
import { bytesAddedBy } from '../records/crdt/record-changes.ts';
import { refusalOfRewrites } from '../records/crdt/rewrite-space.ts';
import { EarlierProcesses } from '../records/earlier-processes.ts';
import type { EvictorPorts } from '../records/eviction/record-evictor.ts';
import { describeVersion } from '../records/stored-version.ts';
import type { KeyPage, ScanPosition } from '../storage/operations/key-page.ts';
import { bytesToAdmit, bytesToStore, type Mutation } from '../storage/operations/mutation.ts';
import {
  diskFullOn,
  hasType,
  type LiveValue,
  OUT_OF_MEMORY,
  type Outcome,
  type OutcomeSink,
  PAST_DEADLINE,
  WRITTEN,
} from '../storage/operations/outcome.ts';
import { Comparison } from './comparison.ts';
import { type DeltaLimits, deltaLimits, stagedBytesOf } from './delta-limits.ts';
import { Departure } from './departure.ts';
import { DigestCheck } from './digest-check.ts';
import { Gossip } from './gossip.ts';
import { MergeLock } from './merge-lock.ts';
import type { MirrorMessage, MirrorMessages } from './messages.ts';
import { MirrorFreshness } from './mirror-freshness.ts';
import { MirrorKeyspace, placementOnAll } from './mirror-keyspace.ts';
import { MirrorSession } from './mirror-session.ts';
import { Stability } from './stability.ts';
import { StableTombstones } from './stable-tombstones.ts';
import { WaitingOperations } from './waiting-operations.ts';
import { WaitingTokens } from './waiting-tokens.ts';

/** How many nodes `CLUSTER SLOTS` lists per slot, although all nodes store it. */
const LISTED_REPLICAS = 3;

const INCOMPLETE: Unavailable = { unavailable: 'this node is still copying the keys from another node' };

export interface MirrorOptions {
  readonly requestTimeoutMs: number;
  /** How long an operation waits for writes that this node lacks. */
  readonly sessionTimeoutMs: number;
  readonly conflictJournalBytes: number;
  /** `DeltaLimits.stagedBytes`. */
  readonly mirrorStagingBytes: number | undefined;
  /** The work in a slice of a merge. */
  readonly mirrorSliceUnits: number | undefined;
}

/** A `mirror` keyspace: every node stores every key and serves it locally. Gossip replicates the writes. */
export class MirrorDatabase extends RecordDatabase<MirrorKeyspace> implements KeyedDatabase {
  readonly isCausal = true;
  readonly gossip: Gossip;
  readonly digestCheck: DigestCheck;
  readonly departure: Departure;
  readonly #host: EngineHost;
  readonly #messages: MirrorMessages;
  readonly #stability: Stability;
  readonly #earlierProcesses: EarlierProcesses;
  readonly #comparison: Comparison;
  readonly #tombstones: StableTombstones;
  readonly #waiting: WaitingOperations;
  readonly #tokens: WaitingTokens;
  readonly #lock: MergeLock;
  #isTickDue = false;
  /** The size of a write that waits for the disk to reclaim space, and with it all later ones; otherwise 0. */
  #awaitedBytes = 0;
  #members: NextEpoch['members'];

  constructor(policy: KeyspacePolicy, host: TransactionHost, messages: MirrorMessages, options: MirrorOptions) {
    super(new MirrorKeyspace(policy, host, options.conflictJournalBytes, options.mirrorSliceUnits));
    this.#host = host;
    this.#messages = messages;
    this.#members = host.members;
    this.#lock = new MergeLock(host);
    const limits = (): DeltaLimits =>
      deltaLimits(options.mirrorStagingBytes ?? stagedBytesOf(host.workingMemory.limits));
    this.gossip = new Gossip(this.keyspace, host, messages, limits, this.#lock);
    this.keyspace.freshness = new MirrorFreshness(host.clock, {
      peers: () => this.#members.peers,
      canStore: () => this.durability.hasBufferSpace,
      caughtUpMs: () => this.gossip.caughtUpMs,
      catchUp: missedMs => this.gossip.catchUp(missedMs),
      pullFromAny: peers => this.gossip.pullFromAny(peers),
    });
    this.digestCheck = new DigestCheck(this.keyspace, host, this.gossip);
    this.#stability = new Stability(this.keyspace, host, this.gossip, this.#lock);
    this.#comparison = new Comparison(this.keyspace, host, this.gossip, this.#lock.clock);
    this.#earlierProcesses = new EarlierProcesses(this.keyspace, host, this.#stability);
    this.#tombstones = new StableTombstones(this.keyspace, this.#stability, host.clock);
    this.keyspace.start(this.#evictorPorts(), (key, work) =>
      work === 'owed' ? this.#writeOwed(key) : this.#sweep(key),
    );
    this.departure = new Departure(this.keyspace, this.gossip, this.#stability, options.requestTimeoutMs);
    this.departure.adopt(host.topology, host.members.peers);
    this.#tokens = new WaitingTokens(this.gossip, this.#stability, this.#lock.clock, options.sessionTimeoutMs);
    this.#waiting = new WaitingOperations(this.keyspace, () => options.sessionTimeoutMs + this.gossip.remoteDelayMs);
  }

  #evictorPorts(): EvictorPorts {
    return {
      peers: () => this.#peers(),
      mayWrite: () => this.keyspace.isComplete && !this.#lock.isHeld && !this.departure.isLeaving,
      isFetching: () => false,
      isCollectionBlocked: () => this.#peers().some(({ reachable }) => !reachable),
      write: (slot, changes) => this.keyspace.applyAll(slot, changes),
      flush: upTo => this.keyspace.flush(upTo),
    };
  }

  adopt({ topology, members }: NextEpoch): void {
    this.#members = members;
    this.keyspace.placement = placementOnAll(members.peers);
    this.departure.adopt(topology, members.peers);
    this.#lock.whenFree(() => this.gossip.setPeers(members.peers, topology));
    this.#stability.setPeers(members.peers);
    this.#earlierProcesses.restart();
  }

  linkDown(peer: Peer): void {
    this.#lock.whenFree(() => this.gossip.linkDown(peer));
  }

  beginShutdown(): void {
    this.#lock.stopYielding();
  }

  receive(from: Peer, message: MirrorMessage, bytes: number): void {
    if (this.#lock.isHeld) return this.#lock.whenFree(() => this.receive(from, message, bytes));
    switch (message.kind) {
      case 'survey':
        return this.#stability.onSurvey(from, message.id);
      case 'surveyed':
        this.departure.onDurable(from, message.summary);
        return this.#stability.onSurveyed(from, message);
      case 'compare':
        return this.#comparison.onCompare(from, message.id);
      case 'compared':
        return this.#comparison.onCompared(from, message.id, message.words);
      case 'digests':
        return this.digestCheck.receive(from, message);
      case 'delta':
        return this.#lock.hold(this.gossip.receiveDelta(from, message, bytes), () => this.#advanceWaiting());
      default:
        this.gossip.receive(from, message);
        if (message.kind !== 'greeting') this.#advanceWaiting();
    }
  }

  /** The ticks during a merge count as one. */
  tick(): void {
    this.keyspace.freshness.tick();
    if (this.#isTickDue) return;
    this.#isTickDue = true;
    const dueMs = this.#host.clock.monotonicMs();
    this.#lock.whenFree(() => this.#tick(dueMs));
  }

  #tick(dueMs: number): void {
    this.#isTickDue = false;
    this.keyspace.freshness.interrupted(this.#host.clock.monotonicMs() - dueMs);
    this.keyspace.updatePeerFreeBytes(this.#peers());
    if (this.#awaitedBytes > 0 && !awaitsSpace(this.durability.space, this.#awaitedBytes)) this.#awaitedBytes = 0;
    if (this.durability.refusal !== undefined) this.#awaitedBytes = 0;
    this.gossip.tick();
    this.digestCheck.tick();
    this.#stability.tick();
    this.#earlierProcesses.tick();
    this.#comparison.tick(this.#peers());
    this.#tombstones.tick(this.gossip.collectableUpTo);
    this.keyspace.maintenance.tick();
    this.keyspace.evictor.tick();
    this.#advanceWaiting();
    if (!this.#waiting.isEmpty) this.gossip.pullFromAny();
    this.#tokens.tick();
    this.departure.tick(this.#lock.clock.monotonicMs());
  }

  #peers(): readonly Peer[] {
    return this.#members.peers;
  }

  get replicaCount(): number {
    return Math.min(this.#members.rings.owners.peers.length, LISTED_REPLICAS);
  }

  /** Any node can serve the slot. */
  replicasOf(slot: number): readonly Peer[] {
    const { peers } = this.#members.rings.owners;
    return Array.from({ length: this.replicaCount }, (_, rank) => peers[(slot + rank) % peers.length]!);
  }

  get isThrottled(): boolean {
    return this.gossip.isOutrunningPeer || this.keyspace.freshness.isCatchingUp || this.#awaitedBytes > 0;
  }

  get isMerging(): boolean {
    return this.#lock.isHeld;
  }

  delaysCommand(resume: () => void, isTransaction: boolean): boolean {
    const { pacer } = this.transactions;
    // Other commands would never get a turn beside a pipeline of long transactions.
    const isPaced = isTransaction && pacer.isPaused;
    if (this.#lock.isHeld) this.#lock.whenFree(resume);
    else if (isPaced) pacer.whenFree(resume);
    return this.#lock.isHeld || isPaced;
  }

  newSessionState(): MirrorSession | undefined {
    return this.policy.session ? new MirrorSession(this.keyspace, this.#host, this.#messages, this.#tokens) : undefined;
  }

  originOf(): Origin | undefined {
    return this.policy.session ? originOnNode(() => this.newSessionState()!.causesFor()) : undefined;
  }

  catchUpWith(part: Buffer, from: Peer | undefined): CatchingUp {
    const summary = this.#messages.readSummary(readerOf(part));
    const isDone = (): boolean => this.keyspace.summary.includes(summary);
    const retry = (): void => {
      if (this.#lock.isHeld || isDone()) return;
      this.gossip.pullFromAny(from?.reachable ? [from] : undefined);
    };
    retry();
    return { isDone, retry };
  }

  findHere(
    slot: number,
    key: Buffer,
    _need: number,
    session?: MirrorSession,
  ): LiveValue | undefined | typeof NEEDS_PEERS {
    return this.#mustWait(session) || this.collections.has(slot, key)
      ? NEEDS_PEERS
      : this.keyspace.findString(slot, key);
  }

  trySetLocally(slot: number, key: Buffer, value: Buffer, _need: number, session?: MirrorSession): boolean {
    const { keyspace } = this;
    if (this.departure.needsCopy || this.isThrottled || this.#mustWait(session)) return false;
    if (!keyspace.takesPlainSet(slot, key, value) || keyspace.memoryRefusal(slot, value.length)) return false;
    keyspace.set(slot, key, value);
    return true;
  }

  checkMemory(slots: Uint16Array, mutationOf: (index: number) => Mutation, reservedBytes: number): string | undefined {
    let bytes: number | undefined;
    for (let i = 0; i < slots.length; i++) {
      const mutation = mutationOf(i);
      if (mutation.kind === 'set') bytes = (bytes ?? reservedBytes) + mutation.value.length;
    }
    // Deletions need no memory.
    if (bytes === undefined) return undefined;
    // A cache reserves nothing: it evicts instead.
    const waitingBytes = evictionPolicyOf(this.policy) === 'noeviction' ? this.#waiting.admittedBytes : 0;
    if (bytes >= this.durability.space.roomBytes) return diskFullOn([this.#host.self.name]).error;
    return this.keyspace.memoryRefusal(slots[0]!, bytes + waitingBytes)?.error;
  }

  run(operation: KeyOperation, sink: OutcomeSink, session?: MirrorSession): void {
    if (this.#lock.isHeld) return this.#lock.whenFree(() => this.run(operation, sink, session));
    if (this.#isHeldBack(operation, session))
      return this.#waiting.add(operation, sink, session, this.#host.clock.monotonicMs());
    const { slot, key } = operation;
    if (operation.kind === 'read')
      return sink.complete({ status: 'read', found: this.keyspace.find(slot, key, operation.maxValueBytes > 0) });
    const refusal = isWrite(operation) ? this.#refusalOf(operation) : undefined;
    if (refusal === undefined) this.#transact(operation, sink);
    else this.#refuse(operation, refusal, sink);
  }

  #transact(operation: WriteOperation | SlotTransaction, sink: OutcomeSink): void {
    const { keyspace } = this;
    const { slot } = operation;
    // What is missing or expired here may be live on another node, so its deletion writes too, memory permitting.
    const deletesMissing = !keyspace.hasTooManyTombstones;
    const effect = keyspace.transactions.run(operation, {
      hasPeers: !keyspace.placement.isSingleNode,
      deletesMissingKeys: deletesMissing,
      deletesMissingFields: deletesMissing,
      repeatsDeletions: false,
    });
    if (effect.awaitLoad) return effect.awaitLoad(sink, () => this.run(operation, sink));
    const { outcome, changes } = effect;
    if (!isWrite(operation)) return effect.publishingTo(sink).complete(outcome);
    // `#refusalOf` has admitted the value of a mutation.
    const bytes = operation.kind === 'write' ? undefined : bytesAddedBy(changes);
    const refusal =
      (bytes === undefined ? undefined : (keyspace.memoryRefusal(slot, bytes) ?? keyspace.spaceRefusal(bytes))) ??
      refusalOfRewrites(keyspace, slot, changes, this.#host.self.name);
    if (refusal !== undefined) {
      effect.discard();
      return this.#refuse(operation, refusal, sink);
    }
    keyspace.applyAll(slot, changes);
    // Even without changes: this may be the retry of a write that was applied but not acknowledged.
    this.#acknowledge(outcome, effect.publishingTo(sink));
  }

  #refuse(operation: KeyOperation, refusal: Outcome, sink: OutcomeSink): void {
    if (!(refusal instanceof AwaitsSpace)) return sink.complete(refusal);
    this.#awaitedBytes = refusal.bytes;
    this.#waiting.add(operation, sink, undefined, this.#host.clock.monotonicMs());
  }

  /**
   * The first member garbage-collects an expired collection once it has every write up to the expiry. Other nodes apply
   * its writes in order, so the deletion of an expiry register can follow the fields at once.
   */
  #sweep(key: Buffer): ReturnType<Sweep> {
    const { keyspace, collections } = this;
    if (!this.#peers()[0]!.isSelf || this.departure.isLeaving || !keyspace.isComplete || keyspace.writeRefusal)
      return 'skipped';
    if (this.isThrottled) return 'busy';
    this.#stability.reach(stampAt(this.#host.clock.wallMs()));
    const step = (): SweepStep => {
      const next = collections.sweep(key, wallMsOf(this.#stability.causallyStableUpTo));
      keyspace.applyAll(slotOf(key), next.changes);
      return next;
    };
    const { changes, deletes } = step();
    if (changes.length === 0) return 'skipped';
    if (deletes === 'some') collections.sweepAgain(key);
    if (deletes === 'all') step();
    return 'begun';
  }

  #writeOwed(key: Buffer): ReturnType<Sweep> {
    const { keyspace } = this;
    if (this.isThrottled || this.departure.isLeaving || !keyspace.isComplete || keyspace.writeRefusal) return 'skipped';
    keyspace.applyAll(slotOf(key), this.collections.deleter.owedChangesOf(key));
    return 'begun';
  }

  #acknowledge(outcome: Outcome, sink: OutcomeSink): void {
    if (this.departure.needsCopy) this.departure.add(outcome, sink, this.#lock.clock.monotonicMs());
    else this.durability.complete(outcome, sink);
  }

  override describe(): ServerKeyspace {
    const rebuildingSlots = this.keyspace.slotsLeft;
    return { ...super.describe(), replicas: this.#peers().length, readNeed: 1, writeNeed: 1, rebuildingSlots };
  }

  listKeys(from: ScanPosition, limit: number, done: (page: KeyPage | Unavailable) => void, type?: string): void {
    if (this.#lock.isHeld) return this.#lock.whenFree(() => this.listKeys(from, limit, done, type));
    const { keyspace } = this;
    if (!keyspace.isComplete) return done(INCOMPLETE);
    const { keys, next } = pageOfKeys(keyspace, from, limit, this.#host.clock.wallMs());
    done({
      keys: type === undefined ? keys : keys.filter(key => hasType(keyspace.find(slotOf(key), key), type)),
      next,
    });
  }

  countKeys(done: (result: { readonly count: number } | Unavailable) => void): void {
    if (this.#lock.isHeld) return this.#lock.whenFree(() => this.countKeys(done));
    done(this.keyspace.isComplete ? { count: sizesOf(this.keyspace).keys } : INCOMPLETE);
  }

  /** Replies only after all reachable members have the flush, so that a later write on any of them survives it. */
  flush(sink: OutcomeSink): void {
    if (this.#lock.isHeld) return this.#lock.whenFree(() => this.flush(sink));
    const { isComplete, writeRefusal } = this.keyspace;
    if (!isComplete) return sink.complete({ status: 'unavailable', reason: INCOMPLETE.unavailable });
    if (writeRefusal !== undefined) return sink.complete(writeRefusal);
    this.keyspace.flush();
    this.#comparison.sync(reason => {
      if (reason === undefined) this.#acknowledge(WRITTEN, sink);
      else sink.complete({ status: 'unavailable', reason });
    }, true);
  }

  versionHere(key: Uint8Array, what: ExplainSubject): ReplicaVersion {
    return { ...describeVersion(this.keyspace, key, what, this.#host), refilling: !this.keyspace.isComplete };
  }

  converged(done: (result: ConvergenceResult) => void): void {
    if (this.#lock.isHeld) return this.#lock.whenFree(() => this.converged(done));
    if (this.keyspace.isComplete) this.#comparison.converged(this.#peers(), done);
    else done(INCOMPLETE);
  }

  sync(done: (unavailable?: string) => void): void {
    this.#comparison.sync(done);
  }

  /** Of the disks, only this node's counts. A member whose disk is full catches up when it has space. */
  #refusalOf(operation: KeyOperation): Outcome | undefined {
    if (isPastDeadline(operation, this.#host.clock)) return PAST_DEADLINE;
    const { keyspace } = this;
    const declined = keyspace.writeRefusal;
    if (declined !== undefined || operation.kind !== 'write' || operation.mutation.kind === 'delete') return declined;
    if (!keyspace.store.memory.hasSpace) return OUT_OF_MEMORY;
    const bytes = bytesToAdmit(operation.key, operation.mutation);
    const outOfMemory = bytes === undefined ? undefined : keyspace.memoryRefusal(operation.slot, bytes);
    return outOfMemory ?? keyspace.spaceRefusal(bytesToStore(operation.key, operation.mutation));
  }

  /** Whether this node is merging or catching up, or lacks writes that the session has seen. */
  #mustWait(session: MirrorSession | undefined): boolean {
    return this.#lock.isHeld || !this.keyspace.isComplete || session?.isSatisfied === false;
  }

  readonly #isHeldBack = (operation: KeyOperation, session: MirrorSession | undefined): boolean =>
    this.#mustWait(session) || (isWrite(operation) && this.isThrottled);

  #advanceWaiting(): void {
    this.keyspace.freshness.advance();
    if (this.#waiting.isEmpty) return;
    this.#waiting.advance(this.#host.clock.monotonicMs(), this.#isHeldBack, (operation, sink) =>
      this.run(operation, sink),
    );
  }
}
