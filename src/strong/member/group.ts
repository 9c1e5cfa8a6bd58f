import type { ClockGuard } from '../../cluster/clocks/clock-guard.ts';
import type { Census, CensusQuery } from '../../commands/ports/census.ts';
import { censusQueryOf } from '../../engine-host/census-query.ts';
import type { ScriptingHost } from '../../engine-host/engine-host.ts';
import { bytesOf, type Request } from '../../engine-host/strong-request.ts';
import { assert } from '../../lib/assert.ts';
import type { Rewrite, RewriteBudget } from '../../lib/rewrite.ts';
import { COPIED_PER_SLICE } from '../../lib/time-slices.ts';
import { Configuration, type MemberId } from '../../raft/configuration.ts';
import type { Entry } from '../../raft/entry.ts';
import type { GroupSnapshot, StoredGroup } from '../../raft/host/group-log.ts';
import {
  type Compaction,
  type MemberPorts,
  NOT_APPLIED,
  RaftMember,
  type RaftView,
  type Results,
} from '../../raft/host/raft-member.ts';
import { SpilledLog } from '../../raft/host/spilled-log.ts';
import { Lease } from '../../raft/lease.ts';
import type { Message } from '../../raft/messages.ts';
import type { RaftLimits, RaftPorts } from '../../raft/options.ts';
import { bootstrapSnapshot, type SnapshotChunk } from '../../raft/snapshot.ts';
import type { DiskLimits } from '../../types/dataset/disk-quota.ts';
import type { LogTime } from '../../types/dataset/execution-context.ts';
import {
  type Batch,
  type BatchDone,
  type BatchResult,
  encodeBatch,
  encodeLargeBatch,
  timeOf,
  withHeader,
} from '../machine/requests/batch.ts';
import type { StateMachine } from '../machine/state-machine.ts';
import { Applier, type ApplierPorts, type ProposalDone } from './applier.ts';
import { ApplyBatching } from './apply-batching.ts';
import { EntryGaps } from './entry-gaps.ts';
import { fitsVersion, GroupVersion, type VersionPorts } from './group-version.ts';
import { LifeCycle } from './life-cycle.ts';
import { LogClock } from './log-clock.ts';
import { LogCompaction, snapshotAt } from './log-compaction.ts';
import { DEFAULT_LOG_LIMITS } from './log-limits.ts';
import { LogRetention } from './log-retention.ts';
import { MemberKeys } from './member-keys.ts';
import { type LimitPorts, MemberLimits } from './member-limits.ts';
import { MemberSpace, type SpacePorts } from './member-space.ts';
import type { ReplicaDisk, RestoredReplica } from './persistence/replica-disk.ts';
import { MAX_ENTRY_BYTES, MAX_UNCOMMITTED_BYTES } from './request-size.ts';
import { shareRuns } from './shared-runs.ts';
import { StateDigests } from './state-digests.ts';

/** An election starts 0.5 to 1 s after the leader's last message, so that writes resume within 2 s of its crash. */
export const TICK_MS = 50;

const LIMITS: Partial<RaftLimits> = {
  electionTicks: 10,
  maxBatchBytes: 1 << 20,
  maxCommandBytes: MAX_ENTRY_BYTES,
  maxUncommittedBytes: MAX_UNCOMMITTED_BYTES,
  // 100 MiB/s.
  snapshotBytesPerTick: 5 << 20,
  discardsBeforeSnapshot: true,
  broadcastsCommits: false,
};

/** A follower that catches up accepts no more while it has this much to apply. */
const MAX_UNAPPLIED_BYTES = 16 << 20;

export interface GroupPorts extends MemberPorts, ApplierPorts, VersionPorts, LimitPorts, SpacePorts {
  readonly clock: ClockGuard;
  /** The keyspace's memory limit on this node in bytes; 0 means unlimited. */
  limitBytes(): number;
  /** Undefined while the voters have ample space. */
  diskLimits(): DiskLimits | undefined;
  /** `reads: local`. */
  readonly usesLeases: boolean;
  readonly heartbeatTicks: number;
  /** Another member's last applied entry, as the leader last reported it. */
  appliedBy(member: MemberId): number;
  readonly takeCensus: ScriptingHost['takeCensus'];
  makeMachine(): StateMachine;
  /** Entries have been applied, and the keys can be read. */
  applied(): void;
}

