import { z } from 'zod';
import { MAX_WEIGHT } from '../cluster/ring/tokens.ts';
import { DEFAULT_REGION } from '../lib/region.ts';
import { DEFAULT_DATABASES, MAX_DB, MAX_SHARDS } from '../protocol/redis/databases.ts';
import { OOM_POLICIES, SCORER_NAMES, SEARCH_NUMBERS, type SearchNumber } from '../protocol/redis/search-settings.ts';
import { keyspaceSchema } from './keyspace.ts';
import {
  addresses,
  choice,
  cipherList,
  count,
  duration,
  eventSelection,
  evictionPolicy,
  fileMode,
  host,
  identifier,
  keyword,
  limit,
  path,
  port,
  portOrNone,
  ports,
  ratio,
  requirement,
  secret,
  size,
  socketPath,
  tlsVersions,
  toggle,
} from './kinds.ts';
import { derived, hidden, type InRedis, mutable, type Setting, setting, settings } from './setting.ts';

/** The keyspaces of a node without a `keyspaces` setting. */
export const DEFAULT_KEYSPACES = [
  { db: '0', name: 'eventual', policy: 'eventual', replicas: '3', read: 'local-one', write: 'local-one' },
  { db: '1', name: 'quorum', policy: 'quorum', replicas: '3', read: 'quorum', write: 'quorum' },
  { db: '2', name: 'mirror', policy: 'mirror', replicas: 'all', read: 'one', write: 'one' },
  { db: '3-15', name: 'strong', policy: 'strong', replicas: '3', read: 'quorum', write: 'quorum' },
];

const AS_IN_REDIS: InRedis = {};
const REDIS_KEYWORD: InRedis = { keywords: {} };

const thisNode = {
  preset: setting(
    choice('none', 'redis'),
    'none',
    'redis: behave like a standalone Redis server. Databases 0 to 15 are one strong keyspace, cluster-enabled is no, and request-timeout and redelivery-window are 2s, unless they are set. Must be the same on every node, and cannot change for a data-dir.',
  ),
  name: derived(
    identifier(),
    "the machine's host name",
    "The unique name of this node. It must never change, because the node's ring tokens and its data-dir depend on it. Set it if the host name can change, as in a container.",
  ),
  region: setting(
    identifier(),
    DEFAULT_REGION,
    'The data centre of this node. Each region has its own replicas of every key in eventual and quorum keyspaces. It cannot change while the node is a member.',
  ),
  zone: setting(
    identifier(),
    'default',
    'The failure domain of this node within its region, such as a rack or an availability zone. The replicas of a key are in different zones as far as possible.',
    { names: ['availability-zone'] },
  ),
  weight: setting(ratio(0.1, MAX_WEIGHT), '1', "This node's share of the data relative to the other nodes."),
};

