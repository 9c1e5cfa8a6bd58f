import { MIN_HEDGE_DELAY_MS } from '../../cluster/peers/latency.ts';
import { maxRoundTripMs, type Peer } from '../../cluster/peers/peer.ts';
import {
  argumentCountOf,
  dependsOnData,
  isAtLocalLevel,
  isWrite,
  type KeyOperation,
  needsLocalQuorum,
  needsNoReplica,
  valueBytesOf,
} from '../../commands/core/key-operation.ts';
import { type Encoded, MessageType } from '../../engine-host/wire/message-type.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import { DeadlineQueue } from '../../lib/deadline-queue.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import { milliseconds } from '../../lib/milliseconds.ts';
import { transferMs } from '../../lib/transfer-ms.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { forwardedFieldsMs } from '../../records/crdt/limits.ts';
import { type Run, sinkOf } from '../../records/runs.ts';
import {
  inFrontOf,
  isFailure,
  OUT_OF_MEMORY,
  type Outcome,
  type OutcomeSink,
  outOfMemoryOn,
} from '../../storage/operations/outcome.ts';
import { joinSlotVectors, NO_ENTRIES, type SlotVector, type VectorEntry } from '../../storage/records/slot-vector.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { type ReplicationContext, ROUND_TRIPS_PER_STEP } from '../keyspace/replication-context.ts';
import { type ForwardReply, isDeclined } from '../wire/forward-messages.ts';
import type { Coordinator } from './coordinator.ts';
import type { FirstOwners, Route } from './first-owners.ts';
import { NO_DISK_SPACE } from './pending-read.ts';
import { NO_LOCAL_REPLICAS } from './replica-selection.ts';
import { SlotOrder } from './slot-order.ts';

interface PendingForward {
  readonly keyspace: Keyspace;
  /** The first of the operations, which decides where all go. There are several only in a `Run`. */
  readonly operation: KeyOperation;
  readonly operations: readonly KeyOperation[];
  readonly sink: OutcomeSink;
  readonly startedMs: number;
  /** The ring epoch whose candidates are tried. */
  readonly epoch: number;
  /** The epoch at which forwarding began. */
  readonly firstEpoch: number;
  coordinator: Peer;
  /** Bit i: candidate i has been tried. The replicas come first, then the fallback replicas. */
  tried: number;
  /** Bit i: candidate i has not run the operation, because it declined or was unreachable. */
  notRun: number;
  lastSentMs: number;
  /** Extra timeout for a large value, in either direction. */
  transferMs: number;
  /** Extra timeout for the coordinator's round trips to other regions. */
  readonly remoteMs: number;
  /** The reason that the last declining coordinator gave. */
  declined: string | undefined;
  /** Whether a candidate has responded that it does not own the slot at its epoch. */
  hasMoved: boolean;
  /** Whether it goes to the slot's first owner, and to no other. */
  isRouted: boolean;
  /**
   * Whether no node has run the operation, and it waits for another attempt: a candidate has reported it moved, as nodes
   * may lag by an epoch, or its first owner is not settled.
   */
  isWaiting: boolean;
}

/**
 * Forwards operations that this node may not coordinate to a replica of their key, whose `ForwardServer` runs them.
 *
 * A read may go to any number of replicas: it skips slow ones, and hedges to the next when a response is late. A write
 * gets a second coordinator only if the first provably has not run it: the link rejected the message, or the node
 * declined. Two coordinators would timestamp one write twice, and the second timestamp could overwrite a write that
 * came in between. If the coordinator times out, the client is told that the write may still take effect.
 *
 * An operation that belongs to the slot's first owner goes only there, and waits here while `FirstOwners` settles which
 * that is.
 *
 * Replicas in this region come first. At `local-quorum` no other may coordinate, since it would count its own region.
 *
 * In a sloppy keyspace, while no replica is reachable, writes that need no read go to a fallback replica, which may be
 * this node.
 */
export class Forwarder {
  readonly #context: ReplicationContext;
  readonly #coordinator: Coordinator;
  readonly #firstOwners: FirstOwners;
  readonly #pending: DeadlineQueue<PendingForward>;

