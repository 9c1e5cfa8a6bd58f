import { assert } from '../lib/assert.ts';
import type { ConfigurationChange, MemberId } from './configuration.ts';
import type { Effects, HardState, Role } from './effects.ts';
import { Election } from './election.ts';
import type { Entry } from './entry.ts';
import { Follower } from './follower.ts';
import { Leader } from './leader.ts';
import { Log } from './log.ts';
import type { Message, MessageBody, MessageOf } from './messages.ts';
import type { NeededEntries } from './older-entries.ts';
import {
  type DurableState,
  limitsOf,
  type RaftLimits,
  type RaftOptions,
  type RaftPorts,
  refusalBySize,
} from './options.ts';
import { PendingReads } from './pending-reads.ts';
import { PROPOSAL_WINDOW, Proposals } from './proposals.ts';
import type { Refusal, Submission } from './refusal.ts';
import { BOOTSTRAP_TERM, type SnapshotMeta } from './snapshot.ts';
import { SnapshotSender } from './snapshot-sender.ts';

/**
 * One member of a Raft group as a pure state machine: messages and ticks in, effects out. `effects.ts` defines their
 * order.
 *
 * Sources: D. Ongaro, J. Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014 (§ in comments), and D.
 * Ongaro, "Consensus: Bridging Theory and Practice", 2014 (thesis §). Start with `docs/internals/raft.md`.
 *
 * Methods only change the state; `takeEffects` returns what the caller has to do. A message may be lost, repeated,
 * delayed, or come from a node that is not a member.
 */
export class Raft {
  readonly id: MemberId;
  readonly #actor: string;
  readonly #limits: RaftLimits;
  readonly #ports: RaftPorts;
  readonly #log: Log;
  readonly #election: Election;
  /** Only while this member is the leader. */
  #leader: Leader | undefined;
  /** The latest leader that this member knows of, in any term. */
  #lastLeader: MemberId | undefined;
  readonly #snapshots: SnapshotSender;
  readonly #follower: Follower;
  readonly #proposals: Proposals;
  readonly #reads = new PendingReads();
  #messages: Message[] = [];
  #persistedHardState: HardState;
  #outstanding: Effects | undefined;