const listening = {
  bind: setting(
    host(),
    '127.0.0.1',
    'The address on which the node listens for clients; 0.0.0.0 or :: for all interfaces.',
    AS_IN_REDIS,
  ),
  port: setting(
    portOrNone(),
    '6379',
    'The port on which the node listens for plaintext clients; 0 for any free port, none to use only tls-port or unixsocket.',
    { keywords: { 0: 'none' } },
  ),
  unixsocket: derived(
    socketPath(),
    'none',
    'The path of a Unix socket on which the node also listens for clients.',
    AS_IN_REDIS,
  ),
  unixsocketperm: setting(fileMode(), '0', 'The permissions of unixsocket; 0 leaves them to the umask.', AS_IN_REDIS),
  'bus-bind': derived(host(), 'bind', 'The address on which the node listens for other nodes.'),
  'bus-port': derived(
    port(),
    'port + 10000; with port: none, tls-port + 10000',
    'The port on which the node listens for other nodes.',
    { names: ['cluster-port'], zeroIsDefault: true },
  ),
  'announce-host': derived(
    host(),
    "bind; if that is 0.0.0.0 or ::, this machine's address in join, otherwise its first address",
    'The host at which clients reach this node.',
    { names: ['cluster-announce-ip', 'replica-announce-ip', 'slave-announce-ip'] },
  ),
  'announce-port': derived(
    port(),
    'tls-port if set, otherwise port',
    'The port at which clients reach this node. Cluster and Sentinel clients are sent there.',
    { names: ['cluster-announce-port', 'replica-announce-port', 'slave-announce-port'], zeroIsDefault: true },
  ),
  'cluster-announce-hostname': derived(
    host(),
    'none',
    'A name of this node that cluster clients get besides announce-host, for example the one in its certificate.',
    AS_IN_REDIS,
  ),
  'cluster-preferred-endpoint-type': mutable(
    choice('ip', 'hostname', 'unknown-endpoint'),
    'ip',
    'Where this node sends cluster clients. ip: to announce-host. hostname: to cluster-announce-hostname, if the target has one. unknown-endpoint: to the host that they already use.',
    REDIS_KEYWORD,
  ),
  'announce-bus-host': derived(
    host(),
    'announce-host if set, otherwise bus-bind, by the same rule',
    'The host at which other nodes reach this node.',
  ),
  'announce-bus-port': derived(port(), 'bus-port', 'The port at which other nodes reach this node.', {
    names: ['cluster-announce-bus-port'],
    zeroIsDefault: true,
  }),
  'http-port': derived(
    port(),
    'none',
    'The port for metrics (/metrics), health (/livez, /readyz) and the console (/). It uses the same users and password as the client port.',
  ),
  'http-bind': derived(host(), 'bind', 'The address on which the node listens for HTTP.'),
  'replica-ports': derived(
    ports(),
    'bus-port + 128 and bus-port + 256',
    'With cluster-view redis: further ports for clients, on each of which the node is a replica of another master. They are announced unchanged; 0 for any free port.',
  ),
  'sentinel-port': derived(
    portOrNone(),
    'none',
    'A port on which the node presents itself as a Redis Sentinel, for clients that reject any other server as a sentinel; 0 for any free port.',
  ),
};

const tls = {
  'tls-port': derived(
    portOrNone(),
    'none',
    'The port on which the node listens for clients with TLS; 0 for any free port. If it is the same as port, that port accepts both TLS and plaintext.',
    { keywords: { 0: 'none' } },
  ),
  'tls-cert-file': derived(
    path(),
    'none',
    'The certificate of this node in PEM format, followed by any intermediates. The node reloads it, its key and tls-ca-cert-file when they change. CONFIG SET can change these three paths.',
    AS_IN_REDIS,
  ),
  'tls-key-file': derived(path(), 'none', 'The private key of tls-cert-file in PEM format.', AS_IN_REDIS),
  'tls-key-file-pass': hidden(
    secret(),
    'none',
    'The passphrase of tls-key-file, if the key is encrypted. Trailing line breaks are ignored.',
    AS_IN_REDIS,
  ),
  'tls-ca-cert-file': derived(
    path(),
    'none',
    'The root certificates, in PEM format, against which the certificates of clients and other nodes are verified.',
    AS_IN_REDIS,
  ),
  'tls-auth-clients': setting(
    requirement(),
    'yes',
    'Whether clients on tls-port must present a certificate. optional: a certificate is verified only if presented.',
    REDIS_KEYWORD,
  ),
  'tls-cluster': derived(
    requirement(),
    'no',
    'Whether links between nodes use mutual TLS. optional, for migrating a running cluster: the node tries TLS first, but also opens and accepts plaintext links.',
    REDIS_KEYWORD,
  ),
  'tls-replication': derived(
    requirement(),
    'tls-cluster',
    'An alias of tls-cluster, because replication uses the links between nodes.',
    REDIS_KEYWORD,
  ),
  'tls-http': setting(toggle(), 'no', 'Whether http-port uses HTTPS. It does not request client certificates.'),
  'tls-protocols': setting(tlsVersions(), 'TLSv1.2 TLSv1.3', 'The TLS versions that the node supports.', AS_IN_REDIS),
  'tls-ciphers': derived(cipherList(), 'the Node.js defaults', 'The ciphers for TLS 1.2.', AS_IN_REDIS),
  'tls-ciphersuites': derived(cipherList(), 'the Node.js defaults', 'The cipher suites for TLS 1.3.', AS_IN_REDIS),
};

