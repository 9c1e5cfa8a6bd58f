import type { Dot } from '../cluster/clocks/vector-clock.ts';
import type { Peer } from '../cluster/peers/peer.ts';
import type { Placement } from '../cluster/replica-placement/placement.ts';
import type { Durability } from '../engine-host/durability.ts';
import type { TransactionHost } from '../engine-host/engine-host.ts';
import type { EngineGauges } from '../engine-host/engine-stats.ts';
import type { KeyspacePolicy } from '../engine-host/policy.ts';
import { refusalBySpace } from '../engine-host/space-waits.ts';
import { sum } from '../lib/sum.ts';
import { SINCE } from '../protocol/redis/log-version.ts';
import { type LiveValue, OUT_OF_MEMORY, type Outcome, outOfMemoryOn } from '../storage/operations/outcome.ts';
import { RecordStore } from '../storage/record-store.ts';
import { ConflictJournal } from '../storage/records/conflict-journal.ts';
import { tombstoneBytesOf } from './crdt/all-keys.ts';
import { CrdtCollections, collectionTime } from './crdt/crdt-collections.ts';
import type { Sweep } from './crdt/expired-collections.ts';
import { type EvictorPorts, RecordEvictor } from './eviction/record-evictor.ts';
import type { Freshness } from './freshness.ts';
import { StoreMaintenance } from './store-maintenance.ts';
import { Transactions } from './transactions/transactions.ts';

/** The limit on tombstones while a member is down, in a keyspace without `maxmemory`. */
const UNLIMITED_TOMBSTONE_BYTES = 1 << 30;

export type ReplicaPlacement = Pick<Placement, 'isSingleNode' | 'replicasOf' | 'writersOf'>;

/**
 * This node's records of an `eventual`, `quorum` or `mirror` keyspace: the store, the work on it that needs no other
 * node, and the limits that refuse a write. The subclass of each engine adds how records travel between nodes.
 */
export abstract class RecordReplica {
  abstract readonly placement: ReplicaPlacement;
  abstract readonly freshness: Freshness;
  readonly policy: KeyspacePolicy;
  readonly db: number;
  /** Decides which of this node's responses wait for its disk. */
  readonly durability: Durability;
  /** The versions that lost against concurrent ones. */
  readonly conflicts: ConflictJournal;
  readonly store: RecordStore;
  readonly collections: CrdtCollections;
  /** `start` sets these. */
  transactions!: Transactions;
  maintenance!: StoreMaintenance;
  evictor!: RecordEvictor;
  protected readonly host: TransactionHost;
  #minPeerFreeBytes = Number.POSITIVE_INFINITY;

  /** @param nextDot as for `RecordStore`. */
  constructor(policy: KeyspacePolicy, host: TransactionHost, conflictJournalBytes: number, nextDot?: () => Dot) {
    this.policy = policy;
    this.db = policy.db;
    this.host = host;
    this.durability = host.durabilityOf(policy.durability);
    this.conflicts = new ConflictJournal(conflictJournalBytes);
    const { actors, hashKey } = host;
    const allowsLifetimes = (): boolean => host.clusterVersion() >= SINCE.generations;
    this.store = new RecordStore({ actors, hashKey, conflicts: this.conflicts, nextDot, allowsLifetimes });
    this.collections = new CrdtCollections(this.store, this.conflicts, host, {
      self: host.actors.intern(host.actor),
      hasRegisters: () => host.clusterVersion() >= SINCE.largeCollections,
      hasWritesUpTo: (slot, dot) => this.hasWritesUpTo(slot, dot),
    });
  }

  /** As in `WriterHost`. */
  abstract hasWritesUpTo(slot: number, dot: Dot): boolean;

  /**
   * Call this before the first command or tick. Eviction and expiry replicate their deletions through the arguments.
   */
  start(ports: EvictorPorts, sweep: Sweep): void {
    const { host, db } = this;
    const publisher = () => host.keyspaceEvents.publisherOfExpired(db, slot => this.placement.replicasOf(slot));
    this.transactions = new Transactions(this, host);
    this.maintenance = new StoreMaintenance(this, host.clock, publisher, sweep);
    this.evictor = new RecordEvictor(this, host, ports);
  }

