import { quantileMicros } from '../../lib/histogram.ts';
import { toUtf8 } from '../../lib/own-bytes.ts';
import { regionOf } from '../../lib/region.ts';
import { type RemoteRegion, remoteRegionsOf } from '../../lib/remote-regions.ts';
import { REDIS_VERSION, redisMode } from '../../protocol/redis/redis-version.ts';
import { replicationOffsets } from '../cluster/slot-map.ts';
import { tuningOf } from '../core/redis-tunables.ts';
import { MODULE_INFO } from '../module-types.ts';
import type { ClusterEndpoint } from '../ports/cluster.ts';
import type { Connection } from '../ports/connection.ts';
import type { ServerKeyspace } from '../ports/keyspaces.ts';
import { groupName } from '../ports/replication.ts';
import type { Server } from '../ports/server.ts';
import { persistence } from './persistence-info.ts';

export type InfoFields = Readonly<Record<string, string | number>>;

/** One section of `INFO`: its heading, and its fields in order. */
export interface InfoSection {
  readonly title: string;
  /** Whether the section is shown only on request, by its name or by `all`. */
  readonly isOptional?: true;
  /** A field with several values has a line for each. */
  fields(server: Server, connection: Connection): Readonly<Record<string, string | number | readonly string[]>>;
}

const SECONDS_A_DAY = 86_400;

function server(of: Server, connection: Connection): InfoFields {
  const uptimeSeconds = Math.max(0, Math.floor((of.wallMs() - of.startedWallMs) / 1000));
  const { availabilityZone } = of.clusterView;
  const hz = tuningOf(of, 'hz');
  return {
    redis_version: REDIS_VERSION,
    redis_git_sha1: '00000000',
    redis_git_dirty: 0,
    redis_build_id: 0,
    coterie_version: of.version,
    redis_mode: redisMode(connection, of.clusterView.endpointOf(connection) !== undefined),
    os: of.machine.os,
    arch_bits: 64,
    multiplexing_api: of.machine.os.startsWith('Linux') ? 'epoll' : 'kqueue',
    gcc_version: '0.0.0',
    process_id: of.processId,
    process_supervised: of.settings().get('supervised') === 'systemd' ? 'systemd' : 'no',
    run_id: of.runId,
    tcp_port: connection.replicaPort ?? of.port,
    server_time_usec: of.wallMicros(),
    uptime_in_seconds: uptimeSeconds,
    uptime_in_days: Math.floor(uptimeSeconds / SECONDS_A_DAY),
    hz,
    configured_hz: hz,
    lru_clock: Math.floor(of.wallMs() / 1000) % 2 ** 24,
    executable: toUtf8(of.executable),
    config_file: toUtf8(of.configFile),
    io_threads_active: 0,
    ...(availabilityZone !== undefined && { availability_zone: availabilityZone }),
  };
}

function clients(of: Server): InfoFields {
  const connections = [...of.connections()];
  const blocked = connections.flatMap(({ blocked }) => blocked ?? []);
  return {
    connected_clients: connections.length,
    cluster_connections: of.membership.nodes(0).filter(({ isSelf, linked }) => linked && !isSelf).length,
    maxclients: of.settings().get('maxclients') ?? 0,
    client_recent_max_output_buffer: connections.reduce((max, each) => Math.max(max, each.queuedBytes), 0),
    blocked_clients: blocked.length,
    tracking_clients: connections.filter(({ tracking }) => tracking !== undefined).length,
    clients_in_timeout_table: blocked.filter(({ timeoutMs }) => Number.isFinite(timeoutMs)).length,
  };
}

