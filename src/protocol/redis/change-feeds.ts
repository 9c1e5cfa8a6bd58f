/** What `COTERIE SETFEED` defines. Strings are latin1. */
export interface FeedOptions {
  /** The key of the stream, which also names the feed in its database. */
  readonly stream: string;
  readonly prefix: string;
  /** Some of `FEED_CLASSES`, in that order. */
  readonly classes: string;
  readonly maxLength: number;
}

/** The letters of `notify-keyspace-events` that stand for changes. */
export const FEED_CLASSES = 'g$lshzxetd';
