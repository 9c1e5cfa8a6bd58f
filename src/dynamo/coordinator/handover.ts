import type { Claim } from '../wire/claim-messages.ts';

/** The handshake with one peer, as described in `first-owners.ts`. Its owner does the sending, and keeps the time. */
export class Handover {
  /** Whether the peer has confirmed this node's current term, and for how long it has not. */
  isConfirmed = false;
  unconfirmedMs = 0;
  /** Whether this node has stopped honouring the peer's term. */
  isBypassed = false;
  /** For how long the peer has owed a response; undefined if it owes none. */
  silentMs: number | undefined;
  /** Whether it has responded since the failure detector began to doubt it. */
  hasRefuted = false;
  /** When this node last sent its claim. Monotonic. */
  sentMs = Number.NEGATIVE_INFINITY;
  /** The pause that the peer's term has announced. */
  peerPauseMs = 0;
  #term = 1;
  #peerTerm = 0;
  #isPeerWilling = false;

  /** Whether the peer coordinates the slots in which it comes first. */
  get isHonoured(): boolean {
    return this.#isPeerWilling && !this.isBypassed;
  }

  /** Whether the claim must be repeated until the peer responds. */
  get isOpen(): boolean {
    return !this.isConfirmed || this.isBypassed;
  }

  claim(epoch: number, isWilling: boolean, pauseMs: number): Claim {
    const { isBypassed: isBypassing, isOpen: wantsReply } = this;
    return { epoch, term: this.#term, isWilling, seenTerm: this.#peerTerm, isBypassing, wantsReply, pauseMs };
  }

  /** Begins a new term of this node. */
  renew(): void {
    this.#term++;
    this.isConfirmed = false;
    if (!this.isBypassed) this.unconfirmedMs = 0;
  }

  bypass(): void {
    this.isBypassed = true;
    this.unconfirmedMs = Number.POSITIVE_INFINITY;
    this.silentMs = undefined;
  }

  /** The peer may be a new process, whose terms start over. */
  linkUp(): void {
    this.renew();
    this.unconfirmedMs = 0;
    this.silentMs = undefined;
    this.#peerTerm = 0;
    this.#isPeerWilling = false;
    this.peerPauseMs = 0;
  }

  /** Claims may be lost, repeated or reordered. @returns whether to send this node's claim in response. */
  receive({ term, isWilling, seenTerm, isBypassing, wantsReply, pauseMs }: Claim): boolean {
    const isNewTerm = term > this.#peerTerm;
    if (isNewTerm) {
      this.#peerTerm = term;
      this.#isPeerWilling = isWilling;
      this.peerPauseMs = pauseMs;
      this.isBypassed = false;
    }
    // A higher term is that of this node's previous process.
    const isRejected = seenTerm > this.#term || (isBypassing && (seenTerm === this.#term || this.isConfirmed));
    if (isRejected) {
      this.#term = Math.max(this.#term, seenTerm);
      this.renew();
    } else if (seenTerm === this.#term) this.isConfirmed = true;
    return isNewTerm || isRejected || (wantsReply && !this.isBypassed);
  }
}