const cluster = {
  join: derived(
    addresses(),
    'none, and the node bootstraps a single-node cluster',
    "The bus addresses of the cluster's nodes, or one DNS name that resolves to all of them.",
  ),
  'expect-nodes': derived(
    count(1, 1000),
    'the number of addresses in join, including this node',
    'The number of nodes needed to bootstrap a new cluster: a majority of those in join. Required if join has a DNS name. A node with expect-nodes: 1 first looks in join for an existing cluster, for 10 s.',
  ),
  replace: derived(
    identifier(),
    'none',
    'The name of a dead member that this new node replaces. The node takes over exactly the slots of that member.',
  ),
  'leave-on-shutdown': setting(
    toggle(),
    'no',
    'Whether the node hands off its data and leaves the cluster before it shuts down. Otherwise the cluster expects it to return.',
  ),
  'leave-timeout': setting(
    duration('1s', '7d'),
    '10m',
    'How long a node with leave-on-shutdown may take to leave. After that it stops without having left.',
  ),
  'cluster-secret': hidden(
    secret(),
    'the password; without one, any node may join',
    'The secret by which the nodes of a cluster authenticate each other. It must be the same on every node, including any trailing line break.',
  ),
  'cluster-secret-optional': setting(
    toggle(),
    'no',
    'Whether the node also links to nodes that have no secret, so that any node may join. Only for the rolling restart that gives a cluster its first secret or password.',
  ),
};

