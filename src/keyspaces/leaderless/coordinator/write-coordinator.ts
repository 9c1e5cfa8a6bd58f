import { NO_STAMP, type Stamp } from '../../../clock/hybrid-clock.ts';
import { assert } from '../../../lib/assert.ts';
import { DeadlineQueue } from '../../../lib/deadline-queue.ts';
import { isFieldKey } from '../../../lib/field-key.ts';
import { milliseconds } from '../../../lib/milliseconds.ts';
import type { ReplicaCount } from '../../../lib/replica-count.ts';
import { transferMs } from '../../../lib/transfer-ms.ts';
import { maxRoundTripMs, type Peer, removalCommand } from '../../../peers/peer.ts';
import { unitsOf } from '../../../store/operations/increment.ts';
import { bytesToAdmit, type Mutation, needsRead, toleratesLaterWrites } from '../../../store/operations/mutation.ts';
import {
  isFailure,
  OUT_OF_MEMORY,
  type Outcome,
  type OutcomeSink,
  outOfMemoryOn,
  WRITTEN,
} from '../../../store/operations/outcome.ts';
import { joinTotals } from '../../../store/records/counter-crdt.ts';
import { NEVER, type StoredRecord, withReset } from '../../../store/records/record.ts';
import { mergeRecreated } from '../../../store/records/recreated-keys.ts';
import { isVersion, stampOf, storedVersionOf } from '../../../store/records/versions.ts';
import type { Replicated, UnobservedWrites } from '../../../wire/replica-messages.ts';
import { fieldsMs } from '../../crdt/limits.ts';
import { bytesAddedBy, deletionOf, type RecordChange } from '../../crdt/record-changes.ts';
import { firstOperationId } from '../../operation-id.ts';
import type { Hints } from '../hinted-handoff/hints.ts';
import { type SloppyQuorum, unacknowledged } from '../hinted-handoff/sloppy-quorum.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { type ReplicationContext, ROUND_TRIPS_PER_STEP } from '../keyspace/replication-context.ts';
import type { WriteQuorum } from '../keyspace/write-quorum.ts';
import { Relay } from '../replica/relay.ts';
import { decideContested } from './contested-write.ts';
import { FieldAcks } from './field-acks.ts';
import { rebuildAdvice } from './replica-selection.ts';

/** The second round of a `SET` that has left increments in place (`overwrites.ts`). */
interface Reset {
  readonly kind: 'reset';
  readonly record: StoredRecord;
}

/** Deletes the fields that a `SET` has left on other replicas, and then completes the `SET`. */
export type DeleteHiddenFields = (
  write: Pick<PendingWrite, 'keyspace' | 'slot' | 'key' | 'record' | 'need' | 'outcome' | 'sink'>,
  fieldsStamp: Stamp,
) => void;

/** A write that W replicas have not acknowledged yet. */
interface PendingWrite {
  readonly keyspace: Keyspace;
  readonly slot: number;
  readonly hash: number;
  readonly key: Uint8Array;
  /**
   * What to retry with a higher timestamp if a replica is ahead. Undefined for read repair, which keeps the timestamp.
   */
  readonly mutation: Mutation | Reset | undefined;
  readonly outcome: Outcome;
  readonly sink: OutcomeSink;
  readonly startedMs: number;
  /** W as the client requested it. */
  readonly need: ReplicaCount;
  quorum: WriteQuorum;
  /** The slot's writers, to which it is sent. */
  writers: readonly Peer[];
  /** Extra timeout for a large value, or for many fields. */
  readonly transferMs: number;
  /** The longest round-trip time to a writer whose acknowledgement counts; 0 within a region. */
  readonly roundTripMs: number;
  readonly timeoutMs: number;
  /** The version being replicated. Each restamp replaces it. */
  record: StoredRecord;
  /** Bit i: writer i has acknowledged `record`. The fallback replicas' bits follow the writers'. */
  answered: number;
  /**
   * Bit i, in turn: writer i has a newer version and never held `record`; has one and may have held it; was sent it.
   */
  behind: number;
  overtaken: number;
  sent: number;
  /** The keyspace's read counter (`SlotReads`) when `record` was timestamped. */
  stampedAtRead: number;
  /** Whether `record` was retransmitted after a timeout. */
  wasRetransmitted: boolean;
  /** The number of fallback replicas to write to besides the replicas, nearest reachable first. */
  fallbacks: number;
  lastSentMs: number;
  /** Whether this node's own acknowledgement waits for its disk. */
  awaitsDisk: boolean;
  /** Whether it is a `SET` that has not read the key (`overwrites.ts`), and what the replicas have reported to it. */
  readonly isBlind: boolean;
  unobserved: UnobservedWrites | undefined;
}

