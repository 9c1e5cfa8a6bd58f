import type { FeedGauges } from '../../commands/ports/replication.ts';
import { escapeBytes } from '../reporting/escape-bytes.ts';
import type { Metric } from './metric.ts';

/** Metrics of the change feeds in this node's replicas. A keyspace has at most 64, which bounds their labels. */
export const FEED_METRICS: readonly Metric[] = [
  perFeed(
    'feed_length',
    "Entries in a change feed's stream, on the nodes that hold it.",
    ({ stream }) => stream?.length,
  ),
  perFeed('feed_bytes', "Memory used by a change feed's stream.", ({ stream }) => stream?.bytes),
  perFeed(
    'feed_lag_entries',
    "Entries that a change feed's slowest consumer group has yet to read. At the feed's length, it is losing events.",
    ({ stream }) => stream?.lag,
  ),
  perFeed(
    'feed_outbox_age_seconds',
    "The age of the oldest event that has yet to reach a change feed's stream from a shard on this node.",
    ({ outboxAgeMs }) => outboxAgeMs / 1000,
  ),
];

function perFeed(name: string, help: string, read: (gauges: FeedGauges) => number | undefined): Metric {
  return {
    type: 'gauge',
    name,
    labels: ['db', 'feed'],
    help,
    read: ({ feeds }) =>
      [...Map.groupBy(feeds, ({ db, name }) => `${db} ${name.toString('latin1')}`).values()].flatMap(ofShards => {
        const values = ofShards.flatMap(gauges => read(gauges) ?? []);
        const { db, name } = ofShards[0]!;
        return values.length === 0 ? [] : [[Math.max(...values), `${db}`, labelOf(name)] as const];
      }),
  };
}

/** Backslashes are doubled, so that no name looks like the escapes of another. */
function labelOf(name: Buffer): string {
  return escapeBytes(name)
    .map((part, i) => (i % 2 === 0 ? part.replaceAll('\\', '\\\\') : part))
    .join('');
}
