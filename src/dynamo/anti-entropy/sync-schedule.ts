import type { Peer } from '../../cluster/peers/peer.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { SyncPair } from './sync-responder.ts';
import type { SyncRound } from './sync-round.ts';

/**
 * Called when an offer ends. `wanted` lists the slots in which the peer lacked records, which it has now been sent;
 * undefined if the offer was aborted.
 */
export type OfferCallback = (wanted: ReadonlySet<number> | undefined) => void;

/** The rounds with one peer in one keyspace: the current one, the time of the next, and the result of the last. */
export class SyncSchedule implements SyncPair {
  readonly keyspace: Keyspace;
  readonly peer: Peer;
  readonly slots: Uint16Array;
  /** For an offer or a fetch; undefined if both nodes hold the slots. */
  readonly onOfferEnded: OfferCallback | undefined;
  /** Whether this node fetches one slot from a former owner: the reverse of an offer. */
  isFetch = false;
  /** The due time of the next round, in monotonic ms, and a tie-breaker. Only `SyncScheduler` sets them. */
  dueMs = 0;
  order = 0;
  /** The number of consecutive timeouts, up to a limit. */
  timeouts = 0;
  /** When the last complete round was opened, or else when the two nodes began to share slots. Monotonic. */
  comparedMs = 0;
  #round: SyncRound | undefined;
  /** Rounds are numbered from 1: the latest one begun, completed and failed, and why that one failed. */
  #begun = 0;
  #completed = 0;
  #failed = 0;
  #failure = '';
  /** The first round that begins after the last known loss of messages. */
  #repairing = 1;

  constructor(keyspace: Keyspace, peer: Peer, slots: Uint16Array, onOfferEnded?: OfferCallback) {
    this.onOfferEnded = onOfferEnded;
    this.keyspace = keyspace;
    this.peer = peer;
    this.slots = slots;
  }

  get round(): SyncRound | undefined {
    return this.#round;
  }

  get next(): number {
    return this.#begun + 1;
  }

  /** Whether the peer may lack writes that no hint records: no round has completed since the last loss or failure. */
  get mayHaveMissed(): boolean {
    return !this.peer.reachable || this.#completed < Math.max(this.#repairing, this.#failed);
  }

  /** Records that writes to the peer may have been lost. A round in progress may already be past their keys. */
  markLoss(): void {
    this.#repairing = this.next;
  }

  begin(round: SyncRound): void {
    this.#round = round;
    this.#begun++;
  }

  /**
   * Ends the round. @param failure undefined if it is complete, else a phrase to follow the peer's name ("did not
   * answer").
   */
  end(failure: string | undefined): void {
    const round = this.#round;
    this.#round = undefined;
    if (failure === undefined) {
      if (round !== undefined) this.comparedMs = round.openedMs;
      this.#completed = this.#begun;
      this.timeouts = 0;
    } else {
      this.#failed = this.#begun;
      this.#failure = failure;
    }
  }

  /** Whether this round or a later one is complete. */
  isComplete(round: number): boolean {
    return this.#completed >= round;
  }

  /** Why this round cannot become complete; undefined while it can. */
  failureOf(round: number): string | undefined {
    if (this.#failed >= round) return `${this.peer.name} ${this.#failure}`;
    if (this.#round !== undefined) return undefined;
    if (this.keyspace.durability.refusesValues) return "this node's disk refuses writes";
    return this.peer.reachable ? undefined : `${this.peer.name} cannot be reached`;
  }
}
