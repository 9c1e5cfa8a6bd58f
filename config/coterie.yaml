# All settings of a Coterie node with their defaults. Generated from src/config/schema.ts by "npm run
# config:write".
# Use: "coterie start --config FILE". Flags (--bus-port 17001) override environment variables
# (COTERIE_BUS_PORT=17001), and these override the file.
# Sizes are written as 4096, 64kb, 512mb or 1gb, durations as 500ms, 10s, 5m, 1h or 1d.

# -- This node -----------------------------------------------------------------------------------------------

# redis: behave like a standalone Redis server. Databases 0 to 15 are one strong keyspace, cluster-enabled is
# no, and request-timeout and redelivery-window are 2s, unless they are set. Must be the same on every node,
# and cannot change for a data-dir.
# Allowed: none or redis.
preset: none

# The unique name of this node. It must never change, because the node's ring tokens and its data-dir depend
# on it. Set it if the host name can change, as in a container.
# Allowed: 1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or digit. Default: the machine's
# host name.
# name:

# The data centre of this node. Each region has its own replicas of every key in eventual and quorum
# keyspaces. It cannot change while the node is a member.
# Allowed: 1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or digit.
region: default

# The failure domain of this node within its region, such as a rack or an availability zone. The replicas of a
# key are in different zones as far as possible.
# Allowed: 1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or digit.
zone: default

# This node's share of the data relative to the other nodes.
# Allowed: a number from 0.1 to 64.
weight: 1

# -- Addresses -----------------------------------------------------------------------------------------------

# The address on which the node listens for clients; 0.0.0.0 or :: for all interfaces.
# Allowed: an IP address or a host name.
bind: 127.0.0.1

# The port on which the node listens for plaintext clients; 0 for any free port, none to use only tls-port or
# unixsocket.
# Allowed: a port from 0 to 65535, or none.
port: 6379

# The path of a Unix socket on which the node also listens for clients.
# Allowed: a path of at most 103 bytes. Default: none.
# unixsocket:

# The permissions of unixsocket; 0 leaves them to the umask.
# Allowed: octal permissions such as 770.
unixsocketperm: 0

# The address on which the node listens for other nodes.
# Allowed: an IP address or a host name. Default: bind.
# bus-bind:

# The port on which the node listens for other nodes.
# Allowed: a port from 0 to 65535. Default: port + 10000; with port: none, tls-port + 10000.
# bus-port:

# The host at which clients reach this node.
# Allowed: an IP address or a host name. Default: bind; if that is 0.0.0.0 or ::, this machine's address in
# join, otherwise its first address.
# announce-host:

# The port at which clients reach this node. Cluster and Sentinel clients are sent there.
# Allowed: a port from 0 to 65535. Default: tls-port if set, otherwise port.
# announce-port:

# A name of this node that cluster clients get besides announce-host, for example the one in its certificate.
# Allowed: an IP address or a host name. Default: none.
# cluster-announce-hostname:

# Where this node sends cluster clients. ip: to announce-host. hostname: to cluster-announce-hostname, if the
# target has one. unknown-endpoint: to the host that they already use.
# Allowed: ip, hostname or unknown-endpoint. CONFIG SET can change it.
cluster-preferred-endpoint-type: ip

# The host at which other nodes reach this node.
# Allowed: an IP address or a host name. Default: announce-host if set, otherwise bus-bind, by the same rule.
# announce-bus-host:

# The port at which other nodes reach this node.
# Allowed: a port from 0 to 65535. Default: bus-port.
# announce-bus-port:

# The port for metrics (/metrics), health (/livez, /readyz) and the console (/). It uses the same users and
# password as the client port.
# Allowed: a port from 0 to 65535. Default: none.
# http-port:

# The address on which the node listens for HTTP.
# Allowed: an IP address or a host name. Default: bind.
# http-bind:

