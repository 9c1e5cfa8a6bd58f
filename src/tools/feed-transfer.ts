import type { SavedFeed } from '../protocol/rdb/change-feeds.ts';
import { MAX_FEED_NAME_BYTES } from '../protocol/redis/change-feeds.ts';
import { RESTORE_PREFIX } from '../protocol/redis/key-limits.ts';
import { quoted } from './import/omissions.ts';
import type { Reply } from './redis-client/resp-client.ts';
import type { RestoreTarget } from './restore/restore-target.ts';

export const LIST_FEEDS = ['COTERIE', 'FEEDS'];

/** The streams in a reply to `LIST_FEEDS`. That is an error, and there are none, in other keyspaces. */
export function streamsIn<Text>(reply: Reply<Text>): readonly Text[] {
  return Array.isArray(reply) ? reply.map(([, stream]) => stream) : [];
}

/** The feed until its keys have arrived. The prefix tells it from one that an operator has paused. */
function inTransfer(feed: SavedFeed): SavedFeed {
  const prefix = feed.prefix.slice(0, MAX_FEED_NAME_BYTES - RESTORE_PREFIX.length) + RESTORE_PREFIX;
  return { ...feed, prefix, classes: '' };
}

function isInTransfer([, , , , , prefix, , classes]: readonly Reply[]): boolean {
  return classes === '' && String(prefix).endsWith(RESTORE_PREFIX);
}

/**
 * What becomes of a feed that the cluster lacks, or that an interrupted transfer has left paused:
 *
 * - `all`: both are defined.
 * - `unfinished`: only the latter is.
 * - `none`: neither is, because only some keys are transferred.
 */
export type DefinedFeeds = 'all' | 'unfinished' | 'none';

/**
 * Change feeds on their way into a cluster. No consumer may get an event twice, so a feed is paused until the keys
 * have arrived. That already protects its stream from eviction. A feed that the cluster already has keeps its
 * definition, its stream and its consumer groups. Unless it is paused, it reports the new keys.
 */
export class FeedTransfer {
  readonly #target: RestoreTarget;
  readonly #defined: DefinedFeeds;
  readonly #isDryRun: boolean;
  readonly #paused: SavedFeed[] = [];
  readonly #kept: SavedFeed[] = [];

  constructor(target: RestoreTarget, defined: DefinedFeeds = 'all', isDryRun = false) {
    this.#target = target;
    this.#defined = defined;
    this.#isDryRun = isDryRun;
  }

  /**
   * Call this before the keys of the feed's database.
   *
   * @param db the database in the target; undefined if it has none.
   * @returns a description of the feed if it should be defined, and cannot be.
   * @throws Failure
   */
  async add(feed: SavedFeed, db: number | undefined): Promise<readonly string[]> {
    const target = this.#target;
    const stream = Buffer.from(feed.stream, 'latin1');
    if (db === undefined || target.isRedis || !target.keyspaces.get(db)?.isStrong)
      return this.#defined === 'all'
        ? [`change feed ${quoted(stream)} of database ${feed.db} (it needs a strong keyspace of Coterie)`]
        : [];
    await target.select(db);
    const listed = await target.request(LIST_FEEDS);
    const existing = Array.isArray(listed) ? listed.find(([, name]) => name === stream.toString()) : undefined;
    if (existing !== undefined && !isInTransfer(existing)) this.#kept.push({ ...feed, db });
    else if (this.#defined === 'all' || (this.#defined === 'unfinished' && existing !== undefined)) {
      this.#paused.push({ ...feed, db });
      await this.#set(inTransfer({ ...feed, db }));
    }
    return [];
  }

  /** Whether the key must not be overwritten. */
  isKeptStream(db: number, key: Uint8Array): boolean {
    return hasStream(this.#kept, db, key);
  }

  /** Whether the key must be overwritten, since the cluster has at most what an interrupted transfer has left. */
  isAwaitedStream(db: number, key: Uint8Array): boolean {
    return hasStream(this.#paused, db, key);
  }

  /** Call this after the keys. @throws Failure */
  async define(): Promise<void> {
    for (const feed of this.#paused.splice(0)) await this.#set(feed);
  }

  async #set({ db, stream, maxLength, prefix, classes }: SavedFeed): Promise<void> {
    if (this.#isDryRun) return;
    const options = [stream, 'MAXLEN', String(maxLength), 'PREFIX', prefix, 'EVENTS', classes];
    await this.#target.select(db);
    await this.#target.request(['COTERIE', 'SETFEED', ...options.map(each => Buffer.from(each, 'latin1'))]);
  }
}

function hasStream(feeds: readonly SavedFeed[], db: number, key: Uint8Array): boolean {
  return feeds.some(feed => feed.db === db && Buffer.from(feed.stream, 'latin1').equals(key));
}