/** `maxmemory` is the setting, which limits the records of each keyspace that has no limit of its own. */
function memory(of: Server): InfoFields {
  const measured = of.memory();
  const { residentBytes, clientBytes, working, usedBytes: allocatedBytes } = measured;
  // Monitors divide `used_memory` by `maxmemory`.
  const { usedBytes, peakBytes } = measured.limited ?? measured;
  const keyspaces = of.keyspaces();
  const datasetBytes = keyspaces.reduce((sum, keyspace) => sum + keyspace.usedBytes, 0);
  const countOf = (what: keyof NonNullable<ServerKeyspace['lua']>): number =>
    keyspaces.reduce((sum, { lua }) => sum + (lua?.[what] ?? 0), 0);
  const machineBytes = of.machine.memoryBytes;
  const maxBytes = Number(of.settings().get('maxmemory') ?? 0);
  return {
    used_memory: usedBytes,
    used_memory_human: humanBytes(usedBytes),
    used_memory_rss: residentBytes,
    used_memory_rss_human: humanBytes(residentBytes),
    used_memory_peak: peakBytes,
    used_memory_peak_human: humanBytes(peakBytes),
    used_memory_peak_perc: `${((100 * usedBytes) / Math.max(1, peakBytes)).toFixed(2)}%`,
    used_memory_overhead: usedBytes - datasetBytes,
    used_memory_dataset: datasetBytes,
    used_memory_dataset_perc: `${((100 * datasetBytes) / Math.max(1, usedBytes)).toFixed(2)}%`,
    total_system_memory: machineBytes,
    total_system_memory_human: humanBytes(machineBytes),
    number_of_cached_scripts: countOf('scripts'),
    number_of_functions: countOf('functions'),
    number_of_libraries: countOf('libraries'),
    maxmemory: maxBytes,
    maxmemory_human: humanBytes(maxBytes),
    maxmemory_policy: of.settings().get('maxmemory-policy') ?? 'noeviction',
    maxmemory_total: Number(of.settings().get('maxmemory-total') ?? 0),
    working_memory: Math.round(working.usedBytes),
    working_memory_limit: working.limits.totalBytes,
    working_memory_heap_limit: working.limits.heapBytes,
    mem_fragmentation_ratio: (residentBytes / Math.max(1, allocatedBytes)).toFixed(2),
    mem_fragmentation_bytes: residentBytes - allocatedBytes,
    mem_not_counted_for_evict: 0,
    mem_replication_backlog: 0,
    mem_total_replication_buffers: 0,
    mem_clients_slaves: 0,
    mem_clients_normal: clientBytes,
    mem_aof_buffer: 0,
    mem_allocator: 'libc',
    active_defrag_running: 0,
    lazyfree_pending_objects: 0,
    lazyfreed_objects: 0,
  };
}

/** Redis's counters that monitoring tools read, in Redis's order. */
const REDIS_COUNTERS = [
  'total_connections_received',
  'total_commands_processed',
  'instantaneous_ops_per_sec',
  'total_net_input_bytes',
  'total_net_output_bytes',
  'instantaneous_input_kbps',
  'instantaneous_output_kbps',
  'total_net_repl_input_bytes',
  'total_net_repl_output_bytes',
  'rejected_connections',
  'sync_full',
  'sync_partial_ok',
  'sync_partial_err',
  'expired_keys',
  'evicted_keys',
  'evicted_clients',
  'keyspace_hits',
  'keyspace_misses',
  'pubsub_channels',
  'pubsub_patterns',
  'pubsubshard_channels',
  'latest_fork_usec',
  'total_forks',
  'migrate_cached_sockets',
  'slave_expires_tracked_keys',
  'active_defrag_hits',
  'active_defrag_misses',
  'active_defrag_key_hits',
  'active_defrag_key_misses',
  'tracking_total_keys',
  'tracking_total_items',
  'tracking_total_prefixes',
  'unexpected_error_replies',
  'total_error_replies',
  'acl_access_denied_auth',
  'acl_access_denied_cmd',
  'acl_access_denied_key',
  'acl_access_denied_channel',
  'acl_access_denied_db',
] as const;

/** Always 0: there is no Redis-style replica sync, no eviction of clients, no fork and no defragmentation. */
const NEVER_COUNTED = {
  sync_full: 0,
  sync_partial_ok: 0,
  sync_partial_err: 0,
  evicted_clients: 0,
  latest_fork_usec: 0,
  total_forks: 0,
  total_net_repl_input_bytes: 0,
  total_net_repl_output_bytes: 0,
  migrate_cached_sockets: 0,
  slave_expires_tracked_keys: 0,
  active_defrag_hits: 0,
  active_defrag_misses: 0,
  active_defrag_key_hits: 0,
  active_defrag_key_misses: 0,
  unexpected_error_replies: 0,
};

function stats(of: Server): InfoFields {
  const { channel, pattern, shard } = of.channels.counts;
  const subscribed = { pubsub_channels: channel, pubsub_patterns: pattern, pubsubshard_channels: shard };
  const evicted = of.keyspaces().reduce((sum, { evictedKeys }) => sum + evictedKeys, 0);
  const counted: InfoFields = { ...NEVER_COUNTED, evicted_keys: evicted, ...subscribed, ...statistics(of) };
  return Object.fromEntries(REDIS_COUNTERS.filter(name => name in counted).map(name => [name, counted[name]!]));
}

