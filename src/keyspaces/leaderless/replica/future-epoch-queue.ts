import { NO_STAMP, type Stamp } from '../../../clock/hybrid-clock.ts';
import type { Peer } from '../../../placement/peer.ts';
import type { Undelivered } from '../tombstones/delivery-barrier.ts';

export interface FutureEpochMessage {
  readonly from: Peer;
  readonly message: Buffer;
  /** The stamp of the record in a write; +Infinity for a read. */
  readonly stamp: Stamp;
}

const MAX_BYTES = 4 << 20;

/**
 * Requests from peers at a later epoch, about slots that this node does not hold yet. This node mostly adopts that
 * epoch within milliseconds and serves them then. If it refused them, their senders would try again only after 100 ms.
 *
 * For a delivery barrier (`delivery-barrier.ts`) these requests are still on their way. A barrier's answer means that
 * everything older has arrived, and mostly that stays true: a peer at a later epoch answers no barrier of this one, and
 * this node processes the queue before it asks or answers a barrier at the next epoch. But the peer may restart and
 * come back at this epoch, without knowing what it has sent. So this node reports the least stamp in the queue itself.
 */
export class FutureEpochQueue implements Omit<Undelivered, 'whenDurable'> {
  #messages: FutureEpochMessage[] = [];
  #byteLength = 0;
  #confirmedStamp: Stamp = NO_STAMP;

  /**
   * Keeps a copy, unless the queue is full or a barrier was told that nothing so old is kept here. The sender will send
   * it again.
   */
  keep(from: Peer, message: Buffer, stamp: Stamp = Number.POSITIVE_INFINITY): void {
    if (this.#byteLength + message.length > MAX_BYTES || stamp <= this.#confirmedStamp) return;
    this.#messages.push({ from, message: Buffer.from(message), stamp });
    this.#byteLength += message.length;
  }

  leastStamp(): Stamp {
    return this.#messages.reduce((least, { stamp }) => Math.min(least, stamp), Number.POSITIVE_INFINITY);
  }

  confirm(upTo: Stamp): void {
    this.#confirmedStamp = Math.max(this.#confirmedStamp, upTo);
  }

  /** Empties the queue. @returns its messages in the order of their arrival. */
  take(): readonly FutureEpochMessage[] {
    const taken = this.#messages;
    this.#messages = [];
    this.#byteLength = 0;
    return taken;
  }

  /**
   * Drops the requests of a peer whose link is down: it waits for no answers, and still has the records that it sent.
   */
  forget(peer: Peer): void {
    const others = this.#messages.filter(({ from }) => from !== peer);
    this.#byteLength = others.reduce((sum, { message }) => sum + message.length, 0);
    this.#messages = others;
  }
}