# With cluster-view redis: further ports for clients, on each of which the node is a replica of another
# master. They are announced unchanged; 0 for any free port.
# Allowed: up to 8 ports separated by commas, or none. Default: bus-port + 128 and bus-port + 256.
# replica-ports:

# A port on which the node presents itself as a Redis Sentinel, for clients that reject any other server as a
# sentinel; 0 for any free port.
# Allowed: a port from 0 to 65535, or none. Default: none.
# sentinel-port:

# -- TLS -----------------------------------------------------------------------------------------------------

# The port on which the node listens for clients with TLS; 0 for any free port. If it is the same as port,
# that port accepts both TLS and plaintext.
# Allowed: a port from 0 to 65535, or none. Default: none.
# tls-port:

# The certificate of this node in PEM format, followed by any intermediates. The node reloads it, its key and
# tls-ca-cert-file when they change. CONFIG SET can change these three paths.
# Allowed: a path. Default: none.
# tls-cert-file:

# The private key of tls-cert-file in PEM format.
# Allowed: a path. Default: none.
# tls-key-file:

# The passphrase of tls-key-file, if the key is encrypted. Trailing line breaks are ignored.
# Allowed: 1 to 512 characters, quoted if they are all digits. Default: none.
# tls-key-file-pass:

# The root certificates, in PEM format, against which the certificates of clients and other nodes are
# verified.
# Allowed: a path. Default: none.
# tls-ca-cert-file:

# Whether clients on tls-port must present a certificate. optional: a certificate is verified only if
# presented.
# Allowed: yes, no or optional.
tls-auth-clients: yes

# Whether links between nodes use mutual TLS. optional, for migrating a running cluster: the node tries TLS
# first, but also opens and accepts plaintext links.
# Allowed: yes, no or optional. Default: no.
# tls-cluster:

# An alias of tls-cluster, because replication uses the links between nodes.
# Allowed: yes, no or optional. Default: tls-cluster.
# tls-replication:

# Whether http-port uses HTTPS. It does not request client certificates.
# Allowed: yes or no.
tls-http: no

# The TLS versions that the node supports.
# Allowed: TLSv1.2, TLSv1.3, or both with a space between them.
tls-protocols: TLSv1.2 TLSv1.3

# The ciphers for TLS 1.2.
# Allowed: OpenSSL's names of ciphers, separated by colons. Default: the Node.js defaults.
# tls-ciphers:

# The cipher suites for TLS 1.3.
# Allowed: OpenSSL's names of ciphers, separated by colons. Default: the Node.js defaults.
# tls-ciphersuites:

# -- The cluster ---------------------------------------------------------------------------------------------

# The bus addresses of the cluster's nodes, or one DNS name that resolves to all of them.
# Allowed: host:busport such as 10.0.0.1:16379, or up to 256 of them separated by commas. Default: none, and
# the node bootstraps a single-node cluster.
# join:

# The number of nodes needed to bootstrap a new cluster: a majority of those in join. Required if join has a
# DNS name. A node with expect-nodes: 1 first looks in join for an existing cluster, for 10 s.
# Allowed: a whole number from 1 to 1000. Default: the number of addresses in join, including this node.
# expect-nodes:

# The name of a dead member that this new node replaces. The node takes over exactly the slots of that member.
# Allowed: 1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or digit. Default: none.
# replace:

# Whether the node hands off its data and leaves the cluster before it shuts down. Otherwise the cluster
# expects it to return.
# Allowed: yes or no.
leave-on-shutdown: no

# How long a node with leave-on-shutdown may take to leave. After that it stops without having left.
# Allowed: a duration from 1s to 7d.
leave-timeout: 10m

# The secret by which the nodes of a cluster authenticate each other. It must be the same on every node,
# including any trailing line break.
# Allowed: 1 to 512 characters, quoted if they are all digits. Default: the password; without one, any node
# may join.
# cluster-secret:

# Whether the node also links to nodes that have no secret, so that any node may join. Only for the rolling
# restart that gives a cluster its first secret or password.
# Allowed: yes or no.
cluster-secret-optional: no