/** A node that refuses clients presents itself as a replica that has lost its master. */
const WITHOUT_MASTER = { role: 'slave', master_host: '?', master_port: 0, master_link_status: 'down' };

function roleOf({ master, replicas }: ClusterEndpoint, offset: number): InfoFields {
  if (master === undefined) {
    const lines = replicas.map(({ client }, i) => [
      `slave${i}`,
      `ip=${client.host},port=${client.port},state=online,offset=${offset},lag=0`,
    ]);
    return { role: 'master', connected_slaves: replicas.length, ...Object.fromEntries(lines) };
  }
  return {
    role: 'slave',
    master_host: master.client.host,
    master_port: master.client.port,
    master_link_status: master.linked ? 'up' : 'down',
    master_sync_in_progress: 0,
    slave_repl_offset: offset,
    slave_read_only: 1,
    connected_slaves: 0,
  };
}

function replication(of: Server, connection: Connection): InfoFields {
  const isServing = of.sentinel.refusal === undefined;
  const endpoint = isServing ? of.clusterView.endpointOf(connection) : undefined;
  const offset = endpoint === undefined ? 0 : replicationOffsets({ server: of, connection })(endpoint);
  const standalone = { ...(isServing ? { role: 'master' } : WITHOUT_MASTER), connected_slaves: 0 };
  return {
    ...(endpoint === undefined ? standalone : roleOf(endpoint, offset)),
    master_failover_state: of.groups().some(({ isFailingOver }) => isFailingOver) ? 'waiting-for-sync' : 'no-failover',
    master_replid: of.runId,
    master_replid2: '0'.repeat(40),
    master_repl_offset: offset,
    second_repl_offset: -1,
    repl_backlog_active: 0,
    repl_backlog_size: tuningOf(of, 'repl-backlog-size'),
    repl_backlog_first_byte_offset: 0,
    repl_backlog_histlen: 0,
  };
}

const CPU_FIELDS = ['used_cpu_sys', 'used_cpu_user'] as const;

/** Includes the CPU time of all threads. A node has no child processes. */
function cpu(of: Server): InfoFields {
  const counted = statistics(of);
  const own = CPU_FIELDS.filter(name => name in counted).map(name => [name, Number(counted[name]).toFixed(6)]);
  return { ...Object.fromEntries(own), used_cpu_sys_children: '0.000000', used_cpu_user_children: '0.000000' };
}

function commandstats(of: Server): InfoFields {
  const [latencies, errors] = [of.latencyByCommand(), of.errorsByCommand()];
  const lines = Array.from(new Set([...latencies.keys(), ...errors.keys()]), name => {
    const { count = 0, sumMs = 0 } = latencies.get(name) ?? {};
    const { rejected = 0, failed = 0 } = errors.get(name) ?? {};
    const times = `usec=${Math.round(1000 * sumMs)},usec_per_call=${((1000 * sumMs) / Math.max(1, count)).toFixed(2)}`;
    return [`cmdstat_${name}`, `calls=${count},${times},rejected_calls=${rejected},failed_calls=${failed}`];
  });
  return Object.fromEntries(lines);
}

function latencystats(of: Server): InfoFields {
  const lines = Array.from(of.latencyByCommand(), ([name, { counts }]) => [
    `latency_percentiles_usec_${name}`,
    [50, 99, 99.9].map(percent => `p${percent}=${quantileMicros(counts, percent / 100)!.toFixed(3)}`).join(),
  ]);
  return Object.fromEntries(lines);
}

/** In alphabetical order, as in Redis. */
function errorstats(of: Server): InfoFields {
  const byCode = [...of.errorsByCode()].sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(byCode.map(([code, count]) => [`errorstat_${code}`, `count=${count}`]));
}

function keyspace(of: Server, connection: Connection): InfoFields {
  const slots = of.clusterView.endpointOf(connection)?.slots;
  const sizes =
    slots === undefined ? of.keyspaces().flatMap(each => each.databases ?? [each]) : of.sizesIn(connection.db, slots);
  const filled = sizes.filter(({ keys }) => keys > 0);
  return Object.fromEntries(
    filled.map(({ db, keys, expiring }) => [`db${db}`, `keys=${keys},expires=${expiring},avg_ttl=0`]),
  );
}

/**
 * Some cluster clients reject a node without `cluster_enabled:1`, while other tools infer Redis Cluster's limits from
 * it. Cluster clients never select a database, so a connection that has done so is shown 0 (decision 0025).
 */