  constructor(context: ReplicationContext, coordinator: Coordinator, firstOwners: FirstOwners) {
    this.#firstOwners = firstOwners;
    this.#context = context;
    this.#pending = new DeadlineQueue(context.firstId);
    this.#coordinator = coordinator;
  }

  get pendingCount(): number {
    return this.#pending.size;
  }

  /** Coordinates the operation, or forwards it. @param isLocal `shouldCoordinate`, if the caller has it. */
  run(keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink, isLocal?: boolean): void {
    // A node whose disk has failed rejects its clients' writes, even if another replica could take them: it needs an
    // operator.
    const { refusal } = keyspace.durability;
    if (isWrite(operation) && refusal !== undefined) sink.complete({ status: 'refused', error: refusal });
    else if (!(isLocal ?? this.shouldCoordinate(keyspace, operation))) this.forward(keyspace, operation, sink);
    else this.#coordinator.run(keyspace, operation, this.#orElsewhere(keyspace, operation, sink));
  }

  /**
   * Whether this node should coordinate the operation itself. Unless the operation belongs to the first owner, any
   * replica does, with three exceptions. While it rebuilds the slot, its record may be older than a write that it once
   * acknowledged. While its clock is skewed, it issues no timestamps. While its disk is full, it misses records. In
   * these cases it coordinates only if no other replica is in a better state.
   */
  shouldCoordinate(keyspace: Keyspace, operation: KeyOperation, route?: Route): boolean {
    route ??= this.#firstOwners.routeOf(keyspace, operation);
    if (route !== undefined) return route === this.#context.here;
    const { slot } = operation;
    const cannotTimestamp = isWrite(operation) && this.#context.clock.cannotTimestampReason !== undefined;
    if (keyspace.canReadLocally(slot) && !cannotTimestamp)
      return !keyspace.defersToPeers || !coordinatingReplicasOf(keyspace, operation).some(hasRoomToCoordinate);
    if (!keyspace.placement.ownsSlot(slot)) return false;
    const isBetter = (peer: Peer): boolean =>
      !peer.isSelf && peer.isResponsive && !peer.rebuilding && !(isWrite(operation) && peer.clockOff);
    return !coordinatingReplicasOf(keyspace, operation).some(isBetter);
  }