const clients = {
  password: hidden(
    secret(),
    'none, and clients need no password',
    'The password that clients must send with AUTH. Trailing line breaks are ignored, because echo appends one to a file. CONFIG SET requirepass changes it for the whole cluster.',
    { names: ['requirepass'] },
  ),
  aclfile: derived(
    path(),
    'none',
    'An ACL file with one user per line, as in Redis. Must be the same on every node. ACL LOAD reloads it on all nodes.',
    AS_IN_REDIS,
  ),
  maxclients: mutable(
    count(1, 1_000_000),
    '10000',
    'The maximum number of client connections. It is lowered to fit the limit on open files.',
    AS_IN_REDIS,
  ),
  'protected-mode': mutable(
    toggle(),
    'no',
    'Whether the node rejects clients on other machines while the default user has no password.',
    REDIS_KEYWORD,
  ),
  timeout: mutable(
    count(0, 2 ** 31 - 1),
    '0',
    'The number of seconds after which an idle client is disconnected, unless it is blocked, subscribed or monitoring. 0: never.',
    AS_IN_REDIS,
  ),
  'tcp-keepalive': mutable(
    count(0, 32_767),
    '300',
    'The number of idle seconds after which TCP keepalive probes are sent to a client. 0: never.',
    AS_IN_REDIS,
  ),
  'auth-timeout': setting(
    duration('1s', '10m'),
    '10s',
    'How long a client may take to authenticate before it is disconnected. The same timeout applies to a TLS handshake.',
  ),
  'request-timeout': setting(
    duration('200ms', '60s'),
    '500ms',
    'How long a command may wait for replicas before it fails with UNAVAILABLE. A strong keyspace waits five times as long, to outlast an election.',
  ),
  'session-timeout': setting(
    duration('0ms', '60s'),
    '1s',
    'How long a command may wait for a version that its client has seen before, on this or another connection. After that it fails with STALE. A published message waits as long for the writes that it announces.',
  ),
  'redelivery-window': setting(
    duration('100ms', '1h', true),
    '0',
    "An element popped by a blocking command such as BRPOP is restored if the client's node stops within this time and before the client's next command. It may therefore be delivered twice. 0: never, as in Redis.",
  ),
  'script-step-limit': setting(
    count(1, 10_000_000),
    '20000',
    'How many million steps the scripts of one command or transaction may take before they are aborted. A step is about one Lua instruction. The default lasts a few minutes, enough for a loop over ten million keys; the keyspace runs no other command meanwhile, and SCRIPT KILL ends it sooner.',
  ),
  'compile-scripts': setting(
    toggle(),
    'yes',
    'Whether short scripts that run often are compiled to JavaScript. That saves CPU time and changes no result, so nodes may differ in this setting.',
  ),
  shards: setting(
    count(1, MAX_SHARDS),
    '1',
    'The number of Raft groups among which a new strong keyspace divides its slots. With more than one, the rules of Redis Cluster apply to commands. It is read once, when the cluster is created; later only coterie reshard changes the number. Set the same on every node.',
  ),
  'replace-voter-after': setting(
    duration('1s', '24h', true),
    '5m',
    'How long a voter of a strong keyspace that has a data-dir may be down before its replica is copied to another node. COTERIE NODE FORGET ends the wait. 0: at once, as for a voter without a disk.',
  ),
  reads: setting(
    choice('confirmed', 'local'),
    'confirmed',
    'How strong keyspaces keep reads linearizable. confirmed: with one round trip to another voter. local: with none, under a lease; this trusts the rates of the clocks, and writes wait for every voter that serves reads. Set the same on every node.',
  ),
  'leader-region': derived(
    identifier(),
    'none',
    'The region that has the leader of each strong keyspace without a leader-region of its own, while it is reachable. Of two regions it also has the majority of the voters. Set the same one on every node.',
  ),
  databases: setting(
    count(DEFAULT_DATABASES, MAX_DB + 1),
    '16',
    'The number of databases. Those above 15 belong to the strong keyspace that has database 15. Set the same number on every node.',
    AS_IN_REDIS,
  ),
  'default-keyspace': setting(count(0, MAX_DB), '0', 'The keyspace of a new connection, until it selects another one.'),
  'notify-keyspace-events': derived(
    eventSelection(),
    'none',
    'The keyspace events that the node publishes, as in Redis, until a client changes them for the whole cluster with CONFIG SET. Must be the same on every node.',
    AS_IN_REDIS,
  ),
  'sentinel-master-name': setting(
    identifier(),
    'mymaster',
    'The master name that Sentinel clients are configured with. Must be the same on every node.',
  ),
  'cut-off-timeout': setting(
    duration('100ms', '1h', true),
    '3s',
    'A node that has reached no majority of a strong keyspace for this long disconnects the clients of that keyspace, so that they move to another node. 0: never.',
  ),
  'cluster-enabled': setting(
    toggle(),
    'yes',
    'Whether the node serves clients of Redis Cluster. no: it rejects CLUSTER and reports cluster_enabled:0, like a standalone Redis. Replication does not depend on it.',
    REDIS_KEYWORD,
  ),
  'cluster-view': setting(
    choice('whole', 'redis'),
    'whole',
    'whole: every node shows all keys, as standalone and Sentinel clients need. redis: every port is a master or a replica of a Redis Cluster, and redirects other keys; choose this for cluster clients. It needs a strong default-keyspace, and must be the same on every node.',
  ),
  routing: setting(choice('any', 'redirect'), 'any', 'Only any is available. For redirections, see cluster-view.'),
};

