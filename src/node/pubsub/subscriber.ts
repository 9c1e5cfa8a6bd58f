import type { Permissions } from '../../commands/acl/permissions.ts';
import type { SubscriptionKind } from '../../commands/pubsub/subscriptions.ts';
import { Fifo } from '../../lib/fifo.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';

/** An out-of-band message to a client: a published message, an invalidation or a `MONITOR` line. */
export interface Push {
  /** Its size, including memory overhead. */
  readonly byteLength: number;
  write(reply: ReplyWriter): void;
}

/**
 * One connection's subscriptions and unsent messages. Messages are encoded only when the socket accepts them, so a
 * message queued for a thousand slow clients is in memory once.
 */
export class Subscriber {
  /** The names in latin1. */
  readonly names: Readonly<Record<SubscriptionKind, Set<string>>> = {
    channel: new Set(),
    pattern: new Set(),
    shard: new Set(),
  };
  /** As in `ClusterView`. */
  readonly showsEvents: (db: number, key: Buffer) => boolean;
  readonly #onMessage: () => void;
  readonly #permissions: () => Permissions;
  readonly #unsent = new Fifo<Push>();
  #unsentBytes = 0;

  /**
   * @param onMessage called for each message.
   * @param permissions the current permissions of the connection's user.
   */
  constructor(
    onMessage: () => void,
    permissions: () => Permissions,
    showsEvents: Subscriber['showsEvents'] = () => true,
  ) {
    this.showsEvents = showsEvents;
    this.#onMessage = onMessage;
    this.#permissions = permissions;
  }

  /** @param subscription the channel or pattern, in latin1. */
  mayReceiveEvents(db: number, subscription: string, isPattern: boolean): boolean {
    const permissions = this.#permissions();
    return (
      permissions.isUnrestricted || permissions.mayReceiveEvents(db, Buffer.from(subscription, 'latin1'), isPattern)
    );
  }

  /** The size of the queued messages, including memory overhead. */
  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  deliver(message: Push): void {
    this.#unsent.put(message);
    this.#unsentBytes += message.byteLength;
    this.#onMessage();
  }

  /** Writes the oldest messages, until `output` has at least `maxBytes` or there are no more. */
  writeTo(output: ReplyWriter, maxBytes: number): void {
    for (let next = this.#unsent.peek(); next !== undefined; next = this.#unsent.peek()) {
      if (output.byteLength >= maxBytes) return;
      this.#unsent.drop();
      this.#unsentBytes -= next.byteLength;
      next.write(output);
    }
  }

  /** Discards all queued messages. */
  drop(): void {
    while (!this.#unsent.isEmpty) this.#unsent.drop();
    this.#unsentBytes = 0;
  }
}
