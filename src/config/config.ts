import type { BusAddress } from '../ports/outbox.ts';
import type { KeyspaceConfig } from './keyspace.ts';
import type { Requirement } from './kinds.ts';

/**
 * The complete, validated configuration of a node. Times are in milliseconds, sizes in bytes. `schema.ts` explains the
 * settings.
 */
export interface Config {
  readonly name: string;
  readonly zone: string;
  readonly weight: number;

  readonly bind: string;
  /** For clients without TLS. 0 for any free port, undefined for none: then there is a `tlsPort`. */
  readonly port: number | undefined;
  /** For clients with TLS. 0 for any free port, undefined for none. It may be the same as `port`. */
  readonly tlsPort: number | undefined;
  readonly busBind: string;
  /** 0 for any free port. */
  readonly busPort: number;
  readonly announceHost: string;
  /** 0 for the port on which the node listens for clients: with TLS, if there is one. */
  readonly announcePort: number;
  readonly announceBusHost: string;
  /** 0 for the port on which the node listens for other nodes. */
  readonly announceBusPort: number;
  /** Undefined for no HTTP port. Port 0 is any free one. */
  readonly http: BusAddress | undefined;
  /** Undefined if no port uses TLS. */
  readonly tls: TlsConfig | undefined;

  /**
   * Bus addresses, perhaps including this node's own. A host may be a DNS name of several nodes. Empty if the node
   * founds a cluster alone.
   */
  readonly join: readonly BusAddress[];
  /** How many nodes must meet to found the cluster, including this one. */
  readonly expectNodes: number;
  /** The dead member that this new node replaces. */
  readonly replace: string | undefined;
  readonly leaveOnShutdown: boolean;
  readonly leaveTimeoutMs: number;
  /** Empty for none. */
  readonly clusterSecret: string;

  /** Empty for none. */
  readonly password: string;
  readonly aclFile: string | undefined;
  readonly maxClients: number;
  readonly authTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly sessionTimeoutMs: number;
  /** 0 if an element that was taken never returns. */
  readonly redeliveryWindowMs: number;
  readonly defaultKeyspace: number;
  /** As `parseEventSelection` returns it. */
  readonly notifyKeyspaceEvents: string;
  readonly routing: 'any';

  readonly protoMaxBulkLenBytes: number;
  readonly outputBufferLimitBytes: number;
  readonly queryBufferLimitBytes: number;
  readonly pendingLimit: number;
  /** 0 for no limit. */
  readonly maxMemoryBytes: number;
  readonly busQueueLimitBytes: number;
  readonly busQueueHighWaterBytes: number;
  readonly busQueueLowWaterBytes: number;
  readonly busStallTimeoutMs: number;
  readonly shutdownTimeoutMs: number;

  /** Undefined if all data is in memory only. */
  readonly dataDir: string | undefined;
  /** Undefined for the default beside `dataDir`. */
  readonly backupDir: string | undefined;
  readonly flushIntervalMs: number;
  readonly diskQueueLimitBytes: number;

  readonly hintMaxBytes: number;
  readonly hintMaxAgeMs: number;
  readonly faultCommands: boolean;
  readonly conflictJournalBytes: number;
  readonly maxClockDriftMs: number;
  readonly antiEntropyIntervalMs: number;
  /** Bytes per second. */
  readonly repairRate: number;
  /** Bytes per second; 0 for no limit. */
  readonly transferRate: number;
  readonly tombstoneCollectionIntervalMs: number;
  /** 0 if a dead member is never removed. */
  readonly tombstoneHorizonMs: number;
  /** Records per second. */
  readonly hintReplayRate: number;

  readonly logLevel: 'info' | 'warn' | 'error' | 'silent';
  readonly logFormat: 'auto' | 'json' | 'pretty';

  /** At least one, sorted by `db`. Each `db` and each name occurs once. */
  readonly keyspaces: readonly KeyspaceConfig[];
}

/** The paths of a node's certificates, by the names of their settings. */
export interface TlsFiles {
  readonly 'tls-cert-file': string;
  readonly 'tls-key-file': string;
  /** Undefined only if no certificate of a client or another node is checked. */
  readonly 'tls-ca-cert-file': string | undefined;
}

export interface TlsConfig {
  readonly files: TlsFiles;
  readonly keyPass: string | undefined;
  readonly authClients: Requirement;
  readonly cluster: Requirement;
  readonly http: boolean;
  /** One or two versions with a space between them, the older one first. */
  readonly protocols: string;
  /** Undefined for the defaults of Node.js. */
  readonly ciphers: string | undefined;
  readonly ciphersuites: string | undefined;
}

/** Facts about the machine that defaults depend on. */
export interface Machine {
  readonly hostname: string;
  /**
   * Addresses at which other machines may reach this one, the likeliest first. Empty if there is only a loopback
   * interface.
   */
  readonly addresses: readonly string[];
}

/**
 * An invalid configuration. Each problem is a sentence with the place, the fault and the allowed values. It contains no
 * secrets.
 */
export class ConfigError {
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    this.problems = problems;
  }
}