# -- Clients -------------------------------------------------------------------------------------------------

# The password that clients must send with AUTH. Trailing line breaks are ignored, because echo appends one to
# a file. CONFIG SET requirepass changes it for the whole cluster.
# Allowed: 1 to 512 characters, quoted if they are all digits. Default: none, and clients need no password.
# password:

# An ACL file with one user per line, as in Redis. Must be the same on every node. ACL LOAD reloads it on all
# nodes.
# Allowed: a path. Default: none.
# aclfile:

# The maximum number of client connections. It is lowered to fit the limit on open files.
# Allowed: a whole number from 1 to 1000000. CONFIG SET can change it.
maxclients: 10000

# Whether the node rejects clients on other machines while the default user has no password.
# Allowed: yes or no. CONFIG SET can change it.
protected-mode: no

# The number of seconds after which an idle client is disconnected, unless it is blocked, subscribed or
# monitoring. 0: never.
# Allowed: a whole number from 0 to 2147483647. CONFIG SET can change it.
timeout: 0

# The number of idle seconds after which TCP keepalive probes are sent to a client. 0: never.
# Allowed: a whole number from 0 to 32767. CONFIG SET can change it.
tcp-keepalive: 300

# How long a client may take to authenticate before it is disconnected. The same timeout applies to a TLS
# handshake.
# Allowed: a duration from 1s to 10m.
auth-timeout: 10s

# How long a command may wait for replicas before it fails with UNAVAILABLE. A strong keyspace waits five
# times as long, to outlast an election.
# Allowed: a duration from 200ms to 60s.
request-timeout: 500ms

# How long a command may wait for a version that its client has seen before, on this or another connection.
# After that it fails with STALE. A published message waits as long for the writes that it announces.
# Allowed: a duration from 0ms to 60s.
session-timeout: 1s

# An element popped by a blocking command such as BRPOP is restored if the client's node stops within this
# time and before the client's next command. It may therefore be delivered twice. 0: never, as in Redis.
# Allowed: a duration from 100ms to 1h, or 0.
redelivery-window: 0

# How many million steps the scripts of one command or transaction may take before they are aborted. A step is
# about one Lua instruction. The default lasts a few minutes, enough for a loop over ten million keys; the
# keyspace runs no other command meanwhile, and SCRIPT KILL ends it sooner.
# Allowed: a whole number from 1 to 10000000.
script-step-limit: 20000

# Whether short scripts that run often are compiled to JavaScript. That saves CPU time and changes no result,
# so nodes may differ in this setting.
# Allowed: yes or no.
compile-scripts: yes

# The number of Raft groups among which a new strong keyspace divides its slots. With more than one, the rules
# of Redis Cluster apply to commands. It is read once, when the cluster is created; later only coterie reshard
# changes the number. Set the same on every node.
# Allowed: a whole number from 1 to 256.
shards: 1

# How long a voter of a strong keyspace that has a data-dir may be down before its replica is copied to
# another node. COTERIE NODE FORGET ends the wait. 0: at once, as for a voter without a disk.
# Allowed: a duration from 1s to 24h, or 0.
replace-voter-after: 5m

# How strong keyspaces keep reads linearizable. confirmed: with one round trip to another voter. local: with
# none, under a lease; this trusts the rates of the clocks, and writes wait for every voter that serves reads.
# Set the same on every node.
# Allowed: confirmed or local.
reads: confirmed

# The region that has the leader of each strong keyspace without a leader-region of its own, while it is
# reachable. Of two regions it also has the majority of the voters. Set the same one on every node.
# Allowed: 1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or digit. Default: none.
# leader-region:

# The number of databases. Those above 15 belong to the strong keyspace that has database 15. Set the same
# number on every node.
# Allowed: a whole number from 16 to 256.
databases: 16

