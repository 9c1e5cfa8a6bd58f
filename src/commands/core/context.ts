import type { FeedOptions, FeedUpdate } from '../../protocol/redis/change-feeds.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { KeyPage, ScanPosition } from '../../storage/operations/key-page.ts';
import type { DatasetKeys, KeyAccess } from '../../types/dataset/dataset-keys.ts';
import type { Census } from '../ports/census.ts';
import type { Connection, Transaction } from '../ports/connection.ts';
import type { ServerBase } from '../ports/server.ts';
import type { Channels, Subscriptions } from '../ports/subscriptions.ts';

/** The keys of a keyspace without a Raft log, whose replicas merge their state. */
export interface CrdtKeys extends KeyAccess {
  /** Runs a command on CRDT hashes, sets or sorted sets at a replica of its key. */
  call(args: readonly Buffer[]): void;
}

/** Transactions in a strong keyspace. `watch` and `transact` reply once, in the connection's reply order. */
export interface StrongTransactions {
  readonly isWatching: boolean;
  watch(keys: readonly Buffer[]): void;
  /** Runs the commands unless a watched key has changed, and clears the watched keys. */
  transact(transaction: Transaction): void;
}

/** Operations on a whole keyspace. Each callback is called once, possibly synchronously. */
export interface KeyspaceAccess {
  /** Reserves the next position in the reply order. The returned function writes the reply. */
  deferReply(): (fill: (reply: ReplyWriter) => void) => void;
  /** Examines about `limit` keys from a scan position, and returns the live ones, optionally of one type only. */
  list(from: ScanPosition, limit: number, done: (page: KeyPage | Unavailable) => void, type?: string): void;
  count(done: (result: { readonly count: number } | Unavailable) => void): void;
  /** Deletes all keys. */
  flush(done: (error: string | undefined) => void): void;
  /** Runs the next slice of a long command in a later event-loop iteration. */
  runLater(slice: () => void): void;
  /** A random integer in [0, bound). */
  random(bound: number): number;
  /** Accounts for work other than key and element access, such as pattern matching, in steps of about 40 ns. */
  countSteps(steps: number): void;
  /** As in `DatasetKeys`, on a replica of a strong keyspace. */
  readonly logVersion?: number;
  /**
   * Changes the working memory of a reply that is being collected. Its size must return to 0. Absent on a replica, where
   * the reply counts towards the command's memory.
   *
   * @returns false, without a change, if that much is not free.
   */
  resizeReply?(fromBytes: number, toBytes: number): boolean;
  /** The limit on the bytes of keys in one reply. */
  readonly maxReplyBytes: number;
}

/** The databases of a strong keyspace, by number. */
export interface DatabaseAccess {
  readonly selected: number;
  /** Whether the database belongs to this keyspace. The other methods take only such numbers. */
  has(db: number): boolean;
  /** Selects a database for the rest of the transaction or script. */
  select(db: number): void;
  /** Runs the action with another database selected. It must not modify a collection. */
  in<T>(db: number, action: () => T): T;
  /** Like `DatasetKeys.copy`, into the given database. */
  copy(from: Buffer, db: number, to: Buffer, done: () => void): void;
  swap(first: number, second: number): void;
  flushAll(): void;
}

export interface Unavailable {
  readonly unavailable: string;
}

/** The scripts of a strong keyspace. Each method writes the reply. */
export interface ScriptAccess {
  /** @param args the arguments of `EVAL`, or of `EVALSHA` if `isByHash`. */
  evaluate(args: readonly Buffer[], how: { readonly isReadOnly: boolean; readonly isByHash: boolean }): void;
  load(source: Buffer): void;
  exists(shas: readonly Buffer[]): void;
  flush(): void;
}

/** The functions of a strong keyspace. Each method writes the reply. */
export interface FunctionAccess {
  /** @param args the arguments of `FCALL`. */
  call(args: readonly Buffer[], isReadOnly: boolean): void;
  /** @param replaces whether an existing library of the same name is replaced. */
  load(code: Buffer, replaces: boolean): void;
  delete(library: string): void;
  flush(): void;
  list(listed: ListedLibraries): void;
  stats(): void;
  dump(): void;
  restore(payload: Buffer, policy: LibraryPolicy): void;
}

