import type { DatasetOffer } from '../../cluster/bootstrap/initial-dataset.ts';
import type { SwimTimings } from '../../cluster/failure-detector/swim-options.ts';
import type { RingCache } from '../../cluster/ring/ring-cache.ts';
import type { Server } from '../../commands/ports/server.ts';
import type { StoragePort } from '../../commands/ports/storage.ts';
import type { AntiEntropyOptions } from '../../dynamo/anti-entropy/anti-entropy.ts';
import type { HintOptions } from '../../dynamo/hinted-handoff/hints.ts';
import type { ReplicationLimits } from '../../dynamo/keyspace/replication-context.ts';
import type { LeaderlessOptions } from '../../dynamo/leaderless-engine.ts';
import type { AclFile } from '../../lib/ports/acl-file.ts';
import type { CacheFiles } from '../../lib/ports/cache-files.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Backups, Disk } from '../../lib/ports/disk.ts';
import type { DumpFiles } from '../../lib/ports/dump-files.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { BusAddress, NodeName, Outbox } from '../../lib/ports/outbox.ts';
import type { Random } from '../../lib/ports/random.ts';
import type { FastTier } from '../../scripting/scripts/short-runs.ts';
import type { Stemmer } from '../../search/text/stems.ts';
import type { NodeDiskOptions } from '../persistence/node-disk.ts';
import type { ConfigOrigin } from '../settings/config-edits.ts';
import type { UsersByName } from '../users/configured-users.ts';
import type { ProcessLimits } from './memory-plan.ts';
import type { ConfigChanges } from './unsaved-config.ts';
import type { Vitals } from './vitals.ts';

/** A node's settings. Only `CONFIG SET` changes any while the node runs. */
export interface NodeOptions extends LeaderlessOptions {
  readonly name: NodeName;
  /** Undefined for the default region. */
  readonly region?: string | undefined;
  readonly zone: string;
  readonly weight: number;
  /** The announced addresses, at which other nodes and clients reach this node. */
  readonly bus: BusAddress;
  readonly client: BusAddress;
  /** The number of nodes, including this one, that are needed to bootstrap a cluster. */
  readonly expectNodes: number;
  /** Whether this node immediately bootstraps a single-node cluster. */
  readonly alone: boolean;
  /** Whether this node has lost the data of its cluster, and so must not take part in the bootstrap of an empty one. */
  readonly onlyJoins?: boolean;
  /** The permanently dead member that this node replaces when it joins. */
  readonly replaces: NodeName | undefined;
  /** Undefined for the default configuration. */
  readonly preset?: string | undefined;
  /** Undefined if this node has no files to load into a new cluster. */
  readonly datasetOffer?: DatasetOffer | undefined;
  /** The current limit on the records of all keyspaces together. Absent or 0 means unlimited. */
  readonly maxMemoryTotalBytes?: () => number;
  /** Overrides `MAX_PAGES` of the slabs. */
  readonly maxSlabPages?: number | undefined;
  /** Overrides `DeltaLimits.stagedBytes` of mirror keyspaces. */
  readonly mirrorStagingBytes?: number | undefined;
  /** Overrides the work in a slice of a mirror keyspace's merge. */
  readonly mirrorSliceUnits?: number | undefined;
  /** Overrides `ORDERED_FIELDS`. */
  readonly orderedFields?: number | undefined;
  readonly defaultKeyspace: number;
  /** Whether the node serves the commands of Redis Cluster. */
  readonly clusterEnabled: boolean;
  /** Only with `cluster-view: redis`. */
  readonly redisView?: { readonly replicaPorts: readonly number[] } | undefined;
  /** `cluster-announce-hostname`. */
  readonly hostname?: string | undefined;
  /** The name under which Sentinel clients find the master. */
  readonly masterName: string;
  /** How long a node must be cut off from a strong keyspace before it disconnects its clients; 0 for never. */
  readonly cutOffTimeoutMs: number;
  /** The default user's password. Empty for none. */
  readonly password: string;
  /** The number of pending replies at which a connection's next command has to wait. */
  readonly maxPendingReplies: number;
  /** The argument bytes that a connection may have in flight; by default 2 MiB. See `RequestMemory`. */
  readonly maxInFlightBytes?: number;
  /** The limit on the bytes of values in one reply. */
  readonly maxReplyBytes: number;
  readonly membership?: Partial<SwimTimings>;
  readonly version: string;
  /** `notify-keyspace-events` until a client sets it, as `parseEventSelection` returns it. */
  readonly keyspaceEvents: string;
  /** What `CONFIG GET` returns. */
  readonly settings: ReadonlyMap<string, string>;
  /** The absolute path of the redis.conf. */
  readonly configFile?: string | undefined;
  /** As `CommandRenames.text`. */
  readonly renames?: string | undefined;
  /** The initial values of settings that otherwise only `CONFIG SET` changes. */
  readonly tunables?: ReadonlyMap<string, string> | undefined;
  /** The maximum skew from the members' median clock. A timestamp further ahead of the median is quarantined. */
  readonly maxClockDriftMs: number;
  /** Not used without a disk. */
  readonly disk: NodeDiskOptions;
  /** How long (monotonic) a member must be down before it is removed to free tombstone memory; 0 for never. */
  readonly tombstoneHorizonMs: number;
  /** Whether clients may run fault commands, which isolate nodes and cut links. */
  readonly faultCommands: boolean;
}