const limits = {
  'proto-max-bulk-len': mutable(
    size('1mb', '512mb'),
    '512mb',
    'The maximum size of a value or another argument. A key has at most 512 KiB.',
    { clampedTo: '512mb' },
  ),
  'output-buffer-limit': setting(
    size('64kb', '16gb'),
    '64mb',
    'The maximum size of unread replies to a client. A client above it is disconnected if it reads less than this size in a minute, and a subscriber immediately if its queued messages exceed it. Also the maximum size of all values in one reply to MGET, unless proto-max-bulk-len is larger.',
    { names: ['client-output-buffer-limit'] },
  ),
  'query-buffer-limit': mutable(
    size('64kb', '16gb'),
    '1gb',
    'The maximum size of queued commands from a client that does not read its replies. If it is exceeded, the node stops reading from the client, and disconnects it after a minute. A single command above the limit disconnects the client at once.',
    { names: ['client-query-buffer-limit'], clampedTo: '16gb', min: 1 << 20 },
  ),
  'pending-limit': setting(
    count(1, 1_000_000),
    '1024',
    'The maximum number of in-flight commands per connection. At the limit, the node stops reading from the connection until some have finished.',
  ),
  maxmemory: mutable(
    size('1mb', '1000gb', true),
    '0',
    'The maximum size of the records that this node stores for each keyspace without a maxmemory of its own. At this size, maxmemory-policy applies. 0 leaves only the capacity of a database, about 2 billion keys or 1.6 TiB.',
    AS_IN_REDIS,
  ),
  'maxmemory-policy': mutable(
    evictionPolicy(),
    'noeviction',
    "What happens at the memory limit, in each keyspace without a maxmemory-policy of its own. noeviction: writes to this node's keys fail with OOM on any node. allkeys-*: keys are evicted on all replicas. volatile-*: only keys with an expiry are.",
    REDIS_KEYWORD,
  ),
  'maxmemory-total': mutable(
    size('1mb', '1000gb', true),
    '0',
    'The maximum size of the records of all keyspaces together on this node; 0 means no such limit. Keyspaces that evict shrink to make room for the others.',
  ),
  'memory-limit': setting(
    size('128mb', '16000gb', true),
    '0',
    "The memory that the whole process may use, from which it derives its working memory. 0 means the lowest limit of its cgroups, or else the machine's memory. Only as an environment variable does it also shrink the runtime's heaps and buffers.",
  ),
  'bus-queue-limit': setting(
    size('1mb', '16gb'),
    '64mb',
    'The maximum size of the send queue to one peer. Further messages to that node fail.',
  ),
  'bus-queue-high-water': setting(
    size('64kb', '16gb'),
    '8mb',
    'Backpressure: client commands are paused when the send queue to a peer exceeds this size. They still run in one of every 16 ticks of 20 ms.',
  ),
  'bus-queue-low-water': setting(
    size('0', '16gb'),
    '2mb',
    'Paused commands resume when every send queue has drained to this size.',
  ),
  'bus-stall-timeout': setting(
    duration('2s', '10m'),
    '10s',
    'A link with queued messages that makes no progress for this long is closed and reconnected.',
  ),
  'shutdown-timeout': mutable(
    duration('0ms', '10m'),
    '10s',
    'How long a graceful shutdown waits for in-flight commands.',
    AS_IN_REDIS,
  ),
};

function searchNumber(name: SearchNumber, kind: typeof count, help: string) {
  const { standard, min, max } = SEARCH_NUMBERS[name];
  return mutable(kind(min, max), String(standard), help, AS_IN_REDIS);
}