  /**
   * A sink for a read that this node coordinates for its own client. If the disk cannot take the newest version, it
   * leaves the read to the other owners.
   */
  #orElsewhere(keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink): OutcomeSink {
    if (!keyspace.durability.isOnDisk || isWrite(operation)) return sink;
    const complete = (outcome: Outcome): void => {
      if (!this.suitsOtherOwner(keyspace, operation, outcome)) return sink.complete(outcome);
      this.forwardElsewhere(keyspace, operation, sink, NO_DISK_SPACE);
    };
    return inFrontOf(sink, complete);
  }

  suitsOtherOwner(keyspace: Keyspace, operation: KeyOperation, outcome: Outcome): boolean {
    if (outcome.status !== 'unavailable' || outcome.reason !== NO_DISK_SPACE) return false;
    return !isWrite(operation) && this.#firstOwners.routeOf(keyspace, operation) === undefined;
  }

  forward(keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink): void {
    this.#begin(keyspace, [operation], sink);
  }

  /** Forwards an operation to any candidate but this node. @param reason for the client, if there is none. */
  forwardElsewhere(keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink, reason: string): void {
    const index = candidatesFor(keyspace, operation).indexOf(this.#context.here);
    this.#begin(keyspace, [operation], sink, index < 0 ? 0 : 1 << index, reason);
  }

  /** A run goes where its first operation belongs. */
  forwardRun(keyspace: Keyspace, run: Run): void {
    this.#begin(keyspace, run.operations, run);
  }

  /** @param declined the bits of the candidates that are known not to run the operations, for this reason. */
  #begin(
    keyspace: Keyspace,
    operations: readonly KeyOperation[],
    sink: OutcomeSink,
    declined = 0,
    reason?: string,
  ): void {
    const { clock, counters, limits } = this.#context;
    if (this.#pending.size >= limits.maxPendingOperations) {
      return sink.complete({ status: 'unavailable', reason: `${this.#pending.size} operations are being forwarded` });
    }
    counters.forwarded += operations.length;
    const [operation, last] = [operations[0]!, operations.at(-1)!];
    const replicas = keyspace.placement.replicasOf(operation.slot);
    const startedMs = clock.monotonicMs();
    const pending = {
      keyspace,
      operation,
      operations,
      sink,
      startedMs,
      epoch: this.#context.epoch,
      firstEpoch: this.#context.epoch,
      coordinator: replicas[0]!,
      tried: declined,
      notRun: declined,
      lastSentMs: startedMs,
      transferMs: transferMs(valueBytesOf(last) * replicas.length) + forwardedFieldsMs(argumentCountOf(last)),
      remoteMs: REMOTE_ROUND_TRIPS * maxRoundTripMs(replicas),
      declined: declined === 0 ? undefined : reason,
      hasMoved: false,
      isRouted: false,
      isWaiting: false,
    };
    this.#sendToNext(pending, this.#pending.add(pending));
  }

  onForwardReply(from: Peer, { id, outcomes }: ForwardReply): void {
    from.latency.responseReceived(MessageType.forward, id, this.#context.clock.monotonicMs());
    this.#firstOwners.responded(from);
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    // A read may have been sent to several coordinators, and any response will do.
    if (isWrite(pending.operation) && pending.coordinator !== from) return;
    const first = outcomes[0]!;
    if (!isDeclined(first)) return this.#deliver(id, pending, from, outcomes as readonly Outcome[]);
    pending.declined = first.reason;
    if (first.status === 'moved') pending.hasMoved = true;
    const index = candidatesFor(pending.keyspace, pending.operation).indexOf(from);
    if (index >= 0) pending.notRun |= 1 << index;
    this.#sendToNext(pending, id);
  }

  #deliver(id: number, pending: PendingForward, from: Peer, outcomes: readonly Outcome[]): void {
    const { operations, sink, startedMs } = pending;
    if (outcomes.length !== operations.length)
      throw new MalformedMessageError(`Cannot use ${outcomes.length} outcomes for ${operations.length} operations`);
    this.#pending.remove(id);
    for (let i = 0; i < outcomes.length; i++) {
      let outcome = outcomes[i]!;
      if (!isFailure(outcome)) this.#context.timers.completed(startedMs);
      else if (outcome.status === 'unavailable') this.#context.counters.unavailable++;
      else if (outcome.error === OUT_OF_MEMORY.error) outcome = outOfMemoryOn([from.name]);
      sinkOf(sink, i).complete(outcome);
    }
  }

  /** Extends the timeout, because the coordinator is sending a large value or writing many fields. */
  onLargeValueNotice(id: number, bytes: number): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    // Later operations may be queued behind this one.
    this.#context.timers.completed(pending.startedMs);
    pending.transferMs = Math.max(pending.transferMs, transferMs(bytes));
    pending.sink.extendDeadline?.(pending.transferMs);
  }

  /** Sends the operations that have waited for their first owner, in order. */
  routesChanged(): void {
    const waiting: [PendingForward, number][] = [];
    this.#pending.forEachPending((pending, id) => pending.isRouted && pending.isWaiting && waiting.push([pending, id]));
    for (const [pending, id] of waiting) if (this.#pending.get(id) === pending) this.#reroute(pending, id);
  }

  #reroute(pending: PendingForward, id: number): void {
    if (this.#firstOwners.routeOf(pending.keyspace, pending.operation) !== 'wait') this.#restart(pending, id);
  }

  /** Retries reads and declined operations with the new owners. Any other write may already have run. */
  ringChanged(): void {
    const waiting: [PendingForward, number][] = [];
    this.#pending.forEachPending((pending, id) => waiting.push([pending, id]));
    for (const [pending, id] of waiting) {
      // It was forwarded while this epoch was being adopted, so a current owner already has it.
      if (pending.epoch === this.#context.epoch) continue;
      if (!isWrite(pending.operation) || pending.isWaiting) this.#restart(pending, id);
    }
  }

  /** Starts over with the current epoch's candidates, under a new id so that they do not drop it as a duplicate. */
  #restart(before: PendingForward, id: number): void {
    this.#pending.remove(id);
    const { epoch } = this.#context;
    const untried = { tried: 0, notRun: 0, declined: undefined, hasMoved: false, isWaiting: false };
    const pending = { ...before, ...untried, epoch };
    this.#sendToNext(pending, this.#pending.add(pending));
  }

  /** Handles a broken link. Operations that the peer was to coordinate may or may not have reached it. */
  onLinkDown(peer: Peer): void {
    this.#pending.forEachPending((pending, id) => {
      // No candidate has run it, so `tick` will retry it.
      if (pending.coordinator !== peer || pending.isWaiting) return;
      if (this.mayHaveSecondCoordinator(pending.operation)) this.#sendToNext(pending, id);
      else this.#fail(id, pending, this.#indeterminate(pending, `coordinator ${peer.name} was lost`));
    });
  }

  /** Whether an operation that may have reached one coordinator can be retried on another. */
  mayHaveSecondCoordinator(operation: KeyOperation): boolean {
    return !isWrite(operation);
  }

  /** Hedges slow reads, retries declined operations, and fails those that have timed out. */
  tick(): void {
    const { clock, limits, timers } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#pending.forEachOlderThan(nowMs, MIN_HEDGE_DELAY_MS, (pending, id) => {
      const timeoutMs = this.#timeoutMsOf(pending);
      const waitedMs = timers.waitedMs(pending.startedMs, nowMs);
      if (waitedMs >= timeoutMs && pending.isWaiting) {
        this.#fail(id, pending, { status: 'unavailable', reason: pending.declined! });
      } else if (pending.isWaiting && pending.isRouted) {
        if (pending.lastSentMs < nowMs) this.#reroute(pending, id);
      } else if (pending.isWaiting) {
        // Candidates that declined may have been at an earlier epoch, and may have caught up.
        if (nowMs - pending.lastSentMs >= limits.resendAfterMs) this.#restart(pending, id);
      } else if (waitedMs >= timeoutMs) {
        const reason = `coordinator ${pending.coordinator.name} did not answer in ${milliseconds(timeoutMs)}`;
        this.#fail(id, pending, this.#indeterminate(pending, reason));
      } else if (pending.isRouted && !pending.coordinator.isSilent) {
        this.#firstOwners.expectResponse(pending.coordinator);
      } else if (this.mayHaveSecondCoordinator(pending.operation)) {
        this.#retryIfLate(pending, id, nowMs);
      }
    });
  }

  #retryIfLate(pending: PendingForward, id: number, nowMs: number): void {
    const { limits, counters } = this.#context;
    const { coordinator, operation, lastSentMs, transferMs, remoteMs } = pending;
    // A coordinator that has announced a large value takes longer than usual.
    const usualMs = transferMs > 0 ? Number.POSITIVE_INFINITY : coordinator.latency.hedgeDelayMs;
    const distanceMs = coordinator.roundTripMs + (isAtLocalLevel(operation) ? 0 : remoteMs);
    if (nowMs - lastSentMs < Math.min(usualMs, limits.resendAfterMs) + transferMs + distanceMs) return;
    this.#sendToNext(pending, id);
    if (pending.coordinator !== coordinator) counters.resends++;
  }

  #timeoutMsOf({ operation, coordinator, transferMs, remoteMs }: PendingForward): number {
    const { requestTimeoutMs, resendAfterMs } = this.#context.limits;
    const distanceMs = coordinator.roundTripMs + (isAtLocalLevel(operation) ? 0 : remoteMs);
    return requestTimeoutMs + resendAfterMs + transferMs + distanceMs;
  }

  /** Sends the operation to the best candidate that has not been tried. */
  #sendToNext(pending: PendingForward, id: number): void {
    // The bits in `tried` refer to the candidates of an earlier epoch.
    if (pending.epoch !== this.#context.epoch) return this.#restart(pending, id);
    const { keyspace, operation } = pending;
    const replicas = coordinatingReplicasOf(keyspace, operation);
    const nowMs = this.#context.clock.monotonicMs();
    pending.lastSentMs = nowMs;
    const route = this.#firstOwners.routeOf(keyspace, operation);
    pending.isRouted = route !== undefined;
    const candidates = pending.isRouted ? replicas : candidatesFor(keyspace, operation);
    const next = (): number => {
      if (route === undefined) return bestOf(candidates, replicas.length, isWrite(operation), pending.tried, nowMs);
      const index = route === 'wait' ? -1 : candidates.indexOf(route);
      return index >= 0 && (pending.tried & (1 << index)) === 0 ? index : -1;
    };
    for (let index = next(); index >= 0; index = next()) {
      pending.tried |= 1 << index;
      const candidate = candidates[index]!;
      if (candidate.isSelf) return this.#runHere(pending, id);
      const message = this.#encode(id, pending, candidate);
      if (pending.isRouted ? this.#context.sendBatched(candidate, message) : this.#context.send(candidate, message)) {
        pending.isWaiting = false;
        pending.coordinator = candidate;
        // A read that waits for another region says nothing about the candidate's speed.
        const isSample = !isWrite(operation) && (pending.remoteMs === 0 || isAtLocalLevel(operation));
        if (isSample) candidate.latency.requestSent(MessageType.forward, id, nowMs);
        return;
      }
      pending.notRun |= 1 << index;
    }
    if (pending.isRouted) {
      pending.isWaiting = true;
      pending.declined ??= NOT_SETTLED;
      return;
    }
    // A read that was sent somewhere may still get a response.
    const mayHaveRun = pending.tried & ~pending.notRun;
    if (!isWrite(operation) && replicas.some((peer, i) => mayHaveRun & (1 << i) && peer.linked)) return;
    pending.isWaiting = pending.hasMoved;
    if (pending.isWaiting) return;
    const none = replicas.length === 0 ? NO_LOCAL_REPLICAS : `0 of ${replicas.length} replicas are reachable`;
    const reason = pending.declined ?? none;
    this.#fail(id, pending, { status: 'unavailable', reason });
  }

  /** A session may have seen whatever this node has as an owner, so an operation must not miss that either. */
  #encode(id: number, { keyspace, operations, firstEpoch }: PendingForward, to: Peer): Encoded {
    const { forwardMessages, self: actor, epoch, clock, stamps } = this.#context;
    const vectorOf = (operation: KeyOperation): SlotVector => {
      const { slot, session = NO_ENTRIES } = operation;
      const mayHaveSeen = dependsOnData(operation) && (keyspace.placement.ownsSlot(slot) || epoch !== firstEpoch);
      const vector = mayHaveSeen ? joinSlotVectors(keyspace.vectors.of(slot, to), session) : session;
      return this.#context.clusterVersion() >= SINCE.slotVectors ? vector : vector.map(this.#withRunningProcess);
    };
    // On the bus 0 means that there is no session, and a new process has no timestamp yet.
    const afterStamp = keyspace.hasSessions ? Math.max(1, stamps.last) : undefined;
    const sentAtMs = this.#context.clusterVersion() >= SINCE.forwardedRuns ? Math.floor(clock.wallMs()) : undefined;
    const sent = sentAtMs === undefined ? [{ ...operations[0]!, deadlineMs: undefined }] : operations;
    return forwardMessages.encodeForward({ id, actor, epoch, operations: sent, sentAtMs, afterStamp }, vectorOf);
  }

  /** A node of 0.8.0 would wait for an ended process for ever. Its successor has what is left of its records. */
  readonly #withRunningProcess = (entry: VectorEntry): VectorEntry => {
    const { actors, peers, processes } = this.#context;
    const node = nodeOfActor(actors.nameOf(entry.actor));
    const isComplete = peers.some(({ name, rebuilding }) => name === node && !rebuilding);
    const running = isComplete && entry.kind !== 'lag' ? processes.actorOf(node) : undefined;
    return running === undefined ? entry : { ...entry, actor: actors.intern(running) };
  };

  /** Coordinates locally, as a fallback replica or because this node now owns the slot. */
  #runHere({ keyspace, operation, operations, sink }: PendingForward, id: number): void {
    this.#pending.remove(id);
    if (operations.length === 1)
      return this.#coordinator.run(keyspace, operation, this.#orElsewhere(keyspace, operation, sinkOf(sink, 0)));
    const order: SlotOrder = new SlotOrder(operations, index => {
      const complete = (outcome: Outcome): void => {
        sinkOf(sink, index).complete(outcome);
        order.done(index);
      };
      this.run(keyspace, operations[index]!, { complete });
    });
    order.startAll();
  }

  #fail(id: number, { operations, sink }: PendingForward, outcome: Outcome): void {
    this.#pending.remove(id);
    this.#context.counters.unavailable += operations.length;
    sink.complete(outcome);
  }

  #indeterminate(pending: PendingForward, what: string): Outcome {
    const reason = isWrite(pending.operation) ? `${what}; the write may yet appear` : what;
    return { status: 'unavailable', reason };
  }
}

