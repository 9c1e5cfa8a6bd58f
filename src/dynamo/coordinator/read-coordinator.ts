import { MIN_HEDGE_DELAY_MS } from '../../cluster/peers/latency.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import type { KeyOperation, ReadOperation } from '../../commands/core/key-operation.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import { DeadlineQueue } from '../../lib/deadline-queue.ts';
import { fieldMapKeyOf } from '../../lib/field-key.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import { milliseconds } from '../../lib/milliseconds.ts';
import { transferMs } from '../../lib/transfer-ms.ts';
import { type Outcome, type OutcomeSink, READ_NOTHING, staleError } from '../../storage/operations/outcome.ts';
import { StoredValue } from '../../storage/operations/stored-value.ts';
import { versionOf } from '../../storage/records/versions.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { applyForReader, type ReplicationContext, ROUND_TRIPS_PER_STEP } from '../keyspace/replication-context.ts';
import type { ReplicaReadReply } from '../wire/replica-messages.ts';
import { BatchedReads } from './batched-reads.ts';
import { FieldComparisons, type OtherFields } from './field-comparisons.ts';
import { hasSpareReplica, readFields, recordDifferingFields } from './field-reads.ts';
import type { FirstOwners } from './first-owners.ts';
import {
  beginQuorum,
  type KeyRead,
  LocalRecordView,
  MOVED,
  NO_DISK_SPACE,
  type PendingRead,
  type ReadContinuation,
  type ReadResult,
} from './pending-read.ts';
import { TOO_DIFFERENT } from './range-comparisons.ts';
import { hasResponded, type ReadDecision, type ReadPurpose } from './read-quorum.ts';
import { ReadRepair } from './read-repair.ts';
import { isPreferredReplica, rebuildAdvice } from './replica-selection.ts';
import type { WriteCoordinator } from './write-coordinator.ts';

/** Forwards an operation that has had no effect yet to a node that may run it. */
export type ForwardOperation = (keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink) => void;

/** `behind-session`: R owners have responded, but a witness for the client's session has not. */
type ReadState = ReadDecision | 'behind-session';

const ALL = Number.POSITIVE_INFINITY;
const NO_OTHERS: readonly OtherFields[] = [];
const FOUND_BY_ALL: ReadResult = { status: 'found', reason: '', everyReplicaResponded: true };
const FOUND: ReadResult = { status: 'found', reason: '', everyReplicaResponded: false };

/**
 * Quorum reads. The coordinator waits for R responses and returns the newest version by record order,
 * never by majority vote. Every record received is merged into the local store, so the store holds the result once
 * enough replicas have responded. `ReadRepair` then updates the stale ones.
 *
 * It queries only as many replicas as it needs, and skips slow ones. When a response is late, it queries the others too
 * (a hedged request, or speculative retry). `ReadQuorum` decides when the responses suffice. A session's witnesses must
 * respond too. At a local level, other regions are queried only for the session's sake, or at `local-one` if no owner
 * in this region can respond.
 */
export class ReadCoordinator {
  readonly #context: ReplicationContext;
  readonly #pending: DeadlineQueue<PendingRead>;
  readonly #found = new StoredValue();
  readonly #repair: ReadRepair;
  readonly #firstOwners: FirstOwners;
  readonly #forward: ForwardOperation;
  readonly batched: BatchedReads;
  readonly comparisons: FieldComparisons;

  constructor(
    context: ReplicationContext,
    writes: WriteCoordinator,
    firstOwners: FirstOwners,
    forward: ForwardOperation,
  ) {
    this.#firstOwners = firstOwners;
    this.#forward = forward;
    this.#context = context;
    this.#repair = new ReadRepair(context, writes, (read, reason) => this.#readAgain(read, reason));
    this.comparisons = new FieldComparisons(context);
    this.batched = new BatchedReads(context);
    this.#pending = new DeadlineQueue(context.firstId);
  }

  get pendingCount(): number {
    return this.#pending.size + this.batched.size + this.comparisons.size;
  }

