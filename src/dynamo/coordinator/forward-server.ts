import type { Peer } from '../../cluster/peers/peer.ts';
import { dependsOnData, type KeyOperation, needsNoReplica, onThisClock } from '../../commands/core/key-operation.ts';
import { DeadlineQueue } from '../../lib/deadline-queue.ts';
import { bytesTransferredIn } from '../../lib/transfer-ms.ts';
import { DetachedValue } from '../../storage/operations/detached-value.ts';
import { isFailure, type Outcome, type OutcomeSink, WRITTEN } from '../../storage/operations/outcome.ts';
import { MAX_EXPECTED, NO_RECORD } from '../../storage/record-store.ts';
import type { SlotVector } from '../../storage/records/slot-vector.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { announceLargeValue } from '../keyspace/large-values.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { type Declined, type Forward, maxReplyBytesOf } from '../wire/forward-messages.ts';
import type { Coordinator } from './coordinator.ts';
import type { FirstOwners } from './first-owners.ts';
import { type Forwarder, NOT_SETTLED } from './forwarder.ts';
import { NO_DISK_SPACE } from './pending-read.ts';
import { ReplayWindows } from './replay-window.ts';
import { LARGE_BYTES } from './send-window.ts';
import { SlotOrder } from './slot-order.ts';
import { UnsentReplies } from './unsent-replies.ts';

/** A message whose operations this node coordinates. */
interface Served {
  readonly startedMs: number;
  readonly extendDeadline: (extraMs: number) => void;
  /** The extension that the forwarding node has been sent, because this node's replicas are busy. */
  extendedMs: number;
  /** Set while the reply waits in the long lane to this peer. */
  repliedTo: Peer | undefined;
}

/**
 * Runs the operations that other nodes forward (`forwarder.ts`), at most once however many duplicates arrive. It accepts
 * or declines a message as a whole, by its first operation. What belongs to an earlier owner it passes on, since the
 * sender may be unable to reach that one.
 */
export class ForwardServer {
  readonly #context: ReplicationContext;
  readonly #coordinator: Coordinator;
  readonly #firstOwners: FirstOwners;
  readonly #forwarder: Forwarder;
  readonly #served = new DeadlineQueue<Served>(1);
  readonly #replies: UnsentReplies;
  readonly #received = new ReplayWindows();

  constructor(context: ReplicationContext, coordinator: Coordinator, firstOwners: FirstOwners, forwarder: Forwarder) {
    this.#context = context;
    this.#coordinator = coordinator;
    this.#firstOwners = firstOwners;
    this.#forwarder = forwarder;
    this.#replies = new UnsentReplies(context);
  }

  /** Whether other nodes are waiting for this one. */
  get isServing(): boolean {
    return this.#served.size > 0;
  }

