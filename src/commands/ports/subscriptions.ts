import { CHANNEL_SPACES, type ChannelSpace } from '../../protocol/redis/channel-space.ts';

/** What `SUBSCRIBE`, `SSUBSCRIBE` and `PSUBSCRIBE` subscribe to. */
export const SUBSCRIPTION_KINDS = [...CHANNEL_SPACES, 'pattern'] as const;

export type SubscriptionKind = (typeof SUBSCRIPTION_KINDS)[number];

/** The subscriptions of one connection. */
export interface Subscriptions {
  readonly isSubscribed: boolean;
  count(kind: SubscriptionKind): number;
  /** In latin1. */
  namesOf(kind: SubscriptionKind): ReadonlySet<string>;
  /** Subscribes to each name and confirms it, possibly later. The connection runs no other command until then. */
  subscribe(kind: SubscriptionKind, names: readonly Buffer[]): void;
  /** Confirms each name, even if it was not subscribed. @param names empty for all subscriptions of the kind. */
  unsubscribe(kind: SubscriptionKind, names: readonly Buffer[]): void;
  /** Removes all subscriptions without confirmations. */
  clear(): void;
}

/** The publisher of a message that must not overtake writes. */
export interface Origin {
  /** A node delivers the messages of one lane of a sender in order. */
  readonly lane: number;
  /**
   * Encodes those writes, less what it has returned for this receiver before.
   *
   * @param receiver stands for a node for as long as that gets all that is sent to it.
   */
  causesFor(receiver: object): Buffer;
}

/** This node's subscriptions, and cluster-wide publishing. */
export interface Channels {
  publish(space: ChannelSpace, channel: Buffer, payload: Buffer): void;
  /** Like `publish`. Calls `done` once, possibly synchronously, with the number of receivers on all nodes. */
  publishAndCount(
    space: ChannelSpace,
    channel: Buffer,
    payload: Buffer,
    done: (receivers: number) => void,
    origin?: Origin,
  ): void;
  /** The channels or patterns that have subscribers at this node, as latin1. */
  names(kind: SubscriptionKind): Iterable<string>;
  /** Counts this node's subscribers of a channel, excluding patterns. @param channel in latin1. */
  subscribersOf(space: ChannelSpace, channel: string): number;
  /** The numbers of distinct channels and patterns on this node. */
  readonly counts: Readonly<Record<SubscriptionKind, number>>;
}
