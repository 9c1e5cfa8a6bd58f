/**
 * The first byte of every key on a node's disk names the table. Each table defines the rest of the key. The tables 128
 * to 191 hold further datasets of strong keyspaces (`strong/member/persistence/dataset-ids.ts`).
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
  /** A copy of the node's identity, so far from the others that a large store has it in another file. */
  spareIdentity: 127,
} as const;

/** Covers the files of a store and the layout of its entries. A release rejects a store of a later version. */
export const STORE_SCHEMA = 9;