const search = {
  'search-default-scorer': mutable(
    keyword(...SCORER_NAMES),
    SCORER_NAMES[0],
    'The scorer of a query without SCORER.',
    AS_IN_REDIS,
  ),
  'search-default-dialect': searchNumber(
    'search-default-dialect',
    count,
    'The dialect of a query without DIALECT. FT.HYBRID uses at least 2.',
  ),
  'search-timeout': searchNumber(
    'search-timeout',
    limit,
    'The time limit of a query without TIMEOUT, in milliseconds; 0 means unlimited.',
  ),
  'search-max-search-results': searchNumber(
    'search-max-search-results',
    limit,
    'How far FT.SEARCH and FT.HYBRID can page: the largest offset and count of LIMIT.',
  ),
  'search-max-aggregate-results': searchNumber(
    'search-max-aggregate-results',
    limit,
    'The most rows that FT.AGGREGATE returns without a cursor, and the largest count of its LIMIT.',
  ),
  'search-min-prefix': searchNumber(
    'search-min-prefix',
    limit,
    'A prefix, suffix or infix of fewer bytes matches nothing.',
  ),
  'search-max-prefix-expansions': searchNumber(
    'search-max-prefix-expansions',
    limit,
    'The most terms that a prefix, wildcard or fuzzy term matches in a shard. Further ones are left out.',
  ),
  'search-cursor-max-idle': searchNumber(
    'search-cursor-max-idle',
    limit,
    'The longest time that a cursor may be idle, in milliseconds.',
  ),
  'search-index-cursor-limit': searchNumber(
    'search-index-cursor-limit',
    limit,
    'The most idle cursors of one index on a node. A node has at most 4096 in all.',
  ),
  'search-on-oom': mutable(
    keyword(...OOM_POLICIES),
    OOM_POLICIES[0],
    'What a query does above maxmemory if no key can be evicted: run, fail, or return no results and a warning.',
    AS_IN_REDIS,
  ),
  'search-bm25std-tanh-factor': searchNumber(
    'search-bm25std-tanh-factor',
    count,
    'The scorer BM25STD.TANH divides a score by this before it applies tanh.',
  ),
};

const replication = {
  'max-clock-drift': setting(
    duration('200ms', '10m'),
    '2s',
    "How far this node's clock may differ from the median clock of all members. Beyond that the node coordinates no writes. A record whose timestamp is further ahead than this is not served until that time.",
  ),
  'hint-max-bytes': setting(
    size('1mb', '1gb'),
    '64mb',
    'The maximum size of the hints for hinted handoff, which record the writes that an unreachable node has missed. Above it the node leaves the repair to anti-entropy, and accepts no more writes as a fallback replica (sloppy). Hints also take at most a quarter of the working memory.',
  ),
  'hint-max-age': setting(
    duration('1m', '30d'),
    '3h',
    'How long hints for an unreachable node are kept. After that its repair is left to anti-entropy. A fallback replica (sloppy) keeps its records until W replicas have them.',
  ),
  'hint-replay-rate': setting(
    count(1, 10_000_000),
    '2000',
    'The maximum number of records per second that this node sends from hints to nodes that are reachable again.',
  ),
  'conflict-journal-bytes': setting(
    size('0', '512mb'),
    '16mb',
    'The maximum size, for each keyspace, of the versions that lost to concurrent writes and are kept for COTERIE CONFLICTS. All keyspaces together keep at most 1gb.',
  ),
  'anti-entropy-interval': setting(
    duration('100ms', '24h'),
    '10s',
    'How often the node compares its data with each other replica. It also does so when a replica becomes reachable again.',
  ),
  'repair-rate': mutable(
    size('64kb', '16gb'),
    '64mb',
    'The maximum number of bytes per second that this node exchanges to repair differences between replicas, and to rebuild lost data.',
  ),
  'transfer-rate': mutable(
    size('64kb', '16gb', true),
    '16mb',
    "The maximum number of bytes per second that this node receives or hands off when the ring changes. Transfers also take at most a sixteenth of the node's time, so small records move more slowly. 0 lifts both limits.",
  ),
  'tombstone-collection-interval': setting(
    duration('1s', '24h'),
    '10s',
    'How often the node garbage-collects the tombstones that every replica has received.',
  ),
  'tombstone-horizon': setting(
    duration('1m', '30d', true),
    '1h',
    'How long a node must have been the only one down before the others remove it from the cluster to free the memory of deleted and expired keys. They do so only when these take a quarter of maxmemory, or 1 GiB without one. When the node restarts, it sets its data aside and joins with an empty store. 0: never.',
  ),
};

