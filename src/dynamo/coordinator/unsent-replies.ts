import type { Peer } from '../../cluster/peers/peer.ts';
import type { Encoded } from '../../engine-host/wire/message-type.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';

interface UnsentReply {
  readonly to: Peer;
  readonly message: Encoded;
  readonly sinceMs: number;
}

/** Replies are small, except for those that return an old value. */
const MAX_BYTES = 1 << 20;

/**
 * Buffers replies to peers to which this node has no link yet: a node that has just started can reach others before
 * they reach it. A reply is sent once the link is up, unless the request has timed out.
 */
export class UnsentReplies {
  readonly #context: ReplicationContext;
  #unsent: UnsentReply[] = [];
  #bytes = 0;

  constructor(context: ReplicationContext) {
    this.#context = context;
  }

  /** Sends the reply now or as soon as there is a link. A reply with a large value is sent now or not at all. */
  send(to: Peer, message: Encoded): void {
    const { clock, respond } = this.#context;
    const { head, body } = message;
    if (respond(to, message) || body !== undefined || this.#bytes + head.length > MAX_BYTES) return;
    this.#bytes += head.length;
    this.#unsent.push({ to, message: { head: Uint8Array.from(head), body }, sinceMs: clock.monotonicMs() });
  }

  tick(): void {
    if (this.#unsent.length === 0) return;
    const { clock, limits, respond } = this.#context;
    const latestMs = clock.monotonicMs() - limits.requestTimeoutMs;
    this.#unsent = this.#unsent.filter(({ to, message, sinceMs }) => sinceMs > latestMs && !respond(to, message));
    this.#bytes = this.#unsent.reduce((sum, { message }) => sum + message.head.length, 0);
  }
}