  /**
   * Starts as a follower with the state on disk. The initial members of a group start with `bootstrapSnapshot`, a
   * member that joins later with `EMPTY_SNAPSHOT`.
   */
  constructor(options: RaftOptions, ports: RaftPorts, durable: DurableState) {
    const { hardState, snapshot, entries, applied } = durable;
    this.id = options.id;
    this.#actor = options.actor;
    this.#limits = limitsOf(options);
    this.#ports = ports;
    this.#log = new Log(snapshot, entriesAfter(snapshot, entries), applied, hardState.floor);
    const send = this.#send.bind(this);
    this.#election = new Election(this.id, this.#log, hardState, this.#limits.electionTicks, {
      random: ports.random,
      send,
      isPromised: () => ports.lease?.isPromised === true,
      isSalvaged: () => ports.isSalvaged?.() === true,
      won: () => this.#becomeLeader(),
      leaderChanged: leader => this.#onLeaderChanged(leader),
    });
    this.#persistedHardState = hardState;
    this.#follower = new Follower(options.actor, this.#log, ports.lease, this.#limits, send);
    this.#snapshots = new SnapshotSender(ports.snapshots, this.#limits, send);
    this.#proposals = new Proposals(options.actor);
    // An earlier process of this member may have made a promise.
    if (hardState.term > BOOTSTRAP_TERM && !this.#log.configurations.latest.isOnlyVoter(this.id))
      ports.lease?.promise();
  }

  get term(): number {
    return this.#election.term;
  }

  get vote(): MemberId | undefined {
    return this.#election.vote;
  }

  get role(): Role {
    return this.#election.role;
  }

  /** The leader of this term, if this member knows it. */
  get leaderId(): MemberId | undefined {
    return this.#election.leaderId;
  }

  /** Read-only. */
  get log(): Omit<
    Log,
    | 'append'
    | 'accept'
    | 'hadAcknowledged'
    | 'commitTo'
    | 'takeCommitted'
    | 'takeUnpersisted'
    | 'persisted'
    | 'compact'
    | 'restore'
    | 'discard'
  > {
    return this.#log;
  }

  get transferTarget(): MemberId | undefined {
    return this.#leader?.transferTarget;
  }

  /** On a leader: the last entry that the member is known to have on disk, equal to the leader's. Otherwise 0. */
  matchOf(member: MemberId): number {
    return this.#leader?.replication.matchOf(member) ?? 0;
  }

  /** What the host should keep for other members. A follower keeps what its leader does, as far as it has that. */
  get neededEntries(): readonly NeededEntries[] {
    if (this.#leader !== undefined) return this.#leader.replication.neededEntries;
    const first = Math.min(this.#log.first, this.#ports.older?.first ?? this.#log.first);
    return [{ after: Math.max(this.#follower.neededAfter, first - 1), mayFollowSnapshot: true }];
  }

  // Requests

  /**
   * Replicates a command, through the leader if this member is not it. The outcome arrives as a decision in the
   * effects. The caller must not change `data` afterwards.
   */
  propose(data: Uint8Array): Submission {
    if (this.#proposals.isFull) return { refusal: { reason: 'too-many-pending', max: PROPOSAL_WINDOW } };
    if (this.#leader !== undefined) {
      const number = this.#proposals.nextNumber;
      const refusal = this.#leader.propose({ origin: this.#actor, number }, data);
      return refusal === undefined ? { number: this.#proposals.begin(this.term) } : { refusal };
    }
    if (this.leaderId === undefined) return { refusal: { reason: 'no-leader' } };
    const refusal = refusalBySize(this.#limits, data.length, this.#proposals.forwardedBytes);
    return refusal === undefined ? { number: this.#proposals.begin(this.term, data) } : { refusal };
  }

  /**
   * Abandons a proposal. A follower stops forwarding it, and reports no decision. On a leader it is already in the log,
   * so nothing changes.
   *
   * @returns whether it will certainly not be committed, and so is safe to retry.
   */
  withdraw(number: number): boolean {
    return this.#proposals.withdraw(number);
  }

  /**
   * Starts a linearizable read (ReadIndex). Its number appears in `Effects.reads` when the state machine can serve it.
   */
  read(): Submission {
    const max = this.#limits.maxPendingReads;
    if (this.leaderId === undefined) return { refusal: { reason: 'no-leader' } };
    if (this.#reads.size >= max) return { refusal: { reason: 'too-many-pending', max } };
    return { number: this.#reads.begin() };
  }

  /**
   * For a linearizable read without any message: an index that no member has committed beyond. Entries up to it that are
   * not applied yet may or may not be committed. Undefined unless this member holds a lease or is the only voter.
   */
  localReadIndex(): number | undefined {
    const leader = this.#leader;
    if (leader === undefined) return this.#ports.lease?.read() ? this.#log.last : undefined;
    const mayRead = leader.hasCommittedOwnTerm && (leader.isUnopposed || this.#ports.lease?.read());
    return mayRead ? this.#log.commit : undefined;
  }

  /**
   * Adds, promotes or removes one member. Only the leader can do this. The outcome arrives as a decision in the
   * effects.
   */
  changeConfiguration(change: ConfigurationChange): Submission {
    if (this.#leader === undefined) return { refusal: { reason: 'not-leader', leader: this.leaderId } };
    if (this.#proposals.isFull) return { refusal: { reason: 'too-many-pending', max: PROPOSAL_WINDOW } };
    const proposal = { origin: this.#actor, number: this.#proposals.nextNumber };
    const refusal = this.#leader.changeConfiguration(proposal, change);
    return refusal === undefined ? { number: this.#proposals.begin(this.term) } : { refusal };
  }

  /**
   * Transfers leadership to another voter, if that one can take it within an election timeout. Only the leader can do
   * this.
   */
  transferLeadership(target: MemberId): Refusal | undefined {
    if (this.#leader === undefined) return { reason: 'not-leader', leader: this.leaderId };
    return this.#leader.transferTo(target);
  }

  /** Starts an election now instead of after the election timeout. */
  campaign(): void {
    this.#election.campaign();
  }

  /** The metadata of a snapshot of the state after the entry at `index`. */
  snapshotMeta(index = this.#log.applied): SnapshotMeta {
    return this.#log.snapshotMeta(index);
  }

  /**
   * Drops the entries that a snapshot covers, except the last `retained`, which serve followers that lag. The snapshot
   * must be durable, and available from `SnapshotReader`.
   */
  compact(snapshot: SnapshotMeta, retained = 0): void {
    this.#log.compact(snapshot, retained);
  }

  // Effects

  /**
   * The next work for the host; undefined if there is none. The previous effects must be `done`.
   *
   * @param holdsBack whether to return no entries to apply and no reads, as while the host applies earlier entries.
   */
  takeEffects(holdsBack = false): Effects | undefined {
    assert(this.#outstanding === undefined, 'Cannot take effects: the last ones are not done');
    this.#flush();
    const snapshotChunks = this.#follower.incomingSnapshot.takeChunks();
    const entries = this.#log.takeUnpersisted();
    const committed = holdsBack ? [] : this.#log.takeCommitted(this.#limits.maxBatchBytes);
    this.#proposals.committed(committed);
    const effects: Effects = {
      hardState: this.#takeHardState(),
      snapshotChunks,
      entries,
      messages: this.#messages,
      committed,
      decisions: this.#proposals.takeDecisions(),
      reads: holdsBack ? [] : this.#reads.takeReady(this.#log.applied),
    };
    if (isEmpty(effects)) return undefined;
    this.#messages = [];
    this.#outstanding = effects;
    return effects;
  }

  /** The caller has persisted, sent, applied and answered these effects. */
  done(effects: Effects): void {
    assert(effects === this.#outstanding, 'Cannot complete effects: they are not the outstanding ones');
    this.#outstanding = undefined;
    this.#log.persisted();
    this.#advanceLeader();
  }

  /**
   * The heartbeats and their replies, which the host may send while it still persists the outstanding effects: they
   * depend only on the hard state. Empty if that is not durable.
   */
  takeHeartbeats(): readonly Message[] {
    if (this.#outstanding?.hardState !== undefined || this.#hasNewHardState()) return [];
    const heartbeats = this.#messages.filter(isHeartbeat);
    if (heartbeats.length > 0) this.#messages = this.#messages.filter(message => !isHeartbeat(message));
    return heartbeats;
  }

  #hasNewHardState(): boolean {
    const { term, vote, floor } = this.#persistedHardState;
    return term !== this.term || vote !== this.vote || floor !== this.#log.floor;
  }

  #takeHardState(): HardState | undefined {
    if (!this.#hasNewHardState()) return undefined;
    const { floor } = this.#log;
    this.#persistedHardState = { term: this.term, vote: this.vote, ...(floor && { floor }) };
    return this.#persistedHardState;
  }

  /** Creates the messages that follow from changes since the last effects. */
  #flush(): void {
    if (this.#leader !== undefined) {
      const number = this.#reads.takeDue();
      if (number !== undefined) this.#leader.read({ member: this.id, origin: this.#actor, number });
      this.#advanceLeader();
      // Undefined if it has stepped down.
      this.#leader?.flush();
    } else {
      this.#snapshots.flush();
      if (this.leaderId !== undefined) this.#forwardToLeader(this.leaderId);
    }
  }

  #forwardToLeader(leader: MemberId): void {
    const { electionTicks, maxBatchBytes } = this.#limits;
    const origin = this.#actor;
    const number = this.#reads.takeDue();
    if (number !== undefined) this.#send(leader, { type: 'read', origin, number });
    for (;;) {
      const commands = this.#proposals.takeDue(this.term, electionTicks, maxBatchBytes);
      if (commands.length === 0) return;
      this.#send(leader, { type: 'forward', origin, floor: this.#proposals.floor, commands });
    }
  }

  /** On a leader: advances the commit index, confirms reads, and steps down if its own removal is committed. */
  #advanceLeader(): void {
    const leader = this.#leader;
    if (leader === undefined) return;
    leader.advanceCommit();
    for (const { number, index } of leader.answerReads()) this.#reads.confirm(number, index);
    if (!leader.isRemoved) return;
    // Tells the others that the removal is committed.
    leader.flush();
    this.#election.becomeFollower(this.term, undefined);
  }

  // Ticks

  tick(): void {
    this.#proposals.tick();
    this.#snapshots.tick();
    // While this member's disk holds back the acknowledgements, the sender's silence means nothing.
    if (this.#outstanding === undefined) this.#follower.incomingSnapshot.tick();
    this.#reads.tick(this.#limits.heartbeatTicks);
    if (this.#leader === undefined) this.#election.tick();
    else if (!this.#leader.tick()) this.#election.becomeFollower(this.term, undefined);
  }

  /** For a host that has suspended a follower's ticks: the leader was last known to be alive this many ticks ago. */
  heardFromLeader(ticksAgo: number): void {
    this.#election.setElapsed(ticksAgo);
  }

  // Messages

  /** Handles a well-formed message from another member. */
  receive(message: Message): void {
    const { from, to, term } = message;
    if (to !== this.id || from === this.id) return;
    if (message.type === 'snapshot-reply') this.#snapshots.onSnapshotReply(message);
    if (message.type === 'snapshot' && this.#continuesTransfer(message)) return this.#onSnapshot(message);
    if (term < this.term) return this.#replyStaleTerm(message);
    if (term > this.term && !this.#election.onLaterTerm(message)) return;
    if (message.type === 'pre-vote') this.#election.onPreVote(message);
    else if (message.type === 'vote') this.#election.onVote(message);
    else if (this.#leader === undefined) this.#stepFollower(message);
    else this.#stepLeader(this.#leader, message);
    this.#advanceLeader();
  }

  /** Such a chunk may come from a former leader, so it neither needs the current term nor says who leads. */
  #continuesTransfer({ from, term, chunk }: MessageOf<'snapshot'>): boolean {
    if (term > this.term || this.#leader !== undefined) return false;
    return this.#follower.incomingSnapshot.isContinuedBy(from, term, chunk);
  }

  /** Tells the sender of an outdated request the current term (§5.1). Outdated replies are dropped. */
  #replyStaleTerm({ type, from }: Message): void {
    switch (type) {
      case 'pre-vote':
      case 'vote':
      case 'append':
      case 'heartbeat':
      case 'snapshot':
        this.#send(from, { type: 'stale-term' });
    }
  }

  #stepLeader(leader: Leader, message: Message): void {
    switch (message.type) {
      case 'append-reply':
        leader.replication.onAppendReply(message);
        return leader.continueTransfer();
      case 'append-refused':
        return leader.replication.onAppendRefused(message);
      case 'heartbeat-reply':
        return leader.onHeartbeatReply(message);
      case 'snapshot-reply':
        return leader.replication.onSnapshotReply(message);
      case 'forward':
        return leader.onForward(message);
      case 'read':
        return leader.onRead(message);
    }
  }

  /**
   * Handles a message as a follower or candidate. The sender of `append`, `heartbeat` or `snapshot` has won this term's
   * election (§5.2).
   */
  #stepFollower(message: Message): void {
    switch (message.type) {
      case 'pre-vote-reply':
        return this.#election.onPreVoteReply(message);
      case 'vote-reply':
        return this.#election.onVoteReply(message);
      case 'append':
        this.#election.heardFromLeader(message.from);
        return this.#follower.onAppend(message);
      case 'heartbeat':
        this.#election.heardFromLeader(message.from);
        return this.#follower.onHeartbeat(message, this.#ports.shortage?.(message.term));
      case 'snapshot':
        this.#election.heardFromLeader(message.from);
        return this.#onSnapshot(message);
      case 'append-reply':
        return this.#snapshots.onAppendReply(message);
      case 'timeout-now':
        if (message.from === this.leaderId) this.#election.onTimeoutNow();
        return;
      case 'lease':
        return this.#follower.onLease(message);
      case 'read-reply':
        return this.#onReadReply(message);
      case 'forward-refused':
        return this.#onForwardRefused(message);
    }
  }

  #onSnapshot(message: MessageOf<'snapshot'>): void {
    if (this.#follower.onSnapshot(message)) this.#proposals.snapshotInstalled(message.chunk.snapshot.term);
  }

  #onReadReply({ origin, number, index }: MessageOf<'read-reply'>): void {
    if (origin === this.#actor) this.#reads.confirm(number, index);
  }

  #onForwardRefused({ origin, number, term, refusal }: MessageOf<'forward-refused'>): void {
    if (origin === this.#actor) this.#proposals.refused(number, term, refusal);
  }

  // Leadership

  #becomeLeader(): void {
    this.#leader = new Leader({
      id: this.id,
      term: this.term,
      log: this.#log,
      limits: this.#limits,
      snapshots: this.#snapshots,
      older: this.#ports.older,
      predecessor: this.#lastLeader,
      lease: this.#ports.lease,
      complete: data => this.#ports.complete?.(data) ?? data,
      mayAppend: (bytes, uncommittedBytes) => this.#ports.mayAppend?.(bytes, uncommittedBytes) ?? true,
      send: (to, body) => this.#send(to, body),
    });
    this.#lastLeader = this.id;
    this.#reads.resend();
  }

  #onLeaderChanged(leader: MemberId | undefined): void {
    this.#leader = undefined;
    this.#lastLeader = leader ?? this.#lastLeader;
    if (leader !== undefined) this.#reads.resend();
  }

  #send(to: MemberId, body: MessageBody, term = this.term): void {
    if (this.#messages.length >= this.#limits.maxWaitingMessages) return;
    this.#messages.push({ from: this.id, to, term, ...body });
  }
}

/**
 * The entries after the snapshot. If the entry at the snapshot's index has another term, all entries were written
 * before the snapshot arrived and are void.
 */
function entriesAfter(snapshot: SnapshotMeta, entries: readonly Entry[]): readonly Entry[] {
  const known = entries.find(({ index }) => index === snapshot.index);
  if (known !== undefined && known.term !== snapshot.term) return [];
  return entries.filter(({ index }) => index > snapshot.index);
}

function isHeartbeat({ type }: Message): boolean {
  return type === 'heartbeat' || type === 'heartbeat-reply';
}

function isEmpty(effects: Effects): boolean {
  const { hardState, snapshotChunks, entries, messages, committed, decisions, reads } = effects;
  const items = snapshotChunks.length + entries.length + messages.length + committed.length;
  return hardState === undefined && items + decisions.length + reads.length === 0;
}
