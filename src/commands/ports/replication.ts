/** The version of a key on one replica, for `COTERIE EXPLAIN`. */
export interface ReplicaVersion {
  readonly node: string;
  readonly status: 'value' | 'tombstone' | 'absent' | 'no answer';
  readonly refilling: boolean;
  /** `dot` is `<actor>@<stamp>`, `writtenMs` is Unix milliseconds. */
  readonly dot?: string | undefined;
  /** Replaces the dot for a CRDT collection: equal on replicas that have the same fields. */
  readonly digest?: string | undefined;
  readonly writtenMs?: number | undefined;
  /** As in the reply to `TYPE`. Absent for a string outside of strong keyspaces. */
  readonly type?: string | undefined;
  /** Bytes of a string. */
  readonly length?: number | undefined;
  /** Number of elements of any other value. */
  readonly elements?: number | undefined;
  readonly expiryAtMs?: number | undefined;
  readonly vector?: readonly string[] | undefined;
  /** The nodes for which this replica has a hint for the key. */
  readonly hintsFor?: readonly string[] | undefined;
  /** Set if the node holds the key only for replicas that were unreachable. */
  readonly isFallback?: boolean;
  /** The versions that lost on this replica, newest first. Only if requested. */
  readonly conflicts?: readonly ReplicaConflict[] | undefined;
}

/** A version of a key that lost to a concurrent one. */
export interface ReplicaConflict {
  /** `dot` is `<actor>@<stamp>`, `writtenMs` is Unix milliseconds. */
  readonly dot: string;
  readonly writtenMs: number;
  /** Set if the version belongs to a field or member. */
  readonly field?: Uint8Array | undefined;
  /** In bytes; undefined if the version was a deletion. */
  readonly length?: number | undefined;
  /** Omitted if the reply would become too large. */
  readonly value?: Uint8Array | undefined;
}

/** A change feed, as this node's replica of one shard sees it. */
export interface FeedGauges {
  readonly db: number;
  /** The key of its stream. */
  readonly name: Buffer;
  /** Only in the shard that serves the stream. `lag` counts the entries that the slowest consumer group has not read. */
  readonly stream: { readonly length: number; readonly bytes: number; readonly lag: number } | undefined;
  /** The age of the oldest event in the shard's outbox; 0 if that is empty. */
  readonly outboxAgeMs: number;
}

/** Called once: without an error if this node reaches the new leader. */
export type FailoverDone = (error: string | undefined) => void;

/** The Raft group of a strong keyspace, as this node sees it. */
export interface ServerGroup {
  /** Whether the group has fewer voters than it should, and this node is not one of them. */
  readonly hasVacancy?: boolean;
  /** Whether this node's voter has yet to catch up with a leader. */
  readonly isLagging?: boolean;
  /** Whether this node's voter is rebuilding its search indexes, after a start or a snapshot. */
  readonly isIndexing?: boolean;
  /** Whether this node waits for the result of `failOver`. */
  readonly isFailingOver?: boolean;
  readonly db: number;
  /** Only in a keyspace with several shards. */
  readonly shard?: number;
  readonly name: string;
  readonly leader: string | undefined;
  readonly term: number;
  readonly commit: number;
  readonly logBytes: number;
  /** For a strong keyspace: the log version that all voters are known to support. */
  readonly logVersion?: number;
  /** For a strong keyspace: how many reads this node's voter has served without a message. */
  readonly localReads?: number;
  /** The log index at which this node's member halted because of an internal error. */
  readonly failedIndex?: number | undefined;
  /** The last entry of this node's own log; 0 if it has none. */
  readonly lastEntry: { readonly term: number; readonly index: number };
  /** `applied` is the applied index that the member last reported. */
  readonly members: readonly { readonly node: string; readonly isVoter: boolean; readonly applied: number }[];
}

/** A group as `COTERIE GROUPS BOOTSTRAP` takes it: `3`, or `3/1` for a shard. */
export function groupName({
  db,
  shard,
}: {
  readonly db: number | undefined;
  readonly shard?: number | undefined;
}): string {
  return shard === undefined ? `${db}` : `${db}/${shard}`;
}

/** The shards of a strong keyspace, as far as this node knows. */
export interface ServerShards {
  /** The version of the shard map; 0 if the keyspace has never been resharded. */
  readonly version: number;
  /** A resharding has ended when the keyspace has this many shards, and no slots to move. */
  readonly wanted: number;
  readonly slotsToMove: number;
  /** What keeps a resharding, a leave or the replacement of a voter from advancing. */
  readonly problem: string | undefined;
  readonly shards: readonly {
    readonly id: number;
    readonly slots: readonly { readonly first: number; readonly last: number }[];
    /** The leader first. */
    readonly voters: readonly string[];
    /** Undefined during an election. */
    readonly leader?: string | undefined;
    /** Whether its commands fail, and do not just wait for an election. */
    readonly isDown?: boolean;
    /** The memory of one replica, as its leader has last reported it. */
    readonly bytes: number;
  }[];
  /** How often this node's clients have sent each command in a way that several shards would refuse. */
  readonly refusals: ReadonlyMap<string, number>;
  /** Whether they have sent an `MSET` with keys of several slots. */
  readonly hasSplitMset?: boolean;
}

/** A record with a future timestamp. It is neither served nor acknowledged until that time. */
export interface QuarantinedRecord {
  readonly db: number;
  readonly key: Uint8Array;
  /** `dot` is `<actor>@<stamp>`, `aheadMs` counts from the median clock, `from` is the node that sent the record. */
  readonly dot: string;
  readonly aheadMs: number;
  readonly from: string;
}

/** Whether to request only the replica's version, or also the versions that lost. */
export type ExplainSubject = 'version' | 'conflicts';

/** Inspection and repair of replicas and Raft groups. */
export interface ReplicationPort {
  /** The groups of the strong keyspaces. */
  groups(): readonly ServerGroup[];
  /** Bootstraps a new Raft group for a strong keyspace. Calls `done` once, with an error reply on failure. */
  bootstrapGroup(
    db: number,
    shard: number | undefined,
    isForced: boolean,
    done: (error: string | undefined) => void,
  ): void;
  /** Moves the leadership of one of `groups` that is not `isFailingOver`. @param to by default any other voter. */
  failOver(group: ServerGroup, to: string | undefined, timeoutMs: number, done: FailoverDone): void;
  /** Ends all calls of `failOver` with this error reply. */
  abortFailovers(error: string): void;
  /** An error reply unless the database is in a strong keyspace. */
  shards(db: number): ServerShards | string;
  /** Starts a resharding. Calls `done` once, with an error reply on failure. */
  reshard(db: number, count: number, done: (error: string | undefined) => void): void;
  /** Queries each replica's version of the key. Calls `done` once, asynchronously, in preference list order. */
  explain(db: number, key: Buffer, what: ExplainSubject, done: (versions: readonly ReplicaVersion[]) => void): void;
  /** Counts the slots whose replicas differ. Calls `done` once, asynchronously, with the count or a reason. */
  converged(db: number, done: (result: { differing: number } | { unavailable: string }) => void): void;
  /** Runs one anti-entropy round with each other replica. Calls `done` once, asynchronously, with any error. */
  sync(db: number, done: (unavailable?: string) => void): void;
  /** The records that this node withholds because their timestamps are too far in the future. */
  quarantined(): readonly QuarantinedRecord[];
  /** Deletes the quarantined record of one key, or all of them. @returns the number deleted. */
  dropQuarantined(of: { readonly db: number; readonly key: Buffer } | 'all'): number;
}
