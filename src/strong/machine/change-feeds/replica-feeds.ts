import type { RegisteredCommand } from '../../../commands/core/registered-command.ts';
import type { Steps } from '../../../lib/steps.ts';
import { sum } from '../../../lib/sum.ts';
import { NO_WORKING_LIMITS } from '../../../lib/working-memory.ts';
import type { Databases } from '../../../types/dataset/databases.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { runsOf } from '../shards/shard-map.ts';
import type { ShardState } from '../shards/shard-state.ts';
import { ChangeFeed } from './change-feed.ts';
import { ChangeRecorder } from './change-recorder.ts';
import { type FeedDefinitions, NO_FEEDS } from './definitions.ts';
import { CHUNK_BYTES, FeedEvent } from './events.ts';

/** The pending events of one request, and the outboxes of all shards together, each take at most this much. */
const MAX_BYTES = 256 << 20;
const WORKING_SHARE = 1 / 8;
const MIN_OUTBOX_BYTES = 64 << 10;

/**
 * The change feeds of a replica. An entry's events are published together, which costs far less than one by one: at its
 * end, and before any command that might read a stream. So a client sees a change and its event at once.
 */
export class ReplicaFeeds {
  readonly recorder: ChangeRecorder;
  readonly #databases: Databases;
  readonly #shard: ShardState;
  #definitions = NO_FEEDS;
  #feeds: readonly ChangeFeed[] = [];
  /** Deleted feeds, until they have published their last events. Those in other shards' outboxes are lost. */
  #ended: ChangeFeed[] = [];
  #listeners: readonly (() => void)[] = [];

  constructor(databases: Databases, shard: ShardState) {
    this.recorder = new ChangeRecorder(shard.id);
    this.#databases = databases;
    this.#shard = shard;
  }

  /** Follows the stored definitions, which may also come from a snapshot or the disk. */
  get all(): readonly ChangeFeed[] {
    if (this.#shard.feeds !== this.#definitions) this.#load(this.#shard.feeds);
    return this.#feeds;
  }

  of(dataset: Dataset): readonly ChangeFeed[] {
    return this.all.filter(({ stream }) => stream.dataset === dataset);
  }

  find(id: string): ChangeFeed | undefined {
    return this.all.find(({ definition }) => definition.id === id);
  }

  #load(definitions: FeedDefinitions): void {
    const known = new Map(this.#feeds.map(feed => [feed.definition.id, feed]));
    this.#definitions = definitions;
    this.#feeds = definitions.map(definition => {
      const feed = known.get(definition.id) ?? new ChangeFeed(definition, this.#databases, this.#shard);
      feed.definition = definition;
      return feed;
    });
    for (const unlisten of this.#listeners) unlisten();
    this.#listeners = [...Map.groupBy(this.#feeds, ({ stream }) => stream.dataset)].map(([dataset, feeds]) =>
      dataset.listen(this.recorder.listenerOf(feeds)),
    );
  }

  /** Replaces the definitions, in an entry. */
  define(definitions: FeedDefinitions): void {
    const before = new Map(this.all.map(feed => [feed, feed.definition]));
    this.#shard.feeds = definitions;
    this.beginEntry();
    for (const dropped of before.keys().filter(feed => !this.#feeds.includes(feed))) {
      dropped.outbox.delete();
      dropped.inbox.delete();
      if (dropped.isLocal && dropped.stream.exists) this.#ended.push(dropped);
      this.recorder.add(dropped, FeedEvent.rescan);
    }
    // A new shard gets the definitions before its first slot, and so has missed nothing.
    if (runsOf(this.#shard.map, this.#shard.id).length === 0) return;
    for (const feed of this.#feeds) {
      const { prefix, classes, maxLength } = feed.definition;
      if (classes === '' && !before.has(feed)) continue;
      const isShortened = feed.isLocal && feed.stream.length > Math.max(maxLength, feed.stream.minLength);
      if (before.get(feed)?.prefix !== prefix || before.get(feed)?.classes !== classes || isShortened)
        this.recorder.add(feed, FeedEvent.rescan);
    }
  }

  beginEntry(): void {
    if (this.all.length > 0) this.recorder.beginEntry(this.#shard.map, this.#maxBytes);
  }

  get #maxBytes(): number {
    const { totalBytes } = this.#databases.shared.context.workingLimits ?? NO_WORKING_LIMITS;
    return Math.min(MAX_BYTES, WORKING_SHARE * totalBytes);
  }

  /** Whether to publish the pending events before this command. All replicas must ask, even those that skip it. */
  areDueBefore(command: RegisteredCommand | undefined, args: readonly Buffer[]): boolean {
    if (!command?.hasOneKey || this.recorder.pendingBytes >= CHUNK_BYTES || this.#ended.length > 0) return true;
    const key = args[1]!;
    return this.#feeds.some(({ stream }) => stream.key.length === key.length && stream.key.equals(key));
  }

  /** Copies back the streams that the current transaction or script has flushed, if its next command names them. */
  *copyBackFor(args: readonly Buffer[]): Steps<void> {
    for (const { stream } of this.#feeds)
      if (stream.isFlushed && args.some(argument => argument.equals(stream.key))) yield* stream.copyBack();
  }

  /** Its steps are shorter than a time slice. */
  *publish(): Steps<void> {
    while (this.#ended.length > 0) yield* this.#ended.shift()!.publish(this.#outboxLimitOf);
    for (const feed of this.#feeds) if (feed.hasWork) yield* feed.publish(this.#outboxLimitOf);
    this.recorder.published();
  }

  /** An outbox may use the part of the shard's share that the others leave free. */
  readonly #outboxLimitOf = (feed: ChangeFeed): number => {
    const usedBytes = sum(this.#feeds.map(other => (other === feed ? 0 : other.outbox.bytes)));
    return Math.max(MIN_OUTBOX_BYTES, this.#maxBytes / this.#shard.map.shards.length - usedBytes);
  };

  /** The replica is then discarded, or starts a new generation, which reports a `rescan`. */
  abandonEntry(): void {
    this.#load(NO_FEEDS);
    this.#ended = [];
    this.recorder.published();
    this.recorder.endEntry();
  }
}