/** Everything through which a node acts on the outside world. */
export interface NodePorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly outbox: Outbox;
  readonly log: Log;
  readonly process: ProcessFacts;
  /** Undefined in the simulator. */
  readonly vitals?: Vitals;
  /** Runs the action at the end of this event-loop iteration. */
  soon(action: () => void): void;
  /** Runs the action in the next event-loop iteration, after socket I/O. */
  later(action: () => void): void;
  readonly rings: RingCache;
  /** The WebAssembly module in which scripts run. It must be the same on all nodes. */
  readonly lua: Uint8Array;
  readonly stemmer: Stemmer;
  /** Undefined if `compile-scripts` is off. */
  readonly scriptCompiler?: FastTier | undefined;
  /** The node's data on disk. Undefined for a node that keeps everything in memory. */
  readonly disk?: Disk | undefined;
  /** For the graphs of vector indexes. Undefined without a disk. */
  readonly graphFiles?: CacheFiles | undefined;
  /** Starts a graceful shutdown. Undefined if clients cannot stop the node. */
  stop?(): void;
  /** Undefined if all startup settings are immutable. */
  readonly reconfigure?: Server['reconfigure'];
  /** Writes changes to the configuration file. @returns the reason for a failure. */
  readonly rewriteConfig?: (changes: ConfigChanges) => string | undefined;
  /** Undefined if the configuration cannot be edited between starts. */
  readonly configOrigin?: ConfigOrigin;
  /** Undefined without the setting `aclfile`. */
  readonly aclFile?: AclFile | undefined;
  /** Why no command may change the users to these, because of what the bus would admit; undefined if one may. */
  readonly refusalOfUsers?: (proposed: () => UsersByName) => string | undefined;
  /** Why `ACL SAVE` must not write the current users, because the node could not start with them. */
  readonly refusalOfAclSave?: () => string | undefined;
  readonly archive?: StoragePort['archive'];
  /** Undefined if the node makes no backups. */
  readonly backups?: Backups | undefined;
  /** Undefined if the node does not write Redis's files. */
  readonly dumpFiles?: DumpFiles | undefined;
}

export interface ProcessFacts {
  readonly id: number;
  /** The absolute path of the program. */
  readonly executable?: string;
  /** The operating system, as `uname -srm` names it, and the memory of the machine. */
  readonly machine: { readonly os: string; readonly memoryBytes: number };
  /** Undefined if working memory is unlimited. */
  readonly limits?: ProcessLimits | undefined;
  memory(): { readonly residentBytes: number; readonly heapUsedBytes: number };
  /** CPU time of all threads since the start. */
  cpuSeconds(): { readonly system: number; readonly user: number };
}

export const DEFAULT_REPLICATION_LIMITS: ReplicationLimits = {
  requestTimeoutMs: 500,
  sessionTimeoutMs: 1_000,
  resendAfterMs: 100,
  maxPendingOperations: 65_536,
};

export const DEFAULT_ANTI_ENTROPY: AntiEntropyOptions = {
  intervalMs: 10_000,
  timeoutMs: 2_000,
  bytesPerSecond: 64 << 20,
  transferBytesPerSecond: 64 << 20,
};

export const DEFAULT_DISK: NodeDiskOptions = { flushIntervalMs: 1_000, maxPendingBytes: 64 << 20, salvages: true };

export const DEFAULT_HINTS: HintOptions = { maxBytes: 64 << 20, maxAgeMs: 3 * 3_600_000, replayRate: 2000 };

/** Defaults shared by simulated nodes and tests. A real node gets its options from `io/startup/node-options.ts`. */
export function defaultNodeOptions() {
  return {
    weight: 1,
    clusterEnabled: true,
    masterName: 'mymaster',
    cutOffTimeoutMs: 0,
    keyspaceEvents: '',
    password: '',
    maxReplyBytes: 512 << 20,
    replication: DEFAULT_REPLICATION_LIMITS,
    antiEntropy: DEFAULT_ANTI_ENTROPY,
    hints: DEFAULT_HINTS,
    settings: new Map<string, string>(),
    maxClockDriftMs: 2_000,
    conflictJournalBytes: 1 << 20,
    disk: DEFAULT_DISK,
    faultCommands: true,
  } satisfies Partial<NodeOptions>;
}