/** Which existing libraries `FUNCTION RESTORE` deletes: all, those with the same names, or none. */
export type LibraryPolicy = 'flush' | 'replace' | 'append';

/** The options of `FUNCTION LIST`. */
export interface ListedLibraries {
  /** A glob for library names, in latin1; undefined matches all. */
  readonly pattern: string | undefined;
  readonly withCode: boolean;
}

/** The change feeds of the selected database. Changes throw a `CommandError` if they are refused. */
export interface FeedAccess {
  set(update: FeedUpdate): void;
  /** @returns whether there was such a feed. */
  delete(stream: string): boolean;
  list(): readonly FeedOptions[];
}

/** The context that every command gets. */
export interface AnyContext {
  /** The command's name comes first. */
  readonly args: readonly Buffer[];
  readonly reply: ReplyWriter;
  readonly server: Pick<ServerBase, 'wallMs' | 'wallMicros'>;
  /** Undefined on the replicas of a strong keyspace. */
  readonly connection?: Connection | undefined;
  /** As in `CommandContext`. Undefined on replicas. */
  unwatch?(): boolean;
}

export interface KeyCommandContext extends AnyContext {
  readonly keys: CrdtKeys | DatasetKeys;
}

export interface DatasetContext extends KeyCommandContext {
  readonly keys: DatasetKeys;
  readonly keyspace: Pick<KeyspaceAccess, 'countSteps' | 'logVersion'>;
  /** Undefined outside of strong keyspaces. */
  readonly databases?: DatabaseAccess;
  /** The current transaction or single command. Undefined outside of strong keyspaces. */
  readonly request?: { readonly hasFailedWrite: boolean } | undefined;
}

export interface DatabasesContext extends DatasetContext {
  readonly databases: DatabaseAccess;
  readonly feeds: FeedAccess;
}

export interface KeyspaceContext extends AnyContext {
  readonly keyspace: KeyspaceAccess;
}

export interface PublisherContext extends AnyContext {
  readonly channels: {
    /** @returns the number of receivers, as far as the census knows them. */
    publish(...message: Parameters<Channels['publish']>): number;
    /** Undefined unless the script runs in a log entry that has one. */
    census(): Census | undefined;
  };
}

export interface ScriptContext extends AnyContext {
  readonly scripts: ScriptAccess;
  readonly functions: FunctionAccess;
  readonly feeds: FeedAccess;
}

export interface IndexContext extends AnyContext {
  /** Writes the reply. */
  readonly indexes: { run(args: readonly Buffer[], isWrite: boolean): void };
}

/** The context of a command on a replica of a strong keyspace. */
export type ReplicaContext = DatabasesContext & KeyspaceContext & PublisherContext & ScriptContext & IndexContext;

/** The context of a command on the client's node. `Ports` are the parts of `Server` that the command uses. */
export interface CommandContext<Ports = unknown> extends KeyCommandContext, KeyspaceContext {
  readonly keys: CrdtKeys;
  readonly connection: Connection;
  readonly server: ServerBase & Ports;
  readonly subscriptions: Subscriptions;
  /** Undefined unless the keyspace is strong. */
  readonly strong: StrongTransactions | undefined;
  /** Whether `runQueued` or `runSplit` is running this command. */
  readonly isInExec: boolean;
  /** Looks up a key without replying. Only for a barrier command. `done` is called once, with the result or an error. */
  exists(key: Buffer, done: (result: boolean | string) => void): void;
  /** Clears the watched keys, which may be in another keyspace than the selected one. @returns whether there were any. */
  unwatch(): boolean;
  /** Runs commands in order, at one instant if possible, and replies with an array of their replies. Later commands wait. */
  runQueued(commands: readonly (readonly Buffer[])[]): void;
  /** Like `StrongTransactions.transact`, for a transaction that needs this node too. Later commands wait. */
  runSplit(transaction: Transaction): void;
  /** Reserves working memory until the open transaction has ended. @returns false if that much is not free. */
  holdForTransaction?(heapBytes: number, externalBytes: number): boolean;
}