/** Extra timeout while a write waits for the local disk, which is more likely slow than gone. */
const DISK_TIMEOUT_MS = 5_000;

/**
 * Quorum writes. The coordinator timestamps the write on top of its own record, sends it to the other replicas, and
 * replies to the client at W acknowledgements.
 *
 * A replica that holds a higher timestamp for the key does not acknowledge. If too many do, the coordinator *restamps*:
 * it retries with a timestamp above theirs (`contested-write.ts`). So if one write was acknowledged before another
 * began, the later one wins regardless of clock skew.
 *
 * At a local level all this happens within the coordinator's region. The others get the write from `Relay` once it is
 * acknowledged, or from hints if it fails.
 */
export class WriteCoordinator {
  readonly fieldAcks: FieldAcks;
  readonly relay: Relay;
  readonly #context: ReplicationContext;
  readonly #hints: Hints;
  readonly #fallbacks: SloppyQuorum;
  readonly #pending: DeadlineQueue<PendingWrite>;
  readonly #deleteHiddenFields: DeleteHiddenFields;

  constructor(
    context: ReplicationContext,
    hints: Hints,
    fallbacks: SloppyQuorum,
    deleteHiddenFields: DeleteHiddenFields,
  ) {
    this.#deleteHiddenFields = deleteHiddenFields;
    this.#context = context;
    this.#hints = hints;
    this.#fallbacks = fallbacks;
    this.fieldAcks = new FieldAcks(context);
    this.relay = new Relay(context, hints);
    this.#pending = new DeadlineQueue(firstOperationId(context));
  }

  get pendingCount(): number {
    return this.#pending.size;
  }

  /**
   * The lowest timestamp among the pending writes that the local store does not hold as an owner; +Infinity if there
   * are none. Part of the low watermark for delivery barriers.
   */
  get minPendingStamp(): Stamp {
    let least = Number.POSITIVE_INFINITY;
    for (const write of this.#pending.values()) {
      const { stamp } = write.record.dot;
      if (stamp < least && !isStoredLocally(write)) least = stamp;
    }
    return least;
  }

  /**
   * Writes `mutation`, whose condition has been checked, at `need` replicas. The sink gets `outcome` when they have
   * acknowledged. `key` and the mutation's value must not change until then.
   */
  write(
    keyspace: Keyspace,
    slot: number,
    key: Uint8Array,
    mutation: Mutation,
    need: ReplicaCount,
    outcome: Outcome,
    sink: OutcomeSink,
  ): void {
    const bytes = bytesToAdmit(key, mutation);
    const refusal = this.#memoryRefusal(keyspace, slot, bytes) ?? this.#refusal(keyspace, slot, key, mutation, need, 1);
    if (refusal !== undefined) sink.complete(refusal);
    else this.#write(keyspace, slot, key, mutation, need, outcome, sink);
  }

  /**
   * Writes the records that one command changes, all or none. Each is replicated like a key of its own. The sink gets
   * `outcome` when `need` replicas have each of them, or else the first failure.
   *
   * @param refused is called before the sink if none is written.
   */
  writeAll(
    keyspace: Keyspace,
    slot: number,
    changes: readonly RecordChange[],
    need: ReplicaCount,
    outcome: Outcome,
    sink: OutcomeSink,
    refused?: () => void,
  ): void {
    const last = changes.at(-1);
    if (last === undefined) return sink.complete(outcome);
    const refusal =
      this.#memoryRefusal(keyspace, slot, bytesAddedBy(changes)) ??
      this.#refusal(keyspace, slot, last.key, last.mutation, need, changes.length);
    if (refusal !== undefined) {
      refused?.();
      return sink.complete(refusal);
    }
    let left = changes.length;
    let failure: Outcome | undefined;
    const each: OutcomeSink = {
      complete: written => {
        if (isFailure(written)) failure ??= written;
        if (--left === 0) sink.complete(failure ?? outcome);
      },
      ...(sink.extendDeadline && { extendDeadline: (ms: number) => sink.extendDeadline!(ms) }),
    };
    const extraMs = fieldsMs(changes.length);
    for (const { key, mutation } of changes) this.#write(keyspace, slot, key, mutation, need, WRITTEN, each, extraMs);
  }

