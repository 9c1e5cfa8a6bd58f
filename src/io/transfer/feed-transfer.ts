import type { SavedFeed } from '../../protocol/rdb/change-feeds.ts';
import { MAX_FEED_NAME_BYTES } from '../../protocol/redis/change-feeds.ts';
import { RESTORE_PREFIX } from '../../protocol/redis/key-limits.ts';
import type { Reply } from '../redis-client/resp-client.ts';
import { quoted } from './import/omissions.ts';
import type { RestoreTarget } from './restore/restore-target.ts';

export const LIST_FEEDS = ['COTERIE', 'FEEDS'];

/** The streams in a reply to `LIST_FEEDS`. That is an error, and there are none, in other keyspaces and on 0.6.0. */
export function streamsIn<Text>(reply: Reply<Text>): readonly Text[] {
  return Array.isArray(reply) ? reply.map(([, stream]) => stream) : [];
}

/** Like `streamsIn`, without the feeds that an interrupted transfer has left paused. */
export function keptStreamsIn(reply: Reply): readonly string[] {
  return Array.isArray(reply) ? streamsIn(reply.filter(fields => !isInTransfer(fields))) : [];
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
 * Change feeds on their way into a cluster. No consumer may get an event twice, so a feed is paused until the keys
 * have arrived. That already protects its stream from eviction. A feed that the cluster already has keeps its
 * definition, its stream and its consumer groups. Unless it is paused, it reports the new keys.
 */
export class FeedTransfer {
  readonly #target: RestoreTarget;
  readonly #definesFeeds: boolean;
  readonly #paused: SavedFeed[] = [];
  readonly #kept: SavedFeed[] = [];

  /** @param definesFeeds false if only some keys are transferred. */
  constructor(target: RestoreTarget, definesFeeds = true) {
    this.#definesFeeds = definesFeeds;
    this.#target = target;
  }

  /**
   * Call this before the keys of the feed's database.
   *
   * @param db the database in the target; undefined if it has none.
   * @returns a description of the feed if it has to be left out.
   * @throws Failure
   */
  async add(feed: SavedFeed, db: number | undefined): Promise<readonly string[]> {
    const target = this.#target;
    const stream = Buffer.from(feed.stream, 'latin1');
    if (db === undefined || target.isRedis || !target.keyspaces.get(db)?.isStrong)
      return [`change feed ${quoted(stream)} of database ${feed.db} (it needs a strong keyspace of Coterie)`];
    await target.select(db);
    const kept = keptStreamsIn(await target.request(LIST_FEEDS));
    if (kept.includes(stream.toString())) this.#kept.push({ ...feed, db });
    else if (this.#definesFeeds) {
      this.#paused.push({ ...feed, db });
      await this.#set(inTransfer({ ...feed, db }));
    }
    return [];
  }

  /** Whether the key must not be overwritten. */
  isKeptStream(db: number, key: Uint8Array): boolean {
    return this.#kept.some(feed => feed.db === db && Buffer.from(feed.stream, 'latin1').equals(key));
  }

  /** Call this after the keys. @throws Failure */
  async define(): Promise<void> {
    for (const feed of this.#paused.splice(0)) await this.#set(feed);
  }

  async #set({ db, stream, maxLength, prefix, classes }: SavedFeed): Promise<void> {
    const options = [stream, 'MAXLEN', String(maxLength), 'PREFIX', prefix, 'EVENTS', classes];
    await this.#target.select(db);
    await this.#target.request(['COTERIE', 'SETFEED', ...options.map(each => Buffer.from(each, 'latin1'))]);
  }
}