const durability = {
  'data-dir': derived(
    path(),
    'none, and all data is in memory only',
    "The directory for this node's data. It is created if it does not exist, and nothing else may use it.",
  ),
  'backup-dir': derived(
    path(),
    'the path of data-dir with -backups appended',
    'The directory for backups. It is created if it does not exist. COTERIE BACKUP <backup> writes to <backup>/<node> in it.',
  ),
  'archive-dir': derived(
    path(),
    'none, and nothing is archived',
    'The directory in which the node keeps base backups and all changes since, for coterie restore --until. It writes to <node> in it.',
  ),
  'archive-retention': setting(
    duration('10s', '3650d'),
    '7d',
    'How far back the archive reaches, if archive-max-size allows.',
  ),
  'archive-max-size': derived(
    size('1mb', '1000000gb'),
    'half of the file system of archive-dir',
    "The size of this node's archive above which its oldest bases are removed, with their changes. The newest always stays.",
  ),
  'archive-interval': setting(
    duration('100ms', '1m'),
    '1s',
    'How often changes are written to the archive. A longer interval makes fewer files, and a restore no less precise.',
  ),
  'flush-interval': setting(
    duration('10ms', '10m'),
    '1s',
    'How long an acknowledged write may take to reach the disk, in keyspaces with durability: batched.',
  ),
  'disk-queue-limit': setting(
    size('32mb', '256mb'),
    '64mb',
    'The maximum size of changes that wait for the disk. Clients are slowed down before it is reached. Above it, writes to durable keyspaces fail.',
  ),
  salvage: setting(
    toggle(),
    'no',
    'Whether the only member of a cluster starts with what is readable of a damaged data directory, instead of refusing to start. It also makes the members accept an old copy of a directory that they cannot replace. Keys, users and passwords may then be missing or outdated. Set it for one start.',
  ),
};

const faults = {
  'fault-commands': setting(
    toggle(),
    'no',
    'Whether COTERIE NODE DOWN and COTERIE LINK DOWN may cut off nodes, for fault injection. Must be the same on every node.',
  ),
};

const logging = {
  'log-level': mutable(choice('info', 'warn', 'error', 'silent'), 'info', 'The minimum severity of logged messages.', {
    names: ['loglevel'],
    keywords: { debug: 'info', verbose: 'info', notice: 'info', warning: 'warn', nothing: 'silent' },
  }),
  'log-format': setting(
    choice('auto', 'json', 'pretty'),
    'auto',
    'auto: readable text on a terminal, otherwise JSON.',
    { keywords: { legacy: 'pretty', logfmt: 'pretty' } },
  ),
};

/** The groups of settings in `--help` and the default file, by their titles. */
export const SECTIONS: Readonly<Record<string, Readonly<Record<string, z.ZodType>>>> = {
  'This node': thisNode,
  Addresses: listening,
  TLS: tls,
  'The cluster': cluster,
  Clients: clients,
  Limits: limits,
  Search: search,
  'Replication and repair': replication,
  Durability: durability,
  'Fault injection': faults,
  Logging: logging,
};

/** All settings. Flags, variables, `--help`, the default file, Redis's directives and `CONFIG` derive from these. */
export const configSchema = z.strictObject({
  ...thisNode,
  ...listening,
  ...tls,
  ...cluster,
  ...clients,
  ...limits,
  ...search,
  ...replication,
  ...durability,
  ...faults,
  ...logging,
  keyspaces: z.array(keyspaceSchema).min(1).max(DEFAULT_DATABASES).prefault(DEFAULT_KEYSPACES),
});

/** The description of each setting but `keyspaces`, by its name. */
export const SETTINGS: ReadonlyMap<string, Setting> = new Map(
  Object.values(SECTIONS).flatMap(each => Object.entries(each).map(([name, schema]) => [name, settings.get(schema)!])),
);

/** The settings that Redis has too, by Redis's names. */
export const REDIS_NAMES: ReadonlyMap<string, InRedis & { readonly name: string }> = new Map(
  [...SETTINGS].flatMap(([name, { redis }]) =>
    (redis ? (redis.names ?? [name]) : []).map(each => [each, { ...redis, name }]),
  ),
);

/** A setting's name in flags and in the file. */
export type SettingName = keyof typeof configSchema.shape;

/** The settings as given, parsed but without derived values. */
export type Settings = z.output<typeof configSchema>;
