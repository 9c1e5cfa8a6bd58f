import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import type { Undelivered } from '../tombstones/delivery-barrier.ts';

export interface FutureEpochMessage {
  readonly from: Peer;
  readonly message: Buffer;
  /** The record's timestamp for a write; +Infinity for a read. */
  readonly stamp: Stamp;
}

const MAX_BYTES = 4 << 20;

/**
 * Buffers requests from peers at a later epoch, for slots that this node does not hold yet. It usually adopts that
 * epoch within milliseconds and serves them then. If it rejected them, their senders would retry only after 100 ms.
 *
 * For a delivery barrier (`delivery-barrier.ts`) these requests are still in flight. A barrier response means that
 * everything older has arrived, and usually that holds: a peer at a later epoch responds to no barrier of this one, and
 * this node drains the queue before it takes part in a barrier at the next. But the peer may restart at this epoch,
 * unaware of what it has sent. So this node includes the queue in its own low watermark.
 */
export class FutureEpochQueue implements Omit<Undelivered, 'whenDurable'> {
  #messages: FutureEpochMessage[] = [];
  #byteLength = 0;
  #confirmedStamp: Stamp = NO_STAMP;

  /**
   * Buffers a copy, unless the queue is full or a barrier was promised that nothing so old is here. The sender will
   * retry.
   */
  keep(from: Peer, message: Buffer, stamp: Stamp = Number.POSITIVE_INFINITY): void {
    if (this.#byteLength + message.length > MAX_BYTES || stamp <= this.#confirmedStamp) return;
    this.#messages.push({ from, message: Buffer.from(message), stamp });
    this.#byteLength += message.length;
  }

  minStamp(): Stamp {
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
   * Drops the requests of a peer whose link is down: it expects no responses, and still has the records that it sent.
   */
  discardFrom(peer: Peer): void {
    const others = this.#messages.filter(({ from }) => from !== peer);
    this.#byteLength = others.reduce((sum, { message }) => sum + message.length, 0);
    this.#messages = others;
  }
}