# The keyspace of a new connection, until it selects another one.
# Allowed: a whole number from 0 to 255.
default-keyspace: 0

# The keyspace events that the node publishes, as in Redis, until a client changes them for the whole cluster
# with CONFIG SET. Must be the same on every node.
# Allowed: letters of KEg$lshzxetdmnA, such as Ex. Default: none.
# notify-keyspace-events:

# The master name that Sentinel clients are configured with. Must be the same on every node.
# Allowed: 1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or digit.
sentinel-master-name: mymaster

# A node that has reached no majority of a strong keyspace for this long disconnects the clients of that
# keyspace, so that they move to another node. 0: never.
# Allowed: a duration from 100ms to 1h, or 0.
cut-off-timeout: 3s

# Whether the node serves clients of Redis Cluster. no: it rejects CLUSTER and reports cluster_enabled:0, like
# a standalone Redis. Replication does not depend on it.
# Allowed: yes or no.
cluster-enabled: yes

# whole: every node shows all keys, as standalone and Sentinel clients need. redis: every port is a master or
# a replica of a Redis Cluster, and redirects other keys; choose this for cluster clients. It needs a strong
# default-keyspace, and must be the same on every node.
# Allowed: whole or redis.
cluster-view: whole

# Only any is available. For redirections, see cluster-view.
# Allowed: any or redirect.
routing: any

# -- Limits --------------------------------------------------------------------------------------------------

# The maximum size of a value or another argument. A key has at most 512 KiB.
# Allowed: a size from 1mb to 512mb. CONFIG SET can change it.
proto-max-bulk-len: 512mb

# The maximum size of unread replies to a client. A client above it is disconnected if it reads less than this
# size in a minute, and a subscriber immediately if its queued messages exceed it. Also the maximum size of
# all values in one reply to MGET, unless proto-max-bulk-len is larger.
# Allowed: a size from 64kb to 16gb.
output-buffer-limit: 64mb

# The maximum size of queued commands from a client that does not read its replies. If it is exceeded, the
# node stops reading from the client, and disconnects it after a minute. A single command above the limit
# disconnects the client at once.
# Allowed: a size from 64kb to 16gb. CONFIG SET can change it.
query-buffer-limit: 1gb

# The maximum number of in-flight commands per connection. At the limit, the node stops reading from the
# connection until some have finished.
# Allowed: a whole number from 1 to 1000000.
pending-limit: 1024

# The maximum size of the records that this node stores for each keyspace without a maxmemory of its own. At
# this size, maxmemory-policy applies. 0 leaves only the capacity of a database, about 2 billion keys or 1.6
# TiB.
# Allowed: a size from 1mb to 1000gb, or 0. CONFIG SET can change it.
maxmemory: 0

# What happens at the memory limit, in each keyspace without a maxmemory-policy of its own. noeviction: writes
# to this node's keys fail with OOM on any node. allkeys-*: keys are evicted on all replicas. volatile-*: only
# keys with an expiry are.
# Allowed: noeviction, allkeys-lru, allkeys-lfu, allkeys-random, volatile-lru, volatile-lfu, volatile-random,
# volatile-ttl, allkeys-lrm or volatile-lrm. CONFIG SET can change it.
maxmemory-policy: noeviction

# The maximum size of the records of all keyspaces together on this node; 0 means no such limit. Keyspaces
# that evict shrink to make room for the others.
# Allowed: a size from 1mb to 1000gb, or 0. CONFIG SET can change it.
maxmemory-total: 0

# The memory that the whole process may use, from which it derives its working memory. 0 means the lowest
# limit of its cgroups, or else the machine's memory. Only as an environment variable does it also shrink the
# runtime's heaps and buffers.
# Allowed: a size from 128mb to 16000gb, or 0.
memory-limit: 0

# The maximum size of the send queue to one peer. Further messages to that node fail.
# Allowed: a size from 1mb to 16gb.
bus-queue-limit: 64mb

