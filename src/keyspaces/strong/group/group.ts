import type { LogTime } from '../../../data/execution-context.ts';
import { commonVersion, type LogVersion, OLDEST_PROPOSED_VERSION } from '../../../data/log-version.ts';
import { assert } from '../../../lib/assert.ts';
import { COPIED_PER_SLICE } from '../../../lib/concat-in-slices.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import { runAllSteps, runInSlices } from '../../../lib/steps.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { NodeName } from '../../../ports/outbox.ts';
import { Configuration, type MemberId } from '../../../raft/configuration.ts';
import type { Entry } from '../../../raft/entry.ts';
import { Lease } from '../../../raft/lease.ts';
import type { Message } from '../../../raft/messages.ts';
import type { RaftLimits, RaftPorts } from '../../../raft/options.ts';
import { BOOTSTRAP_TERM, bootstrapSnapshot, type SnapshotChunk, type SnapshotMeta } from '../../../raft/snapshot.ts';
import type { GroupSnapshot, StoredGroup } from '../../../raft-host/group-log.ts';
import {
  type Compaction,
  type MemberPorts,
  RaftMember,
  type RaftView,
  type Results,
} from '../../../raft-host/raft-member.ts';
import type { RecordJournal } from '../../../store/observers.ts';
import { bytesOf, isRun, type Request } from '../../strong-request.ts';
import { type ScriptStatus, statusOf } from '../long-scripts/script-status.ts';
import type { GroupStatus, MemberStatus } from '../messages.ts';
import type { Replica } from '../replica.ts';
import {
  type Batch,
  type BatchDone,
  type BatchResult,
  encodeBatch,
  encodeLargeBatch,
  setHeader,
  versionOf,
} from '../requests/batch.ts';
import type { StaleReader } from '../requests/command-queue.ts';
import { errorReply } from '../requests/internal-request.ts';
import { countReplied } from '../requests/run-reply.ts';
import { SnapshotInstaller } from '../snapshot/install-snapshot.ts';
import { OutgoingSnapshots } from '../snapshot/outgoing-snapshots.ts';
import { StateDigests } from '../state-digests.ts';
import type { StateMachine } from '../state-machine.ts';
import type { ReplicaDisk, RestoredReplica } from '../storage/replica-disk.ts';
import { Applier, type EntryFailure, type RunningScript, type ScriptEvents } from './applier.ts';
import { compareGenerations, FIRST_GENERATION, type Generation } from './generation.ts';
import { LogClock } from './log-clock.ts';
import { DEFAULT_LOG_LIMITS, type LogLimits, maxLogBytes } from './log-limits.ts';
import { PendingWrites } from './pending-writes.ts';
import { MAX_ENTRY_BYTES } from './request-size.ts';
import { fitsVersion, VersionNegotiation } from './version-negotiation.ts';

/** An election starts 0.5 to 1 s after the leader's last message, so that writes resume within 2 s of its crash. */
export const TICK_MS = 50;

const LIMITS: Partial<RaftLimits> = {
  electionTicks: 10,
  maxBatchBytes: 1 << 20,
  maxCommandBytes: MAX_ENTRY_BYTES,
  maxUncommittedBytes: 64 << 20,
  discardsBeforeSnapshot: true,
  broadcastsCommits: false,
};

const MAX_WAITING_READERS = 1_000;

const NEEDS_ENTRY = 'UNAVAILABLE the disk refuses writes, and this read is so long that it needs an entry in the log';

const NO_JOURNAL: RecordJournal = { recordStored() {}, recordRemoved() {}, slotDropped() {}, cleared() {} };

interface IncomingReplica {
  readonly machine: StateMachine;
  readonly installer: SnapshotInstaller;
}

export interface GroupPorts extends MemberPorts, ScriptEvents {
  readonly clock: Clock;
  /** The keyspace's memory limit on this node in bytes; 0 means unlimited. */
  limitBytes(): number;
  /** `reads: local`. */
  readonly usesLeases: boolean;
  readonly heartbeatTicks: number;
  makeMachine(): StateMachine;
  /** The nodes in the group, as far as this node knows, even if it is not one of them. */
  members(): readonly NodeName[];
  /** The voters and their progress, as the leader last reported it. */
  appliedByVoters(): readonly MemberStatus[];
  /** The highest log version that the node is known to support. */
  versionOf(node: NodeName): LogVersion;
  /** Entries have been applied, and the keys can be read. */
  applied(): void;
  /** An entry has thrown, and this member has stopped. */
  failed(failure: EntryFailure): void;
  /** Runs the action in a later event-loop iteration. */
  later(action: () => void): void;
}

