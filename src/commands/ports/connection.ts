import type { ReplicaCount } from '../../lib/replica-count.ts';
import type { Login, User } from '../permissions/users.ts';
import type { Origin, Subscriptions } from './subscriptions.ts';

/**
 * What a command waits for: earlier replies to be sent, earlier commands to end, the end of `CLIENT PAUSE`, a search
 * index, its keyspace, eviction, published messages to be sent, or the node's disk or bus to catch up.
 */
export type WaitReason = 'replies' | 'order' | 'pause' | 'index' | 'keyspace' | 'eviction' | 'pubsub' | 'backpressure';

/** The state of a connection, which outlives its commands. */
export interface Connection {
  readonly id: number;
  /** `host:port` of the client, and of this node's end. */
  readonly address: string;
  readonly localAddress: string;
  /** Whether the client has connected to `sentinel-port`. */
  readonly isSentinel: boolean;
  /** The one of `replica-ports` that the client has connected to. */
  readonly replicaPort?: number | undefined;
  /** After `COTERIE STANDALONE`: the connection sees the whole keyspace, whatever `cluster-view` is. */
  isStandalone?: boolean;
  readonly openedMs: number;
  name: string;
  libName: string;
  libVersion: string;
  readonly authenticated: boolean;
  /** The default user until the client authenticates. */
  readonly user: User;
  logIn(login: Login): void;
  noEvict: boolean;
  noTouch: boolean;
  /** After `READONLY`: reads of a strong keyspace may be stale. */
  isReadOnly: boolean;
  /** Undefined outside of MULTI. */
  transaction: Transaction | undefined;
  /** Undefined on a connection that has never subscribed to anything. */
  readonly subscriptions: Subscriptions | undefined;
  /** Undefined unless the client has `CLIENT TRACKING` on. */
  readonly tracking: TrackingState | undefined;
  readonly isMonitor: boolean;
  /** Whether this is the node's own connection that loads the initial dataset, while clients get `LOADING`. */
  readonly isLoader?: boolean;
  /** The RESP version. Takes effect from the next reply on. */
  protocol: 2 | 3;
  /** The number of commands, starting with the current one, that get no reply. Pub/sub messages still arrive. */
  suppressedReplies: number;
  readonly db: number;
  readonly selected: KeyspaceSelection;
  /**
   * Defined while the client is blocked. `unblock` ends the wait with an error, or as a timeout, and returns false if
   * the command has already finished. `timeoutMs` is Infinity without a timeout.
   */
  readonly blocked: { readonly timeoutMs: number; unblock(error?: string): boolean } | undefined;
  /** Why the client's next command has not started. */
  readonly waitReason?: WaitReason | undefined;
  /** The name of the last command, for `CLIENT LIST`. */
  readonly lastCommand: string;
  /** When the client last sent something, in monotonic milliseconds. */
  readonly lastHeardMs: number;
  /** Bytes of buffered requests and replies. */
  readonly queuedBytes: number;
  /** Closes the connection after all replies have been sent. */
  closeAfterReply(): void;
  /** Resets everything to the state of a new connection. */
  reset(): void;
}

/** A connection's keyspace, and its consistency there. */
export interface KeyspaceSelection {
  /** The default keyspace of new connections. */
  readonly initialDb: number;
  /** Selects another keyspace, with its own R and W. @returns false if the number is unknown. */
  select(db: number): boolean;
  /** The connection's R and W: its own override, or the keyspace's. Setting undefined removes the override. */
  readonly consistency: { readonly read: Consistency; readonly write: Consistency };
  setConsistency(which: 'read' | 'write', count: Consistency | undefined): void;
  /** Set by `COTERIE DEADLINE`: the Unix time after which writes are refused, in any keyspace. */
  deadlineMs?: number | undefined;
  /** The minimum number of nodes that hold each acknowledged write of this connection. */
  readonly minCopies: number;
  /** The weakest durability among the keyspaces to which the connection has written. */
  readonly minDurability: 'none' | 'batched' | 'sync';
  /** For the connection's messages. Undefined until it has written where a read can miss that, or has used a token. */
  readonly origin?: Origin | undefined;
  /** Creates a token for everything that the session has seen. The cluster must be bootstrapped. */
  saveSession(done: (token: string) => void): void;
  /** Merges a session token into this session. @returns an error on failure. */
  restoreSession(token: string): string | undefined;
}

export type Consistency = ReplicaCount;

/** A transaction between MULTI and EXEC. */
export interface Transaction {
  readonly commands: (readonly Buffer[])[];
  /** The memory used by the queued commands. */
  bytes: number;
  /** Whether no queued command writes or publishes. */
  isRead: boolean;
  /** Whether a queued command may use more memory (`denyoom`). */
  mayGrow: boolean;
  /** Whether a command was rejected while queuing. EXEC then aborts the transaction. */
  isAborted: boolean;
  /** Whether the transaction began in a strong keyspace. */
  readonly isAtomic: boolean;
  /** Whether a queued command runs only on the client's node, even if the transaction is atomic. */
  hasNodeCommands: boolean;
  /** Whether it has an `FT.*` command. */
  isOnIndexes: boolean;
  /** In an atomic transaction: the database that is selected after the queued commands. */
  db: number;
}

/** The options of `CLIENT TRACKING` (client-side caching). */
export interface TrackingOptions {
  /** Track all keys that are read, only those opted in, all but those opted out, or all keys with the prefixes. */
  readonly mode: 'reads' | 'optin' | 'optout' | 'bcast';
  /** In latin1. */
  readonly prefixes: readonly string[];
  /** The id of the client that receives the invalidations instead; 0 for none. */
  readonly redirect: number;
  /** Whether to suppress invalidations caused by the client's own writes. */
  readonly isNoLoop: boolean;
}

export interface TrackingState extends TrackingOptions {
  /** Set by `CLIENT CACHING`: the next command or transaction is opted in or out. */
  isNextOverridden: boolean;
  isRedirectBroken: boolean;
}