  /** The key's collection. A live string hides it, so callers look for one first. */
  findCollection(key: Uint8Array, wantsEncoding = false, wallMs = this.host.clock.wallMs()): LiveValue | undefined {
    return this.collections.find(key, collectionTime(wallMs, this.host.stamps), wantsEncoding);
  }

  /**
   * Whether tombstones take a quarter of the memory limit, or 1 GiB without one. `TombstoneHorizon` may then remove a
   * dead member that blocks their garbage collection. Fields of expired collections wait for that member too, and are
   * counted.
   */
  get hasTooManyTombstones(): boolean {
    const { maxMemoryBytes } = this.policy;
    const bytes = tombstoneBytesOf(this) + (this.collections.records.index?.expiredBytes.total ?? 0);
    return bytes >= (maxMemoryBytes === 0 ? UNLIMITED_TOMBSTONE_BYTES : maxMemoryBytes / 4);
  }

  /** Set while this node takes no write at all, because its disk is failing or its clock is off. */
  get writeRefusal(): Outcome | undefined {
    const reason = this.clockFault;
    return this.durability.refused ?? (reason === undefined ? undefined : { status: 'unavailable', reason });
  }

  /** Why this node must not timestamp writes; undefined if it may. */
  get clockFault(): string | undefined {
    const { clock, self } = this.host;
    return clock.cannotTimestampReason && `the clock of ${self.name} ${clock.cannotTimestampReason}`;
  }

  /** Whether a `SET` without options needs nothing but free memory to be stored as it is, on the fast path. */
  takesPlainSet(slot: number, key: Uint8Array, value: Uint8Array): boolean {
    if (this.policy.ttlMs || this.writeRefusal !== undefined) return false;
    return this.spaceRefusal(key.length + value.length) === undefined && !this.collections.has(slot, key);
  }

  /** Undefined if this node's disk takes a write that grows the data by this much now. */
  spaceRefusal(bytes: number | undefined): Outcome | undefined {
    const { durability, host } = this;
    if (bytes === undefined || !durability.isOnDisk) return undefined;
    return refusalBySpace(durability.space, bytes, host.self.name);
  }

  /** The error if any node that stores the slot lacks memory for values of this total length. */
  memoryRefusal(slot: number, valueBytes: number): Extract<Outcome, { status: 'refused' }> | undefined {
    if (!this.hasMemoryFor(valueBytes)) return OUT_OF_MEMORY;
    if (this.peersHaveMemoryFor(valueBytes)) return undefined;
    const full = this.placement.writersOf(slot).filter(peer => peer.lacksMemoryFor(this.db, valueBytes));
    return full.length === 0 ? undefined : outOfMemoryOn(full.map(({ name }) => name));
  }

  /** Whether more values, of this total length, fit into the store and the memory limit, if necessary by eviction. */
  hasMemoryFor(valueBytes: number): boolean {
    return this.store.memory.hasSpace && this.evictor.admits(valueBytes);
  }

  /** Whether a value fits into the memory limit of every other member, as far as they have reported. */
  peersHaveMemoryFor(valueBytes: number): boolean {
    return valueBytes < this.#minPeerFreeBytes;
  }

  /**
   * Caches the least free memory that any member has reported. Called at each tick, to keep the loop off the SET path.
   */
  updatePeerFreeBytes(peers: readonly Peer[]): void {
    let least = Number.POSITIVE_INFINITY;
    for (const { freeBytes } of peers) if (freeBytes.size > 0) least = Math.min(least, freeBytes.get(this.db) ?? least);
    this.#minPeerFreeBytes = least;
  }
}

/** The sums over an engine's keyspaces. */
export function gaugesOf(replicas: readonly RecordReplica[]): Partial<EngineGauges> {
  return {
    conflicts: sum(replicas.map(({ conflicts }) => conflicts.addedCount)),
    conflictsKept: sum(replicas.map(({ conflicts }) => conflicts.size)),
    conflictsBytes: sum(replicas.map(({ conflicts }) => conflicts.byteLength)),
    expiredKeys: sum(replicas.map(({ maintenance }) => maintenance.expiredCount)),
  };
}