/**
 * This node's member of a strong keyspace's Raft group. The persisted dataset doubles as its snapshot, so the log on
 * disk stores only the snapshot's position. A follower that needs a snapshot gets a copy-on-write one
 * (`SnapshotEncoder`).
 */
export class Group extends RaftMember<BatchResult> implements StaleReader {
  protected readonly replicatesInParallel = true;
  readonly #actor: string;
  readonly #ports: GroupPorts;
  #generation = FIRST_GENERATION;
  #machine: StateMachine;
  /** Undefined if this node keeps the keyspace in memory. */
  #disk: ReplicaDisk | undefined;
  readonly versions: VersionNegotiation;
  readonly #logLimits: LogLimits;
  readonly clock: LogClock;
  readonly digests = new StateDigests();
  /** The last index that was in the log when this process started. */
  #lastRestored = 0;
  /** An installed snapshot, until it is durable and replaces the state machine. */
  #received: { readonly meta: SnapshotMeta; readonly machine: StateMachine } | undefined;
  /** How many member ids this process has retired. */
  #endedMembers = 0;
  /** The requests of this member's proposals, until they are applied. Decoding them again cost a tenth of a `SET`. */
  readonly #proposed = new WeakMap<BatchDone, readonly Request[]>();
  readonly #applier: Applier;
  #failedIndex = 0;
  #isSettingAside = false;
  /** The generation that `rebootstrap` is about to start. */
  #nextGeneration: Generation | undefined;
  /** The argument of `trimLog`, until the next compaction. */
  #trimmedUpTo = 0;
  /** Readers that wait for the applier. */
  #whenIdle: (() => void)[] = [];
  /** Background tasks that wait for the applier, the longest-waiting first. */
  readonly #dueTasks = new Set<() => void>();
  readonly #snapshots: OutgoingSnapshots;
  /** The snapshot that is being received. */
  #incoming: IncomingReplica | undefined;
  /** Replicas that were given up, until their memory is back with the operating system. */
  #released: readonly Replica[] = [];
  /** The proposals that are being encoded in time slices. */
  readonly #encoding = new Set<BatchDone>();
  readonly #pendingWrites = new PendingWrites();
  /** Undefined until this node has had a member. */
  #lease: Lease | undefined;
  /** The read requests that have needed no message. */
  localReads = 0;

  constructor(actor: string, ports: GroupPorts, logLimits = DEFAULT_LOG_LIMITS) {
    super(actor, ports, { ...LIMITS, heartbeatTicks: ports.heartbeatTicks });
    this.#logLimits = logLimits;
    this.#actor = actor;
    this.#machine = ports.makeMachine();
    this.#ports = ports;
    this.versions = new VersionNegotiation(() => commonVersion(ports.members().map(node => ports.versionOf(node))));
    this.clock = new LogClock(ports.clock);
    this.#applier = new Applier({
      machine: () => this.#machine,
      monotonicMs: () => ports.clock.monotonicMs(),
      committedAt: index => (index <= (this.raft?.log.commit ?? 0) ? entryAt(this.raft!.log, index) : undefined),
      beforeScripts: () => {
        const lagging = this.#votersBeyondLog();
        if (lagging.length === 0) return undefined;
        const compacted = this.raft!.log.snapshot.index;
        return () => this.#snapshots.reserve(this.lastApplied, lagging, compacted);
      },
      needsGrant: ports.needsGrant,
      killed: ports.killed,
      isOwn: ({ proposal }) => this.callbackOf(proposal) !== undefined,
      takeRequests: ({ proposal }) => {
        const done = this.callbackOf(proposal);
        const requests = done && this.#proposed.get(done);
        if (done !== undefined) this.#proposed.delete(done);
        return requests;
      },
      ran: index => {
        const { replica } = this.#machine;
        if (replica.expiresByLog) this.digests.ran(index, replica.header.digest);
      },
      save: (index, mustNotWait) => this.#disk?.saveEarly(index, this.#machine.databases, mustNotWait),
      failed: failure => {
        this.#failedIndex = failure.index;
        this.#whenIdle = [];
        ports.failed(failure);
      },
      idle: () => {
        for (const action of this.#whenIdle.splice(0)) action();
        // The last entries of a discarded member may not be committed, so nothing may act on them.
        if (this.#isSettingAside) return;
        ports.applied();
        this.#runDueTasks();
        this.run();
      },
      later: ports.later,
    });
    this.#snapshots = new OutgoingSnapshots(() => this.#machine.replica);
  }