/**
 * This node's member of a strong keyspace's Raft group. It proposes batches, and connects Raft to its parts:
 *
 *     Applier          applies committed entries, in time slices
 *     ApplyBatching    when a follower lets them wait for more
 *     MemberKeys       the state machine, its disk and its snapshots
 *     MemberSpace      what the disk can take
 *     EntryGaps        work that waits until no entry is being applied
 *     LogCompaction    when to drop entries from memory
 *     LogRetention     which of them other members still need
 *     LifeCycle        the member's end, and the group's generations
 */
export class Group extends RaftMember<BatchResult> {
  protected readonly replicatesInParallel = true;
  readonly actor: string;
  readonly gaps: EntryGaps;
  readonly applier: Applier;
  readonly keys: MemberKeys;
  readonly retention: LogRetention;
  readonly lifeCycle: LifeCycle;
  readonly versions: GroupVersion;
  readonly memberLimits: MemberLimits;
  readonly space: MemberSpace;
  readonly clock: LogClock;
  readonly digests = new StateDigests();
  readonly batching = new ApplyBatching();
  /** Public, for the parts. */
  declare lastApplied: number;
  /** The last index that was in the log when this process started. */
  lastRestored = 0;
  readonly #ports: GroupPorts;
  readonly #compaction: LogCompaction;
  /** The proposals that wait for a census, or are being encoded in time slices. */
  readonly #encoding = new Set<BatchDone>();
  /** Undefined until this node has had a member. */
  #lease: Lease | undefined;

  constructor(actor: string, ports: GroupPorts, logLimits = DEFAULT_LOG_LIMITS) {
    super(actor, ports, { ...LIMITS, heartbeatTicks: ports.heartbeatTicks });
    this.actor = actor;
    this.keys = new MemberKeys(ports.makeMachine);
    this.#ports = ports;
    this.versions = new GroupVersion(this, ports);
    this.memberLimits = new MemberLimits(ports);
    this.space = new MemberSpace(ports, this.keys);
    this.clock = new LogClock(ports.clock.majority, () => {
      const log = this.raft?.log;
      return log === undefined || log.applied < log.last || this.machine.databases.hasDeadlines;
    });
    this.applier = new Applier(this, ports);
    this.gaps = new EntryGaps(this.applier);
    this.retention = new LogRetention(this, logLimits);
    this.#compaction = new LogCompaction(this, logLimits);
    this.lifeCycle = new LifeCycle(this);
  }

  // Start

  /** Enables persistence. Call this before the member starts. */
  setDisk(disk: ReplicaDisk): void {
    this.setLog(disk.log);
    this.keys.disk = disk;
    this.retention.spilled = new SpilledLog(disk.scratch, () => this.run());
  }

  /** Resumes the member that was persisted before a restart. Its dataset has already been loaded. */
  restore({ log, applied, generation }: RestoredReplica): void {
    this.lifeCycle.generation = generation;
    this.resume(log, applied);
  }

  /** Bootstraps the group together with the other voters. */
  bootstrap(voters: readonly MemberId[]): void {
    this.bootstrapWith(snapshotAt(bootstrapSnapshot(new Configuration(voters))));
  }

  override end(nextId: MemberId): void {
    this.retention.clear();
    super.end(nextId);
  }

