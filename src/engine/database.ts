import type { Peer } from '../cluster/peers/peer.ts';
import type { Unavailable } from '../commands/core/context.ts';
import type { KeyOperation, SlotTransaction } from '../commands/core/key-operation.ts';
import type { DatabaseSize, ServerKeyspace } from '../commands/ports/keyspaces.ts';
import type { ExplainSubject, ReplicaVersion } from '../commands/ports/replication.ts';
import type { Origin } from '../commands/ports/subscriptions.ts';
import type { CatchingUp } from '../engine-host/causes.ts';
import type { Durability } from '../engine-host/durability.ts';
import type { Eviction } from '../engine-host/eviction.ts';
import type { KeyspaceCopy } from '../engine-host/keyspace-copy.ts';
import { evictionPolicyOf, type KeyspacePolicy } from '../engine-host/policy.ts';
import type { SessionState } from '../engine-host/session-state.ts';
import type { StrongCommands } from '../engine-host/strong-request.ts';
import { globalLevelOf, type ReplicaCount } from '../lib/replica-count.ts';
import { lastDbOf } from '../protocol/redis/databases.ts';
import type { SlotRange } from '../protocol/redis/slots.ts';
import type { CrdtCollections } from '../records/crdt/crdt-collections.ts';
import type { Runs } from '../records/runs.ts';
import type { Transactions } from '../records/transactions/transactions.ts';
import type { KeyWatcher } from '../storage/observers.ts';
import type { KeyPage, ScanPosition } from '../storage/operations/key-page.ts';
import type { Mutation } from '../storage/operations/mutation.ts';
import type { LiveValue, Outcome, OutcomeSink } from '../storage/operations/outcome.ts';
import type { SlotVector } from '../storage/records/slot-vector.ts';

/** `findHere` returns this if the read needs other nodes. The caller then uses `run`. */
export const NEEDS_PEERS: unique symbol = Symbol('needs peers');

/** One keyspace, as sessions, commands and `INFO` see it. Only the engine knows how it is replicated. */
export type Database = KeyedDatabase | StrongDatabase;

/** Reads that wait for another owner to confirm their versions. */
export interface TentativeReads {
  /** Called once for each read, in order. One that is not confirmed must be run again, with `unconfirmedSinceMs`. */
  settle(isConfirmed: boolean, startedMs: number): void;
}

/**
 * Encodes the reply to a read from this node's records.
 *
 * @param found the key's string, which is valid only during the call; undefined for a collection.
 * @param previous the reads that precede this one in its message. It may join them.
 * @returns undefined to leave the read to an ordinary operation.
 */
export type TentativeReader = (
  slot: number,
  key: Buffer,
  found: LiveValue | undefined,
  previous: TentativeReads | undefined,
) => TentativeReads | undefined;

/** A keyspace that replicates operations on single keys: `eventual`, `quorum` or `mirror`. */
export interface KeyedDatabase extends AnyDatabase, DatabaseKeys {
  readonly commands?: undefined;
  /** The CRDT hashes, sets and sorted sets that this node replicates. */
  readonly collections: CrdtCollections;
  /** Absent if `run` takes no transactions. */
  readonly transactions?: Transactions;
  /**
   * Creates the state of a new client session, to be passed to the operations below. Undefined if the keyspace has no
   * session guarantees.
   */
  newSessionState?(): SessionState | undefined;
  /**
   * What this node has of the slots, as the causes of a message. Undefined if the keyspace has no session guarantees.
   *
   * @param seen what another node has reported of the slots.
   */
  originOf?(slots: readonly number[], seen?: SlotVector): Origin | undefined;
  /**
   * Begins to wait for this keyspace's part of a message's causes.
   *
   * @param from the message's sender; undefined for this node.
   * @throws MalformedMessageError
   */
  catchUpWith?(part: Buffer, from: Peer | undefined): CatchingUp;
  /** Prefetches the records of a pipeline's next keys into the CPU cache. */
  prefetch?(keys: readonly (Buffer | undefined)[], areWritten?: boolean): void;
  /** `slotOf`, which costs nothing for one of those keys. */
  slotOf?(key: Buffer): number;
  /**
   * The allocation-free fast path of a read.
   *
   * @param need R.
   * @returns the live string, or undefined for a missing key; valid until the caller returns.
   */
  findHere(slot: number, key: Buffer, need: number, session?: SessionState): LiveValue | undefined | typeof NEEDS_PEERS;
  /** `Transactions.read`, if the read has no other node to wait for. */
  executeHere?(transaction: SlotTransaction, need: number, session?: SessionState): Outcome | undefined;
  /**
   * The fast path of a read at R = 2 without a session, of a string or collection that this node holds.
   *
   * @returns whether the reader has taken the read.
   */
  tryReadTentatively?(slot: number, key: Buffer, need: ReplicaCount, reader: TentativeReader): boolean;
  /**
   * The fast path of a `SET` without options. If this node's acknowledgement suffices, it stores the value and returns
   * true; otherwise it does nothing. The caller sends the reply, through `durability.complete` if
   * `durability.waitsForDisk`.
   *
   * @param need W.
   */
  trySetLocally?(slot: number, key: Buffer, value: Buffer, need: number, session?: SessionState): boolean;
  /**
   * Returns an `OOM` error if the values of one command would together exceed the memory limit of a replica, or
   * `MISCONF` if they lack disk space.
   *
   * @param mutationOf takes an index into `slots`.
   * @param reservedBytes what earlier commands have yet to write, which may all go to one replica.
   */
  checkMemory?(slots: Uint16Array, mutationOf: (index: number) => Mutation, reservedBytes: number): string | undefined;
  /**
   * Whether new writes are held back. A connection with an operation in flight then starts no further command, which
   * could overtake it.
   */
  readonly isThrottled?: boolean;
  /**
   * Whether a command on keys must wait before it starts.
   *
   * @param resume is then called once, when the command should be tried again.
   * @param isTransaction whether the command may run as one.
   */
  delaysCommand?(resume: () => void, isTransaction: boolean): boolean;
  /** Whether this node has been away, and is merging the writes that it has missed. It is not ready until then. */
  readonly isCatchingUp?: boolean;

