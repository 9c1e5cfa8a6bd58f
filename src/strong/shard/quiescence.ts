import type { Peer } from '../../cluster/peers/peer.ts';
import type { IdleGroup, StrongMessage } from '../member/messages.ts';
import type { ShardContext } from './requests/shard-context.ts';

/** A group quiesces after this long without work. Blocked clients register more often, and so keep theirs active. */
const IDLE_MS = 2_000;
/** The other nodes need less, because they see the last work later than the leader. */
const FOLLOWER_IDLE_MS = 1_500;
/** A voter resumes after this many ticks without a heartbeat, just before its election timeout could end. */
const VOTER_TIMEOUT_TICKS = 9;
const OBSERVER_TIMEOUT_TICKS = 30;

interface Quiescent {
  /** Undefined on the leader. */
  readonly leader: Peer | undefined;
  readonly partners: readonly Peer[];
  readonly lastIndex: number | undefined;
  readonly sinceMs: number;
}

/**
 * Stops the ticks, heartbeats and polls of an idle group, as CockroachDB does for its ranges. Its leader lists it in the
 * node's heartbeat instead (`IdleShards`). Any request or message resumes the group at once, and so does a missing
 * heartbeat. The ticks since the last one then count towards the election timeout, so a failover takes no longer.
 *
 * Safety does not depend on any of this: to Raft, a quiescent member is a paused one. Read leases simply expire.
 */
export class Quiescence {
  readonly #shard: ShardContext;
  readonly #hasRequests: () => boolean;
  #state: Quiescent | undefined;
  #hasWorked = true;
  #workedMs = 0;
  #silentTicks = 0;

  /** @param hasRequests whether requests of this node's clients are queued or in flight. */
  constructor(shard: ShardContext, hasRequests: () => boolean) {
    this.#shard = shard;
    this.#hasRequests = hasRequests;
  }

  get isQuiescent(): boolean {
    return this.#state !== undefined;
  }

  /** The nodes that need this one's heartbeat to stay quiescent: a leader's followers, or a follower's leader. */
  get partners(): readonly Peer[] {
    return this.#state?.partners ?? [];
  }

  resume(): void {
    if (this.#state === undefined) return;
    if (this.#state.leader === undefined) this.#hasWorked = true;
    else this.#shard.group.heardFromLeader(this.#silentTicks);
    this.#state = undefined;
  }

  /** A request was rejected, perhaps by limits that only new polls would update. */
  rejected(): void {
    this.#hasWorked = true;
  }

  /** Call this before a message of the group is sent or handled. */
  observe(message: StrongMessage): void {
    const { type } = message.type === 'raft' ? message.message : message;
    // Responses may have been in flight when the leader quiesced.
    if (type === 'heartbeat-reply' || type === 'report') return;
    if (type !== 'heartbeat' && type !== 'poll') this.#hasWorked = true;
    this.resume();
  }

  /** Call this every `TICK_MS`. */
  tick(nowMs: number): void {
    const state = this.#state;
    if (this.#hasWorked || this.#isBusy) {
      this.resume();
      this.#hasWorked = false;
      this.#workedMs = nowMs;
    } else if (state?.leader !== undefined) {
      const timeoutTicks = this.#shard.group.raft === undefined ? OBSERVER_TIMEOUT_TICKS : VOTER_TIMEOUT_TICKS;
      if (++this.#silentTicks >= timeoutTicks) this.resume();
    } else if (state?.lastIndex !== this.#shard.group.raft?.log.last) this.resume();
  }

  /**
   * On the leader: quiesces the group if it is idle, and resumes it if a voter has gone silent.
   *
   * @param isSilent takes the time at which the group quiesced.
   * @returns the group's part of the node's heartbeat; undefined unless it is quiescent and this node leads it.
   */
  lead(nowMs: number, isSilent: (voter: Peer, sinceMs: number) => boolean): IdleGroup | undefined {
    const { group, voters, view } = this.#shard;
    const { leads, raft, clock } = group;
    if (!leads) return undefined;
    const state = this.#state;
    if (state?.partners.some(voter => isSilent(voter, state.sinceMs))) this.resume();
    else if (state === undefined && this.#isIdleSince(nowMs - IDLE_MS) && clock.isRunning && voters.isSettled) {
      const partners = view.voters().filter(({ isSelf }) => !isSelf);
      this.#state = { leader: undefined, partners, lastIndex: raft!.log.last, sinceMs: nowMs };
    }
    return this.#state && { term: raft!.term, index: raft!.log.last, time: clock.now() };
  }

  /** Handles the group's part of another node's heartbeat. @returns false if that node should resume the group. */
  follow(leader: Peer, idle: IdleGroup, nowMs: number): boolean {
    const { group, view } = this.#shard;
    if (!view.repeatsLastPoll(leader, idle)) return false;
    if (this.#state === undefined) {
      const { raft } = group;
      const isInStep =
        raft === undefined ||
        (group.leader !== undefined && raft.term === idle.term && raft.log.applied === idle.index);
      if (!isInStep || !this.#isIdleSince(nowMs - FOLLOWER_IDLE_MS)) return false;
      this.#state = { leader, partners: raft === undefined ? [] : [leader], lastIndex: idle.index, sinceMs: nowMs };
    }
    this.#silentTicks = 0;
    view.renewPoll(nowMs);
    group.clock.synchronize(idle.time);
    return true;
  }

  get #isBusy(): boolean {
    const { isAwaited, isApplying, isSilent, versions } = this.#shard.group;
    return isAwaited || isApplying || isSilent || versions.canRaise || this.#hasRequests();
  }

  #isIdleSince(sinceMs: number): boolean {
    return !this.#hasWorked && this.#workedMs <= sinceMs && !this.#isBusy && !this.#shard.group.needsTicks;
  }
}
