import type { Peer } from '../../cluster/peers/peer.ts';
import { type ByteReader, MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { MAX_EXPECTED } from '../../storage/record-store.ts';
import { decodeBatchedWrites, PART_LENGTH_BYTES } from '../wire/batch-messages.ts';
import { Claim, Heartbeat } from '../wire/claim-messages.ts';
import { CompareFields, DifferingFields } from '../wire/field-messages.ts';
import type { Forward, ForwardReply } from '../wire/forward-messages.ts';
import {
  CountedKeys,
  CountKeys,
  Flushed,
  LatestStampReply,
  LatestStampRequest,
  ListedKeys,
  ListKeys,
} from '../wire/key-messages.ts';
import { MessageType } from '../wire/message-type.ts';
import {
  BaseMissing,
  FallbackRequest,
  Hinted,
  HintHandoff,
  LargeValueNotice,
  type Replicate,
  ReplicateDelta,
} from '../wire/replica-messages.ts';
import {
  ConvergenceReply,
  ConvergenceRequest,
  SyncCompare,
  SyncDiffering,
  SyncOpen,
  SyncPage,
  SyncPageReply,
  SyncRoot,
} from '../wire/sync-messages.ts';
import { BarrierReply, BarrierRequest, Collected, CollectReply, CollectRequest } from '../wire/tombstone-messages.ts';
import type { AntiEntropy } from './anti-entropy/anti-entropy.ts';
import type { ConvergenceCheck } from './anti-entropy/convergence-check.ts';
import type { Coordinator } from './coordinator/coordinator.ts';
import type { FirstOwners } from './coordinator/first-owners.ts';
import type { ForwardServer } from './coordinator/forward-server.ts';
import type { Forwarder } from './coordinator/forwarder.ts';
import type { FallbackReplica } from './hinted-handoff/fallback-replica.ts';
import type { HintReplay } from './hinted-handoff/hint-replay.ts';
import type { ReplicationContext } from './keyspace/replication-context.ts';
import type { FutureEpochQueue } from './replica/future-epoch-queue.ts';
import type { Replica } from './replica/replica.ts';
import type { CollectingReplica } from './tombstones/collecting-replica.ts';
import type { DeliveryBarrier } from './tombstones/delivery-barrier.ts';
import type { TombstoneCollector } from './tombstones/tombstone-collector.ts';
import type { Flushes } from './whole-keyspace/flushes.ts';
import type { KeyCounter } from './whole-keyspace/key-counter.ts';
import type { KeyLister } from './whole-keyspace/key-lister.ts';

/** The components that receive data messages. */
export interface Receivers {
  readonly context: ReplicationContext;
  readonly replica: Replica;
  readonly coordinator: Coordinator;
  readonly forwarder: Forwarder;
  readonly forwardServer: ForwardServer;
  readonly firstOwners: FirstOwners;
  readonly antiEntropy: AntiEntropy;
  readonly fallback: FallbackReplica;
  readonly hintReplay: HintReplay;
  readonly barrier: DeliveryBarrier;
  readonly collectingReplica: CollectingReplica;
  readonly collector: TombstoneCollector;
  readonly convergence: ConvergenceCheck;
  readonly lister: KeyLister;
  readonly keyCounter: KeyCounter;
  readonly flushes: Flushes;
}

/**
 * Decodes data messages and dispatches each to its component. Requests of a future epoch are buffered until it is
 * adopted.
 */
export class MessageRouter {
  readonly #receivers: Receivers;
  readonly #futureEpoch: FutureEpochQueue;

  constructor(receivers: Receivers, futureEpoch: FutureEpochQueue) {
    this.#receivers = receivers;
    this.#futureEpoch = futureEpoch;
  }

  /**
   * @throws MalformedMessageError if the message cannot be decoded. That is its sender's fault; the caller reports it.
   */
  receive(from: Peer, message: Buffer): void {
    const to = this.#receivers;
    const { messages, batchMessages, codec } = to.context;
    const type = message[0];
    const input = readerOf(message, 1);
    switch (type) {
      case MessageType.replicate: {
        const write = messages.decodeReplicate(input);
        const isTaken = to.replica.onReplicate(from, write, slotOf(write.key));
        if (!isTaken) this.#futureEpoch.keep(from, message, write.record.dot.stamp);
        return;
      }
      case MessageType.replicateDelta: {
        const write = codec.decode(ReplicateDelta, input);
        if (!to.replica.onDelta(from, write, slotOf(write.key)))
          this.#futureEpoch.keep(from, message, write.record.dot.stamp);
        return;
      }
      case MessageType.baseMissing:
        return to.coordinator.writes.onBaseMissing(from, codec.decode(BaseMissing, input));
      case MessageType.relay: {
        const write = messages.decodeReplicate(input);
        const isTaken = to.replica.onRelay(from, write, slotOf(write.key));
        if (!isTaken) this.#futureEpoch.keep(from, message, write.record.dot.stamp);
        return;
      }
      case MessageType.batchedWrites:
        return this.#onBatchedWrites(from, message);
      case MessageType.replicated:
        return to.coordinator.writes.onReplicated(from, messages.decodeReplicated(input));
      case MessageType.read: {
        const read = messages.decodeRead(input);
        if (!to.replica.onRead(from, read, slotOf(read.key))) this.#futureEpoch.keep(from, message);
        return;
      }
      case MessageType.readReply:
        return to.coordinator.reads.onReadReply(from, messages.decodeReadReply(input));
      case MessageType.batchedRead:
        return to.replica.onBatchedRead(from, batchMessages.decodeRead(input));
      case MessageType.batchedReadReply:
        return to.coordinator.reads.batched.onReply(from, batchMessages.decodeReadReply(input));
      case MessageType.compareFields:
        return to.coordinator.reads.comparisons.onCompare(from, codec.decode(CompareFields, input));
      case MessageType.differingFields:
        return to.coordinator.reads.comparisons.onDiffering(from, codec.decode(DifferingFields, input));
      case MessageType.forward:
      case MessageType.forwardReply:
      case MessageType.sessionForward:
      case MessageType.sessionForwardReply:
        return this.#receiveGroup(from, [this.#decodeGrouped(type, input)!]);
      case MessageType.claim:
        return to.firstOwners.onClaim(from, codec.decode(Claim, input));
      case MessageType.heartbeat:
        return to.firstOwners.onHeartbeat(from, codec.decode(Heartbeat, input));
      case MessageType.syncOpen:
        return to.antiEntropy.responder.onOpen(from, codec.decode(SyncOpen, input));
      case MessageType.syncRoot:
        return to.antiEntropy.onRoot(from, codec.decode(SyncRoot, input));
      case MessageType.syncCompare:
        return to.antiEntropy.responder.onCompare(from, codec.decode(SyncCompare, input));
      case MessageType.syncDiffering:
        return to.antiEntropy.onDiffering(from, codec.decode(SyncDiffering, input));
      case MessageType.syncPage:
        return to.antiEntropy.responder.onPage(from, codec.decode(SyncPage, input));
      case MessageType.syncPageReply:
        return to.antiEntropy.onPageReply(from, codec.decode(SyncPageReply, input));
      case MessageType.largeValueNotice: {
        const { answers, id, bytes } = codec.decode(LargeValueNotice, input);
        if (answers === 'read') return to.coordinator.reads.onLargeValueNotice(from, id, bytes);
        if (answers === 'forward') return to.forwarder.onLargeValueNotice(id, bytes);
        return to.antiEntropy.onLargeValueNotice(from, id, bytes);
      }
      case MessageType.fallback: {
        const request = codec.decode(FallbackRequest, input);
        return to.fallback.onRequest(from, request, slotOf(request.key));
      }
      case MessageType.hint: {
        const hint = codec.decode(HintHandoff, input);
        return to.replica.onHint(from, hint, slotOf(hint.key));
      }
      case MessageType.hinted:
        return to.hintReplay.onHinted(from, codec.decode(Hinted, input));
      case MessageType.barrier:
        return to.barrier.onBarrier(from, codec.decode(BarrierRequest, input));
      case MessageType.barrierReply:
        return to.barrier.onBarrierReply(from, codec.decode(BarrierReply, input));
      case MessageType.collect:
        return to.collectingReplica.onRequest(from, codec.decode(CollectRequest, input));
      case MessageType.collectReply:
        return to.collector.onReply(from, codec.decode(CollectReply, input));
      case MessageType.collected:
        return to.collectingReplica.onCollected(from, codec.decode(Collected, input));
      case MessageType.convergence:
        return to.convergence.onRequest(from, codec.decode(ConvergenceRequest, input));
      case MessageType.convergenceReply:
        return to.convergence.onReply(from, codec.decode(ConvergenceReply, input));
      case MessageType.listKeys:
        return to.lister.onList(from, codec.decode(ListKeys, input));
      case MessageType.listedKeys:
        return to.lister.polls.receive(from, codec.decode(ListedKeys, input));
      case MessageType.countKeys:
        return to.keyCounter.onCount(from, codec.decode(CountKeys, input));
      case MessageType.countedKeys:
        return to.keyCounter.polls.receive(from, codec.decode(CountedKeys, input));
      case MessageType.latestStamp:
        return to.flushes.onRequest(from, codec.decode(LatestStampRequest, input));
      case MessageType.latestStampReply:
        return to.flushes.polls.receive(from, codec.decode(LatestStampReply, input));
      case MessageType.flushed:
        return to.flushes.onFlushed(from, codec.decode(Flushed, input));
      default:
        throw new MalformedMessageError(`Cannot read a message: type ${type} is unknown`);
    }
  }

  /** Decodes the frequent messages in place, and handles them in groups, so that the store can prefetch their keys. */
  #onBatchedWrites(from: Peer, batch: Buffer): void {
    const { context, coordinator } = this.#receivers;
    const input = readerOf(batch, 1);
    const relayed: Buffer[] = [];
    let group: Grouped[] = [];
    let keyCount = 0;
    let end = 1;
    for (const length of decodeBatchedWrites(input)) {
      const start = end + PART_LENGTH_BYTES;
      end = start + length;
      input.open(batch, start, end);
      const type = input.u8();
      if (type === MessageType.replicated)
        coordinator.writes.onReplicated(from, context.messages.decodeReplicated(input));
      else if (type === MessageType.relay) relayed.push(batch.subarray(start, end));
      else {
        const message = this.#decodeGrouped(type, input);
        const keys = message === undefined ? 0 : keyCountOf(message);
        if (message === undefined || keyCount + keys > MAX_EXPECTED) {
          this.#receiveGroup(from, group);
          group = [];
          keyCount = 0;
        }
        if (message === undefined) this.receive(from, batch.subarray(start, end));
        else group.push(message);
        keyCount += keys;
      }
    }
    this.#receiveGroup(from, group);
    // They may be the records of a transaction.
    if (relayed.length > 0)
      context.sendTogether(() => {
        for (const part of relayed) this.receive(from, part);
      });
  }

  /** Undefined for a message that must go through `receive`. */
  #decodeGrouped(type: number, input: ByteReader): Grouped | undefined {
    const { messages, forwardMessages, epoch } = this.#receivers.context;
    if (type === MessageType.forward) return forwardMessages.decodeForward(input);
    if (type === MessageType.sessionForward) return forwardMessages.decodeSessionForward(input);
    if (type === MessageType.forwardReply) return forwardMessages.decodeReply(input);
    if (type === MessageType.sessionForwardReply) return forwardMessages.decodeSessionReply(input);
    const write = type === MessageType.replicate ? messages.decodeReplicate(input) : undefined;
    return write !== undefined && write.epoch <= epoch ? write : undefined;
  }

  /**
   * Handles the messages in order, so a client gets its reply only when the records that precede it are stored here.
   * Their keys are usually all of one keyspace.
   */
  #receiveGroup(from: Peer, group: readonly Grouped[]): void {
    const { context, forwarder, forwardServer, replica } = this.#receivers;
    const targets: { readonly db: number; readonly key: Uint8Array }[] = [];
    for (const each of group) {
      if ('record' in each) targets.push(each);
      else if ('operations' in each) for (const operation of each.operations) targets.push(operation);
    }
    const prefetcher = targets.length > 1 ? context.keyspaces.get(targets[0]!.db)?.store.prefetcher : undefined;
    prefetcher?.lookAheadOfWrites(targets.map(({ key }) => key));
    for (const each of group) {
      if ('record' in each) replica.onReplicate(from, each, prefetcher?.slotOf(each.key) ?? slotOf(each.key));
      else if ('operations' in each) forwardServer.onForward(from, each);
      else forwarder.onForwardReply(from, each);
    }
  }
}

type Grouped = Replicate | Forward | ForwardReply;

function keyCountOf(message: Grouped): number {
  return 'record' in message ? 1 : 'operations' in message ? message.operations.length : 0;
}
