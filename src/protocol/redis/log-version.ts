import { assert } from '../../lib/assert.ts';

/**
 * The version of the command semantics. All replicas must apply an entry identically, so any change to the effect or
 * reply of a command or script needs a new version. That includes Lua's libraries and its step counts. Each log entry
 * carries its version, and replicas keep the old semantics for old entries.
 *
 * The cluster's version (`Topology.version`) has the same numbers. It also decides which messages a node may send.
 */
export type LogVersion = (typeof LOG_VERSIONS)[number];

export const LOG_VERSIONS = [1, 2, 3, 4, 5, 6, 7, 8] as const;
export const FIRST_VERSION: LogVersion = 1;
export const NEWEST_VERSION: LogVersion = 8;

/** The version of 0.8.0, the oldest release that links with this one. Earlier versions are only replayed. */
export const OLDEST_PROPOSED_VERSION: LogVersion = 7;

/** What each version introduced. Code tests for a change by its name: `logVersion >= SINCE.databases`. */
export const SINCE = {
  // Coterie 0.3.0. Version 1, of 0.2.0, has only strings and scripts.
  dataTypes: 2, // Collections, streams, geo, bitmaps and HyperLogLog.
  genericCommands: 2, // SCAN, SORT, DUMP, TIME and others.
  functions: 2,
  expiryByLog: 2, // Only entries delete expired keys.
  entryLimits: 2, // An entry carries the memory limit and the clock's offset.
  appendedBytes: 2, // A write into a string is charged for the bytes that it adds, not for the whole value.
  scriptPauses: 2, // A script can pause after a command, and so may run longer.
  redisLua: 2, // Lua's libraries match those of Redis in their edge cases and errors.
  libraryCharges: 2, // cjson, cmsgpack and struct charge steps for each value.

  // Coterie 0.4.0
  redis72: 3, // The commands, effects and replies of Redis 7.2 instead of 7.0.
  databases: 3, // Several in one keyspace.
  fieldExpiry: 3,
  regions: 3,
  migration: 3, // The commands that `import --follow` and other migration tools need.
  laterPayloads: 3, // RESTORE accepts RDB versions above 12.
  undoRecords: 3, // For blocking pops. Also delivery records in several parts.
  skippedEntries: 3, // A consumer group counts the entries that were trimmed or deleted before it read them.
  earlyListExit: 3, // A search in a list begins with a short range.
  matchBudgetPerByte: 3, // The budget of MATCH grows with the names.
  libraryPauses: 3, // A script can pause after any host function, and inside cjson and cmsgpack.
  atomicCalls: 3, // The step limit cannot stop a script inside a write command.

  // Coterie 0.5.0
  limits: 4, // Memory is checked once per request; the current limits of scripts and entries.
  shards: 4,
  serverCommands: 4, // INFO and WAIT on replicas; BGREWRITEAOF.

  // Coterie 0.6.0
  redis88: 5, // The commands and options of Redis 8.8.
  modules: 5, // JSON, Bloom filters and search.
  clusterView: 5, // `Caller.shards`, and the commands of `cluster-view: redis`.
  storedBytesBudget: 5, // What an entry stores counts towards its budget.
  grants: 5, // A long script proceeds by grants in the log, and so can be killed.
  shortScripts: 5, // A short script is not charged by its steps, and so can be compiled.
  textLimit: 5, // `MAX_TEXT_BYTES`.

  // Coterie 0.7.0
  workingLimits: 6, // An entry carries `ExecutionContext.workingLimits`.
  indexFilters: 6, // FT.DROPINDEX DD selects documents as Redis does, and alike on all versions of Node.js.
  searchSyntax: 6, // A field may be named like an option, `$name` is a path, and FT.* writes have Redis 8.8's errors.
  ignoredIndexOptions: 6, // FT.CREATE accepts ASYNC and NOSCOREIDX.
  sortValues: 6, // Shards return SORTABLE strings folded, and JSON's numbers as numbers. All must, or groups would split.
  changeFeeds: 6,
  search88: 6, // FT.HYBRID, FT.DROP and FT.CONFIG.
  templateHashes: 6, // Payloads may have RDB version 15, with its encodings of hashes.
  longModuleValues: 6, // RESTORE decompresses a module's strings in time slices, also above 16 MiB.
  searchCategories: 6, // A caller can have Redis's ACL categories of FT.* commands.
  exactFloats: 6, // RESTORE reads the narrow floats in a JSON document exactly.
  cjsonTotalLimit: 6, // The size limit of cjson.encode applies to the whole text, not to each table.

  // Coterie 0.8.0
  feedGaps: 7, // A `rescan` takes the place of the entries that are removed from a feed's stream.
  feedUpdates: 7, // SETFEED keeps the options that it omits, and refuses an application's stream.
  subscriberCounts: 7, // An entry can carry a `Census`, for PUBLISH and PUBSUB in scripts.
  minimalBacklens: 7, // Payloads may have the listpacks of Redis 8.8, and DUMP avoids those that it misreads.
  absoluteDeadlines: 7, // An expiry that is given as a Unix time keeps it when the clocks step.
  earlyJsonRefusal: 7, // JSON.GET and JSON.MGET stop as soon as their reply cannot fit into working memory.
  earlyLibraryRefusal: 7, // FUNCTION RESTORE stops decompressing as soon as the libraries are too large.

  // After Coterie 0.8.0
  firstOwnerByDefault: 8, // Of eventual keyspaces. Nodes of 0.8.0 default to `coordinator: any`.
  causes: 8, // A publication, a census query and invalidations name the writes that they must not overtake.
  forwardedRuns: 8, // A forward has its sender's clock, and may have several operations, with deadlines.
  batchedCollections: 8, // A batched read can confirm the digest of a collection.
  lineages: 8, // Nodes exchange the `Lineage` of their stores.
  followUps: 8, // A slot transaction can carry copies of keys or a `Census`, and SCRIPT LOAD and FLUSH reach all nodes.
  partialErrors: 8, // A request that has changed data fails with `PARTIAL`, not `OOM` or `MISCONF`.
  laterLua: 8, // What Redis 8 and Valkey have added to Lua: `server`, `os.clock` and cjson's marked arrays.
  diskLimits: 8, // An entry carries the limits of its `DiskQuota`.
  entrySeeds: 8, // Each request has its own random numbers, which also seed `math.random`.
  requestDeadlines: 8, // A request can have a Unix time after which it does not run.
  batchedAcks: 8, // A replica acknowledges the records of a batch in one message.
  deltas: 8, // A coordinator replicates only the changed ranges of a large string.
  generations: 8, // The parts of a counter or HyperLogLog can have their own expiries, and totals can be folded.
  largeCollections: 8, // A CRDT collection has any size, and a deletion register deletes its fields.
  announcedPauses: 8, // A first owner tells the others for how long a transaction may keep it silent.
  slotVectors: 8, // A write names its writer's previous one in the slot, and sessions are vectors of slots.
  plannedFailovers: 8, // Any node can ask the leader of a shard to transfer its leadership.
} as const satisfies Record<string, LogVersion>;

/** Validates the version of a committed entry or a snapshot. A replica can neither apply nor skip a newer one. */
export function knownVersion(version: number): LogVersion {
  assert(
    version >= FIRST_VERSION && version <= NEWEST_VERSION,
    `Cannot run a log entry of version ${version}: this program knows ${NEWEST_VERSION}. Start a later version of it`,
  );
  return version as LogVersion;
}

export function higherVersion(a: LogVersion, b: LogVersion): LogVersion {
  return Math.max(a, b) as LogVersion;
}
