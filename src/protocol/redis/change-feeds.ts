/** What `COTERIE SETFEED` defines. Strings are latin1. */
export interface FeedOptions {
  /** The key of the stream, which also names the feed in its database. */
  readonly stream: string;
  readonly prefix: string;
  /** Some of `FEED_CLASSES`, in that order. */
  readonly classes: string;
  readonly maxLength: number;
}

/** The arguments of one `COTERIE SETFEED`. */
export type FeedUpdate = Pick<FeedOptions, 'stream'> & Partial<FeedOptions>;

/** The limit on a feed's stream and on its prefix. */
export const MAX_FEED_NAME_BYTES = 1_024;

/** The letters of `notify-keyspace-events` that stand for changes. */
export const FEED_CLASSES = 'g$lshzxetd';
