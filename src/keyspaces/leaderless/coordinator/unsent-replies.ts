import type { Peer } from '../../../cluster/peers/peer.ts';
import type { Encoded } from '../../wire/message-type.ts';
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
    if (this.#context.respond(to, message) || message.body !== undefined) return;
    this.#keep({ to, message: { head: Uint8Array.from(message.head), body: undefined }, sinceMs: this.#nowMs() });
  }

  tick(): void {
    if (this.#unsent.length === 0) return;
    const latestMs = this.#nowMs() - this.#context.limits.requestTimeoutMs;
    const unsent = this.#unsent;
    this.#unsent = [];
    this.#bytes = 0;
    for (const each of unsent)
      if (each.sinceMs > latestMs && !this.#context.respond(each.to, each.message)) this.#keep(each);
  }

  #keep(unsent: UnsentReply): void {
    const bytes = this.#bytes + unsent.message.head.length;
    if (bytes > MAX_BYTES) return;
    this.#bytes = bytes;
    this.#unsent.push(unsent);
  }

  #nowMs(): number {
    return this.#context.clock.monotonicMs();
  }
}
