/**
 * The first byte of every key on a node's disk names the table. Each table defines the rest of the key. The tables 128
 * to 191 hold further datasets of strong keyspaces (`keyspaces/strong/storage/dataset-ids.ts`).
 */
export const DiskTable = {
  /** The node's own state: cluster, ring, clock. */
  node: 1,
  /** The Raft log of the placement group. */
  group: 2,
  /** Records that this node owns. */
  record: 3,
  /** Records that this node stores as a fallback replica. */
  fallbackRecord: 4,
  hint: 5,
  /** Versions that lost to concurrent ones. */
  conflict: 6,
  /** The Raft logs of strong keyspaces. */
  strongLog: 7,
  /** Which state table is current for each strong keyspace. */
  strongState: 8,
  /** The keys of strong keyspaces. An incoming snapshot is written to the unused one of the two tables. */
  strongRecord: 9,
  otherStrongRecord: 10,
  /** Records of mirror keyspaces. */
  mirrorRecord: 11,
  /** The summary vector of each mirror keyspace. */
  mirrorSummary: 12,
  /** The last flush of each keyspace. */
  flush: 13,
  /** The pages of large collections in strong keyspaces: two tables, as for the records. */
  strongPage: 14,
  otherStrongPage: 15,
  /** The keys of mirror keyspaces that a flush has removed in part, during a catch-up. */
  mirrorFlushRepair: 16,
  /** The shard map of each strong keyspace, and the tables of all its shards but the first. */
  shard: 17,
} as const;

/**
 * The schema version of a store with hashes, lists, sets, sorted sets or functions. A store without any keeps a lower
 * version, so that older releases can still open it.
 */
export const COLLECTIONS_SCHEMA = 3;

/** The schema version of a store with field records (`lib/field-key.ts`). */
export const FIELDS_SCHEMA = 4;

/** The schema version of a store in which a strong keyspace has more than one dataset, or hash fields that expire. */
export const DATABASES_SCHEMA = 5;

/** The schema version of a store whose cluster has a member outside the default region. */
export const REGIONS_SCHEMA = 5;

/** The schema version of a store whose WAL has had a batch of several records (`io/disk/wal-segment.ts`). */
export const SPLIT_BATCHES_SCHEMA = 6;

/** The schema version of a store with a shard map. */
export const SHARDS_SCHEMA = 6;

/** The schema version of a store that has had a range tombstone (`io/disk/range-tombstones.ts`). */
export const RANGE_TOMBSTONES_SCHEMA = 7;

export const NEWEST_SCHEMA = RANGE_TOMBSTONES_SCHEMA;