  /** @param extraMs extra timeout for the records that are written together with this one. */
  #write(
    keyspace: Keyspace,
    slot: number,
    key: Uint8Array,
    mutation: Mutation | Reset,
    need: ReplicaCount,
    outcome: Outcome,
    sink: OutcomeSink,
    extraMs = 0,
  ): void {
    const hash = keyspace.store.hashOf(key);
    if (keyspace.placement.isSingleNode) {
      if (mutation.kind === 'delete') keyspace.store.remove(slot, hash, key);
      else this.#storeLocally(keyspace, slot, hash, key, mutation);
      return keyspace.durability.complete(outcome, sink);
    }
    const record = this.#storeLocally(keyspace, slot, hash, key, mutation);
    const quorum = keyspace.writeQuorum(slot, need);
    if (keyspace.durability.mayAcknowledge) this.#addOwn(quorum, keyspace, slot);
    // Sessions must know whether a second owner has a field, even if the client does not wait for that.
    const wantsCopy = isFieldKey(key) && keyspace.hasSessions;
    if (quorum.reached) {
      const id = wantsCopy ? this.#pending.takeId() : 0;
      this.#replicateAcknowledged(keyspace, slot, key, record, id);
      if (wantsCopy) this.#context.timers.writeStarted(id);
      if (wantsCopy) this.fieldAcks.expect(id, keyspace, slot, stampOf(record));
      return sink.complete(outcome);
    }
    this.#context.counters.quorumWrites++;
    const fallbacks = this.#fallbacks.missing(keyspace, slot, quorum.need);
    const id = this.#begin(
      { keyspace, slot, hash, key, mutation, need, outcome, sink, quorum, record, answered: 0, fallbacks },
      0,
      extraMs,
    );
    if (wantsCopy) this.fieldAcks.expect(id, keyspace, slot, stampOf(record));
  }

  /** A write quorum of `need` per replica set, with this node and the `holders` already counted. */
  quorumHeldBy(keyspace: Keyspace, slot: number, need: ReplicaCount, holders: number): WriteQuorum {
    const quorum = keyspace.writeQuorum(slot, need);
    if (keyspace.durability.mayAcknowledge) this.#addOwn(quorum, keyspace, slot);
    for (const i of keyspace.placement.replicasOf(slot).keys()) if ((holders & (1 << i)) !== 0) quorum.add(i, false);
    return quorum;
  }

  /**
   * Blocking read repair: calls the sink once `need` replicas hold the local version or a newer one; while the slot
   * moves, `need` in each replica set.
   *
   * @param holders bit i: owner i is known to hold it and has all its data.
   * @param waitedMs how long the caller has already waited.
   */
  ensureHeld(
    keyspace: Keyspace,
    slot: number,
    key: Uint8Array,
    need: ReplicaCount,
    holders: number,
    waitedMs: number,
    sink: OutcomeSink,
  ): void {
    const { store } = keyspace;
    const hash = store.hashOf(key);
    const record = store.records.read(store.find(slot, hash, key));
    const quorum = this.quorumHeldBy(keyspace, slot, need, holders);
    if (quorum.reached) return sink.complete(WRITTEN);
    const pending = { keyspace, slot, hash, key, mutation: undefined, need, outcome: WRITTEN, sink, quorum, record };
    this.#begin({ ...pending, answered: holders, fallbacks: 0 }, waitedMs);
  }

  /**
   * The hot path: an unconditional SET for which this node's acknowledgement suffices. The caller waits for the disk if
   * necessary.
   */
  setHere(keyspace: Keyspace, slot: number, hash: number, key: Uint8Array, value: Uint8Array): void {
    const { store } = keyspace;
    const { stamps, guard, self } = this.#context;
    const stamp = stamps.next(guard.stampMs());
    const ref = store.putValue(slot, hash, key, value, stamp, self, NEVER);
    if (keyspace.isSoleReplica) return;
    const dot = { actor: self, stamp };
    const vector = store.records.vectorOf(ref);
    const counter = store.records.counterOf(ref);
    this.#replicateAcknowledged(keyspace, slot, key, { dot, value, vector, expiry: undefined, counter }, 0);
  }

  /** Evicts a live record. Like a write at W = 1 it is not acknowledged: hints and anti-entropy repair a loss. */
  evict(keyspace: Keyspace, slot: number, key: Uint8Array): void {
    const record = this.#storeLocally(keyspace, slot, keyspace.store.hashOf(key), key, deletionOf(key).mutation);
    this.#replicateAcknowledged(keyspace, slot, key, record, 0);
  }

  onReplicated(from: Peer, message: Replicated): void {
    this.fieldAcks.acknowledged(from, message.id);
    const write = this.#pending.get(message.id);
    if (this.#context.guard.isTooFarAhead(message.stamp)) return;
    this.#context.stamps.observe(message.stamp);
    if (write === undefined) return this.#context.timers.acknowledgedLate(message.id);
    // A delayed response to an earlier timestamp of this write.
    if (message.status !== 'behind' && message.stamp !== stampOf(write.record)) return;
    const index = this.#indexOf(from, write);
    const hasNewer = message.status === 'behind' || message.status === 'overtaken';
    if (hasNewer && this.#isContested(write)) return this.#contest(write, index, message);
    if (index < 0) return;
    // A fallback replica that responds `behind` has not stored this version: it holds another, or has confirmed a
    // higher timestamp to a barrier.
    if (hasNewer && index >= write.writers.length) return;
    // A write at W = 1 promises no order, so it replaces only what this node has observed.
    if (message.unobserved !== undefined && write.isBlind && !write.quorum.countsRebuilding)
      this.#addUnobserved(write, message.unobserved);
    // A rebuilding replica that does not count yet may be complete a moment later, so the write is resent to it.
    if (message.status !== 'rebuilding' || write.quorum.countsRebuilding) write.answered |= 1 << index;
    // An EXPIRE or an increment is `behind` only a newer value or expiry. It then counts as having happened just before
    // that, so this is an acknowledgement.
    write.quorum.add(index, message.status === 'rebuilding');
    if (write.quorum.reached) this.#acknowledge(write, message.id);
  }

  #addUnobserved(write: PendingWrite, { totals, fieldsStamp }: UnobservedWrites): void {
    const { actors, guard, stamps } = this.#context;
    const accepted = totals.filter(({ stamp }) => !guard.isTooFarAhead(stamp));
    for (const { stamp } of accepted) stamps.observe(stamp);
    write.unobserved = {
      totals: joinTotals(actors, write.unobserved?.totals ?? [], accepted),
      fieldsStamp: Math.max(fieldsStamp, write.unobserved?.fieldsStamp ?? NO_STAMP),
    };
  }

  /** The second round of an acknowledged `SET` (`overwrites.ts`). */
  #removeUnobserved(write: PendingWrite, { totals, fieldsStamp }: UnobservedWrites): void {
    const { keyspace, slot, key, need, outcome, sink, record } = write;
    if (!keyspace.placement.isWrittenHere(slot))
      return sink.complete(keyspace.policy.sloppy ? outcome : SLOT_HAS_MOVED);
    const next: OutcomeSink = {
      complete: reset =>
        fieldsStamp !== NO_STAMP && !isFailure(reset)
          ? this.#deleteHiddenFields(write, fieldsStamp)
          : sink.complete(reset),
    };
    if (totals.length === 0) return next.complete(outcome);
    const reset = withReset(this.#context.actors, record, totals);
    this.#write(keyspace, slot, key, { kind: 'reset', record: reset }, need, outcome, next);
  }

  /**
   * Whether a newer version at a replica blocks this write. It does not at W = 1, which promises no order between
   * writes: the replica counts as if the newer version had come right after.
   */
  #isContested({ mutation, quorum }: PendingWrite): boolean {
    if (mutation?.kind === 'reset') return false;
    return mutation === undefined || (!toleratesLaterWrites(mutation) && !quorum.countsRebuilding);
  }

  /** Handles a replica that holds a newer version. */
  #contest(write: PendingWrite, index: number, message: Replicated): void {
    const { mutation, keyspace, slot, writers, quorum } = write;
    // The read must start over to see the newer version.
    if (mutation === undefined) {
      this.#pending.remove(message.id);
      return write.sink.complete(NEWER_ELSEWHERE);
    }
    // A lower timestamp refers to an earlier attempt. An equal one is another coordinator's, whose actor sorts higher.
    if (message.stamp < stampOf(write.record)) return;
    // Session guarantees need a strict quorum.
    if (keyspace.policy.sloppy) return this.#restamp(write, mutation, message.id);
    if (index < 0) return;
    if (message.status === 'behind') write.behind |= 1 << index;
    else write.overtaken |= 1 << index;
    const unreached = writers.reduce(
      (bits, { linked }, i) => ((write.sent & (1 << i)) === 0 && !linked ? bits | (1 << i) : bits),
      0,
    );
    const step = decideContested(quorum, {
      writers: (2 ** writers.length - 1) & ~quorum.excluded,
      self: 1 << writers.indexOf(this.#context.here),
      acknowledged: quorum.acknowledged,
      behind: write.behind,
      overtaken: write.overtaken,
      unreached,
      wasRead: keyspace.reads.hasReadSince(slot, write.stampedAtRead),
      wasRetransmitted: write.wasRetransmitted,
    });
    if (step === 'restamp') this.#restamp(write, mutation, message.id);
    else if (step === 'fail') this.#fail(write, message.id, REPLACED);
  }

  /** Moves pending writes to their slots' new writers. Acknowledgements from writers that remain still count. */
  ringChanged(): void {
    this.#pending.forEachPending((write, id) => {
      const { keyspace, slot } = write;
      const quorum = keyspace.writeQuorum(slot, write.need);
      const { writers, answered, behind, overtaken, sent, quorum: former } = write;
      const moved = (bits: number): number =>
        keyspace.placement
          .writersOf(slot)
          .reduce((sum, peer, i) => ((bits & (1 << writers.indexOf(peer))) === 0 ? sum : sum | (1 << i)), 0);
      write.writers = keyspace.placement.writersOf(slot);
      write.quorum = quorum;
      write.answered = moved(answered);
      write.behind = moved(behind);
      write.overtaken = moved(overtaken);
      write.sent = moved(sent);
      const counted = moved(former.acknowledged);
      for (const i of write.writers.keys()) if ((counted & (1 << i)) !== 0) quorum.add(i, false);
      if (quorum.reached) this.#acknowledge(write, id);
      else this.#resend(write, id);
    });
  }

  /** Retransmits unacknowledged writes, and fails those that have timed out. */
  tick(): void {
    const { clock, limits, counters, timers } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#pending.forEachOlderThan(nowMs, limits.resendAfterMs, (write, id) => {
      const waitedMs = timers.waitedMs(write.startedMs, nowMs);
      if (waitedMs >= write.timeoutMs + (write.awaitsDisk ? DISK_TIMEOUT_MS : 0))
        return this.#fail(write, id, write.keyspace.durability.refused ?? withoutQuorum(write));
      const resendAfterMs = limits.resendAfterMs + write.transferMs + write.roundTripMs;
      if (nowMs - write.lastSentMs < resendAfterMs) return;
      if (waitedMs >= resendAfterMs) {
        counters.resends++;
        write.wasRetransmitted = true;
        if (this.#mayUseFallbacks(write)) write.fallbacks += write.quorum.missing;
        this.#resend(write, id);
      } else {
        this.#sendToNewlyLinked(write, id);
      }
    });
    this.fieldAcks.tick();
  }

  #acknowledge(write: PendingWrite, id: number): void {
    this.#pending.remove(id);
    this.#context.timers.completed(write.startedMs);
    const { keyspace, slot, key, record, mutation, quorum, unobserved } = write;
    // Read repair concerns only the region that has read.
    if (quorum.excluded !== 0 && mutation !== undefined) this.relay.send(keyspace, slot, key, record);
    if (unobserved === undefined) write.sink.complete(write.outcome);
    else this.#removeUnobserved(write, unobserved);
  }

  #fail(write: PendingWrite, id: number, outcome: Outcome): void {
    this.#pending.remove(id);
    this.#hintUnacknowledged(write);
    this.#context.counters.unavailable++;
    write.sink.complete(outcome);
  }

  #resend(write: PendingWrite, id: number): void {
    write.lastSentMs = this.#context.clock.monotonicMs();
    const { keyspace, slot, key, record, answered, behind, overtaken, quorum } = write;
    write.sent |= this.#replicate(keyspace, slot, key, record, id, answered | behind | overtaken | quorum.excluded);
    this.#fallbacks.send(write, id);
  }

  /** A write is not in the queue of a replica that it could not be sent to, so restarted timers must not delay it. */
  #sendToNewlyLinked(write: PendingWrite, id: number): void {
    const { keyspace, slot, key, record, writers, sent, answered, quorum } = write;
    const skipped = writers.reduce(
      (bits, { isSelf, linked }, i) => (isSelf || !linked ? bits | (1 << i) : bits),
      sent | answered | quorum.excluded,
    );
    if (writers.every((_, i) => (skipped & (1 << i)) !== 0)) return;
    write.lastSentMs = this.#context.clock.monotonicMs();
    write.sent |= this.#replicate(keyspace, slot, key, record, id, skipped);
  }

  /** Sends the version and starts waiting for acknowledgements. @returns the write's id. */
  #begin(
    begun: Omit<
      PendingWrite,
      | 'writers'
      | 'transferMs'
      | 'roundTripMs'
      | 'timeoutMs'
      | 'startedMs'
      | 'lastSentMs'
      | 'awaitsDisk'
      | 'isBlind'
      | 'unobserved'
      | 'behind'
      | 'overtaken'
      | 'sent'
      | 'stampedAtRead'
      | 'wasRetransmitted'
    >,
    waitedMs: number,
    extraMs = 0,
  ): number {
    const { clock, limits } = this.#context;
    const { keyspace, slot, key, mutation, record, answered, quorum } = begun;
    const nowMs = clock.monotonicMs();
    const writers = keyspace.placement.writersOf(slot);
    const carryMs = transferMs((record.value?.length ?? 0) * (writers.length - 1)) + extraMs;
    const roundTripMs = quorum.excluded === 0 ? maxRoundTripMs(writers) : 0;
    const timeoutMs = Math.max(0, limits.requestTimeoutMs + carryMs + ROUND_TRIPS_PER_STEP * roundTripMs - waitedMs);
    const write: PendingWrite = {
      ...begun,
      writers,
      transferMs: carryMs,
      roundTripMs,
      timeoutMs,
      startedMs: nowMs,
      lastSentMs: nowMs,
      awaitsDisk: false,
      isBlind: mutation?.kind === 'set' && !needsRead(mutation) && record.counter === undefined,
      unobserved: undefined,
      behind: 0,
      overtaken: 0,
      sent: 0,
      stampedAtRead: keyspace.reads.now,
      wasRetransmitted: false,
    };
    const id = this.#pending.add(write);
    this.#context.timers.writeStarted(id);
    write.sent = this.#replicate(keyspace, slot, key, record, id, answered | quorum.excluded);
    this.#fallbacks.send(write, id);
    this.#awaitDisk(write, id);
    return id;
  }

  /** With `durability: sync` this node's own acknowledgement waits for its disk. */
  #awaitDisk(write: PendingWrite, id: number): void {
    const { keyspace, slot, record } = write;
    if (keyspace.durability.mayAcknowledge) return;
    write.awaitsDisk = true;
    keyspace.durability.flush(isDurable => {
      write.awaitsDisk = write.record !== record;
      if (!isDurable || this.#pending.get(id) !== write || write.record !== record) return;
      this.#addOwn(write.quorum, keyspace, slot);
      if (write.quorum.reached) this.#acknowledge(write, id);
    });
  }

  /** Counts this node's own acknowledgement, as a writer or as a fallback replica. */
  #addOwn(quorum: WriteQuorum, keyspace: Keyspace, slot: number): void {
    const { here } = this.#context;
    const index = keyspace.placement.writersOf(slot).indexOf(here);
    if (index >= 0) return quorum.add(index, keyspace.rebuild.isPending(slot));
    const fallback = this.#fallbacks.indexOf(here, keyspace, slot);
    if (fallback >= 0) quorum.add(fallback, false);
  }

  /** @param bytes undefined for a write that is exempt from the memory limit. */
  #memoryRefusal(keyspace: Keyspace, slot: number, bytes: number | undefined): Outcome | undefined {
    if (bytes === undefined) return undefined;
    if (!keyspace.hasMemoryFor(bytes)) return this.#outOfMemory(keyspace);
    if (keyspace.peersHaveMemoryFor(bytes)) return undefined;
    const full = keyspace.placement.writersOf(slot).filter(peer => peer.lacksMemoryFor(keyspace.db, bytes));
    return full.length === 0 ? undefined : outOfMemoryOn(full.map(({ name }) => name));
  }

  /** @param records the number of records written together, including this one. */
  #refusal(
    keyspace: Keyspace,
    slot: number,
    key: Uint8Array,
    mutation: Mutation,
    count: ReplicaCount,
    records: number,
  ): Outcome | undefined {
    const { limits, counters } = this.#context;
    const { placement, durability } = keyspace;
    // An expiry makes the record longer.
    if (mutation.kind !== 'delete' && !keyspace.store.memory.hasSpace) return this.#outOfMemory(keyspace);
    if (durability.refusal !== undefined) return durability.refused;
    if (!placement.ownsSlot(slot)) {
      const value = mutation.kind === 'set' ? mutation.value : undefined;
      if (!this.#hints.hasMemoryFor(keyspace, key, value))
        return { status: 'unavailable', reason: NO_MEMORY_FOR_HINTS };
    }
    if (placement.isSingleNode) return undefined;
    const isFull = this.#pending.size > 0 && this.#pending.size + records > limits.maxPendingOperations;
    if (!isFull && placement.writersOf(slot).every(({ alive }) => alive)) return undefined;
    const possible = keyspace.writeQuorum(slot, count);
    if (possible.need === 1 && !placement.isMoving(slot) && !durability.waitsForDisk) return undefined;
    if (isFull) {
      return { status: 'unavailable', reason: `${this.#pending.size} writes are waiting for replicas` };
    }
    for (const [i, peer] of placement.writersOf(slot).entries()) if (peer.alive) possible.add(i, false);
    if (possible.reached) return undefined;
    const fallbacks = this.#fallbacks.reachable(keyspace, slot);
    if (possible.missing <= fallbacks) return undefined;
    counters.unavailable++;
    const nodes = fallbacks > 0 ? 'replicas and fallback replicas' : 'replicas';
    const { have, need } = possible.tally;
    return { status: 'unavailable', reason: `${have + fallbacks} of ${need} ${nodes} are alive` };
  }

  /** The out-of-memory error. If tombstones are the cause, it names the members that block their garbage collection. */
  #outOfMemory({ hasTooManyTombstones, store }: Keyspace): Outcome {
    const unreachablePeers = this.#context.peers.filter(peer => !peer.isSelf && !(peer.linked && peer.alive));
    if (unreachablePeers.length === 0 || !hasTooManyTombstones) return OUT_OF_MEMORY;
    const names = unreachablePeers.map(({ name }) => name).join(', ');
    const cause = `${store.accounts.tombstoneCount} deleted or expired keys stay in memory until ${names} can be reached`;
    const advice = `start the down nodes, or remove them with ${removalCommand(unreachablePeers, this.#context.peers)}`;
    return { status: 'refused', error: `${OUT_OF_MEMORY.error} ${cause}: ${advice}` };
  }

  /** Stores the mutation locally, under a new timestamp unless it is a reset. @returns the new version. */
  #storeLocally(
    keyspace: Keyspace,
    slot: number,
    hash: number,
    key: Uint8Array,
    mutation: Mutation | Reset,
  ): StoredRecord {
    const { guard, stamps } = this.#context;
    const { placement } = keyspace;
    if (mutation.kind === 'reset') {
      mergeRecreated(keyspace.store, slot, hash, key, mutation.record);
      return mutation.record;
    }
    const stamp = stamps.next(mutation.madeAtMs ?? guard.stampMs());
    const record = this.#put(keyspace, slot, hash, key, mutation, stamp);
    if (!placement.isWrittenHere(slot)) this.#hints.keep(keyspace, slot, hash, stamp, placement.writersOf(slot));
    return record;
  }

  #put(
    keyspace: Keyspace,
    slot: number,
    hash: number,
    key: Uint8Array,
    mutation: Mutation,
    stamp: Stamp,
  ): StoredRecord {
    const { self } = this.#context;
    const store = keyspace.storeOf(slot);
    if (mutation.kind === 'expire') return store.records.read(store.setExpiry(slot, hash, key, mutation.atMs, stamp, self));
    if (mutation.kind === 'delete') return store.records.read(store.putValue(slot, hash, key, undefined, stamp, self, NEVER));
    const dot = { actor: self, stamp };
    if (mutation.kind === 'add') {
      const wallMs = mutation.readAtMs ?? this.#context.clock.wallMs();
      return store.records.read(store.addUnits(slot, hash, key, unitsOf(mutation), dot, wallMs));
    }
    const { expiry: expiryAtMs } = mutation;
    assert(expiryAtMs !== 'keep', 'Cannot timestamp a SET: KEEPTTL was not resolved');
    const ref = store.putValue(slot, hash, key, mutation.value, stamp, self, expiryAtMs);
    const expiry = expiryAtMs === NEVER ? undefined : { dot, atMs: expiryAtMs };
    return { dot, value: mutation.value, vector: store.records.vectorOf(ref), expiry, counter: store.records.counterOf(ref) };
  }

  #restamp(write: PendingWrite, mutation: Mutation | Reset, id: number): void {
    const { keyspace, slot, hash, key, quorum } = write;
    if (this.#indexOf(this.#context.here, write) < 0) return this.#fail(write, id, SLOT_HAS_MOVED);
    this.#context.counters.restamps++;
    this.#context.timers.completed(write.startedMs);
    assert(mutation.kind !== 'add', 'Cannot restamp an increment: it would count twice');
    const before = stampOf(write.record);
    write.record = this.#storeLocally(keyspace, slot, hash, key, mutation);
    assert(stampOf(write.record) > before, 'Cannot restamp: the HLC did not advance (invariant 2)');
    // The responses that were tracked refer to the former timestamp.
    if (isFieldKey(key)) keyspace.unshared.add(slot, stampOf(write.record));
    write.answered = 0;
    write.behind = 0;
    write.overtaken = 0;
    write.sent = 0;
    write.stampedAtRead = keyspace.reads.now;
    write.wasRetransmitted = false;
    quorum.restart();
    if (keyspace.durability.mayAcknowledge) this.#addOwn(quorum, keyspace, slot);
    else this.#awaitDisk(write, id);
    this.#resend(write, id);
  }

  /** Sends a version that needs no further acknowledgement to the writers of this region, and to the other regions. */
  #replicateAcknowledged(keyspace: Keyspace, slot: number, key: Uint8Array, record: StoredRecord, id: number): void {
    const remote = keyspace.placement.remoteWriters(slot);
    this.#replicate(keyspace, slot, key, record, id, remote);
    if (remote !== 0) this.relay.send(keyspace, slot, key, record);
  }

  /**
   * Sends a version to the other writers, except those whose bit is set in `answered`. Stores a hint for each writer
   * that the message cannot be sent to, or that is unreachable: its link may break and lose the message.
   *
   * @returns the bits of the writers that it was sent to.
   */
  #replicate(
    keyspace: Keyspace,
    slot: number,
    key: Uint8Array,
    record: StoredRecord,
    id: number,
    answered: number,
  ): number {
    const writers = keyspace.placement.writersOf(slot);
    let sent = 0;
    if (writers.length === 1) return sent;
    const { messages, epoch } = this.#context;
    const message = messages.encodeReplicate(id, epoch, keyspace.db, key, record);
    for (let i = 0; i < writers.length; i++) {
      const peer = writers[i]!;
      if (peer.isSelf || (answered & (1 << i)) !== 0) continue;
      const isSent = this.#context.sendBatched(peer, message);
      if (isSent) sent |= 1 << i;
      if (!isSent || !peer.reachable) this.#addHint(peer, keyspace, slot, key);
    }
    return sent;
  }

  /** Kept out of `#replicate`, which is on the hot path of every SET. */
  #addHint(peer: Peer, keyspace: Keyspace, slot: number, key: Uint8Array): void {
    this.#hints.store(peer, keyspace, slot, keyspace.store.hashOf(key));
  }

  /** The bit of a writer or fallback replica in `answered`, or −1. */
  #indexOf(peer: Peer, write: PendingWrite): number {
    const { keyspace, slot, writers } = write;
    const index = writers.indexOf(peer);
    return index >= 0 || !this.#mayUseFallbacks(write) ? index : this.#fallbacks.indexOf(peer, keyspace, slot);
  }

  /** Read repair never writes to fallback replicas. */
  #mayUseFallbacks({ keyspace, mutation }: PendingWrite): boolean {
    return mutation !== undefined && this.#fallbacks.mayUseFallbacks(keyspace);
  }

  /** Stores a hint for each writer that has not acknowledged the write when it ends. */
  #hintUnacknowledged(write: PendingWrite): void {
    const { keyspace, slot, hash, answered } = write;
    const absent = unacknowledged(keyspace, slot, answered);
    for (const [i, peer] of keyspace.placement.writersOf(slot).entries()) {
      if ((absent & (1 << i)) !== 0) this.#hints.store(peer, keyspace, slot, hash);
    }
  }
}

