import type { Blocking } from '../commands/core/blocking.ts';
import type { Caller } from '../commands/core/caller.ts';
import type { RegisteredCommand } from '../commands/core/registered-command.ts';
import type { KillDone, KillTarget } from '../commands/ports/keyspaces.ts';
import type { FailoverDone, FeedGauges, ServerGroup, ServerShards } from '../commands/ports/replication.ts';
import { totalLength } from '../lib/sum.ts';
import { transferMs } from '../lib/transfer-ms.ts';
import { type DatabaseRange, lastDbOf } from '../protocol/redis/databases.ts';

/**
 * A request's database, in a keyspace that has several. The request carries their number too, so that replicas with
 * different settings agree on whether a `SELECT` is valid.
 */
export interface Selection {
  /** The database's number minus that of the keyspace's first. */
  readonly dbIndex: number;
  readonly count: number;
}

/** Undefined for a keyspace with one database. */
export function selectionOf(keyspace: DatabaseRange, db: number): Selection | undefined {
  const count = lastDbOf(keyspace) - keyspace.db + 1;
  return count === 1 ? undefined : { dbIndex: db - keyspace.db, count };
}

/** A watched key, with its version at the time of `WATCH`. */
export interface WatchedKey {
  /** As in `Selection`; by default 0. */
  readonly dbIndex?: number;
  readonly key: Buffer;
  readonly version: number;
}

/**
 * A command, a transaction, or a *run*: consecutive commands of a socket read, or of a batch. A run only saves work. Its
 * commands behave as if each were a request of its own, and it is split into those wherever they fare differently.
 */
export interface Request {
  /** The RESP version of the reply. */
  readonly protocol: 2 | 3;
  /** A read-only request runs only on the replica that replies. */
  readonly isRead: boolean;
  /** Whether memory was full when it was sent. Its scripts may then not run `denyoom` commands. */
  readonly isOutOfMemory?: boolean;
  readonly commands: readonly (readonly Buffer[])[];
  /** The entry of the command table for each of `commands`, if they have been looked up. */
  readonly resolved?: readonly (RegisteredCommand | undefined)[] | undefined;
  /** Set only for a transaction, which runs if none of these keys has changed. */
  readonly watched: readonly WatchedKey[] | undefined;
  /**
   * Set only if the replicas must check permissions (transactions and scripts), or the client tracks keys with
   * `NOLOOP`.
   */
  readonly caller?: Caller | undefined;
  /** The TTL of keys that the request writes without one. */
  readonly ttlMs?: number | undefined;
  /** The step limit of the request's scripts, if it is not the default. From log version 4 on. */
  readonly scriptSteps?: number | undefined;
  /** The Unix time after which no entry may run it. From log version 8 on. */
  deadlineMs?: number | undefined;
  /** Without it, the request sees only the keyspace's first database. */
  readonly selection?: Selection | undefined;
  /**
   * Whether it may form one run with the requests of other connections: it writes, has neither a caller nor a deadline,
   * and each of its commands is `resolved` and has one key. Entries do not record this.
   */
  mayShare?: boolean;
  /** On the node that has joined them: the requests of which this run consists. Each gets a reply of its own. */
  readonly parts?: readonly Request[];
}

/** The connection that a request comes from. Connections take turns in the queue of a keyspace. */
export interface RequestSource {
  /** Whether the client's queued requests must wait until it has read more of its replies. */
  readonly isCongested: boolean;
  /** Whether many bytes of its replies wait for an earlier one. */
  readonly hasReplyBacklog?: boolean;
  /** Counts the replies of shards that wait for those of others, as `KeyspaceAccess.resizeReply` does. */
  resizeReply?(fromBytes: number, toBytes: number): boolean;
  /** Whether it loads a server's first data, which is never refused for lack of working memory. */
  readonly isLoader?: boolean;
}

/** A client's request. */
export interface StrongRequest extends Request {
  /** Whether it goes through the log although it is a read. */
  readonly usesLog?: boolean;
  /** Set for a shard's part of a search, which is not batched with other requests. */
  readonly search?: Pick<SearchCall, 'isAbandoned'> | undefined;
  /** Whether it may miss the latest writes, if it is a read (`READONLY`). */
  mayBeStale?: boolean;
  /** Whether it is rejected above `maxmemory`. */
  readonly mayGrow: boolean;
  /** Whether the limits and settings for clients do not apply to it. */
  readonly isAdmitted?: boolean;
  // The keyspace sets these three when it admits the request.
  isOutOfMemory?: boolean;
  ttlMs?: number | undefined;
  scriptSteps?: number | undefined;
  /** Called once with the encoded reply, now or later. An error is the reply to every command of a run. */
  complete(reply: Buffer): void;
  /** Replaces a run by one request for each of its commands. */
  split?(): readonly StrongRequest[];
}

/** A `RequestQueue`. It runs a connection's requests in the order of their submission, as far as they share a slot. */
export interface ClientQueue {
  submit(request: StrongRequest): void;
}

export const isTransaction = ({ watched }: Pick<Request, 'watched'>): boolean => watched !== undefined;

/** The number of a run's commands; 1 for a transaction. */
export function lengthOf({ commands, watched }: Pick<Request, 'commands' | 'watched'>): number {
  return watched === undefined ? commands.length : 1;
}

export const isRun = (request: Pick<Request, 'commands' | 'watched'>): boolean => lengthOf(request) > 1;

