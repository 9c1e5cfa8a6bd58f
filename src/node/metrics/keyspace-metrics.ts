import type { Metric, Sample } from './metric.ts';
import type { Scrape } from './scrape.ts';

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
  {
    type: 'gauge',
    name: 'keyspace_keys',
    labels: ['keyspace'],
    help: 'Keys on this node.',
    read: eachKeyspace('keys'),
  },
  {
    type: 'gauge',
    name: 'keyspace_expiring_keys',
    labels: ['keyspace'],
    help: 'Keys on this node that have an expiry.',
    read: eachKeyspace('expiring'),
  },
  {
    type: 'gauge',
    name: 'keyspace_tombstones',
    labels: ['keyspace'],
    help: 'Tombstones, which are kept until every member has seen the deletion.',
    read: eachKeyspace('tombstones'),
  },
  {
    type: 'gauge',
    name: 'keyspace_used_bytes',
    labels: ['keyspace'],
    help: 'Memory used by records on this node.',
    read: eachKeyspace('usedBytes'),
  },
  {
    type: 'gauge',
    name: 'keyspace_limit_bytes',
    labels: ['keyspace'],
    help: 'The memory limit of the keyspace; 0 for none.',
    read: eachKeyspace('maxMemoryBytes'),
  },
  {
    type: 'gauge',
    name: 'keyspace_evicts',
    labels: ['keyspace'],
    help: '1 if the keyspace has an allkeys-* policy, and so is expected to be full.',
    read: ({ keyspaces }) =>
      keyspaces.map(({ name, evictionPolicy }) => [Number(evictionPolicy.startsWith('allkeys')), name]),
  },
  {
    type: 'counter',
    name: 'evicted_keys_total',
    labels: ['keyspace'],
    help: 'Keys evicted to stay within the memory limit.',
    read: eachKeyspace('evictedKeys'),
  },
  {
    type: 'gauge',
    name: 'keyspace_rebuilding_slots',
    labels: ['keyspace'],
    help: 'Slots that this node has lost, and not yet merged from other replicas.',
    read: eachKeyspace('rebuildingSlots'),
  },
  {
    type: 'counter',
    name: 'expired_keys_total',
    help: 'Values that have expired on this node.',
    read: scrape => scrape.statistic('expiredKeys'),
  },
  {
    type: 'counter',
    name: 'conflicts_total',
    help: 'Versions that have lost to a concurrent write.',
    read: scrape => scrape.statistic('conflicts'),
  },
  {
    type: 'gauge',
    name: 'quarantined_records',
    help: 'Records that are not served because their timestamps are in the future.',
    read: scrape => scrape.statistic('quarantined'),
  },
];

function eachKeyspace(
  field: 'keys' | 'expiring' | 'tombstones' | 'usedBytes' | 'maxMemoryBytes' | 'rebuildingSlots' | 'evictedKeys',
): (from: Scrape) => readonly Sample<number>[] {
  return ({ keyspaces }) => keyspaces.map(keyspace => [keyspace[field], keyspace.name]);
}
