import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import {
  isPastDeadline,
  isWrite,
  type KeyOperation,
  needsNoReplica,
  valueBytesOf,
  type WriteOperation,
} from '../../commands/core/key-operation.ts';
import { SpaceWaits } from '../../engine-host/space-waits.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { NO_SUCH_DUMP } from '../../records/crdt/paged-dumps.ts';
import { deletionOf } from '../../records/crdt/record-changes.ts';
import { withExpiryUnlessSet } from '../../records/eviction/default-ttl.ts';
import { needsRead } from '../../storage/operations/mutation.ts';
import { inFrontOf, type Outcome, type OutcomeSink, PAST_DEADLINE, WRITTEN } from '../../storage/operations/outcome.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { Hints } from '../hinted-handoff/hints.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { VectorQueries } from '../sessions/vector-queries.ts';
import { BulkWrites } from './bulk-writes.ts';
import { MOVED } from './pending-read.ts';
import { failureOf, ReadCoordinator } from './read-coordinator.ts';
import { Replicator } from './replicator.ts';
import { LARGE_BYTES, SendWindow } from './send-window.ts';
import { type Routing, TransactionCoordinator } from './transaction-coordinator.ts';
import { type DeleteHiddenFields, WriteCoordinator } from './write-coordinator.ts';

/**
 * Coordinates client operations on keys that this node is a replica of. The one exception is a sloppy keyspace: while
 * no replica is reachable, a fallback replica coordinates, on top of the records that it holds for them.
 */
export class Coordinator {
  readonly reads: ReadCoordinator;
  readonly replicator: Replicator;
  readonly writes: WriteCoordinator;

  readonly #queries: VectorQueries;
  readonly #context: ReplicationContext;
  readonly #hints: Hints;
  readonly #parts: Routing;
  readonly #bulk: BulkWrites;
  readonly #window: SendWindow;
  readonly #spaceWaits = new SpaceWaits();
  readonly #transactions: TransactionCoordinator;