  /** Reads for a client, or forwards the read if its slot moves away. */
  readFor(keyspace: Keyspace, operation: ReadOperation, sink: OutcomeSink): void {
    const { slot, key, need, witnesses } = operation;
    if (witnesses === undefined && keyspace.canReadLocally(slot) && keyspace.placement.needOf(need) === 1) {
      // Most reads of an MGET need no more than this node's store.
      const found = this.liveHere(keyspace, slot, key);
      if (found !== undefined) return sink.complete({ status: 'read', found });
    }
    this.readBatched(keyspace, operation, result => {
      if (result.status === 'moved') return this.#forward(keyspace, operation, sink);
      if (result.status !== 'found') return sink.complete(failureOf(result));
      const string = result.repaired === undefined ? this.liveHere(keyspace, slot, key) : result.repaired.found;
      const found = string ?? keyspace.findCollection(key, operation.maxValueBytes > 0);
      sink.complete(found === undefined ? READ_NOTHING : { status: 'read', found });
    });
  }

  /** The key's live string in this node's store. The next call reuses the returned object. */
  liveHere(keyspace: Keyspace, slot: number, key: Uint8Array, wallMs?: number): StoredValue | undefined {
    const store = keyspace.storeOf(slot);
    const { ref } = store.seek(key);
    if (ref === 0 || !store.records.isLive(ref, wallMs ?? this.#context.clock.wallMs())) return undefined;
    return this.#found.at(store, ref);
  }

  /** Like `read`, for a command that only reads. A writer would often find its version outdated. */
  readBatched(keyspace: Keyspace, request: KeyRead, done: ReadContinuation): void {
    const settle = (isConfirmed: boolean, startedMs?: number): void => {
      if (isConfirmed) done(FOUND);
      else if (keyspace.placement.ownsSlot(request.slot)) this.read(keyspace, request, 'value', done, startedMs);
      else done(MOVED);
    };
    const { unconfirmedSinceMs } = request;
    if (unconfirmedSinceMs !== undefined || !this.batched.add(keyspace, request, settle))
      settle(false, unconfirmedSinceMs);
  }

  /** Merges the newest version that R replicas hold into the local store. This node must own the slot. */
  read(keyspace: Keyspace, request: KeyRead, purpose: ReadPurpose, done: ReadContinuation, sinceMs?: number): void {
    const { clock, limits, counters } = this.#context;
    const here = new LocalRecordView(this.#context, keyspace, request);
    if (purpose === 'value' && this.#isDecidedLocally(request, here)) return done(FOUND);
    const startedMs = sinceMs ?? clock.monotonicMs();
    const quorum = beginQuorum(keyspace, request);
    const read: PendingRead = {
      request,
      purpose,
      done,
      startedMs,
      here,
      known: here.isPrematurelyExpired ? undefined : here.version,
      knownFields: keyspace.collections.digestOf(here.key),
      quorum,
      otherFields: NO_OTHERS,
      lastSentMs: 0,
      lateAtMs: 0,
      transferMs: 0,
      roundTripMs: 0,
      lacks: undefined,
    };
    const state = this.#stateOf(read);
    if (state === 'decided') return this.#finish(read);
    let possible = quorum.counted;
    for (const owner of quorum.owners) if (!owner.peer.isSelf && owner.peer.alive && quorum.counts(owner)) possible++;
    if (possible < quorum.need)
      return this.#fail(read, `${possible} of ${quorum.need} replicas can answer${adviceFor(read)}`);
    if (this.pendingCount >= limits.maxPendingOperations) {
      return this.#fail(read, `${this.pendingCount} reads are waiting for replicas`);
    }
    if (quorum.reached) counters.missesAsked++;
    else counters.quorumReads++;
    const id = this.#pending.add(read);
    // For example, after a batched read has timed out.
    const isLate = clock.monotonicMs() - startedMs >= MIN_HEDGE_DELAY_MS;
    this.#query(read, id, isLate || quorum.reached ? ALL : quorum.need - quorum.counted, state);
  }

  /** What `ReadQuorum` would decide at R = 1 without any response, at a fraction of the cost. */
  #isDecidedLocally(request: KeyRead, here: LocalRecordView): boolean {
    const { keyspace, slot } = here;
    if (keyspace.placement.needOf(request.need) !== 1 || keyspace.rebuild.isPending(slot)) return false;
    return !here.isUnknown && !here.isPrematurelyExpired && request.witnesses === undefined;
  }

  onReadReply(from: Peer, reply: ReplicaReadReply): void {
    from.latency.responseReceived(MessageType.read, reply.id, this.#context.clock.monotonicMs());
    const read = this.#pending.get(reply.id);
    const owner = read?.quorum.owners.find(({ peer }) => peer === from);
    if (read === undefined || owner === undefined || hasResponded(owner)) return;
    const { keyspace, slot, key } = read.here;
    if (reply.record !== undefined) {
      // The result comes from the local store. So if the store cannot take the record, the response must not count.
      if (!keyspace.durability.hasBufferSpace || !keyspace.canHold(key, reply.record)) {
        read.lacks = keyspace.durability.hasBufferSpace && keyspace.store.memory.hasSpace ? 'disk' : 'memory';
        return;
      }
      applyForReader(this.#context, from, keyspace, slot, key, reply.record);
    }
    recordDifferingFields(read, { peer: from, summary: reply.fields }, this.#isNeeded(read, from, reply.rebuilding));
    const held = reply.status === 'same' ? read.known : reply.record && versionOf(reply.record);
    read.quorum.add(owner, reply.rebuilding ? 'rebuilding' : 'complete', held);
    this.#advance(read, reply.id);
  }

  /** Whether a response is that of a session's witness, or may count towards R. */
  #isNeeded({ request, quorum, purpose }: PendingRead, from: Peer, isRebuilding: boolean): boolean {
    const isWitness = request.witnesses?.some(actor => nodeOfActor(this.#context.actors.nameOf(actor)) === from.name);
    return isWitness === true || !(isRebuilding || (purpose === 'value' && quorum.need === 1 && quorum.reached));
  }

  /** Queries the new owners of slots that have moved, or ends the read with `MOVED` if this node is no longer one. */
  ringChanged(): void {
    this.#pending.forEachPending((read, id) => {
      const { keyspace, slot } = read.here;
      const { owners } = read.quorum;
      const now = keyspace.placement.replicasOf(slot);
      if (now.length === owners.length && now.every((peer, i) => peer === owners[i]!.peer)) return;
      if (!keyspace.placement.ownsSlot(slot)) {
        this.#pending.remove(id);
        return read.done(MOVED);
      }
      read.quorum = beginQuorum(keyspace, read.request);
      read.otherFields = NO_OTHERS;
      this.#query(read, id, read.quorum.need - read.quorum.counted);
      this.#advance(read, id);
    });
    this.batched.ringChanged();
  }

  /** Extends the timeout, because the replica is sending a large value. */
  onLargeValueNotice(from: Peer, id: number, bytes: number): void {
    const read = this.#pending.get(id);
    if (read === undefined) return;
    read.transferMs = Math.max(read.transferMs, transferMs(bytes));
    for (const owner of read.quorum.owners) if (owner.peer === from) owner.isSending = true;
  }

  /** Hedges slow reads, and fails those that have timed out. */
  tick(): void {
    const { clock, limits, counters, timers } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#pending.forEachOlderThan(nowMs, limits.resendAfterMs, (read, id) => {
      const state = this.#stateOf(read, true);
      if (state === 'decided') timers.completed(read.startedMs);
      const waitedMs = timers.waitedMs(read.startedMs, nowMs);
      if (state === 'decided' || waitedMs >= this.#timeoutMsOf(read, state)) return this.#end(read, id, state);
      // A frozen owner is found out by heartbeats, and then no read waits for it.
      for (const owner of read.quorum.owners) if (!hasResponded(owner)) this.#firstOwners.expectResponse(owner.peer);
      const silentMs = Math.min(waitedMs, nowMs - read.lastSentMs);
      if (silentMs < limits.resendAfterMs + read.transferMs + read.roundTripMs) return;
      for (const owner of read.quorum.owners) owner.isQueried = hasResponded(owner) || owner.isSending === true;
      if (this.#query(read, id, ALL, state) > 0) counters.resends++;
    });
    this.#pending.forEachOlderThan(nowMs, MIN_HEDGE_DELAY_MS, (read, id) => {
      // A replica that has announced a large value is not late.
      const isLate = nowMs >= read.lateAtMs && read.transferMs === 0;
      if (isLate && this.#query(read, id, ALL) > 0) counters.resends++;
    });
    this.batched.tick();
    this.comparisons.tick();
  }

  /** @param isOverdue whether an inconclusive read may end now. The session is then checked in that state too. */
  #stateOf(read: PendingRead, isOverdue = false): ReadState {
    const decision = read.quorum.decide(read.purpose, read.here);
    const mayEnd = decision === 'decided' || (decision === 'inconclusive' && isOverdue);
    return mayEnd && this.#silentWitnessOf(read) !== undefined ? 'behind-session' : decision;
  }

  /** The response of a later process of its node does not count. */
  #silentWitnessOf({ request, quorum }: PendingRead): string | undefined {
    const { actors, processes } = this.#context;
    const hasAnswered = (name: string): boolean =>
      quorum.owners.some(owner => hasResponded(owner) && processes.actorOf(owner.peer.name) === name);
    return request.witnesses?.map(actor => actors.nameOf(actor)).find(name => !hasAnswered(name));
  }

  #timeoutMsOf(read: PendingRead, state: ReadState): number {
    const { requestTimeoutMs, sessionTimeoutMs } = this.#context.limits;
    const remoteMs = ROUND_TRIPS_PER_STEP * read.roundTripMs;
    return (state === 'behind-session' ? sessionTimeoutMs : requestTimeoutMs) + remoteMs + read.transferMs;
  }

  /** Queries the best `count` owners that have not been queried. @returns the number of requests sent. */
  #query(read: PendingRead, id: number, count: number, state?: ReadState): number {
    const { messages, epoch, clock } = this.#context;
    const { keyspace, key } = read.here;
    const nowMs = clock.monotonicMs();
    const unqueried = read.quorum.owners.filter(
      owner =>
        !owner.isQueried &&
        owner.peer !== read.request.avoided &&
        (state === 'behind-session' || read.quorum.isEligible(owner)),
    );
    let queried = 0;
    while (queried < count && unqueried.length > 0) {
      const owner = unqueried.reduce((best, each) => (isPreferredReplica(each.peer, best.peer, nowMs) ? each : best));
      unqueried.splice(unqueried.indexOf(owner), 1);
      const { peer } = owner;
      if (!this.#context.send(peer, messages.encodeRead(id, epoch, keyspace.db, key, read.known))) continue;
      peer.latency.requestSent(MessageType.read, id, nowMs);
      owner.isQueried = true;
      read.lastSentMs = nowMs;
      read.lateAtMs = Math.max(read.lateAtMs, nowMs + peer.hedgeDelayMs);
      read.roundTripMs = Math.max(read.roundTripMs, peer.roundTripMs);
      queried++;
    }
    return queried;
  }

  /** Ends the read if it is decided. If R responses are inconclusive, queries the remaining owners. */
  #advance(read: PendingRead, id: number): void {
    const state = this.#stateOf(read);
    if (state === 'decided') {
      this.#context.timers.completed(read.startedMs);
      this.#end(read, id, state);
    } else if (state !== 'below-quorum') {
      this.#query(read, id, ALL, state);
    }
  }