  onForward(from: Peer, message: Forward): void {
    const context = this.#context;
    const { id, actor, isLong, epoch, operations } = message;
    // Short messages overtake long ones, so these have a window of their own.
    if (!this.#received.admit(2 * actor + (isLong ? 1 : 0), id)) return void context.counters.forwardCopiesDropped++;
    const first = operations[0]!;
    const keyspace = context.keyspaces.get(first.db);
    if (epoch !== context.epoch) context.sawEpoch(from, epoch);
    if (keyspace === undefined || !mayCoordinate(keyspace, first)) {
      context.counters.misdirected++;
      const reason = `slot ${first.slot} has other owners at ring epoch ${context.epoch}`;
      return this.#decline(from, id, { status: 'moved', reason });
    }
    const isRouted = this.#firstOwners.routeOf(keyspace, first) !== undefined;
    if (isRouted && !this.#acceptsRouted(from, epoch))
      return this.#decline(from, id, { status: 'moved', reason: NOT_SETTLED });
    const reason = this.#coordinator.declineReason(keyspace, first);
    if (reason === undefined) this.#serve(from, keyspace, message, isRouted);
    else this.#decline(from, id, { status: 'declined', reason });
  }

  /**
   * A willing node passes an operation only to an earlier owner, so it cannot go round in circles. What a peer has sent
   * before it confirmed this node's term may have waited through a stall, and its client may have given up.
   */
  #acceptsRouted(from: Peer, epoch: number): boolean {
    return this.#firstOwners.isWilling && epoch === this.#context.epoch && !this.#firstOwners.awaits(from);
  }

  #serve(from: Peer, keyspace: Keyspace, message: Forward, isRouted: boolean): void {
    const context = this.#context;
    const { clock, timers, stamps } = context;
    const { id, operations, sentAtMs, afterStamp } = message;
    if (afterStamp !== undefined && !clock.isTooFarAhead(afterStamp)) stamps.observe(afterStamp);
    // The extension is encoded as the size of a value that takes as long.
    const extendDeadline = (ms: number): void =>
      announceLargeValue(context, from, 'forward', id, bytesTransferredIn(ms));
    const startedMs = clock.monotonicMs();
    const served: Served = { startedMs, extendDeadline, extendedMs: 0, repliedTo: undefined };
    const entry = this.#served.add(served);
    const aheadMs = sentAtMs === undefined ? 0 : Math.floor(clock.wallMs()) - sentAtMs;
    const outcomes = new Array<Outcome>(operations.length).fill(WRITTEN);
    const seen: (SlotVector | undefined)[] = [];
    const longMessages = context.longMessagesTo(from);
    let left = operations.length;
    const collect = (index: number, outcome: Outcome): void => {
      if (afterStamp !== undefined && !isFailure(outcome))
        seen[index] = outcome.seen ?? seenBy(context, keyspace, operations[index]!, sentAtMs === undefined);
      outcomes[index] = --left === 0 ? outcome : detached(outcome);
      if (left > 0) return;
      const followsLong = context.longMessagesTo(from) !== longMessages && mayBeReadEarly(keyspace, operations);
      if (followsLong) served.repliedTo = from;
      else this.#served.remove(entry);
      if (operations.length === 1 && this.#forwarder.suitsOtherOwner(keyspace, operations[0]!, outcome))
        return this.#decline(from, id, { status: 'declined', reason: NO_DISK_SPACE });
      this.#reply(from, message, outcomes, seen, isRouted, followsLong);
    };
    const order: SlotOrder = new SlotOrder(operations, (index, hasWaited) => {
      if (hasWaited) timers.completed(startedMs);
      // The router has prefetched the first keys.
      else if (index > 0 && index % MAX_EXPECTED === 0)
        keyspace.store.prefetcher.lookAheadOfWrites(operations.slice(index).map(({ key }) => key));
      const operation = onThisClock(operations[index]!, aheadMs);
      if (this.#coordinator.trySetForPeer(keyspace, operation)) {
        collect(index, WRITTEN);
        return order.done(index);
      }
      const complete = (outcome: Outcome): void => {
        collect(index, outcome);
        order.done(index);
      };
      this.#run(keyspace, this.#asReceivedFrom(from, keyspace, operation), { complete, extendDeadline });
    });
    order.startAll();
  }

  #asReceivedFrom(from: Peer, keyspace: Keyspace, operation: KeyOperation): KeyOperation {
    if (operation.kind !== 'transaction' || operation.isWrite) return operation;
    const isFromFirstOwner = this.#firstOwners.firstOwnerOf(keyspace, operation.slot) === from;
    return isFromFirstOwner ? { ...operation, isFromFirstOwner } : operation;
  }

  #run(keyspace: Keyspace, operation: KeyOperation, sink: OutcomeSink): void {
    const route = this.#firstOwners.routeOf(keyspace, operation);
    if (route === this.#context.here || (route === undefined && mayCoordinate(keyspace, operation)))
      this.#coordinator.run(keyspace, operation, sink);
    else this.#forwarder.forward(keyspace, operation, sink);
  }