# Backpressure: client commands are paused when the send queue to a peer exceeds this size. They still run in
# one of every 16 ticks of 20 ms.
# Allowed: a size from 64kb to 16gb.
bus-queue-high-water: 8mb

# Paused commands resume when every send queue has drained to this size.
# Allowed: a size from 0 to 16gb.
bus-queue-low-water: 2mb

# A link with queued messages that makes no progress for this long is closed and reconnected.
# Allowed: a duration from 2s to 10m.
bus-stall-timeout: 10s

# How long a graceful shutdown waits for in-flight commands.
# Allowed: a duration from 0ms to 10m. CONFIG SET can change it.
shutdown-timeout: 10s

# -- Search --------------------------------------------------------------------------------------------------

# The scorer of a query without SCORER.
# Allowed: BM25STD, BM25STD.NORM, BM25STD.TANH, BM25, TFIDF, TFIDF.DOCNORM, DISMAX or DOCSCORE. CONFIG SET can
# change it.
search-default-scorer: BM25STD

# The dialect of a query without DIALECT. FT.HYBRID uses at least 2.
# Allowed: a whole number from 1 to 4. CONFIG SET can change it.
search-default-dialect: 1

# The time limit of a query without TIMEOUT, in milliseconds; 0 means unlimited.
# Allowed: a whole number from 0. CONFIG SET can change it.
search-timeout: 5000

# How far FT.SEARCH and FT.HYBRID can page: the largest offset and count of LIMIT.
# Allowed: a whole number from 0. CONFIG SET can change it.
search-max-search-results: 1000000

# The most rows that FT.AGGREGATE returns without a cursor, and the largest count of its LIMIT.
# Allowed: a whole number from 0. CONFIG SET can change it.
search-max-aggregate-results: 2147483648

# A prefix, suffix or infix of fewer bytes matches nothing.
# Allowed: a whole number from 1. CONFIG SET can change it.
search-min-prefix: 1

# The most terms that a prefix, wildcard or fuzzy term matches in a shard. Further ones are left out.
# Allowed: a whole number from 1. CONFIG SET can change it.
search-max-prefix-expansions: 4294967296

# The longest time that a cursor may be idle, in milliseconds.
# Allowed: a whole number from 1. CONFIG SET can change it.
search-cursor-max-idle: 300000

# The most idle cursors of one index on a node. A node has at most 4096 in all.
# Allowed: a whole number from 0. CONFIG SET can change it.
search-index-cursor-limit: 4096

# What a query does above maxmemory if no key can be evicted: run, fail, or return no results and a warning.
# Allowed: ignore, fail or return. CONFIG SET can change it.
search-on-oom: ignore

# The scorer BM25STD.TANH divides a score by this before it applies tanh.
# Allowed: a whole number from 1 to 10000. CONFIG SET can change it.
search-bm25std-tanh-factor: 4

# -- Replication and repair ----------------------------------------------------------------------------------

# How far this node's clock may differ from the median clock of all members. Beyond that the node coordinates
# no writes. A record whose timestamp is further ahead than this is not served until that time.
# Allowed: a duration from 200ms to 10m.
max-clock-drift: 2s

# The maximum size of the hints for hinted handoff, which record the writes that an unreachable node has
# missed. Above it the node leaves the repair to anti-entropy, and accepts no more writes as a fallback
# replica (sloppy). Hints also take at most a quarter of the working memory.
# Allowed: a size from 1mb to 1gb.
hint-max-bytes: 64mb

# How long hints for an unreachable node are kept. After that its repair is left to anti-entropy. A fallback
# replica (sloppy) keeps its records until W replicas have them.
# Allowed: a duration from 1m to 30d.
hint-max-age: 3h

# The maximum number of records per second that this node sends from hints to nodes that are reachable again.
# Allowed: a whole number from 1 to 10000000.
hint-replay-rate: 2000

