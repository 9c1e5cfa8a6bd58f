import { fromInfo, type Metric } from './metric.ts';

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
