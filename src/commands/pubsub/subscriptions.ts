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

/** This node's subscriptions, and cluster-wide publishing. */
export interface Channels {
  publish(space: ChannelSpace, channel: Buffer, payload: Buffer): void;
  /** Like `publish`. Calls `done` once, possibly synchronously, with the number of receivers on all nodes. */
  publishAndCount(space: ChannelSpace, channel: Buffer, payload: Buffer, done: (receivers: number) => void): void;
  /** The channels or patterns that have subscribers at this node, as latin1. */
  names(kind: SubscriptionKind): Iterable<string>;
  /** Counts this node's subscribers of a channel, excluding patterns. @param channel in latin1. */
  subscribersOf(space: ChannelSpace, channel: string): number;
  /** The numbers of distinct channels and patterns on this node. */
  readonly counts: Readonly<Record<SubscriptionKind, number>>;
}
