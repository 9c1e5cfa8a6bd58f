import type { Config } from '../../config/config.ts';
import { withLiveLimits } from '../../engine-host/policy.ts';
import type { BusAddress } from '../../lib/ports/outbox.ts';
import { DEFAULT_ANTI_ENTROPY, DEFAULT_REPLICATION_LIMITS, type NodeOptions } from '../../node/options/node-options.ts';
import type { BusOptions } from '../bus/bus.ts';
import type { BusGuard } from '../bus/bus-guard.ts';
import type { ClientAddresses, ClientServerOptions } from '../client-port/client-server.ts';
import type { LiveConfig } from '../config/live-config.ts';
import { DEFAULT_HTTP_LIMITS, type HttpLimits } from '../http/http-server.ts';
import { packageVersion } from '../package-version.ts';
import type { Certificates } from '../tls/certificates.ts';
import type { DescriptorBudget } from './open-files.ts';

/**
 * A getter for a setting that every write reads. A `Config` is a hash table in V8, so it is read only after a change.
 */
function derived<T>(live: LiveConfig, derive: (config: Config) => T): () => T {
  let [config, value] = [live.current, derive(live.current)];
  return () => {
    if (config !== live.current) [config, value] = [live.current, derive(live.current)];
    return value;
  };
}

/** Builds the options of a node that listens on these addresses. Mutable settings are getters on the live config. */
export function nodeOptionsOf(live: LiveConfig, clients: ClientAddresses, bus: BusAddress): NodeOptions {
  const config = live.current;
  return {
    name: config.name,
    region: config.region,
    zone: config.zone,
    weight: config.weight,
    client: { host: config.announceHost, port: config.announcePort || ((clients.tls ?? clients.plain)?.port ?? 0) },
    bus: { host: config.announceBusHost, port: config.announceBusPort || bus.port },
    expectNodes: config.expectNodes,
    alone: config.join.length === 0,
    replaces: config.replace,
    preset: config.preset === 'none' ? undefined : config.preset,
    keyspaces: config.keyspaces.map((keyspace, index) =>
      withLiveLimits(
        {
          ...keyspace,
          redeliveryWindowMs: config['redelivery-window'],
          replaceVoterAfterMs: config['replace-voter-after'],
          scriptSteps: config['script-step-limit'] * 1_000_000,
          leaderRegion: keyspace.policy === 'strong' ? (keyspace.leaderRegion ?? config['leader-region']) : undefined,
          shards: keyspace.shards ?? config.shards,
          reads: keyspace.reads ?? config.reads,
        },
        {
          maxMemoryBytes: derived(live, ({ keyspaces, maxmemory }) => keyspaces[index]!.maxMemoryBytes || maxmemory),
          evictionPolicy: () => live.current.keyspaces[index]!.evictionPolicy ?? live.current['maxmemory-policy'],
        },
      ),
    ),
    maxMemoryTotalBytes: () => live.current['maxmemory-total'],
    defaultKeyspace: config['default-keyspace'],
    clusterEnabled: config['cluster-enabled'],
    redisView: config['cluster-view'] === 'redis' ? { replicaPorts: clients.replicaPorts ?? [] } : undefined,
    hostname: config['cluster-announce-hostname'],
    masterName: config['sentinel-master-name'],
    cutOffTimeoutMs: config['cut-off-timeout'],
    keyspaceEvents: config.notifyKeyspaceEvents,
    password: config.password,
    maxPendingReplies: config['pending-limit'],
    maxReplyBytes: Math.max(config['proto-max-bulk-len'], config['output-buffer-limit']),
    replication: {
      ...DEFAULT_REPLICATION_LIMITS,
      requestTimeoutMs: config['request-timeout'],
      sessionTimeoutMs: config['session-timeout'],
    },
    antiEntropy: {
      ...DEFAULT_ANTI_ENTROPY,
      intervalMs: config['anti-entropy-interval'],
      get bytesPerSecond() {
        return live.current['repair-rate'];
      },
      get transferBytesPerSecond() {
        return live.current['transfer-rate'] || Number.POSITIVE_INFINITY;
      },
    },
    collector: { intervalMs: config['tombstone-collection-interval'] },
    hints: {
      maxBytes: config['hint-max-bytes'],
      maxAgeMs: config['hint-max-age'],
      replayRate: config['hint-replay-rate'],
    },
    tombstoneHorizonMs: config['tombstone-horizon'],
    version: packageVersion(),
    settings: live.shown,
    configFile: config.redisConf?.file,
    renames: config.redisConf?.renames,
    tunables: config.redisConf?.tunables,
    faultCommands: config['fault-commands'],
    maxClockDriftMs: config['max-clock-drift'],
    conflictJournalBytes: config.conflictJournalBytes,
    disk: {
      flushIntervalMs: config['flush-interval'],
      maxPendingBytes: config['disk-queue-limit'],
      salvages: config.salvage,
    },
  };
}

