import { assert } from '../lib/assert.ts';
import type { Configuration, ConfigurationChange, MemberId } from './configuration.ts';
import { type EntryBody, entryBytes, type ProposalId } from './entry.ts';
import { ForwardedCommands, type ForwardOutcome } from './forwarded-commands.ts';
import type { LeaderContext } from './leader-context.ts';
import { LeaseGrants } from './lease-grants.ts';
import type { MessageOf } from './messages.ts';
import { refusalBySize } from './options.ts';
import type { ConfirmedRead } from './pending-reads.ts';
import { ReadIndex, type ReadRequest } from './read-index.ts';
import type { ProposalRefusal, Refusal } from './refusal.ts';
import { Replication } from './replication.ts';

interface Transfer {
  readonly to: MemberId;
  /** Counted once all read leases have ended; undefined before. */
  ticks: number | undefined;
}

const NO_READS: readonly ConfirmedRead[] = [];
const NO_HOLDERS: readonly MemberId[] = [];

/** The state that only a leader has. It is created at the election and dropped when the leader steps down. */
export class Leader {
  readonly #context: LeaderContext;
  readonly replication: Replication;
  readonly #reads: ReadIndex;
  /** Undefined unless this member uses read leases. */
  readonly #grants: LeaseGrants | undefined;
  readonly #forwarded = new ForwardedCommands();
  #transfer: Transfer | undefined;
  /** The bytes of all entries after index `#countedTo`, which is the commit index at the last count. */
  #uncommittedBytes = 0;
  #countedTo: number;
  #ticksSinceHeartbeat = 0;
  /** The commit index at the last heartbeat. A later one is announced at the next tick. */
  #announcedCommit = 0;
  #ticksSinceQuorum = 0;

  constructor(context: LeaderContext) {
    this.#context = context;
    const { id, log, lease } = context;
    this.replication = new Replication(context);
    if (lease?.isEnabled) this.#grants = new LeaseGrants(context, lease, member => this.replication.matchOf(member));
    this.#reads = new ReadIndex(id);
    this.#countedTo = log.commit;
    for (const entry of log.slice(log.commit + 1, log.last)) this.#uncommittedBytes += entryBytes(entry);
    // The first entry of the leader's own term. Entries of earlier terms are committed together with it (§8).
    this.#append({ kind: 'empty' });
  }

  get hasCommittedOwnTerm(): boolean {
    const { log, term } = this.#context;
    return log.termAt(log.commit) === term;
  }

  /** The member that leadership is being transferred to. */
  get transferTarget(): MemberId | undefined {
    return this.#transfer?.to;
  }

