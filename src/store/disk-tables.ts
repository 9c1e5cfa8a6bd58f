/** The first byte of every key on a node's disk names the table. Each table defines the rest of the key. */
export const DiskTable = {
  /** The node's own state: cluster, ring, clock. */
  node: 1,
  /** The Raft log of the placement group. */
  group: 2,
  /** Records that this node is a replica of. */
  record: 3,
  /** Records that this node stores as a fallback replica. */
  fallbackRecord: 4,
  hint: 5,
  /** Versions that lost to concurrent ones. */
  conflict: 6,
  /** The Raft logs of strong keyspaces. */
  strongLog: 7,
  /** Which state this node has of each strong keyspace. */
  strongState: 8,
  /** The keys of strong keyspaces. A state that arrives from another node is written into the table that is free. */
  strongRecord: 9,
  otherStrongRecord: 10,
  /** Records of mirror keyspaces. */
  mirrorRecord: 11,
  /** Which writes this node has of each mirror keyspace. */
  mirrorSummary: 12,
  /** The last flush of each keyspace. */
  flush: 13,
  /** The pages of large collections in strong keyspaces: two tables, as for the records. */
  strongPage: 14,
  otherStrongPage: 15,
} as const;

/**
 * The schema version of a store with hashes, lists, sets, sorted sets or functions. Without any it is lower, so that
 * programs which do not know these can still open the store.
 */
export const COLLECTIONS_SCHEMA = 3;

/** The schema version of a store with records of fields (`lib/field-key.ts`). It is the newest one. */
export const FIELDS_SCHEMA = 4;
