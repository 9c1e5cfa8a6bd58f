import type { InRegion } from '../../lib/region.ts';
import type { RemoteRegion } from '../../lib/remote-regions.ts';
import type { Health } from '../messages/report-messages.ts';

/** The JSON that the page receives. Its scripts import these types. An unmeasured value is undefined. */
export interface Overview {
  readonly cluster: ClusterView;
  readonly diagnosis: Diagnosis;
  /** Newest first. Undefined for a user who may not run `SLOWLOG GET`. */
  readonly slow: readonly SlowView[] | undefined;
  /** This node's `slowlog-log-slower-than`. */
  readonly slowerThanMicros: number;
}

/** The cluster as one node sees it. */
export interface ClusterView {
  readonly self: string;
  /** Why this node is not an active member, in which case there are no keyspaces or groups. Otherwise undefined. */
  readonly outside: { readonly state: 'loading' | 'unfounded' | 'out'; readonly reason: string } | undefined;
  readonly nodes: readonly NodeView[];
  readonly keyspaces: readonly KeyspaceView[];
  readonly groups: readonly GroupView[];
  readonly ring: RingView | undefined;
  /** Absent in a cluster with one region. */
  readonly regions?: RegionsView;
}

export interface RegionsView {
  /** The region of this node. */
  readonly own: string;
  /** Lag, hints and tombstones cover the nodes of this node's region that report. */
  readonly others: readonly RemoteRegion[];
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface NodeView extends InRegion {
  readonly name: string;
  readonly zone: string;
  readonly client: Address;
  readonly bus: Address;
  readonly version: string | undefined;
  /**
   * `down`: SWIM considers it dead, or suspects it while its link is broken. `unlinked`: alive, but not connected to
   * this node. `silent`: connected, but not responding. `awaited`: its response is not due yet.
   */
  readonly contact: 'reports' | 'awaited' | 'silent' | 'unlinked' | 'down';
  readonly awayForMs: number | undefined;
  /** Whether a fault command isolates it. */
  readonly isHeldDown: boolean;
  readonly isRebuilding: boolean;
  readonly isClockOff: boolean;
  readonly clockOffForMs: number | undefined;
  readonly ring: 'member' | 'joining' | 'leaving' | 'departing' | 'none';
  /** The share of slots for which it is the first owner in its region. */
  readonly primaryShare: number;
  /** From its last report. Current only if `contact` is `reports`. */
  readonly health: Health | undefined;
  readonly reportAgeMs: number | undefined;
}

/** How many more replicas a keyspace can lose, at the slot with the fewest usable replicas. */
export interface Margin {
  readonly copies: number;
  readonly usable: number;
  readonly needed: number;
  /** The share of slots with too few replicas for writes or for reads. */
  readonly failingShare: number;
  /** Whether all slots have enough replicas for reads. */
  readonly isReadable: boolean;
}

export interface KeyspaceView {
  /** The numbers of its first and last database. */
  readonly db: number;
  readonly lastDb: number;
  readonly name: string;
  readonly policy: string;
  readonly durability: string;
  readonly margin: Margin;
  readonly keys: { readonly count: number; readonly ageMs: number } | undefined;
  /** This and the following fields cover the nodes that report. */
  readonly usedBytes: number;
  /** Only with an eviction policy. */
  readonly evictedKeys?: number;
  /** The share of `maxmemory` in use, on each node that rejects writes at the limit. */
  readonly filled: readonly { readonly node: string; readonly share: number }[];
  readonly commandsPerSecond: number;
  readonly p50Micros: number | undefined;
  readonly p99Micros: number | undefined;
  /** The slowest node's p99 latency in each minute, the current one last; null without commands. */
  readonly p99MicrosByMinute: readonly (number | null)[];
}

export interface GroupView {
  /** Undefined for the placement group. */
  readonly db: number | undefined;
  /** Only in a keyspace with several shards. */
  readonly shard?: number | undefined;
  readonly term: number;
  readonly leader: string | undefined;
  readonly voters: readonly VoterView[];
  readonly hasMajority: boolean;
}

export interface VoterView {
  readonly node: string;
  /**
   * `lost`: its node was removed, or restarted without the log. `refusing`: its disk rejects entries. `failed`: it has
   * halted at an entry because of an internal error.
   */
  readonly state: 'votes' | 'down' | 'lost' | 'refusing' | 'failed';
  /** Its lag in committed entries. */
  readonly behind: number | undefined;
}

export interface RingView {
  readonly epoch: number;
  readonly phase: 'settled' | 'transfer' | 'cutover' | 'handover';
  /** The members that have slots to merge or to hand off. */
  readonly moves: readonly {
    readonly node: string;
    readonly slotsToMerge: number;
    readonly slotsOfAll: number;
    readonly slotsToHandOver: number;
    readonly secondsLeft: number | undefined;
  }[];
}

/** User bytes for display. Parts at even indexes are text, and those between them are escapes such as `\x1b`. */
export type EscapedBytes = readonly string[];

export interface SlowView {
  readonly node: string;
  readonly agoMs: number;
  readonly micros: number;
  readonly call: EscapedBytes;
  readonly address: string;
  readonly clientName: string;
}

/** `bad`: clients get errors. `warn`: they do not, but the operator should act. */
export type Level = 'ok' | 'warn' | 'bad';

export interface Diagnosis {
  readonly level: Level;
  readonly headline: string;
  /** Whether it is safe to stop a node now. */
  readonly advice: string;
  /** One per cause, worst first. */
  readonly problems: readonly Problem[];
  /** What the page shows when this node stops responding. */
  readonly ifSilent: Problem;
}

export interface Problem {
  readonly level: 'warn' | 'bad';
  /** For the top of the page, if this is the worst problem. */
  readonly headline: string;
  readonly title: string;
  readonly noticedAgoMs?: number | undefined;
  /** The affected nodes, and the badge on their rows. */
  readonly nodes: readonly string[];
  readonly badge: string;
  readonly affected: string;
  readonly steps: readonly Step[];
}

export interface Step {
  readonly label: string;
  readonly text: string;
  readonly command?: ShellCommand;
}

export interface ShellCommand {
  readonly where: string;
  readonly line: string;
}

/** One key on all its replicas. */
export interface KeyView {
  readonly key: EscapedBytes;
  readonly slot: number;
  readonly level: Level;
  readonly verdict: string;
  readonly replicas: readonly ReplicaView[];
  readonly command: ShellCommand;
}

export interface ReplicaView {
  readonly node: string;
  /** `differs`: its version is not the same as the newest, but their order is unknown. */
  readonly standing: 'newest' | 'older' | 'differs' | 'no answer';
  readonly holds: 'value' | 'tombstone' | 'absent' | undefined;
  readonly isRebuilding: boolean;
  /** The replicas that hold a hint of the key for this replica. */
  readonly hintedBy: readonly string[];
  readonly dot: string | undefined;
  readonly writtenAgoMs: number | undefined;
  readonly expiresInMs: number | undefined;
  readonly type: string | undefined;
  readonly bytes: number | undefined;
  readonly elements: number | undefined;
}
