import type { FeedGauges } from '../../commands/ports/replication.ts';
import { escapeBytes } from '../reporting/escape-bytes.ts';
import { fromInfo, type Metric } from './metric.ts';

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

/** Metrics of the data on this node. Each replica counts its own copy. */
export const KEYSPACE_METRICS: readonly Metric[] = [
  {
    type: 'gauge',
    name: 'keyspace_info',
    labels: ['keyspace', 'db', 'policy', 'durability'],
    help: 'Always 1.',
    read: ({ keyspaces }) =>
      keyspaces.map(({ name, db, policy, durability }) => [1, name, `${db}`, policy, durability]),
  },
  perKeyspace('gauge', 'keyspace_keys', 'keys', 'Keys on this node.'),
  perKeyspace('gauge', 'keyspace_expiring_keys', 'expiring', 'Keys on this node that have an expiry.'),
  perKeyspace(
    'gauge',
    'keyspace_tombstones',
    'tombstones',
    'Tombstones, which are kept until every member has seen the deletion.',
  ),
  perKeyspace('gauge', 'keyspace_used_bytes', 'usedBytes', 'Memory used by records on this node.'),
  perKeyspace('gauge', 'keyspace_limit_bytes', 'maxMemoryBytes', 'The memory limit of the keyspace; 0 for none.'),
  {
    type: 'gauge',
    name: 'keyspace_evicts',
    labels: ['keyspace'],
    help: '1 if the keyspace has an allkeys-* policy, and so is expected to be full.',
    read: ({ keyspaces }) =>
      keyspaces.map(({ name, evictionPolicy }) => [Number(evictionPolicy.startsWith('allkeys')), name]),
  },
  perKeyspace('counter', 'evicted_keys_total', 'evictedKeys', 'Keys evicted to stay within the memory limit.'),
  perKeyspace(
    'gauge',
    'keyspace_rebuilding_slots',
    'rebuildingSlots',
    'Slots that this node has lost, and not yet merged from other replicas.',
  ),
  fromInfo('counter', 'expired_keys_total', 'expiredKeys', 'Values that have expired on this node.'),
  fromInfo('counter', 'conflicts_total', 'conflicts', 'Versions that have lost to a concurrent write.'),
  fromInfo(
    'gauge',
    'quarantined_records',
    'quarantined',
    'Records that are not served because their timestamps are in the future.',
  ),
];

type NumberField =
  'keys' | 'expiring' | 'tombstones' | 'usedBytes' | 'maxMemoryBytes' | 'rebuildingSlots' | 'evictedKeys';

function perKeyspace(type: 'counter' | 'gauge', name: string, field: NumberField, help: string): Metric {
  return {
    type,
    name,
    labels: ['keyspace'],
    help,
    read: ({ keyspaces }) => keyspaces.map(keyspace => [keyspace[field], keyspace.name]),
  };
}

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
