import type { Peer } from '../../cluster/peers/peer.ts';
import type { EngineHost } from '../../engine-host/engine-host.ts';
import { type Encoded, LONG_MESSAGE_BYTES, MessageType } from '../../engine-host/wire/message-type.ts';
import { BatchWriter } from '../wire/batch-messages.ts';

/** The approximate size limit of a batch. It keeps the message short enough to overtake large values. */
const MAX_BYTES = 16_384;

/** A longer message gains nothing by being copied once more. */
const MAX_PART_BYTES = 2_048;

type Host = Pick<EngineHost, 'send' | 'sendOrdered' | 'backlogBytes' | 'soon'>;

interface Link {
  /** How many messages have gone into the long lane, and how many of them are known to have left it. */
  longSent: number;
  longGone: number;
  writer: BatchWriter;
  /** Whether the link has accepted a write in this event-loop iteration, and rejected nothing since. */
  isOpen: boolean;
  /** Whether the batch must not overtake a long message. */
  isOrdered: boolean;
}

/**
 * Batches the writes and acknowledgements to one peer in one event-loop iteration into one message, with the operations
 * for a first owner and their replies. The first is sent on its own, so a single write costs nothing extra, and its
 * sender learns at once whether the link accepts it.
 */
export class BatchedWrites {
  readonly #host: Host;
  readonly #refused: (peer: Peer) => void;
  readonly #links = new Map<Peer, Link>();
  #isFlushScheduled = false;
  /** The peers that the current call of `together` has messages for. */
  #group: Set<Peer> | undefined;

  /** @param refused is called when the link rejects messages for which `send` has returned true. */
  constructor(host: Host, refused: (peer: Peer) => void) {
    this.#host = host;
    this.#refused = refused;
  }

  /** @returns false if the message was certainly not sent. */
  send(to: Peer, message: Encoded, isOrdered = false): boolean {
    const link = this.#links.get(to) ?? this.#addLink(to);
    const { head, body } = message;
    if (this.#group !== undefined) {
      if (!to.linked) return false;
      link.writer.next().bytes(body === undefined ? head : Buffer.concat([head, body]));
      link.isOrdered ||= isOrdered;
      this.#group.add(to);
      return true;
    }
    if (link.isOpen && !isOrdered && body === undefined && head.length <= MAX_PART_BYTES) {
      link.writer.next().bytes(head);
      if (link.writer.byteLength >= MAX_BYTES) this.flush(to);
      return true;
    }
    this.flush(to);
    const isSent = this.#post(to, link, message, isOrdered);
    link.isOpen = isSent;
    if (link.isOpen && !this.#isFlushScheduled) {
      this.#isFlushScheduled = true;
      this.#host.soon(this.#flushAll);
    }
    return isSent;
  }

  /** Puts all that the action sends into one message per peer, however long. A `flush` divides them. Calls may nest. */
  together(action: () => void): void {
    if (this.#group !== undefined) return action();
    const group = new Set<Peer>();
    this.#group = group;
    try {
      action();
    } finally {
      this.#group = undefined;
    }
    for (const peer of group) {
      const link = this.#links.get(peer)!;
      const isLong = link.writer.byteLength >= MAX_BYTES;
      if (isLong || link.isOrdered || !link.isOpen) this.flush(peer);
      if (isLong) link.writer = new BatchWriter(MessageType.batchedWrites);
    }
  }

  /** Call this before any other message to the peer, which must not overtake these: a delivery barrier relies on that. */
  flush(to: Peer): void {
    const link = this.#links.get(to);
    if (link === undefined || link.writer.byteLength === 0) return;
    const { isOrdered, writer } = link;
    link.isOrdered = false;
    if (this.#post(to, link, writer.take(), isOrdered)) return;
    link.isOpen = false;
    this.#refused(to);
  }

  #post(to: Peer, link: Link, message: Encoded, isOrdered: boolean): boolean {
    if (isOrdered || message.head.length + (message.body?.length ?? 0) > LONG_MESSAGE_BYTES) link.longSent++;
    return isOrdered ? this.#host.sendOrdered(to, message) : this.#host.send(to, message);
  }

  /** Grows with each message to the peer that a later one could overtake. */
  longMessagesTo(peer: Peer): number {
    return this.#links.get(peer)?.longSent ?? 0;
  }

  /** Whether such a message may be waiting for a link that is making progress. */
  hasBacklog(): boolean {
    let hasAny = false;
    for (const [peer, link] of this.#links) {
      if (link.longGone === link.longSent) continue;
      if (this.#host.backlogBytes(peer) === 0) link.longGone = link.longSent;
      else hasAny ||= peer.isResponsive;
    }
    return hasAny;
  }

  /** Discards the open batch, which is lost like everything else on the link. */
  linkDown(peer: Peer): void {
    this.#links.delete(peer);
  }

  #addLink(peer: Peer): Link {
    const writer = new BatchWriter(MessageType.batchedWrites);
    const link = { writer, isOpen: false, isOrdered: false, longSent: 0, longGone: 0 };
    this.#links.set(peer, link);
    return link;
  }

  readonly #flushAll = (): void => {
    this.#isFlushScheduled = false;
    for (const [peer, link] of this.#links) {
      if (!link.isOpen) continue;
      this.flush(peer);
      link.isOpen = false;
    }
  };
}
