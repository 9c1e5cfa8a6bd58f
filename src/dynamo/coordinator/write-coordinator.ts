import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { assert } from '../../lib/assert.ts';
import { DeadlineQueue } from '../../lib/deadline-queue.ts';
import type { ReplicaCount } from '../../lib/replica-count.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { fieldsMs } from '../../records/crdt/limits.ts';
import type { RecordChange } from '../../records/crdt/record-changes.ts';
import { refusalOfRewrites } from '../../records/crdt/rewrite-space.ts';
import { bytesToAdmit, bytesToStore, type Merge, type Mutation } from '../../storage/operations/mutation.ts';
import {
  inFrontOf,
  isFailure,
  type Outcome,
  type OutcomeSink,
  PAST_DEADLINE,
  WRITTEN,
} from '../../storage/operations/outcome.ts';
import { withReset } from '../../storage/records/counter-writes.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import type { ValueDelta } from '../../storage/records/value-delta.ts';
import { isVersion, type KnownVersion, stampOf, storedVersionOf } from '../../storage/records/versions.ts';
import type { Hints } from '../hinted-handoff/hints.ts';
import { SloppyQuorum } from '../hinted-handoff/sloppy-quorum.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { WriteQuorum } from '../keyspace/write-quorum.ts';
import type { BaseMissing, Replicated, UnobservedWrites } from '../wire/replica-messages.ts';
import { bytesWithPromotions, writesOf } from './map-writes.ts';
import { PendingWrite } from './pending-write.ts';
import { RecentWrites } from './recent-writes.ts';
import type { Replicator } from './replicator.ts';
import { LARGE_BYTES } from './send-window.ts';
import { WriteAdmission } from './write-admission.ts';
import { WriteAttempt } from './write-attempt.ts';

