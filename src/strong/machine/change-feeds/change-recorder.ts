import { isOfRestore } from '../../../protocol/redis/key-limits.ts';
import type { SlotRange } from '../../../protocol/redis/slots.ts';
import type { ValueType } from '../../../storage/records/value-type.ts';
import type { ChangeListener } from '../../../types/dataset/changes.ts';
import type { EventClass } from '../../../types/dataset/key-events.ts';
import { formatRanges } from '../shards/shard-commands.ts';
import { FIRST_MAP, runsOf, type ShardId, type ShardMap, serverOf } from '../shards/shard-map.ts';
import type { ChangeFeed } from './change-feed.ts';
import { FeedEvent } from './events.ts';
import type { ClientChange } from './feed-stream.ts';

const CLASS_OF_TYPE: Partial<Record<ValueType, EventClass>> = {
  string: '$',
  list: 'l',
  set: 's',
  hash: 'h',
  zset: 'z',
  stream: 't',
};

function classOf(type: ValueType): EventClass {
  return CLASS_OF_TYPE[type] ?? 'd';
}

/** The overhead of an event in `pendingBytes`. */
const EVENT_BYTES = 2;

/**
 * Turns the changes of datasets into pending events. It observes the datasets instead of the commands, so that no change
 * can go unreported.
 */
export class ChangeRecorder {
  /** The size of the pending events of all feeds. */
  pendingBytes = 0;
  /** Whether they include a flush that may have removed a stream. */
  hasCleared = false;
  /** Why keys are being deleted, unless a client has named them. */
  cause: 'eviction' | 'flush' | undefined;
  readonly #shardId: ShardId;
  #map = FIRST_MAP;
  #maxPendingBytes = 0;
  /** A replica is also cleared outside of entries, when it is discarded. */
  #isInEntry = false;
  #hasExpired = false;

  constructor(shardId: ShardId) {
    this.#shardId = shardId;
  }

  beginEntry(map: ShardMap, maxPendingBytes: number): void {
    this.#map = map;
    this.#maxPendingBytes = maxPendingBytes;
    this.#isInEntry = true;
    this.cause = undefined;
  }

  endEntry(): void {
    this.#isInEntry = false;
  }

  published(): void {
    this.pendingBytes = 0;
    this.hasCleared = false;
  }

  /** @param feeds all of one database. */
  listenerOf(feeds: readonly ChangeFeed[]): ChangeListener {
    return {
      // The streams are copied out of the pages that a flush leaves behind.
      readsStore: true,
      expired: () => {
        this.#hasExpired = true;
      },
      changed: (slot, key, previous, type) => {
        if (this.#isReported(feeds, slot, key)) this.#changed(feeds, key, previous, type);
        else if (type === 'stream')
          this.#streamChanged(feeds, key, previous === type && !this.#hasExpired ? 'edited' : 'replaced');
        this.#hasExpired = false;
      },
      replaced: key => this.#streamChanged(feeds, key, 'replaced'),
      expiryChanged: (slot, key) => {
        if (this.#isReported(feeds, slot, key)) this.#record(feeds, FeedEvent.expire, key, 'g');
      },
      beforeClear: () => {
        if (!this.#isInEntry) return;
        this.hasCleared = true;
        for (const feed of feeds) if (feed.isLocal) feed.stream.preserve();
        this.flushed(feeds, runsOf(this.#map, this.#shardId));
      },
    };
  }

  flushed(feeds: readonly ChangeFeed[], slots: readonly SlotRange[]): void {
    for (const feed of feeds) this.add(feed, FeedEvent.flush, Buffer.from(formatRanges(slots)));
  }

  add({ pending }: ChangeFeed, event: FeedEvent, subject?: Buffer): void {
    if (this.pendingBytes > this.#maxPendingBytes) return pending.omit();
    pending.add(event, subject);
    this.pendingBytes += EVENT_BYTES + (subject?.length ?? 0);
  }

  /** Keys that arrive from another shard, or are deleted after they have left, do not change for clients. */
  #isReported(feeds: readonly ChangeFeed[], slot: number, key: Buffer): boolean {
    if (!this.#isInEntry || this.cause === 'flush' || serverOf(this.#map, slot) !== this.#shardId) return false;
    for (const { stream } of feeds) if (stream.slot === slot && stream.key.equals(key)) return false;
    return !isOfRestore(key);
  }

  /** Has the key repaired with the next events, if it is the stream of a feed. */
  #streamChanged(feeds: readonly ChangeFeed[], key: Buffer, change: ClientChange): void {
    for (const { stream } of feeds) {
      if (!stream.key.equals(key) || !stream.marksGaps) continue;
      if (!this.#isInEntry || serverOf(this.#map, stream.slot) !== this.#shardId) continue;
      stream.changed(change);
      this.pendingBytes += EVENT_BYTES;
    }
  }

  #changed(
    feeds: readonly ChangeFeed[],
    key: Buffer,
    stored: ValueType | undefined,
    type: ValueType | undefined,
  ): void {
    const previous = this.#hasExpired ? undefined : stored;
    if (this.#hasExpired) this.#record(feeds, FeedEvent.expired, key, 'x');
    if (type !== undefined) this.#record(feeds, FeedEvent.write, key, classOf(type), classOf(previous ?? type));
    else if (this.cause === 'eviction' && previous !== undefined) this.#record(feeds, FeedEvent.evicted, key, 'e');
    else if (previous !== undefined) this.#record(feeds, FeedEvent.del, key, 'g', classOf(previous));
  }

  /** Adds the event to the feeds that have either class. */
  #record(feeds: readonly ChangeFeed[], event: FeedEvent, key: Buffer, first: EventClass, second = first): void {
    for (const feed of feeds) {
      const { classes } = feed.definition;
      if (feed.covers(key) && (classes.includes(first) || classes.includes(second))) this.add(feed, event, key);
    }
  }
}
