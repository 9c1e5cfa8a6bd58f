import type { FeedGauges } from '../../../commands/ports/replication.ts';
import type { Clock } from '../../../lib/ports/clock.ts';
import { Stream } from '../../../types/streams/stream.ts';
import type { ChangeFeed } from '../../machine/change-feeds/change-feed.ts';
import type { FeedStream } from '../../machine/change-feeds/feed-stream.ts';
import type { Group } from '../../member/group.ts';

interface Reading {
  gauges: readonly FeedGauges[];
  measure(): void;
}

/** Measures the feeds of a keyspace, for its metrics. */
export class FeedMeter {
  readonly #firstDb: number;
  readonly #clock: Clock;
  readonly #readings = new WeakMap<Group, Reading>();

  /** @param firstDb the number of the keyspace's first database. */
  constructor(firstDb: number, clock: Clock) {
    this.#firstDb = firstDb;
    this.#clock = clock;
  }

  /** Keys cannot be read during an entry. The result is then that of the previous call, or of the gap after it. */
  read(group: Group): readonly FeedGauges[] {
    const reading: Reading = this.#readings.getOrInsertComputed(group, () => ({
      gauges: [],
      measure: () => {
        reading.gauges = group.machine.feeds.all.map(feed => this.#gaugesOf(feed));
      },
    }));
    group.gaps.schedule(reading.measure);
    return reading.gauges;
  }

  #gaugesOf({ stream, definition, outbox, isLocal }: ChangeFeed): FeedGauges {
    const addedMs = outbox.oldest?.addedMs;
    return {
      db: this.#firstDb + definition.dbIndex,
      name: stream.key,
      stream: isLocal ? { length: stream.length, bytes: stream.bytes, lag: lagOf(stream) } : undefined,
      outboxAgeMs: addedMs === undefined ? 0 : Math.max(0, this.#clock.wallMs() - addedMs),
    };
  }
}

function lagOf(feedStream: FeedStream): number {
  const { key, dataset } = feedStream;
  if (!feedStream.isAt(key)) return 0;
  const stream = new Stream(dataset.collections.open(key, 'stream'));
  let lag = 0;
  for (const group of stream.groups()) lag = Math.max(lag, stream.countAfter(group.state.lastDelivered));
  return lag;
}