  /** Enables persistence. Call this before the member starts. */
  setDisk(disk: ReplicaDisk): void {
    this.setLog(disk.log);
    this.#disk = disk;
  }

  /** Resumes the member that was persisted before a restart. Its dataset has already been loaded. */
  restore({ log, applied, generation }: RestoredReplica): void {
    this.#generation = generation;
    this.resume(log, applied);
  }

  get machine(): StateMachine {
    return this.#machine;
  }

  /** The memory that another member would need; 0 without keys, so that any node has room for a new shard. */
  get keyBytes(): number {
    const { keyCount, usedBytes } = this.#machine.databases;
    return keyCount === 0 ? 0 : usedBytes;
  }

  /** Bootstraps the group together with the other voters. */
  bootstrap(voters: readonly MemberId[]): void {
    this.bootstrapWith(snapshotAt(bootstrapSnapshot(new Configuration(voters))));
  }

  get isVoter(): boolean {
    return this.configuration?.isVoter(this.id) ?? false;
  }

  /** Whether clients' requests can run here: this member is an active voter. */
  get canServe(): boolean {
    return this.isVoter && !this.isSilent;
  }

  override get isSilent(): boolean {
    return this.isFailing || this.#applier.hasFailed;
  }

  /** The entry at which this member has stopped because of an exception; undefined if there is none. */
  get failedIndex(): number | undefined {
    return this.#applier.hasFailed ? this.#failedIndex : undefined;
  }

  get isOnlyVoter(): boolean {
    return this.configuration?.isOnlyVoter(this.id) ?? false;
  }

