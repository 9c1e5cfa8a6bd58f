import type { Permissions } from '../../commands/permissions/permissions.ts';
import { SUBSCRIPTION_KINDS, type SubscriptionKind, type Subscriptions } from '../../commands/ports/subscriptions.ts';
import { CHANNEL_TOO_LONG } from '../../commands/syntax/errors.ts';
import { MAX_PATTERN_BYTES } from '../../commands/syntax/glob.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import { type MessageMemory, type Push, Subscriber } from '../pubsub/subscriber.ts';
import type { ReplyQueue } from './reply-queue.ts';

const REPLY_TYPES: Readonly<Record<SubscriptionKind, readonly [Buffer, Buffer]>> = {
  channel: [Buffer.from('subscribe'), Buffer.from('unsubscribe')],
  pattern: [Buffer.from('psubscribe'), Buffer.from('punsubscribe')],
  shard: [Buffer.from('ssubscribe'), Buffer.from('sunsubscribe')],
};

/** The part of the reply queue that subscriptions use. */
type Replies = Pick<ReplyQueue, 'ready' | 'current' | 'protocol'>;

/** A connection's subscriptions. Their commands run only after all earlier commands have replied. */
export class SessionSubscriptions implements Subscriptions {
  readonly #pubsub: PubSub;
  readonly #replies: Replies;
  readonly #onProgress: () => void;
  readonly #subscriber: Subscriber;
  /** The subscriptions that wait for the other nodes' acknowledgements. */
  #pending: { readonly kind: SubscriptionKind; readonly names: readonly Buffer[] } | undefined;
  #isClosed = false;

  /**
   * @param onProgress called when messages are queued, and when a subscription has started.
   * @param permissions the current permissions of the connection's user.
   */
  constructor(
    pubsub: PubSub,
    replies: Replies,
    memory: MessageMemory,
    onProgress: () => void,
    permissions: () => Permissions,
    showsEvents?: Subscriber['showsEvents'],
  ) {
    this.#pubsub = pubsub;
    this.#replies = replies;
    this.#onProgress = onProgress;
    this.#subscriber = new Subscriber(memory, onProgress, permissions, showsEvents);
  }

  /** Whether a subscription is still pending. Later commands wait for it. */
  get isSubscribing(): boolean {
    return this.#pending !== undefined;
  }

  get isSubscribed(): boolean {
    const { channel, pattern, shard } = this.#subscriber.names;
    return channel.size + pattern.size + shard.size > 0;
  }

  namesOf(kind: SubscriptionKind): ReadonlySet<string> {
    return this.#subscriber.names[kind];
  }

  /** Bytes of messages queued for the client. */
  get unsentBytes(): number {
    return this.#subscriber.unsentBytes;
  }

  count(kind: SubscriptionKind): number {
    return this.#subscriber.names[kind].size;
  }

  /** Whether these permissions allow all subscribed channels. */
  areWithin(permissions: Permissions): boolean {
    return SUBSCRIPTION_KINDS.every(kind => {
      const names = Array.from(this.#subscriber.names[kind], name => Buffer.from(name, 'latin1'));
      const pending = this.#pending?.kind === kind ? this.#pending.names : [];
      return [...names, ...pending].every(name => permissions.hasChannel(name, kind === 'pattern'));
    });
  }

  /** Queues a push that is not a published message. */
  push(message: Push): void {
    if (!this.#isClosed) this.#subscriber.deliver(message);
  }

  /** Moves messages to the output, until it has at least `maxBytes` or there are no more. */
  send(maxBytes: number): void {
    const { ready, protocol } = this.#replies;
    ready.protocol = protocol;
    this.#subscriber.writeTo(ready, maxBytes);
  }

  subscribe(kind: SubscriptionKind, names: readonly Buffer[]): void {
    const error = this.#errorOf(names);
    if (error !== undefined) return this.#replies.current.error(error);
    // The arguments are valid only during the command.
    const own = names.map(name => Buffer.from(name));
    this.#pending = { kind, names: own };
    this.#pubsub.announce(kind, own, () => this.#begin(kind, own));
  }

  unsubscribe(kind: SubscriptionKind, names: readonly Buffer[]): void {
    this.send(Number.POSITIVE_INFINITY);
    const all = [...this.#subscriber.names[kind]].map(name => Buffer.from(name, 'latin1'));
    const given = names.length > 0 ? names : all;
    for (const name of given) {
      this.#pubsub.remove(kind, name, this.#subscriber);
      this.#confirm(REPLY_TYPES[kind][1], kind, name);
    }
    if (given.length === 0) this.#confirm(REPLY_TYPES[kind][1], kind, undefined);
  }

  clear(): void {
    this.send(Number.POSITIVE_INFINITY);
    for (const kind of ['channel', 'pattern', 'shard'] as const)
      for (const name of this.#subscriber.names[kind])
        this.#pubsub.remove(kind, Buffer.from(name, 'latin1'), this.#subscriber);
  }

  /** Called when the client disconnects. */
  close(): void {
    this.#isClosed = true;
    this.#subscriber.drop();
    this.clear();
  }

  #begin(kind: SubscriptionKind, names: readonly Buffer[]): void {
    this.#pending = undefined;
    if (this.#isClosed) return;
    for (const name of names) {
      this.#pubsub.add(kind, name, this.#subscriber);
      this.#confirm(REPLY_TYPES[kind][0], kind, name);
    }
    this.#onProgress();
  }

  /** As in Redis, shard channels are counted separately. */
  #confirm(replyType: Buffer, kind: SubscriptionKind, name: Buffer | undefined): void {
    // Like a message, the confirmation is sent even if replies are suppressed.
    const { ready: reply, protocol } = this.#replies;
    reply.protocol = protocol;
    reply.push(3);
    reply.bulk(replyType);
    if (name === undefined) reply.nullBulk();
    else reply.bulkRange(name, 0, name.length);
    reply.integer(kind === 'shard' ? this.count('shard') : this.count('channel') + this.count('pattern'));
  }

  #errorOf(names: readonly Buffer[]): string | undefined {
    if (names.some(name => name.length > MAX_PATTERN_BYTES)) return CHANNEL_TOO_LONG;
    return this.#pubsub.refusalOf(names);
  }
}