  /**
   * CheckQuorum (thesis §6.2). @returns false if no majority responded within an election timeout, or a majority has
   * no space for the next entry: the leader must step down.
   */
  tick(): boolean {
    const { electionTicks, heartbeatTicks, broadcastsCommits } = this.#context.limits;
    this.#grants?.tick();
    if (this.#transfer !== undefined) this.#tickTransfer(this.#transfer);
    const hasNewCommit = !broadcastsCommits && this.#context.log.commit > this.#announcedCommit;
    if (++this.#ticksSinceHeartbeat >= heartbeatTicks || hasNewCommit) this.#heartbeat();
    if (++this.#ticksSinceQuorum < electionTicks) return true;
    this.#ticksSinceQuorum = 0;
    return this.replication.checkQuorum() && !this.replication.isMajorityFull;
  }

  // Proposals

  /** Appends the command, unless too many bytes of the log are uncommitted. */
  propose(proposal: ProposalId, data: Uint8Array): Refusal | undefined {
    const body: EntryBody = { kind: 'command', proposal, data };
    const refusal = this.#refusalOf(entryBytes(body));
    if (refusal !== undefined) return refusal;
    const completed = this.#context.complete(data);
    this.#append(completed === data ? body : { ...body, data: completed });
    return undefined;
  }

  onForward({ from, origin, floor, commands }: MessageOf<'forward'>): void {
    if (this.replication.progressOf(from) === undefined) return;
    for (const { number, data } of commands) {
      let outcome = this.#forwarded.outcomeOf(origin, floor, number);
      if (outcome === undefined) {
        outcome = forwardOutcome(this.propose({ origin, number }, data));
        this.#forwarded.remember(origin, floor, number, outcome);
      }
      if (outcome === 'appended' || outcome === 'decided') continue;
      this.#context.send(from, { type: 'forward-refused', origin, number, refusal: outcome });
    }
    this.replication.awaitsCommit(from, this.#context.log.last);
  }

  #refusalOf(bytes: number): Refusal | undefined {
    if (this.#transfer?.ticks !== undefined) return { reason: 'transferring' };
    const refusal = refusalBySize(this.#context.limits, bytes, this.#uncommittedBytes);
    if (refusal !== undefined || this.#context.mayAppend(bytes, this.#uncommittedBytes)) return refusal;
    return { reason: 'backlog-full', bytes, maxBytes: 0 };
  }

  #append(body: EntryBody): void {
    const { log, term } = this.#context;
    log.append(term, body);
    this.#uncommittedBytes += entryBytes(body);
  }

  // Membership

  /**
   * Appends a membership change. The previous change must be committed, and so must an entry of the leader's own term:
   * otherwise two leaders could each append a different change to the same configuration (D. Ongaro, "bug in
   * single-server membership changes", raft-dev, 2015).
   */
  changeConfiguration(proposal: ProposalId, change: ConfigurationChange): Refusal | undefined {
    const { log } = this.#context;
    const { configurations } = log;
    if (this.#transfer !== undefined) return { reason: 'transferring' };
    if (!this.hasCommittedOwnTerm) return { reason: 'term-not-committed' };
    if (configurations.hasUncommitted(log.commit))
      return { reason: 'change-pending', index: configurations.latestIndex };
    const configuration = configurations.latest.changed(change);
    if (typeof configuration === 'string') return { reason: configuration };
    if (change.type === 'promote') {
      const refusal = this.#refusalToPromote(change.member);
      if (refusal !== undefined) return refusal;
    }
    if (!this.#mayChangeVoters(configuration)) return { reason: 'leases-pending' };
    this.#append({ kind: 'configuration', proposal, configuration });
    this.replication.applyConfiguration();
    return undefined;
  }

  /** The majority that has made the promises need not overlap with the majorities of later configurations. */
  #mayChangeVoters({ voters }: Configuration): boolean {
    const isSame = voters.length === this.#context.log.configurations.latest.voters.length;
    return isSame || this.#endLeases();
  }

  /** @returns whether all read leases have ended. Until then, call this at every tick. */
  #endLeases(): boolean {
    return this.#grants?.suspend() ?? true;
  }

  /** Refuses a lagging learner: as a voter it would delay commits until it has caught up (thesis §4.2.1). */
  #refusalToPromote(learner: MemberId): Refusal | undefined {
    const { log, limits } = this.#context;
    const match = this.replication.matchOf(learner);
    if (log.last - match <= limits.maxLearnerLag && match >= log.snapshot.index) return undefined;
    return { reason: 'learner-behind', match, last: log.last };
  }

  // Reads

  read(request: ReadRequest): void {
    this.#reads.request(request);
  }

  onRead({ from, origin, number }: MessageOf<'read'>): void {
    if (this.replication.progressOf(from) !== undefined) this.read({ member: from, origin, number });
  }

  onHeartbeatReply(message: MessageOf<'heartbeat-reply'>): void {
    this.replication.onHeartbeatReply(message);
    this.#reads.acknowledge(message.from, message.round);
    this.#grants?.onHeartbeatReply(message);
  }

  /**
   * Sends the other members the read indexes for their reads.
   *
   * @returns the read indexes for this member's own reads.
   */
  answerReads(): readonly ConfirmedRead[] {
    if (this.#reads.isEmpty) return NO_READS;
    const { log, lease } = this.#context;
    const { latest } = log.configurations;
    const own: ConfirmedRead[] = [];
    for (const { index, requests } of this.#reads.takeConfirmed(latest)) this.#answer(requests, index, own);
    if (this.#reads.hasWaiting && this.hasCommittedOwnTerm) {
      const hasLease = this.#grants !== undefined && lease!.remainingMs > 0;
      this.#answer(this.#reads.takeUncontested(latest, hasLease), log.commit, own);
    }
    return own;
  }

  #answer(requests: readonly ReadRequest[], index: number, own: ConfirmedRead[]): void {
    const { id, send } = this.#context;
    for (const { member, origin, number } of requests) {
      if (member === id) own.push({ number, index });
      else {
        send(member, { type: 'read-reply', origin, number, index });
        this.replication.awaitsCommit(member, index);
      }
    }
  }

  /** Whether no other member can become the leader: this is the only voter of a committed configuration. */
  get isUnopposed(): boolean {
    const { id, log } = this.#context;
    return log.configurations.latest.isOnlyVoter(id) && !log.configurations.hasUncommitted(log.commit);
  }

  #heartbeat(): void {
    this.#ticksSinceHeartbeat = 0;
    this.#announcedCommit = this.#context.log.commit;
    this.replication.heartbeat(this.#reads.lastRound, this.hasCommittedOwnTerm ? this.#grants?.renew() : undefined);
  }

  // Leadership transfer

  /**
   * Transfers leadership (thesis §3.10): lets all read leases end, refuses new proposals, brings the target's log up to
   * date, then tells it to campaign.
   */
  transferTo(target: MemberId): Refusal | undefined {
    const { id, log } = this.#context;
    if (!log.configurations.latest.isVoter(target)) return { reason: 'not-member' };
    if (this.#transfer !== undefined) return { reason: 'transferring' };
    if (target === id) return undefined;
    this.#transfer = { to: target, ticks: this.#endLeases() ? 0 : undefined };
    this.continueTransfer();
    return undefined;
  }

  /** The target may be lost or unable to win. After an election timeout this leader accepts proposals again. */
  #tickTransfer(transfer: Transfer): void {
    if (!this.#endLeases()) return;
    transfer.ticks = (transfer.ticks ?? 0) + 1;
    if (transfer.ticks >= this.#context.limits.electionTicks) this.#transfer = undefined;
    // The target ignores TimeoutNow while it has a promise, which may end later than the leader's.
    else this.continueTransfer();
  }

  /**
   * Sends TimeoutNow once the transfer target has the whole log. Call this when a follower has acknowledged entries.
   */
  continueTransfer(): void {
    const { log, send } = this.#context;
    const transfer = this.#transfer;
    if (transfer?.ticks !== undefined && this.replication.matchOf(transfer.to) === log.last)
      send(transfer.to, { type: 'timeout-now' });
  }

  // Commit

  advanceCommit(): void {
    const { log } = this.#context;
    if (log.commit === log.last || !this.replication.advanceCommit(this.#grants?.holders ?? NO_HOLDERS)) return;
    for (const entry of log.slice(this.#countedTo + 1, log.commit)) this.#uncommittedBytes -= entryBytes(entry);
    this.#countedTo = log.commit;
    assert(this.#uncommittedBytes >= 0, 'Cannot commit more bytes than were appended');
  }

  /** Whether this leader's own removal is committed, so that it has to step down (thesis §4.2.2). */
  get isRemoved(): boolean {
    const { id, log } = this.#context;
    const { configurations } = log;
    return !configurations.latest.isVoter(id) && !configurations.hasUncommitted(log.commit);
  }

  flush(): void {
    if (this.#reads.hasWaiting && this.hasCommittedOwnTerm && this.#reads.begin(this.#context.log.commit))
      this.#heartbeat();
    this.replication.flush();
  }
}

function forwardOutcome(refusal: Refusal | undefined): ForwardOutcome {
  return refusal === undefined ? 'appended' : (refusal.reason as ProposalRefusal);
}