/** A blocking command, such as `BLPOP`. */
export interface BlockingRequest {
  readonly protocol: 2 | 3;
  readonly selection?: Selection | undefined;
  readonly args: readonly Buffer[];
  readonly blocking: Blocking;
  /** Infinite if the client blocks indefinitely. */
  readonly timeoutMs: number;
  readonly isRead: boolean;
  readonly mayGrow: boolean;
  /** The Unix time after which it must not write. */
  readonly deadlineMs?: number | undefined;
  /**
   * Called once with the encoded reply.
   *
   * @param confirm only with `redelivery-window`: call it when the client sends its next command, to prevent
   * redelivery.
   */
  complete(reply: Buffer, confirm?: () => void): void;
}

export interface BlockedRequest {
  readonly timeoutMs: number;
  /**
   * `CLIENT UNBLOCK`: replies with this error, or as on a timeout. A pop that is already in flight takes precedence.
   *
   * @returns false if the client is no longer blocked.
   */
  unblock(error?: string): boolean;
  /**
   * This node is closing the connection. Like `unblock`, but without a reply, so that the client retries its command.
   */
  cancel(): void;
  /** The client has disconnected. Elements that are being popped for it are pushed back. */
  abandon(): void;
}

/** An `FT.*` command outside of a transaction. */
export interface SearchCall extends Pick<StrongRequest, 'protocol' | 'selection' | 'caller' | 'mayGrow' | 'complete'> {
  readonly args: readonly Buffer[];
  readonly user: string;
  /** Sends a request on the client's behalf. */
  submit(request: StrongRequest): void;
  /** Whether the connection has closed, or is about to. */
  isAbandoned(): boolean;
}

/** The error for a search that `isAbandoned`. */
export const ABANDONED = 'UNAVAILABLE the connection is closing';

/** The commands of a linearizable keyspace, as `KeyspaceCommands` implements them. */
export interface StrongCommands {
  /** Whether this node has a voter that cannot serve requests, and so may be stale for a long time. */
  readonly lags: boolean;
  /**
   * The memory of this node's replica that counts against new writes, without deleted collections that are being freed.
   * For a whole keyspace, it includes what rebuilds of search indexes reserve.
   * It is 0 while the replica is stalled, since no deletion could lower it. The leader's limit applies in any case.
   */
  readonly keptBytes: number;
  /** The name of the leader's node, while this node is in contact with it in both directions. */
  readonly reachableLeader: string | undefined;
  /** Each connection needs one. */
  openQueue(source: RequestSource): ClientQueue;
  /** Runs a request of the node itself, in no order with others. */
  submit(request: StrongRequest): void;
  readonly blocked: {
    wait(request: BlockingRequest): BlockedRequest;
    /**
     * The first step of a shutdown: blocked clients get no further elements that they would have to confirm.
     *
     * @returns whether a client has yet to confirm one: call this again a few milliseconds later, before closing it.
     */
    stopDelivering(): boolean;
  };
  readonly searches: { start(call: SearchCall): void };
  /** Kills the long scripts in all shards. */
  killScripts(target: KillTarget, done: KillDone): void;
  /** As in `ReplicationPort`. @param shard undefined if the keyspace has only one. */
  failOver(shard: number | undefined, to: string | undefined, timeoutMs: number, done: FailoverDone): void;
  abortFailovers(error: string): void;
  /** Fails the requests of this node's clients now. Those that have not left this node will never run. */
  abortRequests(): void;
  readonly recovery: {
    /**
     * Bootstraps a new Raft group from the best replica on any live member, after a majority of the voters was lost.
     *
     * @param isForced also if members that may have later writes cannot be asked.
     * @param done gets an error for clients if that is unnecessary, or may lose writes.
     */
    begin(shard: number | undefined, isForced: boolean, done: (error: string | undefined) => void): void;
  };
  /**
   * Transfers leadership, lets this node's read lease end, and resolves the pops of this node's clients.
   *
   * @returns whether that is still in progress: call this again a few milliseconds later.
   */
  prepareShutdown(): boolean;
  /** One for each shard. */
  describeGroups(): readonly ServerGroup[];
  describeShards(): ServerShards;
  /** One for each change feed and each shard that this node has a replica of. */
  describeFeeds(): readonly FeedGauges[];
  /** The node that leads the slot's shard; undefined if this node knows of none. */
  leaderOf(slot: number): string | undefined;
  /** The number of shards that `describeShards` lists. */
  readonly shardCount: number;
  /** Starts a resharding, or changes its goal. `done` does not wait for its end. */
  reshard(count: number, done: (error: string | undefined) => void): void;
}

/** How many arguments the slowest replica is assumed to process per millisecond. */
const ARGUMENTS_PER_MS = 200;

/**
 * The extra timeout for large requests: their bytes travel to the leader and on to the followers, and each replica
 * processes their arguments.
 */
export function extraMs(requests: readonly Request[]): number {
  let bytes = 0;
  let count = 0;
  for (const request of requests) {
    bytes += bytesOf(request);
    count += argumentsIn(request);
  }
  return 3 * transferMs(bytes) + Math.floor(count / ARGUMENTS_PER_MS);
}

/** The total length of the request's arguments, watched keys and permissions. */
export function bytesOf({ commands, watched, caller }: Pick<Request, 'commands' | 'watched' | 'caller'>): number {
  let bytes = caller === undefined ? 0 : caller.permissions.length + (caller.renames?.length ?? 0);
  if (watched !== undefined) for (const { key } of watched) bytes += key.length;
  for (let i = 0; i < commands.length; i++) bytes += totalLength(commands[i]!);
  return bytes;
}

export function argumentsIn({ commands }: Pick<Request, 'commands'>): number {
  return totalLength(commands);
}
