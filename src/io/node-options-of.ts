import { DEFAULT_ANTI_ENTROPY, DEFAULT_REPLICATION_LIMITS, type NodeOptions } from '../node/node-options.ts';
import type { BusAddress } from '../ports/outbox.ts';
import type { ClientAddresses } from './client/client-server.ts';
import type { LiveConfig } from './live-config.ts';
import { packageVersion } from './package-version.ts';

/** The options of a node that listens at these addresses. Those that can change follow the configuration. */
export function nodeOptionsOf(live: LiveConfig, clients: ClientAddresses, bus: BusAddress): NodeOptions {
  const config = live.current;
  return {
    name: config.name,
    zone: config.zone,
    weight: config.weight,
    client: { host: config.announceHost, port: config.announcePort || (clients.tls ?? clients.plain)!.port },
    bus: { host: config.announceBusHost, port: config.announceBusPort || bus.port },
    expectNodes: config.expectNodes,
    alone: config.join.length === 0,
    replaces: config.replace,
    keyspaces: config.keyspaces.map(keyspace => ({
      ...keyspace,
      redeliveryWindowMs: config.redeliveryWindowMs,
      get maxMemoryBytes() {
        return keyspace.maxMemoryBytes || live.current.maxMemoryBytes;
      },
    })),
    defaultKeyspace: config.defaultKeyspace,
    keyspaceEvents: config.notifyKeyspaceEvents,
    password: config.password,
    maxPendingReplies: config.pendingLimit,
    maxReplyBytes: Math.max(config.protoMaxBulkLenBytes, config.outputBufferLimitBytes),
    replication: {
      ...DEFAULT_REPLICATION_LIMITS,
      requestTimeoutMs: config.requestTimeoutMs,
      sessionTimeoutMs: config.sessionTimeoutMs,
    },
    antiEntropy: {
      ...DEFAULT_ANTI_ENTROPY,
      intervalMs: config.antiEntropyIntervalMs,
      get bytesPerSecond() {
        return live.current.repairRate;
      },
      get transferBytesPerSecond() {
        return live.current.transferRate || Number.POSITIVE_INFINITY;
      },
    },
    collection: { intervalMs: config.tombstoneCollectionIntervalMs },
    hints: { maxBytes: config.hintMaxBytes, maxAgeMs: config.hintMaxAgeMs, replayRate: config.hintReplayRate },
    tombstoneHorizonMs: config.tombstoneHorizonMs,
    version: packageVersion(),
    settings: live.shown,
    faultCommands: config.faultCommands,
    maxClockDriftMs: config.maxClockDriftMs,
    conflictJournalBytes: config.conflictJournalBytes,
    disk: { flushIntervalMs: config.flushIntervalMs, maxPendingBytes: config.diskQueueLimitBytes },
  };
}
