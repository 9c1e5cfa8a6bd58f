// What the command reference adds to the commands' own definitions. Links are relative to docs/reference.

/** The sections of the page in their order, by the `group` of their commands. */
export const GROUPS: Readonly<Record<string, readonly [title: string, ...introduction: string[]]>> = {
  generic: ['Keys'],
  string: ['Strings'],
  hash: [
    'Hashes',
    'See also [fields that expire](../using/strong.md#hash-fields-that-expire), and [how they merge](../using/leaderless.md#concurrent-ttls).',
  ],
  list: ['Lists', 'A [blocking pop](../using/strong.md#blocking-commands) is undone if its client has disconnected.'],
  set: ['Sets'],
  'sorted-set': ['Sorted sets'],
  stream: [
    'Streams',
    'See the differences in [trimming and lag](../using/strong.md#streams), and in the [options of Redis 8](../using/redis-8.md#differences).',
  ],
  bitmap: ['Bitmaps'],
  hyperloglog: ['HyperLogLog'],
  geo: ['Geo'],
  json: ['JSON', 'See [paths, limits and differences](../using/json.md).'],
  bf: ['Bloom filters', 'See [cost and limits](../using/bloom.md).'],
  search: ['Search', 'See [queries, limits and differences](../using/search.md).'],
  transactions: [
    'Transactions',
    'A transaction is atomic [in a strong keyspace](../using/strong.md#transactions), and elsewhere [on one slot](../using/leaderless.md#scripts-and-transactions).',
  ],
  scripting: [
    'Scripts and functions',
    'See the limits [in strong keyspaces](../using/strong.md#scripts) and [in others](../using/leaderless.md#transaction-limits), and the [differences within scripts](../using/compatibility.md#scripts).',
  ],
  pubsub: ['Pub/Sub', 'Messages and counts [cover the whole cluster](../using/pubsub.md).'],
  connection: ['Connections'],
  server: ['Server', '[Users and ACLs](../operating/users.md) belong to the whole cluster.'],
  cluster: [
    'Cluster',
    'See the [differences from Redis Cluster](../using/cluster-clients.md#differences-from-redis-cluster).',
  ],
  sentinel: ['Sentinel', 'Every node [acts as a sentinel](../using/applications.md#sentinel).'],
  coterie: ['COTERIE', 'These commands exist only in Coterie.'],
};

/**
 * Differences from Redis and pointers to guides, by the full names of their commands, separated by spaces. A difference
 * that one exchange with Redis 7.2 can show belongs in `test/compatibility/known-differences.ts`, which tests it.
 */
export const NOTES: Readonly<Record<string, string>> = {
  'scan keys randomkey client|unblock': 'Covers the whole cluster.',
  'rename renamenx copy':
    'Outside strong keyspaces, a string [must stay in its slot](../using/leaderless.md#several-slots).',
  'object|idletime object|freq': 'See its [accuracy](../using/eviction.md#observe-it).',
  wait: 'Returns at once, because a write is acknowledged only when its quorum has it.',
  waitaof:
    'Counts the copies on any disks, the first as local, and waits for no more than the write quorum. With `durability: batched` it flushes all nodes first, and subtracts those that do not respond. It cannot detect that a node has crashed and restarted since the write.',
  set: '`IFEQ`, `IFNE`, `IFDEQ` and `IFDNE` cannot be combined with `NX` or `XX`.',
  delifeq: 'From Valkey.',
  increx: '`BYFLOAT` computes in decimal up to 10^308, like `INCRBYFLOAT`.',
  msetex: 'With shards, the keys must be in one slot.',
  'function|list function|flush': 'Only strong keyspaces have libraries.',
  'coterie|setfeed coterie|delfeed coterie|feeds': 'See [change feeds](../using/change-feeds.md).',
  'script|kill function|kill function|stats coterie|killscript': 'See [long scripts](../using/strong.md#long-scripts).',
  'client|pause': 'To stop all writes and expiry, pause every node; eviction continues.',
  'client|tracking': 'See the [differences](../using/caching.md#differences-from-redis).',
  info: 'See the [fields](../operating/info.md).',
  'save bgsave bgrewriteaof':
    "Writes [Redis's files](../using/replacing-redis.md#backups) only under `coterie server`.",
  'config|rewrite': 'Only under [`coterie server`](../operating/operations.md#config-rewrite).',
  monitor: 'See its [cost and limits](../operating/operations.md#monitor).',
  'hotkeys|start':
    'Covers the clients of one node, leaves out transactions in strong keyspaces, and slows pipelines down.',
  'hotkeys|get': "Reports a command's latency as its `CPU` time, and the first 1,024 bytes of a key.",
  readonly: 'See [reads](../using/reads.md#readonly).',
  'coterie|backup': 'See [backups](../operating/durability.md#back-up).',
  'coterie|consistency': 'See the [levels](../operating/regions.md#consistency-levels).',
  'coterie|groups':
    'See how to recover [a keyspace](../using/strong.md#durability) or [the ring](../operating/ring.md#recover-a-frozen-ring).',
  'coterie|link': 'See [fault injection](../operating/failure-detection.md#fault-injection).',
  'coterie|quarantine': 'See [clocks](../operating/failure-detection.md#clocks).',
  'coterie|region': 'See [regions](../operating/regions.md#remove-a-region).',
  'coterie|reshard coterie|shards': 'See [resharding](../using/shards.md#resharding).',
  'coterie|session': 'See [sessions](../using/leaderless.md#sessions).',
};