  /** Ends a read that is decided or has timed out. */
  #end(read: PendingRead, id: number, state: ReadState): void {
    this.#pending.remove(id);
    if (state !== 'decided' && read.lacks !== undefined)
      return this.#fail(
        read,
        read.lacks === 'disk' ? NO_DISK_SPACE : 'this node has no memory for the version of another replica',
      );
    switch (state) {
      case 'decided':
      case 'inconclusive':
        return this.#finish(read);
      case 'behind-session': {
        const node = nodeOfActor(this.#silentWitnessOf(read)!);
        const reason = `this session has seen data on ${node} that the reachable replicas may lack`;
        return read.done({ status: 'stale', reason, everyReplicaResponded: false });
      }
      case 'below-quorum': {
        const { counted, need } = read.quorum;
        const waited = milliseconds(this.#timeoutMsOf(read, state));
        return this.#fail(read, `${counted} of ${need} replicas answered in ${waited}${adviceFor(read)}`);
      }
    }
  }

  /** Completes a read that has enough responses: read repair first, then the fields. */
  #finish(read: PendingRead): void {
    if (read.otherFields.length > 0) {
      const done: ReadContinuation = result =>
        result.status === 'found' ? this.#readFields(read, result) : read.done(result);
      return this.#finish({ ...read, otherFields: NO_OTHERS, done });
    }
    const { keyspace, slot } = read.here;
    const { quorum } = read;
    if (quorum.need > 1) keyspace.reads.record(slot);
    const result = quorum.owners.every(hasResponded) ? FOUND_BY_ALL : FOUND;
    this.#repair.complete(read, result);
  }

  /**
   * @param result the result for the key itself.
   * @param readsMap whether to read the key's field map too, in which a replica may have the fields.
   */
  #readFields(read: PendingRead, result: ReadResult, readsMap = true): void {
    const { here, request, otherFields } = read;
    const { keyspace, slot, key } = here;
    const wanted = request.fields;
    const done: ReadContinuation = ofFields => {
      // A promoted map may have brought fields whose records the replica has deleted since.
      if (readsMap && ofFields.status === 'found' && keyspace.store.fieldMaps.hasPromoted(slot, key))
        return this.#readFields(read, result, false);
      // The merged fields or expiry may have deleted all local fields. Whether the key exists then depends on the rest.
      const isUncertain = ofFields.status === 'found' && wanted !== 'all' && keyspace.placement.ownsSlot(slot);
      if (!isUncertain || keyspace.findCollection(key) !== undefined) return read.done(ofFields);
      this.#readFields({ ...read, request: { ...request, fields: 'all' } }, result);
    };
    const hasSpare = hasSpareReplica(read);
    this.comparisons.find(keyspace, key, wanted, otherFields, hasSpare, fieldKeys => {
      if (fieldKeys === TOO_DIFFERENT && hasSpare)
        return this.#readAgain({ ...read, request: { ...request, avoided: otherFields[0]!.peer } }, fieldKeys);
      if (typeof fieldKeys === 'string') return this.#readAgain(read, fieldKeys);
      const recordKeys = readsMap ? [fieldMapKeyOf(key), ...fieldKeys] : fieldKeys;
      readFields({ ...read, done }, result, recordKeys, (field, purpose, next) =>
        this.read(keyspace, field, purpose, next),
      );
    });
  }

  /** Retries a read. @param reason the error text for the client if no time is left. */
  #readAgain(read: PendingRead, reason: string): void {
    const { here, request, purpose, done, startedMs } = read;
    const { clock, limits, timers } = this.#context;
    if (!here.keyspace.placement.ownsSlot(here.slot)) return done(MOVED);
    if (
      timers.waitedMs(startedMs, clock.monotonicMs()) >=
      limits.requestTimeoutMs + ROUND_TRIPS_PER_STEP * read.roundTripMs
    )
      return this.#fail(read, reason);
    this.read(here.keyspace, request, purpose, done, startedMs);
  }

  #fail(read: PendingRead, reason: string): void {
    this.#context.counters.unavailable++;
    read.done({ status: 'unavailable', reason, everyReplicaResponded: false });
  }
}

function adviceFor({ quorum }: PendingRead): string {
  return rebuildAdvice(quorum.owners.filter(owner => quorum.counts(owner)).map(({ peer }) => peer));
}

/** The client's outcome for a failed read. */
export function failureOf({ status, reason }: ReadResult): Outcome {
  return status === 'stale' ? staleError(reason) : { status: 'unavailable', reason };
}