function cluster(of: Server, connection: Connection): InfoFields {
  const isShown =
    connection.db === connection.selected.initialDb || of.clusterView.endpointOf(connection) !== undefined;
  return { cluster_enabled: of.clusterEnabled && isShown ? 1 : 0 };
}

/** Fields that Redis does not have. */
function coterie(of: Server): InfoFields {
  const nodes = of.membership.nodes(0);
  const { self, cluster } = of.membership;
  const redisNames: readonly string[] = [...REDIS_COUNTERS, ...CPU_FIELDS];
  return {
    node_name: self.name,
    actor: self.actor,
    ...regions(of),
    zone: self.zone,
    cluster_id: cluster?.id ?? '',
    ring_epoch: cluster?.epoch ?? 0,
    founded: cluster === undefined ? of.membership.bootstrapStatus : 'yes',
    nodes: nodes.length,
    nodes_alive: nodes.filter(({ status }) => status === 'alive').length,
    nodes_refilling: nodes.filter(({ refilling }) => refilling).length,
    stopped_keyspaces: stoppedKeyspaces(of),
    ...Object.fromEntries(of.keyspaces().map(each => [`keyspace_${each.db}`, describe(each)])),
    ...Object.fromEntries(Object.entries(statistics(of)).filter(([name]) => !redisNames.includes(name))),
  };
}

/** Absent if all members are in the default region. Other regions are numbered, like Redis's `slave0`. */
function regions(of: Server): InfoFields {
  const { self } = of.membership;
  const others = remoteRegionsOf(of.remoteMembers());
  if (self.region === undefined && others.length === 0) return {};
  return {
    region: regionOf(self),
    ...Object.fromEntries(others.map((region, i) => [`remote_region_${i}`, describeRegion(region)])),
  };
}

/** An unknown time is −1. */
function describeRegion(region: RemoteRegion): string {
  const { name, members, reachable, roundTripMs = -1, lagMs = -1, hints, tombstones, tombstoneBytes } = region;
  return `name=${name},nodes=${members},reachable=${reachable},round_trip_ms=${roundTripMs},lag_ms=${lagMs},hints=${hints},tombstones=${tombstones},tombstone_bytes=${tombstoneBytes}`;
}

/** For example `db3=1207`, with the index of the log entry that failed. */
function stoppedKeyspaces(of: Server): string {
  return of
    .groups()
    .flatMap(group => (group.failedIndex === undefined ? [] : `db${groupName(group)}=${group.failedIndex}`))
    .join(',');
}

function describe(keyspace: ServerKeyspace): string {
  const { name, policy, replicas, readNeed, writeNeed, durability, tombstones, usedBytes, rebuildingSlots } = keyspace;
  const eviction = `maxmemory=${keyspace.maxMemoryBytes},maxmemory_policy=${keyspace.evictionPolicy},evicted_keys=${keyspace.evictedKeys}`;
  const shards = keyspace.shards === undefined ? '' : `,shards=${keyspace.shards}`;
  return `name=${name},policy=${policy},n=${replicas},r=${readNeed},w=${writeNeed},durability=${durability},tombstones=${tombstones},used_bytes=${usedBytes},refilling_slots=${rebuildingSlots},${eviction}${shards}`;
}

/** The node's counters with names in Redis's style. */
function statistics(of: Server): InfoFields {
  const named = Object.entries(of.statistics()).map(([name, value]) => [snakeCase(name), value] as const);
  return Object.fromEntries(named);
}

function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, letter => `_${letter.toLowerCase()}`);
}

/** Formats bytes like Redis (server.c, `bytesToHuman`): `967.73K`. */
function humanBytes(bytes: number): string {
  if (bytes < 1024) return `${bytes}B`;
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  return `${(bytes / 1024 ** power).toFixed(2)}${'BKMGT'[power]}`;
}

export const INFO_SECTIONS: readonly InfoSection[] = [
  { title: 'Server', fields: server },
  { title: 'Clients', fields: clients },
  { title: 'Memory', fields: memory },
  { title: 'Persistence', fields: persistence },
  { title: 'Stats', fields: stats },
  { title: 'Replication', fields: replication },
  { title: 'CPU', fields: cpu },
  { title: 'Modules', fields: () => ({ module: MODULE_INFO }) },
  { title: 'Commandstats', fields: commandstats, isOptional: true },
  { title: 'Errorstats', fields: errorstats },
  { title: 'Latencystats', fields: latencystats, isOptional: true },
  { title: 'Cluster', fields: cluster },
  { title: 'Coterie', fields: coterie },
  { title: 'Keyspace', fields: keyspace },
];
