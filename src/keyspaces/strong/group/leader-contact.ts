import type { Peer } from '../../../peers/peer.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Poll } from '../messages.ts';

/** The leader polls every node twice a second. After this long without a poll it counts as out of contact. */
const SILENCE_MS = 1_500;

/** Tracks the polls from a leader on another node, whether or not this node is a voter. */
export class LeaderContact {
  readonly #clock: Clock;
  #last: { readonly from: Peer; readonly poll: Poll; readonly atMs: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @returns false if the poll comes from a deposed leader. */
  polled(from: Peer, poll: Poll): boolean {
    if (this.leader !== undefined && poll.term < this.#last!.poll.term) return false;
    this.#last = { from, poll, atMs: this.#clock.monotonicMs() };
    return true;
  }

  /** The node that has polled this one recently. */
  get leader(): Peer | undefined {
    const last = this.#last;
    return last !== undefined && this.#clock.monotonicMs() - last.atMs < SILENCE_MS ? last.from : undefined;
  }

  /** Whether messages get to that leader and back. */
  get isTwoWay(): boolean {
    return this.leader?.linked === true && this.#last!.poll.isUnheard !== true;
  }

  /** Whether the leader was applying a long entry at its last poll. The other voters are then applying it too. */
  get isLeaderBusy(): boolean {
    return this.leader !== undefined && this.#last!.poll.isApplying === true;
  }
}