  /** Runs the action between two entries. Drops it if this member has stopped, or too many actions are waiting. */
  whenIdle(action: () => void): void {
    if (!this.#applier.isBusy) action();
    else if (!this.#applier.hasFailed && this.#whenIdle.length < MAX_WAITING_READERS) this.#whenIdle.push(action);
  }

  /**
   * Runs a recurring background task now, or once at the next pause between entries. While long entries follow each
   * other without a gap, no tick ever finds the applier idle.
   *
   * @param task the same function in every call.
   */
  betweenEntries(task: () => void): void {
    if (this.#applier.isBusy) this.#dueTasks.add(task);
    else task();
  }

  #runDueTasks(): void {
    for (const task of this.#dueTasks) {
      // A task's proposal may have started the next entries.
      if (this.#applier.isBusy) return;
      this.#dueTasks.delete(task);
      task();
    }
  }

  /** Whether this member is in the middle of a long entry, or has stopped in one. */
  get isApplying(): boolean {
    return this.#applier.isBusy;
  }

  /** Whether this member is occupied with a long or large entry and makes progress, so that requests should wait for it. */
  get isAdvancing(): boolean {
    if (this.#isSettingAside || (this.#applier.waitsForDisk && this.#disk!.refusesPages)) return false;
    return (this.#applier.isAdvancing || (this.hasBulkInFlight && this.leader !== undefined)) && !this.isSilent;
  }

  get script(): RunningScript | undefined {
    return this.#applier.script;
  }

  /** Undefined unless this member is making progress with a script. */
  get scriptStatus(): ScriptStatus | undefined {
    const { script } = this;
    return script !== undefined && this.isAdvancing ? statusOf(script, this.#machine) : undefined;
  }

  protected override mayHaveCommitted(): void {
    this.#applier.lookForGrant();
  }

  get leads(): boolean {
    return this.raft?.role === 'leader';
  }

  /** The version of the entries that this node proposes. The leader may raise it. */
  get logVersion(): LogVersion {
    return this.versions.known;
  }

  /** The version to announce to another node, which would ignore one that it does not know. */
  logVersionFor(node: NodeName): LogVersion {
    return commonVersion([this.logVersion, this.#ports.versionOf(node)]);
  }

  /** On the leader: whether the node supports the versions of all entries in the log. */
  canAdd(node: NodeName): boolean {
    return this.#ports.versionOf(node) >= this.versions.ofLeader(this.raft?.term ?? 0);
  }

  /** Proposes requests as one batch. @returns as `proposeBytes`. */
  propose(requests: readonly Request[], done: BatchDone): boolean {
    const version = this.logVersion;
    if (!requests.every(request => fitsVersion(version, request))) return false;
    // The leader overwrites this header.
    const time = { ms: this.#ports.clock.wallMs(), offsetMs: 0 };
    const batch = { version, time, limitBytes: 0, requests };
    // A large request is alone in its batch.
    const isLarge = requests.length === 1 && bytesOf(requests[0]!) > COPIED_PER_SLICE;
    return isLarge ? this.#proposeLarge(batch, done) : this.proposeBytes(encodeBatch(batch), done);
  }

  /** Copying a large request at once could take longer than an election timeout. */
  #proposeLarge(batch: Batch, done: BatchDone): boolean {
    if (this.leader === undefined || this.isSilent) return false;
    const steps = encodeLargeBatch(batch);
    const resume = (): void => {
      if (!this.#encoding.has(done)) return;
      const step = steps.next();
      if (!step.done) return this.#ports.later(resume);
      this.#encoding.delete(done);
      if (!this.proposeBytes(step.value, done)) done({ status: 'not-applied' });
    };
    this.#encoding.add(done);
    this.#ports.later(resume);
    return true;
  }

  override get isAwaited(): boolean {
    return super.isAwaited || this.#encoding.size > 0;
  }

  override withdraw(done: BatchDone): void {
    this.#encoding.delete(done);
    super.withdraw(done);
  }

  /** Like `propose`, for requests whose bytes never change. This member then applies them without decoding the entry. */
  proposeImmutable(requests: readonly Request[], done: BatchDone): boolean {
    this.#proposed.set(done, requests);
    return this.propose(requests, done);
  }

  /** Runs read-only requests: at once if that is linearizable, otherwise with ReadIndex. @returns as `propose`. */
  read(requests: readonly Request[], done: BatchDone): boolean {
    const leastMs = this.#timeOfLocalRead(requests);
    if (leastMs === undefined)
      return this.whenUpToDate(isUpToDate =>
        isUpToDate ? this.#readNow(requests, undefined, done) : done({ status: 'not-applied' }),
      );
    this.#readNow(requests, leastMs, done);
    return true;
  }

  /** Call this before the process exits. @returns whether writes may still wait for this follower's lease. */
  releaseLease(): boolean {
    return this.#lease?.release() === true && !this.leads;
  }

  /** The least log time for reads that need no message; undefined if they do need one. */
  #timeOfLocalRead(requests: readonly Request[]): number | undefined {
    const index = this.localReadIndex();
    if (index === undefined || !this.#hasReadableKeys) return undefined;
    const { time } = this.#machine.databases.shared.context;
    return this.#pendingWrites.timeFor(requests, this.raft!.log, this.lastApplied, index, time);
  }

  get #hasReadableKeys(): boolean {
    return this.#applier.isReadable && !this.hasDiscardedKeys;
  }

  /**
   * Reads the dataset, or proposes the requests if they have to go through the log.
   *
   * @param leastMs as `#timeOfLocalRead`.
   */
  #readNow(requests: readonly Request[], leastMs: number | undefined, done: BatchDone): void {
    const local = { nowMs: Math.max(leastMs ?? 0, this.clock.readMs()), expiresKeys: false };
    // Commands have the semantics of the last applied entry. If an older release wrote that, a new entry updates them.
    const isOutdated = this.#machine.databases.shared.context.logVersion < OLDEST_PROPOSED_VERSION;
    const joining = isOutdated ? undefined : this.#machine.read(requests, local, this.logVersion);
    if (joining === undefined) {
      if (!this.propose(requests, done)) done({ status: 'not-applied' });
      return;
    }
    runInSlices(joining, this.#ports.later, replies => {
      if (leastMs !== undefined) this.localReads += countReplied(requests, replies);
      // A node without a voter learns from the leader's polls that its replies may take a while.
      this.allowTimeFor(replies.reduce((bytes, { length }) => bytes + length, 0));
      done({ status: 'applied', replies });
    });
  }

  get canReadStale(): boolean {
    // The only voter is never stale, so after a restart it first applies its log.
    const leastIndex = Math.max(1, this.isOnlyVoter ? this.#lastRestored : 0);
    return this.canServe && this.#hasReadableKeys && this.lastApplied >= leastIndex;
  }

  readStale(requests: readonly Request[], done: (replies: readonly Buffer[]) => void): boolean {
    const local = { nowMs: this.clock.readMs(), expiresKeys: true };
    const joining = this.#machine.read(requests, local, this.logVersion);
    if (joining === undefined) return false;
    runInSlices(joining, this.#ports.later, replies => {
      this.localReads += countReplied(requests, replies);
      done(replies);
    });
    return true;
  }

  /**
   * Runs reads on the only voter while its disk rejects writes. No other member can have committed anything, so the
   * dataset is up to date once the restored log has been applied.
   *
   * @returns as `propose`.
   */
  readWithoutDisk(requests: readonly Request[], done: BatchDone): boolean {
    const isStuck = this.#applier.waitsForDisk ? this.#disk!.refusesPages : this.isFailing && !this.isApplying;
    if (!isStuck || !this.isOnlyVoter || this.lastApplied < this.#lastRestored) return false;
    const local = { nowMs: this.clock.readMs(), expiresKeys: true };
    const read = (request: Request): Buffer => {
      const joining = this.#machine.read([request], local, this.logVersion);
      if (joining !== undefined) return runAllSteps(joining)[0]!;
      // A run that has not started comes back as single commands.
      return isRun(request) ? NO_BYTES : errorReply(NEEDS_ENTRY);
    };
    done({ status: 'applied', replies: requests.map(read) });
    return true;
  }

  /**
   * Handles the leader's list of members. A removed member deletes its data. If the node is added again it has a new
   * id, because the old member's acknowledgements must not count for an empty log.
   */
  learnMembers({ term, isSettled, members }: GroupStatus): void {
    const isRemoved = isSettled && !members.some(({ id }) => id === this.id);
    if (this.raft === undefined || !isRemoved || term < this.raft.term || this.leads) return;
    // Finishing a long entry at once would block the node. The leader sends the list again.
    if (!this.#applier.isAdvancing) this.dropMember();
  }

  /** Ends this member, and deletes its log and keys. The remaining voters must have all that it has committed. */
  dropMember(): void {
    this.#nextGeneration = undefined;
    if (this.#isSettingAside) return;
    this.#finishApplying();
    this.#endMember();
    this.#disk?.clear();
    this.#discardKeys();
  }

  /** Ends a member that may have writes which no other has. Its keys are kept in a copy on disk. */
  setMemberAside(): void {
    if (this.#disk === undefined || this.raft === undefined) this.dropMember();
    else this.#endAfterWholeLog();
  }

  /** Sets aside whatever the disk has of a member that is not running. */
  setStoredMemberAside(): void {
    assert(this.raft === undefined, 'Cannot set a replica aside: its member is running');
    this.#discardKeys();
    this.#isSettingAside = this.#disk !== undefined;
    this.#disk?.setAside(() => {
      this.#isSettingAside = false;
    });
  }

  /** Whether this node still has the former member's keys. A new member would overwrite them. */
  get isSettingAside(): boolean {
    return this.#isSettingAside;
  }

  /** Replaces the state machine by an empty one, so that key versions too are rebuilt from the log. */
  #discardKeys(): void {
    this.#replaceMachine(this.#ports.makeMachine());
  }

  #replaceMachine(machine: StateMachine): void {
    this.#snapshots.clear();
    this.#release(this.#machine);
    this.#machine = machine;
  }

  /** Frees a machine's memory now, since the garbage collector may take long to do so. The disk is not affected. */
  #release(machine: StateMachine | undefined): void {
    if (machine === undefined) return;
    const { replica } = machine;
    replica.setJournals(() => NO_JOURNAL);
    for (const dataset of replica.databases.all) dataset.clear();
    this.#released = [...this.#released, replica];
  }

  /** One step of returning the memory of released replicas. */
  #freeReleased(): void {
    this.#released = this.#released.filter(({ databases }) => {
      const reservedBytes = (): number => databases.sum(dataset => dataset.reservedBytes);
      const before = reservedBytes();
      for (const dataset of databases.all) dataset.compact();
      return reservedBytes() < before;
    });
  }

  /** Whether this member has no keys in memory, because it is receiving a snapshot. With a disk, a restart reloads them. */
  get hasDiscardedKeys(): boolean {
    return this.#incoming !== undefined || this.raft?.log.isDiscarded === true;
  }

  /** Ends the entries in progress before the keys are replaced. If a script cannot end, they are discarded now. */
  #finishApplying(): void {
    if (this.#applier.finish()) return;
    this.#disk?.discardChanges();
    this.#discardKeys();
    this.lastApplied = 0;
    this.failProposals();
    this.failReads();
  }

  /** Retires this member. The node's next member has a new id. */
  #endMember(): void {
    this.#release(this.#received?.machine);
    this.#release(this.#incoming?.machine);
    this.#received = undefined;
    this.#incoming = undefined;
    this.end(`${this.#actor}~${++this.#endedMembers}`);
  }

  get generation(): Generation {
    return this.#generation;
  }

  /**
   * Handles the generation of an incoming message, and adopts a newer one. @returns false if the message is obsolete.
   */
  isCurrent(generation: Generation): boolean {
    const order = compareGenerations(generation, this.#generation);
    if (order > 0) {
      this.setMemberAside();
      this.#generation = generation;
      this.versions.reset();
    }
    return order >= 0;
  }

  /**
   * Bootstraps a new generation with this node as the only voter, once it has applied everything in its log. The other
   * nodes set their replicas aside when they see the new generation.
   */
  rebootstrap(number: number): void {
    assert(number > this.#generation.number, `Cannot bootstrap generation ${number}: it is not the latest`);
    this.#nextGeneration = { number, by: this.#actor };
    this.#endAfterWholeLog();
  }

  /** Whether `rebootstrap` is still applying the log. */
  get isBootstrapping(): boolean {
    return this.#nextGeneration !== undefined;
  }

  /** As `Applier.killRecoveredScript`. */
  killRecoveredScript(): boolean {
    return this.#applier.killRecoveredScript();
  }

  /**
   * Ends this member, and applies the rest of its log. Clients may have been told that those entries are committed,
   * although this member has not learned that. The keys then start the next generation, or are set aside.
   *
   * Until then the disk keeps the member as it was, so a restart resumes it.
   */
  #endAfterWholeLog(): void {
    const [log, generation] = [this.raft?.log, this.#generation];
    const last = log?.last ?? 0;
    const isInMemory = !this.hasDiscardedKeys || this.#received !== undefined;
    this.#isSettingAside = true;
    this.loadSnapshot();
    this.#endMember();
    const rest = (): readonly Entry[] => {
      const next = this.lastApplied + 1;
      const entries = log !== undefined && next >= log.first && next <= last ? log.slice(next, last) : [];
      if (this.isBootstrapping) this.#learnVersion(entries);
      return entries;
    };
    const done = (): void => {
      if (this.#nextGeneration !== undefined) return this.#beginGeneration(this.#nextGeneration, last + 1);
      if (isInMemory) this.#disk?.putState(last, this.#machine.replica, generation);
      this.setStoredMemberAside();
    };
    this.#applier.recover(index => log && entryAt(log, index), rest, done);
  }

  #beginGeneration(generation: Generation, index: number): void {
    this.#isSettingAside = false;
    this.#nextGeneration = undefined;
    this.#generation = generation;
    this.#machine.shard.recover();
    this.bootstrapWith(snapshotAt({ index, term: BOOTSTRAP_TERM, configuration: new Configuration([this.id]) }));
  }

  override receive(message: Message): void {
    if (this.#isSettingAside) return;
    // A snapshot replaces the state machine, which would have to finish a long entry at once. The leader retransmits.
    // But a script's grant may be among the entries that the snapshot replaces.
    if (message.type !== 'snapshot' || !this.#applier.isBusy || this.#applier.waitsForGrant) super.receive(message);
  }

  /** Call this every `TICK_MS`. */
  override tick(): void {
    if (this.#applier.hasFailed) {
      this.failProposals();
      this.failReads();
    } else if (!this.isFailing) {
      this.#applier.tick();
      this.betweenEntries(this.#snapshots.expireReservation);
      this.#snapshots.tick(this.raft?.log, member => this.raft?.matchOf(member) ?? 0);
    }
    super.tick();
  }

  /** Whether this member has a lease to renew, bulk data to wait for, or memory to free. */
  get needsTicks(): boolean {
    if (this.#lease?.isWanted || this.hasBulkInFlight || this.#released.length > 0) return true;
    if (this.#snapshots.hasReservation) return true;
    return this.#machine.databases.all.some(({ collections }) => collections.pages.hasReleased);
  }

  /** One step of reclaiming memory and obsolete pages on disk. Call this often. */
  compact(): void {
    if (this.#released.length > 0) this.#freeReleased();
    this.betweenEntries(this.#compact);
  }

  readonly #compact = (): void => {
    // While a snapshot is being installed, the state machine is not the one on disk.
    if (this.#incoming !== undefined || this.#received !== undefined || this.#isSettingAside) return;
    for (const dataset of this.#machine.databases.all) dataset.compact();
    this.#disk?.compact(this.#machine.databases);
  };

  protected starting({ entries }: StoredGroup, isNew: boolean): Omit<RaftPorts, 'random'> {
    assert(!this.#isSettingAside, 'Cannot start a member: the last one is still being set aside');
    if (isNew) {
      this.#disk?.persist(this.#machine.replica);
      this.#disk?.putState(this.lastApplied, this.#machine.replica, this.#generation);
    }
    this.clock.restore(this.#appliedTime);
    this.#adoptState();
    this.#lastRestored = entries.at(-1)?.index ?? this.lastApplied;
    const complete = (data: Uint8Array): void =>
      setHeader(data, {
        version: this.versions.append(this.raft!.term),
        time: this.clock.next(this.#appliedTime.ms),
        limitBytes: this.#ports.limitBytes(),
      });
    const lease = new Lease(this.#ports.clock, this.#ports.usesLeases);
    // This process has bootstrapped the group again, and a survivor of the previous generation may still hold a lease.
    if (lease.isEnabled && this.#generation.by === this.#actor) lease.promise();
    this.#lease = lease;
    return { snapshots: this.#snapshots, complete, lease };
  }

  // Entries

  protected apply(entries: readonly Entry[], done: (results: Results<BatchResult>) => void): void {
    this.#learnVersion(entries);
    this.#applier.run(entries, results => {
      if (entries.length > 0) this.#ranUpTo(entries.at(-1)!.index);
      if (!this.leads && entries.some(entry => this.#isNewCommand(entry))) this.clock.observe(this.#appliedTime);
      done(results);
    });
  }

  /** Other entries carry no time, or one from before this process started. */
  #isNewCommand({ kind, index }: Entry): boolean {
    return kind === 'command' && index > this.#lastRestored;
  }

  #ranUpTo(index: number): void {
    this.lastApplied = index;
    if (this.#disk === undefined) this.#machine.replica.discardUnsaved();
    else if (!this.#isSettingAside) this.#disk.putState(index, this.#machine.replica, this.#generation);
  }

  #learnVersion(entries: readonly Entry[]): void {
    for (const entry of entries) if (entry.kind === 'command') this.versions.learn(versionOf(entry.data));
  }

  // Snapshots

  protected receiveChunk({ snapshot, offset, data, isLast }: SnapshotChunk): GroupSnapshot | undefined {
    if (offset === 0) this.#beginIncoming(isLast);
    const { machine, installer } = this.#incoming!;
    installer.add(data);
    // Backpressure: the chunk is acknowledged once it is on disk.
    this.#disk?.log.awaitDisk();
    if (!isLast) return undefined;
    this.#incoming = undefined;
    this.#disk?.putState(snapshot.index, machine.replica, this.#generation, this.#disk.otherSide);
    this.#received = { meta: snapshot, machine };
    return snapshotAt(snapshot);
  }

  /** Memory never holds two large replicas: the Raft core has discarded the log, and the keys go with it. */
  #beginIncoming(isOnlyChunk: boolean): void {
    this.#finishApplying();
    this.#release(this.#incoming?.machine);
    if (!isOnlyChunk) {
      this.#discardKeys();
      this.digests.clear();
      this.lastApplied = 0;
    }
    const machine = this.#ports.makeMachine();
    this.#disk?.persist(machine.replica, this.#disk.otherSide);
    const installer = new SnapshotInstaller(machine.replica, (position, page, content) =>
      this.#disk?.putIncoming(position, page, content),
    );
    this.#incoming = { machine, installer };
  }

  protected loadSnapshot(): void {
    if (this.#received === undefined) return;
    this.#replaceMachine(this.#received.machine);
    this.lastApplied = this.#received.meta.index;
    this.#received = undefined;
    this.clock.observeSnapshot(this.#appliedTime);
    this.#adoptState();
  }

  /** Takes the log version from the state, because the log may have no entry left that carries it. */
  #adoptState(): void {
    this.digests.clear();
    this.versions.learn(this.#machine.databases.shared.context.logVersion);
  }

  /** The time of the last applied entry. */
  get #appliedTime(): LogTime {
    return this.#machine.databases.shared.context.time;
  }

  /** Followers need the entries after this index once they have their snapshots. Infinite unless this member leads. */
  get retainAfterIndex(): number {
    return this.leads ? this.#snapshots.retainAfterIndex : Number.POSITIVE_INFINITY;
  }

  /** Drops the entries up to this index, although the log is not long. */
  trimLog(upTo: number): void {
    this.#trimmedUpTo = upTo;
    this.run();
  }

  /**
   * Compacts the older half of a long log. Followers that need a snapshot get one of the current state, and the entries
   * after it are retained until they have caught up.
   */
  protected takeSnapshot(raft: RaftView): Compaction | undefined {
    const { log } = raft;
    const { compactAfter, compactAfterEntries } = this.#logLimits;
    const isDue = log.grownBytes >= compactAfter || log.applied - log.snapshot.index >= compactAfterEntries;
    if (this.#applier.isBusy) return this.#takeReserved(raft);
    if (!isDue && !this.#snapshots.isSnapshotNeeded) return this.#trimmedUpTo > 0 ? this.#trim(raft) : undefined;
    const meta = raft.snapshotMeta();
    this.#snapshots.begin(meta.index);
    if (meta.index === log.snapshot.index) return undefined;
    // By count alone, many short entries would keep a few large ones in memory.
    const half = Math.min(Math.floor((log.applied - log.first + 1) / 2), log.countLatest(log.bytes / 2));
    const retained =
      log.bytes > this.#maxLogBytes ? half : Math.max(half, log.applied - this.#snapshots.retainAfterIndex);
    return { snapshot: snapshotAt(meta), retained };
  }

  /** The other voters that may need a snapshot from this member. */
  #votersBeyondLog(): readonly MemberId[] {
    const base = (this.raft?.log.first ?? 0) - 1;
    if (base <= 0) return [];
    return this.#ports.appliedByVoters().flatMap(({ id, applied }) => (id !== this.id && applied < base ? id : []));
  }

  /** Starts the snapshots that were reserved before the entries in progress. No entry is dropped. */
  #takeReserved(raft: RaftView): Compaction | undefined {
    const { snapshot, first } = raft.log;
    const index = this.#snapshots.isSnapshotNeeded ? this.#snapshots.beginReserved(snapshot.index) : undefined;
    if (index === undefined || index === snapshot.index) return undefined;
    return { snapshot: snapshotAt(raft.snapshotMeta(index)), retained: index - first + 1 };
  }

  #trim(raft: RaftView): Compaction | undefined {
    const { first, applied } = raft.log;
    const upTo = Math.min(this.#trimmedUpTo, applied);
    this.#trimmedUpTo = 0;
    if (upTo < first) return undefined;
    return { snapshot: snapshotAt(raft.snapshotMeta()), retained: applied - upTo };
  }

  get #maxLogBytes(): number {
    return maxLogBytes(this.#logLimits, this.#machine.databases.usedBytes);
  }

  /**
   * Whether the log is on course to reach its limit before a follower has its snapshot. The first quarter of the limit
   * is always allowed, the next half in proportion to the transfer's progress, and the last quarter is for writes in
   * flight.
   */
  get outgrowsSnapshots(): boolean {
    const { progress } = this.#snapshots;
    if (progress === undefined || this.raft === undefined) return false;
    return this.raft.log.bytes > this.#maxLogBytes * (0.25 + 0.5 * progress);
  }
}

function entryAt(log: RaftView['log'], index: number): Entry | undefined {
  return index >= log.first && index <= log.last ? log.slice(index, index)[0] : undefined;
}

function snapshotAt(meta: SnapshotMeta): GroupSnapshot {
  return { meta, bytes: Buffer.alloc(0) };
}