  /** Whether readers must see the writes of a connection in order, even those to different slots. */
  readonly isCausal?: boolean;
  /** Runs any operation, or adds it to one of the connection's `runs`. The sink gets the outcome once, now or later. */
  run(operation: KeyOperation, sink: OutcomeSink, session?: SessionState, runs?: Runs): void;
}

/** A linearizable keyspace, whose replicas run whole commands in one order. It counts and flushes all its databases. */
export interface StrongDatabase extends AnyDatabase, Pick<DatabaseKeys, 'countKeys' | 'flush'> {
  readonly commands: StrongCommands;
  /** @param db the number of one of the keyspace's databases. */
  keysOf(db: number): DatabaseKeys;
  /** As in `KeyspacesPort`. */
  sizesIn(slots: readonly SlotRange[]): readonly DatabaseSize[];
  /**
   * Starts a copy of the keyspace that has all acknowledged writes. Calls `done` once, now or later; with
   * undefined if that is not possible at present.
   */
  copy(done: (copy: KeyspaceCopy | undefined) => void): void;
}

interface AnyDatabase {
  readonly policy: KeyspacePolicy;
  /** Decides when writes may be acknowledged, and supplies the error while the disk is failing. */
  readonly durability: Durability;
  /** Absent if the engine never evicts. */
  readonly eviction?: Eviction;
  /**
   * N on the current ring. A connection's R and W are resolved against it, and `CLUSTER SLOTS` lists this many nodes
   * for each range.
   */
  readonly replicaCount: number;
  /** Those in this node's region. Absent if the engine has no local consistency levels. */
  readonly localReplicaCount?: number;
  /** The first N nodes of the slot's preference list. */
  replicasOf(slot: number): readonly Peer[];
  /** The nodes that may hold the slot's keys for unreachable replicas. Absent if the engine has no sloppy quorums. */
  fallbacksOf?(slot: number): readonly Peer[];

  /** Reports the changes of this node's replica to the watcher; undefined stops that. */
  watch(watcher: KeyWatcher | undefined): void;

  // For operators

  describe(): ServerKeyspace;
  /** The part of `describe` that is cheap enough for every tick. */
  readonly size: Pick<ServerKeyspace, 'keys' | 'usedBytes'>;
  /**
   * Runs the action once `versionHere` may be called, which a long log entry can delay. Absent if it never has to wait.
   */
  whenReadable?(slot: number, action: () => void): void;
  /** Counts the slots whose replicas differ. Absent if replicas need no anti-entropy. */
  converged?(done: (result: ConvergenceResult) => void): void;
  /** Runs one round of anti-entropy with each other replica. `done` gets a reason if that failed. */
  sync?(done: (unavailable?: string) => void): void;
}

/** The keys under one database number. Only a strong keyspace can confine an operation to `slots`. */
export interface DatabaseKeys {
  /** The number of live keys that this node stores in the slot. */
  keysInSlot(slot: number): number;
  /**
   * Lists the live keys from a scan position on. Every key between `from` and the page's `next` that exists
   * throughout the call is listed exactly once.
   *
   * @param limit the approximate number of keys.
   * @param type filters by type.
   */
  listKeys(from: ScanPosition, limit: number, done: (page: KeyPage | Unavailable) => void, type?: string): void;
  /** Counts the distinct keys in the whole cluster. */
  countKeys(done: (result: { readonly count: number } | Unavailable) => void, slots?: readonly SlotRange[]): void;
  /**
   * `FLUSHDB`. No earlier write reappears, and every write after the outcome survives. After the outcome `unavailable`
   * the keys may or may not be gone.
   */
  flush(sink: OutcomeSink, slots?: readonly SlotRange[]): void;
  /** This node's version of a key, for `COTERIE EXPLAIN`. */
  versionHere(key: Uint8Array, what: ExplainSubject): ReplicaVersion;
}

export function keysOf(database: Database, db: number): DatabaseKeys {
  return database.commands === undefined ? database : database.keysOf(db);
}

export type ConvergenceResult = { readonly differing: number } | Unavailable;

/** Describes a keyspace of which this node stores nothing. */
export function describeEmpty(policy: KeyspacePolicy): ServerKeyspace {
  return {
    db: policy.db,
    lastDb: lastDbOf(policy),
    name: policy.name,
    policy: policy.policy,
    replicas: 0,
    read: String(globalLevelOf(policy.read)),
    write: String(globalLevelOf(policy.write)),
    readNeed: 0,
    writeNeed: 0,
    sloppy: policy.sloppy,
    readRepair: policy.readRepair,
    coordinator: policy.coordinator ?? 'any',
    durability: policy.durability,
    keys: 0,
    tombstones: 0,
    tombstoneBytes: 0,
    expiring: 0,
    usedBytes: 0,
    reservedBytes: 0,
    filledPages: 0,
    maxMemoryBytes: policy.maxMemoryBytes,
    evictionPolicy: evictionPolicyOf(policy),
    ttlMs: policy.ttlMs ?? 0,
    evictedKeys: 0,
    rebuildingSlots: 0,
  };
}
