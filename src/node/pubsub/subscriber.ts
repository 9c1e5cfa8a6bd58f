import type { Permissions } from '../../commands/permissions/permissions.ts';
import type { SubscriptionKind } from '../../commands/ports/subscriptions.ts';
import { Fifo } from '../../lib/fifo.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';

/** An out-of-band message to a client: a published message, an invalidation or a `MONITOR` line. */
export interface Push {
  /** Its size, including memory overhead. */
  readonly byteLength: number;
  /** The number of subscribers that have it queued. They maintain this. */
  holders?: number;
  write(reply: ReplyWriter): void;
}

/** As `ReplyMemory`. */
export interface MessageMemory {
  countMessage(bytes: number): void;
}

/** A position in a subscriber's queue. */
const REFERENCE_BYTES = 8;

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
  readonly #memory: MessageMemory;
  readonly #onMessage: () => void;
  readonly #permissions: () => Permissions;
  readonly #unsent = new Fifo<Push>();
  #unsentBytes = 0;

  /**
   * @param onMessage called for each message.
   * @param permissions the current permissions of the connection's user.
   */
  constructor(
    memory: MessageMemory,
    onMessage: () => void,
    permissions: () => Permissions,
    showsEvents: Subscriber['showsEvents'] = () => true,
  ) {
    this.#memory = memory;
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
    message.holders = (message.holders ?? 0) + 1;
    this.#memory.countMessage(REFERENCE_BYTES + (message.holders === 1 ? message.byteLength : 0));
    this.#unsent.put(message);
    this.#unsentBytes += message.byteLength;
    this.#onMessage();
  }

  /** Writes the oldest messages, until `output` has at least `maxBytes` or there are no more. */
  writeTo(output: ReplyWriter, maxBytes: number): void {
    while (!this.#unsent.isEmpty && output.byteLength < maxBytes) this.#take().write(output);
  }

  /** Discards all queued messages. */
  drop(): void {
    while (!this.#unsent.isEmpty) this.#take();
  }

  #take(): Push {
    const message = this.#unsent.peek()!;
    this.#unsent.drop();
    this.#unsentBytes -= message.byteLength;
    this.#memory.countMessage(-REFERENCE_BYTES - (--message.holders! === 0 ? message.byteLength : 0));
    return message;
  }
}