export function clientOptionsOf(
  live: LiveConfig,
  descriptors: DescriptorBudget,
  certificates: Certificates | undefined,
  ports: Pick<ClientServerOptions, 'flushQueue' | 'log'>,
): ClientServerOptions {
  const config = live.current;
  const { tls, tlsPort, unixsocket } = config;
  return {
    ...ports,
    host: config.bind,
    port: config.port,
    tls:
      tls && tlsPort !== undefined
        ? { port: tlsPort, certificates: certificates!, authClients: tls.authClients }
        : undefined,
    sentinelPort: config.sentinelPort,
    replicaPorts: config.replicaPorts,
    alsoBind: config.redisConf?.alsoBind,
    unixSocket:
      unixsocket === undefined ? undefined : { path: unixsocket, mode: Number.parseInt(config.unixsocketperm, 8) },
    get isProtected() {
      return live.current['protected-mode'];
    },
    get idleTimeoutMs() {
      return live.current.timeout * 1000;
    },
    get maxClients() {
      return descriptors.clients;
    },
    limits: {
      request: live.requestLimits,
      get outputBufferLimitBytes() {
        return live.current['output-buffer-limit'];
      },
      get classLimits() {
        return live.current.outputLimits;
      },
      get queryBufferLimitBytes() {
        return live.current['query-buffer-limit'];
      },
      unreadTimeoutMs: 60_000,
      authTimeoutMs: config['auth-timeout'],
      get keepAliveMs() {
        return live.current['tcp-keepalive'] * 1000;
      },
    },
  };
}

export function httpLimitsOf(descriptors: DescriptorBudget): HttpLimits {
  return {
    ...DEFAULT_HTTP_LIMITS,
    get maxConnections() {
      return Math.min(DEFAULT_HTTP_LIMITS.maxConnections, descriptors.httpConnections);
    },
  };
}

export function busOptionsOf(
  config: Config,
  busGuard: BusGuard,
  descriptors: DescriptorBudget,
  certificates: Certificates | undefined,
  ports: Pick<BusOptions, 'flushQueue' | 'identity' | 'random' | 'log'>,
): BusOptions {
  const { tls } = config;
  return {
    ...ports,
    listen: { host: config.busBind, port: config.busPort },
    get secret() {
      return busGuard.secret;
    },
    get otherSecrets() {
      return busGuard.otherSecrets;
    },
    handshakeDescriptors: () => descriptors.handshakes,
    isSecretOptional: config['cluster-secret-optional'],
    tls:
      tls && tls.cluster !== 'no' ? { certificates: certificates!, isOptional: tls.cluster === 'optional' } : undefined,
    limits: {
      maxQueueBytes: config['bus-queue-limit'],
      highWaterBytes: config['bus-queue-high-water'],
      lowWaterBytes: config['bus-queue-low-water'],
      stallTimeoutMs: config['bus-stall-timeout'],
    },
  };
}