/** Deletes the fields that a `SET` has left on other replicas, and then completes the `SET`. */
export type DeleteHiddenFields = (write: PendingWrite, fieldsStamp: Stamp) => void;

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
  readonly #context: ReplicationContext;
  readonly #replicator: Replicator;
  readonly #admission: WriteAdmission;
  readonly #fallbacks: SloppyQuorum;
  readonly #pending: DeadlineQueue<PendingWrite>;
  readonly #recent: RecentWrites;
  readonly #deleteHiddenFields: DeleteHiddenFields;

  constructor(
    context: ReplicationContext,
    replicator: Replicator,
    hints: Hints,
    deleteHiddenFields: DeleteHiddenFields,
  ) {
    this.#deleteHiddenFields = deleteHiddenFields;
    this.#context = context;
    this.#replicator = replicator;
    this.#recent = new RecentWrites(context.self);
    this.#fallbacks = new SloppyQuorum(context);
    this.#pending = new DeadlineQueue(context.firstId);
    this.#admission = new WriteAdmission(context, hints, this.#fallbacks, this.#pending);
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
      const { stamp } = write.attempt.record.dot;
      if (stamp < least && !write.isStoredLocally) least = stamp;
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
    const refusal =
      this.#admission.memoryRefusal(keyspace, slot, bytes) ??
      this.#admission.refusal(keyspace, slot, key, mutation, need, 1) ??
      this.#admission.diskRefusal(keyspace, slot, bytesToStore(key, mutation), need) ??
      (mutation.kind === 'expire' || mutation.kind === 'delete'
        ? refusalOfRewrites(keyspace, slot, [{ key, mutation }], this.#context.here.name)
        : undefined);
    if (refusal !== undefined) sink.complete(refusal);
    else this.#write(keyspace, slot, key, mutation, need, outcome, sink);
  }

  /**
   * Writes the records that one command changes, all or none. Each is replicated like a key of its own, but those of a
   * transaction in one message. The sink gets `outcome` when `need` replicas have each of them, or else the first
   * failure.
   *
   * @param refused is called before the sink if none is written.
   * @param hasWritten whether the command has already written. It cannot run again, so it never waits for disk space.
   */
  writeAll(
    keyspace: Keyspace,
    slot: number,
    changes: readonly RecordChange[],
    need: ReplicaCount,
    outcome: Outcome,
    sink: OutcomeSink,
    refused?: () => void,
    hasWritten = false,
  ): void {
    const last = changes.at(-1);
    if (last === undefined) return sink.complete(outcome);
    const bytes = bytesWithPromotions(this.#context, keyspace, slot, changes, need);
    const refusal =
      (hasWritten ? undefined : refusalOfRewrites(keyspace, slot, changes, this.#context.here.name)) ??
      this.#admission.memoryRefusal(keyspace, slot, bytes) ??
      this.#admission.refusal(keyspace, slot, last.key, last.mutation, need, changes.length) ??
      this.#admission.diskRefusal(keyspace, slot, bytes, need);
    if (refusal !== undefined) {
      refused?.();
      return sink.complete(refusal);
    }
    // One more, so that the sink is called after the last record has been sent.
    let left = 1;
    let failure: Outcome | undefined;
    const each = inFrontOf(sink, written => {
      if (isFailure(written)) failure ??= written;
      if (--left === 0) sink.complete(failure ?? outcome);
    });
    const extraMs = fieldsMs(changes.length);
    const write = (): void => {
      for (const { key, mutation } of writesOf(this.#context, keyspace, slot, changes, need)) {
        left++;
        this.#write(keyspace, slot, key, mutation, need, WRITTEN, each, extraMs);
      }
    };
    if (last.mutation.isFinal && changes.length > 1) this.#context.sendTogether(write);
    else write();
    each.complete(WRITTEN);
  }

  /** @param extraMs extra timeout for the records that are written together with this one. */
  #write(
    keyspace: Keyspace,
    slot: number,
    key: Uint8Array,
    mutation: Mutation | Merge,
    need: ReplicaCount,
    outcome: Outcome,
    sink: OutcomeSink,
    extraMs = 0,
  ): void {
    const hash = keyspace.store.hashOf(key);
    if (keyspace.placement.isSingleNode) {
      if (mutation.kind === 'delete') keyspace.store.remove(slot, hash, key);
      else this.#replicator.storeLocally(keyspace, slot, hash, key, mutation);
      return keyspace.durability.complete(outcome, sink);
    }
    let delta =
      mutation.kind === 'set' ? this.#replicator.deltaTo(keyspace, slot, hash, key, mutation.value) : undefined;
    const record = this.#replicator.storeLocally(keyspace, slot, hash, key, mutation);
    if (mutation.kind === 'expire') delta = this.#replicator.unchanged(record);
    const quorum = keyspace.writeQuorum(slot, need);
    if (keyspace.durability.mayAcknowledge) this.#addOwn(quorum, keyspace, slot);
    if (quorum.reached) {
      const id = (record.value?.length ?? 0) >= LARGE_BYTES ? this.#pending.takeId() : 0;
      this.#replicator.replicateWithoutWaiting(keyspace, slot, key, record, id, delta);
      if (id !== 0) this.#context.timers.writeStarted(id);
      return sink.complete(outcome);
    }
    this.#context.counters.quorumWrites++;
    const attempt = new WriteAttempt(keyspace, slot, record, quorum);
    attempt.delta = delta;
    const write = new PendingWrite(keyspace, slot, key, mutation, need, outcome, sink, attempt);
    write.fallbacks = this.#fallbacks.missing(keyspace, slot, quorum.need);
    const id = this.#begin(write, 0, extraMs);
    this.#recent.started(record, id);
  }

  /** A write quorum of `need` per replica set, with this node and the `holders` already counted. */
  quorumHeldBy(keyspace: Keyspace, slot: number, need: ReplicaCount, holders: number): WriteQuorum {
    const quorum = keyspace.writeQuorum(slot, need);
    if (keyspace.durability.mayAcknowledge) this.#addOwn(quorum, keyspace, slot);
    for (const i of keyspace.placement.replicasOf(slot).keys()) if ((holders & (1 << i)) !== 0) quorum.add(i, false);
    return quorum;
  }

  /** Whether this node has just written the version, and `need` replicas have acknowledged it. */
  hasReplicated({ policy }: Keyspace, version: KnownVersion, need: ReplicaCount): boolean {
    return !policy.sloppy && need === policy.write && this.#recent.isAcknowledged(version);
  }

  /**
   * Blocking read repair: calls the sink once `need` replicas hold the local version or a newer one; while the slot
   * moves, `need` in each replica set. If this node is still replicating that version, it only waits for that write.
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
    const { store, policy } = keyspace;
    const ref = store.find(slot, store.hashOf(key), key);
    const version = storedVersionOf(store, ref)!;
    // A fallback replica's acknowledgement does not count for a read.
    const write = policy.sloppy ? undefined : this.#pending.get(this.#recent.idOf(version));
    if (write?.need === need && isVersion(write.attempt.record, version)) {
      write.attempt.readers ??= [];
      write.attempt.readers.push(sink);
      return;
    }
    this.#context.counters.blockingRepairs++;
    const record = store.records.read(ref);
    const quorum = this.quorumHeldBy(keyspace, slot, need, holders);
    if (quorum.reached) return sink.complete(WRITTEN);
    const attempt = new WriteAttempt(keyspace, slot, record, quorum);
    attempt.answered = holders;
    attempt.delta = this.#confirmationOf(record);
    this.#begin(new PendingWrite(keyspace, slot, key, undefined, need, WRITTEN, sink, attempt), waitedMs, 0);
  }

  /** Asynchronous read repair: sends the stored record to these owners. */
  repair(keyspace: Keyspace, slot: number, key: Uint8Array, record: StoredRecord, owners: readonly Peer[]): void {
    const wanted = keyspace.placement
      .writersOf(slot)
      .reduce((bits, peer, i) => (owners.includes(peer) ? bits | (1 << i) : bits), 0);
    this.#replicator.replicate(keyspace, slot, key, record, 0, ~wanted, this.#confirmationOf(record));
  }

  /** This node has sent its own large value already, so it sends that again only to a replica that reports it missing. */
  #confirmationOf(record: StoredRecord): ValueDelta | undefined {
    return record.dot.actor === this.#context.self ? this.#replicator.unchanged(record) : undefined;
  }

  /**
   * Sends the whole value. All deltas that are behind this one on the link will fail too, so unless it is the last, a hint
   * sends the latest version once. The replica then acknowledges their retransmissions.
   */
  onBaseMissing(from: Peer, { id, db, key }: BaseMissing): void {
    const [keyspace, slot, write] = [this.#context.keyspaces.get(db), slotOf(key), this.#pending.get(id)];
    if (write !== undefined && (write.isStoredLocally || write.attempt.wasRetransmitted)) {
      const { keyspace, slot, key, attempt } = write;
      const index = attempt.writers.indexOf(from);
      if (index >= 0) this.#replicator.replicate(keyspace, slot, key, attempt.record, id, ~(1 << index));
      return;
    }
    if (keyspace?.placement.isWrittenHere(slot)) this.#replicator.addHint(from, keyspace, slot, key);
    this.#replicator.window.acknowledged(from, id);
  }

  onReplicated(from: Peer, message: Replicated): void {
    this.#replicator.window.acknowledged(from, message.id);
    const write = this.#pending.get(message.id);
    if (this.#context.clock.isTooFarAhead(message.stamp)) return;
    this.#context.stamps.observe(message.stamp);
    if (write === undefined) return this.#context.timers.acknowledgedLate(message.id);
    // A delayed response to an earlier timestamp of this write.
    if (message.status !== 'behind' && message.stamp !== stampOf(write.attempt.record)) return;
    const index = this.#indexOf(from, write);
    const hasNewer = message.status === 'behind' || message.status === 'overtaken';
    if (hasNewer && write.mustBeNewest) return this.#contest(write, index, message);
    if (index < 0) return;
    // A fallback replica that responds `behind` has not stored this version: it holds another, or has confirmed a
    // higher timestamp to a barrier.
    if (hasNewer && index >= write.attempt.writers.length) return;
    if (message.unobserved !== undefined) write.addUnobserved(this.#context, message.unobserved);
    // An EXPIRE or an increment is `behind` only a newer value or expiry. It then counts as having happened just before
    // that, so this is an acknowledgement.
    write.attempt.markAcknowledged(index, message.status === 'rebuilding');
    if (write.attempt.quorum.reached) this.#acknowledge(write, message.id);
  }

  /** The second round of an acknowledged `SET` (`overwrites.ts`). */
  #removeUnobserved(write: PendingWrite, { totals, fieldsStamp }: UnobservedWrites): void {
    const { keyspace, slot, key, need, outcome, sink, attempt } = write;
    if (!keyspace.placement.isWrittenHere(slot))
      return sink.complete(keyspace.policy.sloppy ? outcome : SLOT_HAS_MOVED);
    const next: OutcomeSink = {
      complete: reset =>
        fieldsStamp !== NO_STAMP && !isFailure(reset)
          ? this.#deleteHiddenFields(write, fieldsStamp)
          : sink.complete(reset),
    };
    if (totals.length === 0) return next.complete(outcome);
    const reset = keyspace.store.decodable(withReset(this.#context.actors, attempt.record, totals));
    this.#write(keyspace, slot, key, { kind: 'merge', record: reset }, need, outcome, next);
  }

  /** Handles a replica that holds a newer version. */
  #contest(write: PendingWrite, index: number, message: Replicated): void {
    const { mutation, keyspace, slot, attempt } = write;
    // The read must start over to see the newer version.
    if (mutation === undefined) {
      this.#pending.remove(message.id);
      return write.sink.complete(NEWER_ELSEWHERE);
    }
    // A lower timestamp refers to an earlier attempt. An equal one is another coordinator's, whose actor sorts higher.
    if (message.stamp < stampOf(write.attempt.record)) return;
    // Session guarantees need a strict quorum.
    if (keyspace.policy.sloppy) return this.#restamp(write, mutation, message.id);
    if (index < 0) return;
    const step = attempt.contest(index, message.status, keyspace.reads.hasReadSince(slot, attempt.stampedAtRead));
    if (step === 'restamp') this.#restamp(write, mutation, message.id);
    else if (step === 'fail') this.#fail(write, message.id, REPLACED);
  }

  /** Moves pending writes to their slots' new writers. */
  ringChanged(): void {
    this.#pending.forEachPending((write, id) => {
      const { keyspace, slot, need, attempt } = write;
      attempt.moveTo(keyspace.placement.writersOf(slot), keyspace.writeQuorum(slot, need));
      if (attempt.quorum.reached) this.#acknowledge(write, id);
      else this.#send(write, id);
    });
  }

  /** Retransmits unacknowledged writes, and fails those that have timed out. */
  tick(): void {
    const { clock, limits, counters, timers } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#pending.forEachOlderThan(nowMs, limits.resendAfterMs, (write, id) => {
      const waitedMs = timers.waitedMs(write.startedMs, nowMs);
      if (write.hasTimedOut(waitedMs)) return this.#fail(write, id, write.timeoutOutcome());
      const { attempt, resendAfterMs } = write;
      if (nowMs - attempt.lastSentMs < resendAfterMs) return;
      if (waitedMs < resendAfterMs) return this.#sendToNewlyLinked(write, id, nowMs);
      counters.resends++;
      attempt.wasRetransmitted = true;
      if (this.#mayUseFallbacks(write)) write.fallbacks += attempt.quorum.missing;
      this.#send(write, id);
    });
  }

  #acknowledge(write: PendingWrite, id: number): void {
    this.#pending.remove(id);
    this.#context.timers.completed(write.startedMs);
    const { keyspace, slot, key, mutation, unobserved } = write;
    const { record, quorum } = write.attempt;
    if (mutation !== undefined && mutation.kind !== 'merge' && write.need === keyspace.policy.write)
      this.#recent.acknowledged(record);
    // Read repair concerns only the region that has read.
    if (quorum.excluded !== 0 && mutation !== undefined) this.#replicator.relay.send(keyspace, slot, key, record);
    if (unobserved === undefined) write.sink.complete(write.outcome);
    else this.#removeUnobserved(write, unobserved);
    if (write.attempt.readers !== undefined) releaseReaders(write.attempt, WRITTEN);
  }

  #fail(write: PendingWrite, id: number, outcome: Outcome): void {
    this.#pending.remove(id);
    this.#replicator.hintUnacknowledged(write.keyspace, write.slot, write.key, write.attempt.answered);
    this.#context.counters.unavailable++;
    write.sink.complete(outcome);
    releaseReaders(write.attempt, NEWER_ELSEWHERE);
  }

  /** Sends the version and starts waiting for acknowledgements. @returns the write's id. */
  #begin(write: PendingWrite, waitedMs: number, extraMs: number): number {
    write.startTimers(this.#context, waitedMs, extraMs);
    const id = this.#pending.add(write);
    this.#context.timers.writeStarted(id);
    this.#send(write, id, write.startedMs);
    this.#awaitDisk(write, id);
    return id;
  }

  /** Sends the version to the nodes whose response is still awaited. */
  #send(write: PendingWrite, id: number, nowMs = this.#context.clock.monotonicMs()): void {
    const { keyspace, slot, key, attempt } = write;
    attempt.markSent(
      this.#replicator.replicate(keyspace, slot, key, attempt.record, id, attempt.notAwaited, attempt.delta),
      nowMs,
    );
    this.#fallbacks.send(write, id);
  }

  /** A write is not in the queue of a replica that it could not be sent to, so restarted timers must not delay it. */
  #sendToNewlyLinked({ keyspace, slot, key, attempt }: PendingWrite, id: number, nowMs: number): void {
    const { record, newlyLinked } = attempt;
    if (newlyLinked !== 0)
      attempt.markSent(this.#replicator.replicate(keyspace, slot, key, record, id, ~newlyLinked), nowMs);
  }

  /** With `durability: sync` this node's own acknowledgement waits for its disk. */
  #awaitDisk(write: PendingWrite, id: number): void {
    const { keyspace, slot, attempt } = write;
    if (keyspace.durability.mayAcknowledge) return;
    attempt.awaitsDisk = true;
    keyspace.durability.flush(isDurable => {
      attempt.awaitsDisk = false;
      if (!isDurable || this.#pending.get(id)?.attempt !== attempt) return;
      this.#addOwn(attempt.quorum, keyspace, slot);
      if (attempt.quorum.reached) this.#acknowledge(write, id);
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

  #restamp(write: PendingWrite, mutation: Mutation | Merge, id: number): void {
    const { keyspace, slot, key } = write;
    if (this.#indexOf(this.#context.here, write) < 0) return this.#fail(write, id, SLOT_HAS_MOVED);
    if (this.#context.clock.wallMs() > (write.sink.deadlineMs ?? Number.POSITIVE_INFINITY))
      return this.#fail(write, id, PAST_DEADLINE);
    this.#context.counters.restamps++;
    this.#context.timers.completed(write.startedMs);
    assert(mutation.kind !== 'add', 'Cannot restamp an increment: it would count twice');
    const record = this.#replicator.storeLocally(keyspace, slot, keyspace.store.hashOf(key), key, mutation);
    assert(stampOf(record) > stampOf(write.attempt.record), 'Cannot restamp: the HLC did not advance (invariant 2)');
    const former = write.attempt;
    const { quorum } = former;
    quorum.restart();
    write.attempt = new WriteAttempt(keyspace, slot, record, quorum);
    if (keyspace.durability.mayAcknowledge) this.#addOwn(quorum, keyspace, slot);
    else this.#awaitDisk(write, id);
    this.#send(write, id);
    releaseReaders(former, NEWER_ELSEWHERE);
  }

  /** The bit of a writer or fallback replica in the attempt's bit sets, or −1. */
  #indexOf(peer: Peer, write: PendingWrite): number {
    const { keyspace, slot, attempt } = write;
    const index = attempt.writers.indexOf(peer);
    return index >= 0 || !this.#mayUseFallbacks(write) ? index : this.#fallbacks.indexOf(peer, keyspace, slot);
  }

  /** Read repair never writes to fallback replicas. */
  #mayUseFallbacks({ keyspace, mutation }: PendingWrite): boolean {
    return mutation !== undefined && this.#fallbacks.mayUseFallbacks(keyspace);
  }
}

function releaseReaders({ readers = [] }: WriteAttempt, outcome: Outcome): void {
  for (const reader of readers) reader.complete(outcome);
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