/** Whether this node owns the slot and its store holds exactly this version, with its value. */
function isStoredLocally({ keyspace, slot, hash, key, record }: PendingWrite): boolean {
  const { placement, store } = keyspace;
  if (!placement.ownsSlot(slot)) return false;
  const ref = store.find(slot, hash, key);
  return isVersion(record, storedVersionOf(store, ref)) && !store.records.isTombstone(ref);
}

/**
 * This node no longer owns the slot, so it cannot restamp. No other node may: some replicas have the earlier timestamp.
 */
const SLOT_HAS_MOVED: Outcome = { status: 'unavailable', reason: 'the slot has moved' };

/** The outcome of a blocking read repair that has met a newer version. */
export const NEWER_ELSEWHERE: Outcome = { status: 'unavailable', reason: 'a replica has a newer version' };

const REPLACED: Outcome = {
  status: 'unavailable',
  reason: 'another write has replaced this one before it was acknowledged; clients may have seen it',
};

const NO_MEMORY_FOR_HINTS =
  'no replica is reachable, and the write cannot be kept as a hint because hint-max-bytes is reached';

function withoutQuorum({ quorum, timeoutMs, writers }: PendingWrite): Outcome {
  const { have, need } = quorum.tally;
  const counted = `${have} of ${need} replicas acknowledged in ${milliseconds(timeoutMs)}`;
  return {
    status: 'unavailable',
    reason: counted + rebuildAdvice(writers.filter((_, i) => (quorum.excluded & (1 << i)) === 0)),
  };
}