/** A coordinator may read, compare fields and read those, and then write. */
const REMOTE_ROUND_TRIPS = 2 * ROUND_TRIPS_PER_STEP;

export const NOT_SETTLED = 'the owners of the slot are changing its coordinator';

function hasRoomToCoordinate(peer: Peer): boolean {
  return peer.isResponsive && !peer.isDiskFull && !peer.rebuilding && !peer.clockOff;
}

/** The replicas that may coordinate the operation. */
function coordinatingReplicasOf({ placement }: Keyspace, operation: KeyOperation): readonly Peer[] {
  return needsLocalQuorum(operation) ? placement.localReplicasOf(operation.slot) : placement.replicasOf(operation.slot);
}

/** The nodes that may coordinate the operation: the replicas, then the fallback replicas if they may. */
function candidatesFor(keyspace: Keyspace, operation: KeyOperation): readonly Peer[] {
  const { placement, policy } = keyspace;
  const replicas = coordinatingReplicasOf(keyspace, operation);
  if (!policy.sloppy || !needsNoReplica(operation)) return replicas;
  return [...replicas, ...placement.fallbacksOf(operation.slot)];
}

/**
 * The index of the best candidate whose bit is not set in `tried`; −1 if none is left. Ties go to the first in this
 * region, so that its writes of a key share a coordinator. A read prefers a much faster one.
 */