# The maximum size, for each keyspace, of the versions that lost to concurrent writes and are kept for COTERIE
# CONFLICTS. All keyspaces together keep at most 1gb.
# Allowed: a size from 0 to 512mb.
conflict-journal-bytes: 16mb

# How often the node compares its data with each other replica. It also does so when a replica becomes
# reachable again.
# Allowed: a duration from 100ms to 24h.
anti-entropy-interval: 10s

# The maximum number of bytes per second that this node exchanges to repair differences between replicas, and
# to rebuild lost data.
# Allowed: a size from 64kb to 16gb. CONFIG SET can change it.
repair-rate: 64mb

# The maximum number of bytes per second that this node receives or hands off when the ring changes. Transfers
# also take at most a sixteenth of the node's time, so small records move more slowly. 0 lifts both limits.
# Allowed: a size from 64kb to 16gb, or 0. CONFIG SET can change it.
transfer-rate: 16mb

# How often the node garbage-collects the tombstones that every replica has received.
# Allowed: a duration from 1s to 24h.
tombstone-collection-interval: 10s

# How long a node must have been the only one down before the others remove it from the cluster to free the
# memory of deleted and expired keys. They do so only when these take a quarter of maxmemory, or 1 GiB without
# one. When the node restarts, it sets its data aside and joins with an empty store. 0: never.
# Allowed: a duration from 1m to 30d, or 0.
tombstone-horizon: 1h

# -- Durability ----------------------------------------------------------------------------------------------

# The directory for this node's data. It is created if it does not exist, and nothing else may use it.
# Allowed: a path. Default: none, and all data is in memory only.
# data-dir:

# The directory for backups. It is created if it does not exist. COTERIE BACKUP <backup> writes to
# <backup>/<node> in it.
# Allowed: a path. Default: the path of data-dir with -backups appended.
# backup-dir:

# The directory in which the node keeps base backups and all changes since, for coterie restore --until. It
# writes to <node> in it.
# Allowed: a path. Default: none, and nothing is archived.
# archive-dir:

# How far back the archive reaches, if archive-max-size allows.
# Allowed: a duration from 10s to 3650d.
archive-retention: 7d

# The size of this node's archive above which its oldest bases are removed, with their changes. The newest
# always stays.
# Allowed: a size from 1mb to 1000000gb. Default: half of the file system of archive-dir.
# archive-max-size:

# How often changes are written to the archive. A longer interval makes fewer files, and a restore no less
# precise.
# Allowed: a duration from 100ms to 1m.
archive-interval: 1s

# How long an acknowledged write may take to reach the disk, in keyspaces with durability: batched.
# Allowed: a duration from 10ms to 10m.
flush-interval: 1s

# The maximum size of changes that wait for the disk. Clients are slowed down before it is reached. Above it,
# writes to durable keyspaces fail.
# Allowed: a size from 32mb to 256mb.
disk-queue-limit: 64mb

# Whether the only member of a cluster starts with what is readable of a damaged data directory, instead of
# refusing to start. It also makes the members accept an old copy of a directory that they cannot replace.
# Keys, users and passwords may then be missing or outdated. Set it for one start.
# Allowed: yes or no.
salvage: no

# -- Fault injection -----------------------------------------------------------------------------------------

# Whether COTERIE NODE DOWN and COTERIE LINK DOWN may cut off nodes, for fault injection. Must be the same on
# every node.
# Allowed: yes or no.
fault-commands: no

# -- Logging -------------------------------------------------------------------------------------------------

# The minimum severity of logged messages.
# Allowed: info, warn, error or silent. CONFIG SET can change it.
log-level: info

# auto: readable text on a terminal, otherwise JSON.
# Allowed: auto, json or pretty.
log-format: auto

# -- Keyspaces -----------------------------------------------------------------------------------------------