  protected starting({ entries }: StoredGroup, isNew: boolean): Omit<RaftPorts, 'random'> {
    assert(!this.lifeCycle.isSettingAside, 'Cannot start a member: the last one is still being set aside');
    if (isNew) {
      this.keys.disk?.persist(this.machine.replica);
      this.keys.disk?.putState(this.lastApplied, this.machine.replica, this.lifeCycle.generation);
    }
    // An entry that is not applied yet may have a later offset.
    const last = entries.findLast(entry => entry.kind === 'command');
    this.clock.restore((last?.kind === 'command' ? timeOf(last.data) : undefined) ?? this.#appliedTime);
    this.#adoptState();
    this.lastRestored = entries.at(-1)?.index ?? this.lastApplied;
    const stampEntry = (data: Uint8Array): Uint8Array =>
      withHeader(data, {
        version: this.versions.next,
        time: this.clock.next(this.#appliedTime.ms),
        limitBytes: this.#ports.limitBytes(),
        workingLimits: this.memberLimits.least,
        diskLimits: this.#ports.diskLimits(),
      });
    const lease = new Lease(this.#ports.clock, this.#ports.usesLeases);
    // This process has bootstrapped the group again, and a survivor of the previous generation may still hold a lease.
    if (lease.isEnabled && this.lifeCycle.generation.by === this.actor) lease.promise();
    this.#lease = lease;
    return {
      snapshots: this.keys.outgoing,
      older: this.retention.spilled,
      complete: stampEntry,
      mayAppend: (bytes, uncommittedBytes) =>
        this.clock.mayStamp(this.raft!.term) && this.space.mayAppend(bytes, uncommittedBytes),
      shortage: term => this.space.shortageIn(term),
      lease,
    };
  }

  // Status

  get machine(): StateMachine {
    return this.keys.machine;
  }

  get isVoter(): boolean {
    return this.configuration?.isVoter(this.id) ?? false;
  }

  /** Whether clients' requests can run here: this member is an active voter. */
  get canServe(): boolean {
    return this.isVoter && !this.isSilent;
  }

  override get isSilent(): boolean {
    return this.isFailing || this.applier.hasFailed;
  }

  get isOnlyVoter(): boolean {
    return this.configuration?.isOnlyVoter(this.id) ?? false;
  }

  /** Whether this member is in the middle of a long entry, or has stopped in one. */
  get isApplying(): boolean {
    return this.applier.isBusy;
  }

  /** Whether this member is occupied with a long or large entry and makes progress, so that requests should wait for it. */
  get isAdvancing(): boolean {
    if (this.lifeCycle.isSettingAside || (this.applier.waitsForDisk && this.keys.disk!.refusesPages)) return false;
    return (this.applier.isAdvancing || (this.hasBulkInFlight && this.leader !== undefined)) && !this.isSilent;
  }

  /** Whether this member has no keys in memory, because it is receiving a snapshot. With a disk, a restart reloads them. */
  get hasDiscardedKeys(): boolean {
    return this.keys.isReceiving || this.raft?.log.isDiscarded === true;
  }

  /** Whether this member is between entries, and cannot go on because its disk rejects writes. */
  get isStuckOnDisk(): boolean {
    return this.applier.waitsForDisk ? this.keys.disk!.refusesPages : this.isFailing && !this.isApplying;
  }

  get leads(): boolean {
    return this.raft?.role === 'leader';
  }

  // Proposals

  /** Proposes requests as one batch. It takes a census first if their scripts need one. `done` may be called at once. */
  propose(requests: readonly Request[], done: ProposalDone, census?: Census): void {
    const version = this.versions.known;
    if (this.leader === undefined || this.isSilent) return done(NOT_APPLIED);
    for (const request of requests) if (!fitsVersion(version, request)) return done(NOT_APPLIED);
    const query = census ? undefined : censusQueryOf(requests, this.keys);
    if (query !== undefined) return this.#proposeAfterCensus(requests, query, done);
    // A large request is alone in its batch.
    const isLarge = requests.length === 1 && bytesOf(requests[0]!) > COPIED_PER_SLICE;
    // Only a member that applies the entry from these objects knows the parts of a shared run.
    if (done.requests !== undefined) requests = done.requests = shareRuns(requests);
    // The leader overwrites this header in `stampEntry`.
    const time = { ms: this.#ports.clock.wallMs(), offsetMs: 0 };
    const batch = { version, time, limitBytes: 0, requests, census };
    if (isLarge) this.#proposeLarge(batch, done);
    else this.proposeBytes(encodeBatch(batch), done);
  }

  #proposeAfterCensus(requests: readonly Request[], query: CensusQuery, done: ProposalDone): void {
    // The census is after the requests, so this member decodes the entry like the others.
    done.requests = undefined;
    this.#encoding.add(done);
    this.#ports.takeCensus(query, census => {
      if (this.#encoding.delete(done)) this.propose(requests, done, census);
    });
  }

  /** Copying a large request at once could take longer than an election timeout. */
  #proposeLarge(batch: Batch, done: BatchDone): void {
    const steps = encodeLargeBatch(batch);
    const resume = (): void => {
      if (!this.#encoding.has(done)) return;
      const step = steps.next();
      if (!step.done) return this.#ports.later(resume);
      this.#encoding.delete(done);
      this.proposeBytes(step.value, done);
    };
    this.#encoding.add(done);
    this.#ports.later(resume);
  }

  override get isAwaited(): boolean {
    return super.isAwaited || this.#encoding.size > 0;
  }

  override withdraw(done: BatchDone): void {
    this.#encoding.delete(done);
    super.withdraw(done);
  }

  // Messages and ticks

  override receive(message: Message): void {
    if (this.lifeCycle.isSettingAside || !this.space.admits(message, this.raft)) return;
    this.batching.received(message);
    // A script's grant may be among the entries that the message brings or replaces.
    if (this.applier.waitsForGrant || !this.#isTooEarly(message)) super.receive(message);
  }

  /** Whether to ignore a message until more entries are applied. The leader retransmits. */
  #isTooEarly(message: Message): boolean {
    // A snapshot replaces the state machine, which would have to finish a long entry at once.
    if (message.type === 'snapshot') return this.applier.isBusy;
    // The leader reads old entries faster than they are applied, and has more of them than fit into memory.
    if (message.type !== 'append' || message.commit <= message.prevIndex + message.entries.length) return false;
    const log = this.raft?.log;
    if (log === undefined || log.bytes < MAX_UNAPPLIED_BYTES) return false;
    return log.slice(log.applied + 1, log.commit, MAX_UNAPPLIED_BYTES).length < log.commit - log.applied;
  }

  /** Call this every `TICK_MS`. */
  override tick(): void {
    if (this.applier.hasFailed) {
      this.failProposals();
      this.failReads();
      this.gaps.dropReaders();
    } else if (!this.isFailing) {
      this.applier.tick();
      if (this.keys.disk?.gate.isClosed) this.#retrySave(this.keys.disk);
      this.gaps.schedule(this.keys.outgoing.expireReservation);
      const log = this.raft && { first: this.retention.first, applied: this.raft.log.applied };
      this.keys.outgoing.tick(log, member => this.raft?.matchOf(member) ?? 0, this.#ports.workingMemory);
      this.#compaction.tick(this.space.isShort);
    }
    if (this.leads) this.clock.start();
    this.retention.tick();
    this.batching.tick();
    super.tick();
  }

  #retrySave({ gate }: ReplicaDisk): void {
    gate.tick();
    if (!this.isApplying && !this.lifeCycle.isSettingAside) this.apply([], () => {});
  }

  /** Whether this member has a lease to renew, bulk data to wait for, changes to save, or memory or files to free. */
  get needsTicks(): boolean {
    if (this.retention.spilled?.isEmpty === false || this.keys.isUnsaved || this.batching.isCollecting) return true;
    return this.#lease?.isWanted === true || this.hasBulkInFlight || this.keys.hasMemoryToFree;
  }

  /** Call this before the process exits. @returns whether writes may still wait for this follower's lease. */
  releaseLease(): boolean {
    return this.#lease?.release() === true && !this.leads;
  }

  /** One step of reclaiming memory and obsolete pages on disk. Call this often. */
  compact(): void {
    this.keys.freeReleased();
    this.gaps.schedule(this.#compact);
  }

  readonly #compact = (): void => {
    if (!this.lifeCycle.isSettingAside) this.keys.compact();
  };

  /** Writes the member to the disk again. */
  *rewrite(budget: RewriteBudget): Rewrite {
    return [...(yield* this.rewriteLog(budget)), ...(yield* this.#rewriteKeys(budget))];
  }

  *#rewriteKeys(budget: RewriteBudget): Rewrite {
    const disk = this.keys.disk!;
    let walk: { readonly machine: StateMachine; readonly steps: Rewrite } | undefined;
    for (; ; yield) {
      if (this.isApplying) this.gaps.schedule(budget.resume);
      // While a snapshot is being installed, the state machine is not the one on disk.
      if (this.isApplying || this.hasDiscardedKeys || this.keys.hasReceived || this.keys.isUnsaved) continue;
      // Only the disk has a replica that waits to be set aside. Otherwise it should have none without a member.
      if (this.raft === undefined) return this.lifeCycle.isSettingAside ? [] : disk.replicaRanges;
      const { machine } = this;
      if (walk?.machine !== machine) walk = { machine, steps: disk.rewrite(machine.replica, budget) };
      const step = walk.steps.next();
      disk.putState(this.lastApplied, machine.replica, this.lifeCycle.generation);
      if (step.done) return step.value;
    }
  }

  // Entries

  /** Readers under a lease, and the caches of tracking clients, must not wait for a batch. */
  protected override mayDeferApplying(): boolean {
    return this.batching.isCollecting && this.machine.effects.watcher === undefined && !this.#lease!.isWanted;
  }

  protected override mayHaveCommitted(): void {
    this.applier.lookForGrant();
  }

  protected apply(entries: readonly Entry[], done: (results: Results<BatchResult>) => void): void {
    this.versions.learnFrom(entries);
    this.applier.run(entries, results => {
      if (!this.leads && entries.some(entry => this.#isNewCommand(entry))) this.clock.observe(this.#appliedTime);
      done(results);
    });
  }

  /** Other entries carry no time, or one from before this process started. */
  #isNewCommand({ kind, index }: Entry): boolean {
    return kind === 'command' && index > this.lastRestored;
  }

  beforeScripts(): (() => void) | undefined {
    return this.#compaction.reservationFor(this.#ports.appliedBy);
  }

  applierIdle(): void {
    this.gaps.runReaders();
    // The last entries of a discarded member may not be committed, so nothing may act on them.
    if (this.lifeCycle.isSettingAside) return;
    this.#ports.applied();
    this.gaps.runTasks();
    this.run();
  }

  ranUpTo(index: number): void {
    this.lastApplied = index;
    if (this.keys.disk === undefined) this.machine.replica.discardUnsaved();
    else if (!this.lifeCycle.isSettingAside && !this.keys.disk.gate.isClosed)
      this.keys.disk.putState(index, this.machine.replica, this.lifeCycle.generation);
  }

  // Snapshots

  protected takeSnapshot(raft: RaftView): Compaction | undefined {
    return this.#compaction.takeSnapshot(raft);
  }

  /** Drops the entries up to this index, although the log is not long. */
  trimLog(upTo: number): void {
    this.#compaction.trimUpTo = upTo;
    this.run();
  }

  protected receiveChunk(chunk: SnapshotChunk): GroupSnapshot | undefined {
    if (chunk.offset === 0) {
      this.lifeCycle.finishApplying();
      this.retention.clear();
      // Memory never holds two large replicas: the Raft core has discarded the log, and the keys go with it.
      if (!chunk.isLast) {
        this.keys.discard();
        this.digests.clear();
        this.lastApplied = 0;
        if (this.space.mustReplaceKeys) this.#discardStoredKeys();
      }
      this.keys.beginSnapshot();
    }
    this.keys.addChunk(chunk, this.lifeCycle.generation);
    return chunk.isLast ? snapshotAt(chunk.snapshot) : undefined;
  }

  /** Empties the disk as Raft has emptied the log. The member keeps its id, its vote and its `Log.floor`. */
  #discardStoredKeys(): void {
    const [{ disk }, { term, vote, log }] = [this.keys, this.raft!];
    if (disk === undefined || !log.isDiscarded) return;
    disk.clear();
    disk.log.begin(this.id, { term, vote, floor: log.floor! }, snapshotAt(log.snapshot));
    disk.putState(0, this.machine.replica, this.lifeCycle.generation);
  }

  loadSnapshot(): void {
    if (!this.keys.hasReceived) return;
    this.lastApplied = this.keys.loadSnapshot();
    this.clock.observeSnapshot(this.#appliedTime);
    this.#adoptState();
  }

  /** Takes the log version from the state, because the log may have no entry left that carries it. */
  #adoptState(): void {
    this.digests.clear();
    this.versions.learn(this.machine.databases.shared.context.logVersion);
  }

  /** The time of the last applied entry. */
  get #appliedTime(): LogTime {
    return this.machine.databases.shared.context.time;
  }
}