  constructor(context: ReplicationContext, hints: Hints, queries: VectorQueries, parts: Routing) {
    this.#context = context;
    this.#hints = hints;
    this.#parts = parts;
    this.#window = new SendWindow(context, peer => parts.firstOwners.expectResponse(peer));
    this.replicator = new Replicator(context, hints, this.#window);
    this.writes = new WriteCoordinator(context, this.replicator, hints, this.#deleteHiddenFields);
    this.reads = new ReadCoordinator(context, this.writes, parts.firstOwners, parts.forward);
    this.#queries = queries;
    this.#bulk = new BulkWrites(context, this.writes);
    const { reads, writes } = this;
    const stages = { reads, writes, bulk: this.#bulk, window: this.#window };
    this.#transactions = new TransactionCoordinator(context, { ...parts, ...stages });
  }

  run(keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink): void {
    const { durability } = keyspace;
    const { deadlineMs } = operation;
    if (isPastDeadline(operation, this.#context.clock)) return sink.complete(PAST_DEADLINE);
    if (deadlineMs !== sink.deadlineMs)
      return this.run(keyspace, operation, { ...inFrontOf(sink, outcome => sink.complete(outcome)), deadlineMs });
    if (!durability.isOnDisk || !isWrite(operation)) return this.#run(keyspace, operation, sink);
    const runAgain = (): void => {
      if (!this.#transactions.hasMoved(keyspace, operation, sink)) this.run(keyspace, operation, sink);
    };
    this.#run(keyspace, operation, this.#spaceWaits.retrying(durability, sink, runAgain));
  }

  /** Whether a `SET` without options at W = 1 can take the fast path, `Replicator.setLocally`. */
  maySetAtOnce(keyspace: Keyspace, slot: number, key: Uint8Array, value: Uint8Array): boolean {
    const { policy } = keyspace;
    const route = policy.coordinator === 'first' ? this.#parts.firstOwners.firstOwnerOf(keyspace, slot) : undefined;
    if ((route !== undefined && route !== this.#context.here) || !keyspace.canAcknowledgeLocally(slot)) return false;
    // Replicas acknowledge a large value (`SendWindow`).
    if (value.length >= LARGE_BYTES && !keyspace.isSoleReplica) return false;
    if (!keyspace.hasMemoryFor(value.length) || !keyspace.peersHaveMemoryFor(value.length)) return false;
    return keyspace.takesPlainSet(slot, key, value) && !keyspace.delaysBlindWrites(slot);
  }

  /** Runs a forwarded operation on that fast path. @returns false if it has done nothing. */
  trySetForPeer(keyspace: Keyspace, operation: KeyOperation): boolean {
    if (operation.kind !== 'write' || operation.deadlineMs !== undefined || keyspace.durability.waitsForDisk)
      return false;
    const { slot, key, mutation, need } = operation;
    if (mutation.kind !== 'set' || mutation.expiry !== NEVER || needsRead(mutation)) return false;
    if (keyspace.placement.needOf(need) !== 1 || !this.maySetAtOnce(keyspace, slot, key, mutation.value)) return false;
    this.replicator.setLocally(keyspace, slot, keyspace.store.hashOf(key), key, mutation.value);
    return true;
  }

  #run(keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink): void {
    const reason = this.declineReason(keyspace, operation);
    if (reason !== undefined) {
      this.#context.counters.unavailable++;
      sink.complete({ status: 'unavailable', reason });
    } else if (!keyspace.placement.ownsSlot(operation.slot)) {
      this.#coordinateAsFallback(keyspace, operation, sink);
    } else if (operation.witnesses === undefined && keyspace.vectors.mayBeStale(operation)) {
      this.#runWithWitnesses(keyspace, operation, sink, true);
    } else if (operation.kind === 'read') {
      this.reads.readFor(keyspace, operation, sink);
    } else if (this.#window.isFull(keyspace, operation.slot) && sendsLargeValue(operation)) {
      this.#window.wait(keyspace, operation.slot, sink, () => {
        if (!this.#transactions.hasMoved(keyspace, operation, sink)) this.#run(keyspace, operation, sink);
      });
    } else if (
      operation.kind === 'write' &&
      this.#transactions.isBlind(keyspace, operation) &&
      !keyspace.collections.has(operation.slot, operation.key)
    ) {
      this.#overwrite(keyspace, operation, WRITTEN, sink);
    } else {
      this.#transactions.run(keyspace, operation, sink);
    }
  }

  /** @param mayRetry whether to look for other witnesses if one stops before it is read. */
  #runWithWitnesses(keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink, mayRetry: boolean): void {
    const retrying = inFrontOf(sink, outcome => {
      const isStale = outcome.status === 'refused' && outcome.error.startsWith('STALE');
      if (!isStale) sink.complete(outcome);
      else if (!this.#transactions.hasMoved(keyspace, operation, sink))
        this.#runWithWitnesses(keyspace, operation, sink, false);
    });
    this.#queries.findWitnesses(keyspace, { slot: operation.slot, vector: operation.session! }, sink, witnesses => {
      if (!this.#transactions.hasMoved(keyspace, operation, sink))
        this.#run(keyspace, { ...operation, witnesses }, mayRetry ? retrying : sink);
    });
  }

  /** Sets or deletes a string, whatever the key holds. */
  #overwrite(keyspace: Keyspace, operation: WriteOperation, outcome: Outcome, sink: OutcomeSink): void {
    const { slot, key, mutation, need } = operation;
    const { ttlMs } = keyspace.policy;
    const written = ttlMs ? withExpiryUnlessSet(mutation, Math.floor(this.#context.clock.wallMs()) + ttlMs) : mutation;
    this.writes.write(keyspace, slot, key, written, need, outcome, sink);
  }

  /**
   * Reads the fields from as many replicas as have acknowledged the `SET`, and deletes those that precede it.
   *
   * A field whose timestamp is above the `SET`'s either comes from a faster clock, or belongs to a new collection that
   * has replaced the string. It is the former if a replica had it before this read, and the read still finds a string.
   */
  readonly #deleteHiddenFields: DeleteHiddenFields = (write, fieldsStamp) => {
    const { keyspace, slot, key, need, outcome, sink } = write;
    const { record } = write.attempt;
    const { collections } = keyspace;
    const deleteFields = (): void => {
      if (!keyspace.placement.ownsSlot(slot)) return sink.complete(failureOf(MOVED));
      const bytes = Buffer.from(key);
      const hasString = this.reads.liveHere(keyspace, slot, key) !== undefined;
      const upTo = hasString ? Math.max(record.dot.stamp, fieldsStamp) : record.dot.stamp;
      const fields = collections.records.unexpiredOf(bytes, 0).filter(({ dot }) => dot.stamp <= upTo);
      const deletions = Array.from(fields, ({ name }) => deletionOf(fieldKeyOf(key, name)));
      collections.uncache(bytes);
      this.writes.writeAll(keyspace, slot, deletions, need, outcome, sink, undefined, true);
    };
    if (!keyspace.placement.ownsSlot(slot)) return sink.complete(failureOf(MOVED));
    this.reads.read(keyspace, { slot, key, need, fields: 'all' }, 'value', result => {
      if (result.status === 'found') this.#bulk.run(collections.deletionSize(slot, key), sink, deleteFields);
      else sink.complete(keyspace.policy.sloppy ? outcome : failureOf(result));
    });
  };

  /** Why this node must decline to coordinate the operation; undefined if it can coordinate. */
  declineReason(keyspace: Keyspace, operation: KeyOperation): string | undefined {
    const { durability, collections } = keyspace;
    if (operation.kind === 'transaction' && operation.call && collections.dumps.lacks(operation.call))
      return NO_SUCH_DUMP;
    if (!isWrite(operation)) return undefined;
    return durability.refusal === undefined
      ? keyspace.clockFault
      : `the disk of ${this.#context.here.name} refuses writes`;
  }

  /**
   * The lowest timestamp of any record that this node may still send and that is not in its own store: pending writes
   * and fallback records. +Infinity if there are none. This is its low watermark in `delivery-barrier.ts`.
   */
  minUndeliveredStamp(): Stamp {
    return Math.min(this.writes.minPendingStamp, this.#hints.minFallbackStamp);
  }

  /** Coordinates while no replica is reachable. This node knows only the records that it holds for them. */
  #coordinateAsFallback(keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink): void {
    if (operation.kind !== 'write' || !needsNoReplica(operation)) {
      return sink.complete({ status: 'unavailable', reason: 'no replica is reachable to read the key' });
    }
    const { slot, key, mutation } = operation;
    const applied = mutation.kind !== 'delete' || this.reads.liveHere(keyspace, slot, key) !== undefined;
    this.#overwrite(keyspace, operation, { status: 'written', applied, before: undefined }, sink);
  }

  ringChanged(): void {
    this.reads.ringChanged();
    this.writes.ringChanged();
  }

  tick(): void {
    this.reads.tick();
    this.writes.tick();
    this.#bulk.tick();
    this.#window.tick();
    this.#spaceWaits.tick();
  }
}

/** As far as that is known before it runs. */
function sendsLargeValue(operation: KeyOperation): boolean {
  return isWrite(operation) && valueBytesOf(operation) >= LARGE_BYTES;
}