function bestOf(
  candidates: readonly Peer[],
  replicaCount: number,
  writes: boolean,
  tried: number,
  nowMs: number,
): number {
  let best = -1;
  let bestScore = -1;
  for (let i = 0; i < candidates.length; i++) {
    if ((tried & (1 << i)) !== 0) continue;
    const candidate = candidates[i]!;
    const score = scoreOf(candidate, i >= replicaCount, writes);
    if (score < bestScore || (score === bestScore && !winsTie(candidate, candidates[best], writes, nowMs))) continue;
    best = i;
    bestScore = score;
  }
  return best;
}

function winsTie(peer: Peer, earlier: Peer | undefined, writes: boolean, nowMs: number): boolean {
  if (earlier === undefined) return false;
  if (peer.isRemote !== earlier.isRemote) return earlier.isRemote;
  return !writes && earlier.latency.isFarAbove(peer.latency, nowMs);
}

/**
 * Ranks candidates: reachable replicas with all their data, those with a full disk, other reachable replicas, reachable
 * fallback replicas, other linked replicas, the remaining replicas. Below 0: never to be tried.
 */
function scoreOf(peer: Peer, isFallback: boolean, needsClock: boolean): number {
  if (needsClock && peer.clockOff) return isFallback ? -1 : 0;
  if (isFallback) return peer.isResponsive ? 1.5 : -1;
  const isCurrent = peer.linked && !peer.rebuilding && !peer.isUnwilling;
  return (peer.isResponsive ? 2 : 0) + (isCurrent ? (peer.isDiskFull ? 0.5 : 1) : 0);
}
