import type { CensusSource } from '../../commands/ports/census.ts';
import type { SubscriptionKind } from '../../commands/ports/subscriptions.ts';
import { matchesGlobExactly } from '../../commands/syntax/glob.ts';
import { type EventSubject, subjectOfEvent } from '../../engine-host/keyspace-events.ts';
import { Reservation, type WorkingMemory } from '../../lib/working-memory.ts';
import { type Message, PatternMessage } from './message.ts';
import type { Subscriber } from './subscriber.ts';

/** The limits on the subscriptions of all clients: their number, and their share of the working heap. */
const MAX_SUBSCRIPTIONS = 1_000_000;
const HEAP_SHARE = 1 / 2;
/** The memory of a subscription, besides its name. */
const SUBSCRIPTION_BYTES = 300;

/** The subscriptions of all clients of this node. Names are in latin1. */
export class SubscriptionTable implements CensusSource {
  readonly isComplete = true;
  readonly #subscribers: Readonly<Record<SubscriptionKind, Map<string, Set<Subscriber>>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };
  /** The subscriptions of all kinds: two clients of one channel count twice. */
  #size = 0;
  readonly #memory: WorkingMemory;
  readonly #held: Reservation;

  constructor(memory: WorkingMemory) {
    this.#memory = memory;
    this.#held = new Reservation(memory, 'heap');
  }

  /** The error if subscriptions to these names would exceed a limit. */
  refusalOf(names: readonly Buffer[]): string | undefined {
    if (this.#size + names.length > MAX_SUBSCRIPTIONS)
      return 'ERR the clients of this node have too many subscriptions';
    const bytes = names.reduce((sum, { length }) => sum + SUBSCRIPTION_BYTES + length, this.#held.bytes);
    if (bytes <= HEAP_SHARE * this.#memory.limitOf('heap')) return undefined;
    return `OOM this node has ${this.#size} subscriptions, and no working memory for these: give it more memory`;
  }

  names(kind: SubscriptionKind): Iterable<string> {
    return this.#subscribers[kind].keys();
  }

  nameCount(kind: SubscriptionKind): number {
    return this.#subscribers[kind].size;
  }

  subscriberCount(kind: SubscriptionKind, name: string): number {
    return this.#subscribers[kind].get(name)?.size ?? 0;
  }

  /** @returns whether this is the first subscription to the name. */
  add(kind: SubscriptionKind, name: string, subscriber: Subscriber): boolean {
    if (subscriber.names[kind].has(name)) return false;
    subscriber.names[kind].add(name);
    this.#size++;
    this.#held.resize(this.#held.bytes + SUBSCRIPTION_BYTES + name.length);
    const others = this.#subscribers[kind].get(name);
    if (others === undefined) this.#subscribers[kind].set(name, new Set([subscriber]));
    else others.add(subscriber);
    return others === undefined;
  }

  /** @returns whether this was the last subscription to the name. */
  remove(kind: SubscriptionKind, name: string, subscriber: Subscriber): boolean {
    if (!subscriber.names[kind].delete(name)) return false;
    this.#size--;
    this.#held.resize(this.#held.bytes - SUBSCRIPTION_BYTES - name.length);
    const subscribers = this.#subscribers[kind].get(name)!;
    subscribers.delete(subscriber);
    return subscribers.size === 0 && this.#subscribers[kind].delete(name);
  }

  /** Whether any client may receive a message on this channel. */
  hasSubscriberOf({ space, channel }: Pick<Message, 'space' | 'channel'>): boolean {
    const name = channel.toString('latin1');
    if (this.#subscribers[space].has(name)) return true;
    return space === 'channel' && this.#subscribers.pattern.size > 0;
  }

  /**
   * Delivers the message to the subscribers of its channel, then of each matching pattern. As in Redis, a client gets
   * it once per matching subscription. @returns the number of deliveries.
   */
  deliver(message: Message): number {
    const name = message.channel.toString('latin1');
    if (message.space === 'shard') return deliverTo(this.#subscribers.shard.get(name), message);
    const subject = subjectOfEvent(name, message.payload);
    let receivers = deliverTo(permitted(this.#subscribers.channel.get(name), subject, name, false), message);
    for (const [pattern, subscribers] of this.#subscribers.pattern)
      if (matchesGlobExactly(name, pattern))
        receivers += deliverTo(permitted(subscribers, subject, pattern, true), new PatternMessage(pattern, message));
    return receivers;
  }
}

/** Filters out subscribers that may not see a keyspace event. `subject` is undefined for ordinary messages. */
function permitted(
  subscribers: Iterable<Subscriber> | undefined,
  subject: EventSubject | undefined,
  subscription: string,
  isPattern: boolean,
): Iterable<Subscriber> | undefined {
  if (subscribers === undefined || subject === undefined) return subscribers;
  const { db, key } = subject;
  return [...subscribers].filter(
    subscriber => subscriber.mayReceiveEvents(db, subscription, isPattern) && subscriber.showsEvents(db, key),
  );
}

function deliverTo(subscribers: Iterable<Subscriber> | undefined, message: Message | PatternMessage): number {
  if (subscribers === undefined) return 0;
  let receivers = 0;
  for (const subscriber of subscribers) {
    subscriber.deliver(message);
    receivers++;
  }
  return receivers;
}