# The keyspaces, which clients select by their Redis database number (SELECT). Each one has:
#   db: The Redis database number; for policy strong also a range of them. Every node must have the same
#     keyspaces. Allowed: a number from 0 to 15, or a range such as 3-15.
#   name: A descriptive name. Allowed: 1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or
#     digit.
#   policy: eventual: one replica acknowledges a write, the others get it in the background. quorum: a read
#     returns the latest acknowledged write. mirror: every node stores every key, reads locally and
#     acknowledges writes immediately. strong: commands are linearizable (Raft), and need a majority of the
#     replicas. Allowed: eventual, quorum, mirror or strong.
#   replicas: N, the number of nodes in each region that store a key, or all if there are fewer. Must be the
#     same on every node. Allowed: a whole number from 1 to 7, or all. Default: all for policy mirror,
#     otherwise 3.
#   read: R, the number of replicas that must respond to a read. The local levels count only those in the
#     region of the node that the client is connected to. Allowed: a whole number from 1 to 7, or one, quorum,
#     all, local-one or local-quorum. Default: local-one for policy eventual, one for mirror, otherwise
#     quorum.
#   write: W, the number of replicas that must acknowledge a write. Allowed: a whole number from 1 to 7, or
#     one, quorum, all, local-one or local-quorum. Default: local-one for policy eventual, one for mirror,
#     otherwise quorum.
#   session: Whether clients get monotonic reads and read-your-writes on every connection of their session.
#     Policy strong always guarantees both. Allowed: yes or no. Default: yes.
#   sloppy: Whether other nodes accept writes for unreachable replicas (sloppy quorum). Writes continue, but
#     reads may miss them until those replicas are back. Allowed: yes or no. Default: no.
#   read-repair: async: stale replicas are repaired after the reply. blocking: a read replies only when R
#     replicas have the version that it returns. The session guarantees of policy quorum need it. Allowed:
#     async or blocking. Default: blocking for policy quorum with session and without sloppy, otherwise async.
#   coordinator: first: the writes of a slot go to its first healthy owner, and behave as on one Redis while
#     the owners reach each other. any: every owner decides on its own, which saves a hop. Allowed: first or
#     any. Default: first for policies eventual and quorum.
#   ttl: The default TTL of keys that are written without one; 0 means none. Allowed: a duration from 1s to
#     3650d, or 0. Default: 0.
#   durability: none: data is in memory only. batched: a write is on disk within flush-interval after its
#     acknowledgement. sync: a write is on disk before its acknowledgement. Allowed: none, batched or sync.
#     Default: with a data-dir sync for policies quorum and strong and batched for the others, otherwise none.
#   maxmemory: The maximum size of the records that a node stores for this keyspace; 0 means the maxmemory of
#     the node. Allowed: a size from 1mb to 1000gb, or 0. Default: 0.
#   maxmemory-policy: What happens when this keyspace reaches its memory limit. Allowed: noeviction,
#     allkeys-lru, allkeys-lfu, allkeys-random, volatile-lru, volatile-lfu, volatile-random, volatile-ttl,
#     allkeys-lrm or volatile-lrm. Default: the maxmemory-policy of the node.
#   leader-region: For policy strong: the region that has the leader while it is reachable. Set the same one
#     on every node. Allowed: 1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or digit.
#     Default: the leader-region of the node.
#   shards: For policy strong: the number of Raft groups that divide the slots, until the keyspace is
#     resharded. Allowed: a whole number from 1 to 256. Default: the shards setting of the node.
#   reads: For policy strong: whether reads are confirmed by another voter, or served under a lease. Allowed:
#     confirmed or local. Default: the reads setting of the node.
keyspaces:
  - db: 0
    name: eventual
    policy: eventual
    replicas: 3
    read: local-one
    write: local-one
  - db: 1
    name: quorum
    policy: quorum
    replicas: 3
    read: quorum
    write: quorum
  - db: 2
    name: mirror
    policy: mirror
    replicas: all
    read: one
    write: one
  - db: 3-15
    name: strong
    policy: strong
    replicas: 3
    read: quorum
    write: quorum
