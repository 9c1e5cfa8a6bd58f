import type { SavedFeed } from '../../../protocol/rdb/change-feeds.ts';
import type { FeedOptions } from '../../../protocol/redis/change-feeds.ts';

export interface FeedDefinition extends FeedOptions {
  /** Tells the feed from an earlier one with the same stream, whose events may still be in flight. */
  readonly id: string;
  readonly dbIndex: number;
}

/** The feeds of a keyspace. They are stored as JSON, in latin1. */
export type FeedDefinitions = readonly FeedDefinition[];

export const NO_FEEDS: FeedDefinitions = [];

/** The common prefix of the keys in the internal dataset that hold a shard's definitions and outboxes. */
export const FEEDS_KEY = Buffer.from('shard:feeds');

export function encodeFeeds(definitions: FeedDefinitions): Buffer {
  return Buffer.from(JSON.stringify(definitions), 'latin1');
}

export function decodeFeeds(bytes: Buffer): FeedDefinitions {
  return JSON.parse(bytes.toString('latin1')) as FeedDefinitions;
}

/** @param firstDb the number of the keyspace's first database. */
export function savedFeeds(encoded: Uint8Array, firstDb: number): readonly SavedFeed[] {
  return decodeFeeds(Buffer.from(encoded)).map(({ id, dbIndex, ...options }) => ({
    db: firstDb + dbIndex,
    ...options,
  }));
}
