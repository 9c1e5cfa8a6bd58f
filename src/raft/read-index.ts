import type { Configuration, MemberId } from './configuration.ts';

/** The reads of one process of a member, up to `number`. */
export interface ReadRequest {
  readonly member: MemberId;
  readonly origin: string;
  readonly number: number;
}

/** A heartbeat round that confirms reads. `index` was the commit index when the round began. */
export interface ReadRound {
  readonly round: number;
  readonly index: number;
  readonly requests: readonly ReadRequest[];
}

/** The limit on rounds awaiting acknowledgement. Further requests wait for a free round. */
const MAX_ROUNDS = 8;

/**
 * ReadIndex (thesis §6.4): a read takes the commit index at the start of the next round of heartbeats. It may be
 * answered at that index once a majority has acknowledged the round, which shows that this member was still the leader
 * after the read arrived. All requests since the last round share the next one.
 *
 * A request needs no round if the leader and the member that sent it are a majority: both were in this term after the
 * read began, so no later leader had been elected then. With three voters, a follower's read thus takes one round trip.
 * Nor does it need one while the leader holds a lease.
 *
 * The commit index is valid for reads only after the leader has committed an entry of its own term, because an earlier
 * leader may have committed more than this one knows of. Earlier requests wait for that.
 */
export class ReadIndex {
  readonly #self: MemberId;
  /** By member. Numbers are cumulative, so the last request of each member covers the earlier ones. */
  #waiting = new Map<MemberId, ReadRequest>();
  #rounds: ReadRound[] = [];
  #lastRound = 0;
  readonly #acknowledged = new Map<MemberId, number>();

  constructor(self: MemberId) {
    this.#self = self;
  }

  /** The latest round. Every heartbeat carries it, so a lost heartbeat only delays the reads. */
  get lastRound(): number {
    return this.#lastRound;
  }

  request(request: ReadRequest): void {
    const waiting = this.#waiting.get(request.member);
    if (waiting?.origin === request.origin && waiting.number >= request.number) return;
    this.#waiting.set(request.member, request);
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0 && this.#rounds.length === 0;
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Removes and returns the waiting requests that need no round. */
  takeUncontested(configuration: Configuration, hasLease: boolean): ReadRequest[] {
    const requests = [...this.#waiting.values()].filter(
      ({ member }) =>
        hasLease || configuration.reachedByMajority(voter => Number(voter === this.#self || voter === member)) === 1,
    );
    for (const { member } of requests) this.#waiting.delete(member);
    return requests;
  }

  /**
   * Starts a round for the waiting requests, if there are any.
   *
   * @returns whether to send heartbeats with the new `lastRound`.
   */
  begin(commit: number): boolean {
    if (this.#waiting.size === 0 || this.#rounds.length >= MAX_ROUNDS) return false;
    this.#lastRound++;
    this.#rounds.push({ round: this.#lastRound, index: commit, requests: [...this.#waiting.values()] });
    this.#waiting = new Map();
    return true;
  }

  acknowledge(member: MemberId, round: number): void {
    this.#acknowledged.set(member, Math.max(round, this.#acknowledged.get(member) ?? 0));
  }

  /** Removes and returns the rounds that a majority has acknowledged. */
  takeConfirmed(configuration: Configuration): ReadRound[] {
    if (this.#rounds.length === 0) return [];
    const confirmed = configuration.reachedByMajority(member => {
      return member === this.#self ? this.#lastRound : (this.#acknowledged.get(member) ?? 0);
    });
    const rounds = this.#rounds.filter(({ round }) => round <= confirmed);
    this.#rounds = this.#rounds.filter(({ round }) => round > confirmed);
    return rounds;
  }
}