  /**
   * A reply to routed writes follows their records on the link, so that the other clients of its node can read them.
   *
   * @param followsLong whether a record has gone into the long lane.
   */
  #reply(
    to: Peer,
    { id, operations, sentAtMs }: Forward,
    outcomes: readonly Outcome[],
    seen: readonly (SlotVector | undefined)[],
    isRouted: boolean,
    followsLong: boolean,
  ): void {
    const context = this.#context;
    const maxBytes = maxReplyBytesOf(operations.at(-1)!);
    const length = lengthOf(outcomes.at(-1)!);
    announceLargeValue(context, to, 'forward', id, length <= maxBytes ? length : 0);
    const encoded = context.forwardMessages.encodeReply({ id, outcomes }, maxBytes, seen, sentAtMs !== undefined);
    if (!isRouted || !context.sendBatched(to, encoded, followsLong)) this.#replies.send(to, encoded);
  }

  #decline(to: Peer, id: number, declined: Declined): void {
    this.#replies.send(to, this.#context.forwardMessages.encodeReply({ id, outcomes: [declined] }, 0));
  }

  /** When the timers of a forwarded operation restart here, the forwarding node must wait longer too. */
  tick(): void {
    const { clock, limits, timers } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#replies.tick();
    this.#served.forEachOlderThan(nowMs, limits.resendAfterMs, (served, entry) => {
      const { startedMs, repliedTo } = served;
      const waitedMs = timers.waitedMs(startedMs, nowMs);
      if (
        repliedTo !== undefined &&
        (this.#context.backlogBytes(repliedTo) === 0 || waitedMs > limits.requestTimeoutMs)
      )
        return void this.#served.remove(entry);
      const delayMs = nowMs - startedMs - waitedMs;
      if (delayMs < served.extendedMs + limits.resendAfterMs) return;
      served.extendedMs = delayMs;
      served.extendDeadline(Math.ceil(delayMs) + limits.resendAfterMs);
    });
  }
}

/** What the client has seen of the slot. @param isOfFormerRelease whether its node understands only holdings. */
function seenBy(
  { self }: ReplicationContext,
  { vectors }: Keyspace,
  operation: KeyOperation,
  isOfFormerRelease: boolean,
): SlotVector {
  if (isOfFormerRelease) return [{ kind: 'holdings', actor: self, stamp: vectors.marks.now() }];
  return dependsOnData(operation) ? vectors.of(operation.slot) : vectors.ownWrites(operation.slot);
}

function mayCoordinate({ placement, policy }: Keyspace, operation: KeyOperation): boolean {
  return placement.ownsSlot(operation.slot) || (policy.sloppy && needsNoReplica(operation));
}

/** Whether the operations may have written a long record, which a read at R = 1 would miss until it has arrived. */
function mayBeReadEarly({ readNeed, store, collections }: Keyspace, operations: readonly KeyOperation[]): boolean {
  const isLarge = (key: Uint8Array): boolean => {
    const { ref, start, end } = store.seek(key);
    return (
      Math.max(ref === NO_RECORD ? 0 : end - start, collections.records.index?.statsOf(key)?.bytes ?? 0) >= LARGE_BYTES
    );
  };
  return (
    readNeed === 1 &&
    operations.some(each => isLarge(each.key) || (each.kind === 'transaction' && each.keys.length > 1))
  );
}

/** The value of a read is valid only until the store changes. */
function detached(outcome: Outcome): Outcome {
  return outcome.status === 'read' && outcome.found !== undefined
    ? { ...outcome, found: DetachedValue.copyOf(outcome.found, true) }
    : outcome;
}

function lengthOf(outcome: Outcome): number {
  if (outcome.status === 'replied') return outcome.reply.length;
  if (outcome.status === 'read') return outcome.found?.length ?? 0;
  return outcome.status === 'written' ? (outcome.before?.length ?? 0) : 0;
}
