import type { Peer } from '../../cluster/peers/peer.ts';
import { MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { MAX_EXPECTED } from '../../storage/record-store.ts';
import { BatchMessages, decodeBatchedWrites, PART_LENGTH_BYTES } from '../wire/batch-messages.ts';
import { Claim, Heartbeat } from '../wire/claim-messages.ts';
import { CompareFields, DifferingFields } from '../wire/field-messages.ts';
import { type Forward, ForwardMessages } from '../wire/forward-messages.ts';
import {
  CountedKeys,
  CountKeys,
  Flushed,
  LatestStampReply,
  LatestStampRequest,
  ListedKeys,
  ListKeys,
} from '../wire/key-messages.ts';
import { LayoutCodec } from '../wire/layout.ts';
import { MessageType } from '../wire/message-type.ts';
import type { RecordCodec } from '../wire/record-codec.ts';
import { FallbackRequest, Hinted, HintHandoff, ReplicaMessages, type Replicate } from '../wire/replica-messages.ts';
import { SeenCodec } from '../wire/seen-codec.ts';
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

/** The codecs of the frequent messages, and one for all others. Each has scratch memory of its own. */
export class Codecs {
  readonly replica: ReplicaMessages;
  readonly forward: ForwardMessages;
  readonly batches: BatchMessages;
  readonly seen: SeenCodec;
  readonly layouts: LayoutCodec;

  constructor(records: RecordCodec) {
    this.seen = new SeenCodec(records.actors);
    this.replica = new ReplicaMessages(records);
    this.forward = new ForwardMessages(records);
    this.batches = new BatchMessages(records);
    this.layouts = new LayoutCodec(records);
  }
}

/** The components that receive data messages. */
export interface Receivers {
  readonly context: ReplicationContext;
  readonly replica: Replica;
  readonly coordinator: Coordinator;
  readonly forwarder: Forwarder;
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
  readonly #codecs: Codecs;
  readonly #receivers: Receivers;
  readonly #futureEpoch: FutureEpochQueue;

  constructor(codecs: Codecs, receivers: Receivers, futureEpoch: FutureEpochQueue) {
    this.#codecs = codecs;
    this.#receivers = receivers;
    this.#futureEpoch = futureEpoch;
  }

  /**
   * @throws MalformedMessageError if the message cannot be decoded. That is its sender's fault; the caller reports it.
   */
  receive(from: Peer, message: Buffer): void {
    const to = this.#receivers;
    const { layouts } = this.#codecs;
    const type = message[0];
    const input = readerOf(message, 1);
    switch (type) {
      case MessageType.replicate: {
        const write = this.#codecs.replica.decodeReplicate(input);
        const isTaken = to.replica.onReplicate(from, write, slotOf(write.key));
        if (!isTaken) this.#futureEpoch.keep(from, message, write.record.dot.stamp);
        return;
      }
      case MessageType.relay: {
        const write = this.#codecs.replica.decodeReplicate(input);
        const isTaken = to.replica.onRelay(from, write, slotOf(write.key));
        if (!isTaken) this.#futureEpoch.keep(from, message, write.record.dot.stamp);
        return;
      }
      case MessageType.batchedWrites:
        return this.#onBatchedWrites(from, message);
      case MessageType.replicated:
        return to.coordinator.writes.onReplicated(from, this.#codecs.replica.decodeReplicated(input));
      case MessageType.read: {
        const read = this.#codecs.replica.decodeRead(input);
        const isTaken = to.replica.onRead(from, read, slotOf(read.key));
        if (!isTaken) this.#futureEpoch.keep(from, message);
        return;
      }
      case MessageType.readReply:
        return to.coordinator.reads.onReadReply(from, this.#codecs.replica.decodeReadReply(input));
      case MessageType.batchedRead:
        return to.replica.onBatchedRead(from, this.#codecs.batches.decodeRead(input));
      case MessageType.batchedReadReply:
        return to.coordinator.reads.batched.onReply(from, this.#codecs.batches.decodeReadReply(input));
      case MessageType.compareFields:
        return to.coordinator.reads.comparisons.onCompare(from, layouts.decode(CompareFields, input));
      case MessageType.differingFields:
        return to.coordinator.reads.comparisons.onDiffering(from, layouts.decode(DifferingFields, input));
      case MessageType.forward:
        return to.forwarder.onForward(from, this.#codecs.forward.decodeForward(input));
      case MessageType.forwardReply:
        return to.forwarder.onForwardReply(from, this.#codecs.forward.decodeReply(input));
      case MessageType.sessionForward:
        return to.forwarder.onForward(from, this.#codecs.forward.decodeSessionForward(input));
      case MessageType.sessionForwardReply:
        return to.forwarder.onForwardReply(from, this.#codecs.forward.decodeSessionReply(input));
      case MessageType.claim:
        return to.firstOwners.onClaim(from, layouts.decode(Claim, input));
      case MessageType.heartbeat:
        return to.firstOwners.onHeartbeat(from, layouts.decode(Heartbeat, input));
      case MessageType.syncOpen:
        return to.antiEntropy.responder.onOpen(from, layouts.decode(SyncOpen, input));
      case MessageType.syncRoot:
        return to.antiEntropy.onRoot(from, layouts.decode(SyncRoot, input));
      case MessageType.syncCompare:
        return to.antiEntropy.responder.onCompare(from, layouts.decode(SyncCompare, input));
      case MessageType.syncDiffering:
        return to.antiEntropy.onDiffering(from, layouts.decode(SyncDiffering, input));
      case MessageType.syncPage:
        return to.antiEntropy.responder.onPage(from, layouts.decode(SyncPage, input));
      case MessageType.syncPageReply:
        return to.antiEntropy.onPageReply(from, layouts.decode(SyncPageReply, input));
      case MessageType.largeValueNotice: {
        const { answers, id, bytes } = this.#codecs.replica.decodeLargeValueNotice(input);
        if (answers === 'read') return to.coordinator.reads.onLargeValueNotice(id, bytes);
        if (answers === 'forward') return to.forwarder.onLargeValueNotice(id, bytes);
        return to.antiEntropy.onLargeValueNotice(from, id, bytes);
      }
      case MessageType.fallback: {
        const request = layouts.decode(FallbackRequest, input);
        return to.fallback.onRequest(from, request, slotOf(request.key));
      }
      case MessageType.hint: {
        const hint = layouts.decode(HintHandoff, input);
        return to.replica.onHint(from, hint, slotOf(hint.key));
      }
      case MessageType.hinted:
        return to.hintReplay.onHinted(from, layouts.decode(Hinted, input));
      case MessageType.barrier:
        return to.barrier.onBarrier(from, layouts.decode(BarrierRequest, input));
      case MessageType.barrierReply:
        return to.barrier.onBarrierReply(from, layouts.decode(BarrierReply, input));
      case MessageType.collect:
        return to.collectingReplica.onRequest(from, layouts.decode(CollectRequest, input));
      case MessageType.collectReply:
        return to.collector.onReply(from, layouts.decode(CollectReply, input));
      case MessageType.collected:
        return to.collectingReplica.onCollected(from, layouts.decode(Collected, input));
      case MessageType.convergence:
        return to.convergence.onRequest(from, layouts.decode(ConvergenceRequest, input));
      case MessageType.convergenceReply:
        return to.convergence.onReply(from, layouts.decode(ConvergenceReply, input));
      case MessageType.listKeys:
        return to.lister.onList(from, layouts.decode(ListKeys, input));
      case MessageType.listedKeys:
        return to.lister.polls.receive(from, layouts.decode(ListedKeys, input));
      case MessageType.countKeys:
        return to.keyCounter.onCount(from, layouts.decode(CountKeys, input));
      case MessageType.countedKeys:
        return to.keyCounter.polls.receive(from, layouts.decode(CountedKeys, input));
      case MessageType.latestStamp:
        return to.flushes.onRequest(from, layouts.decode(LatestStampRequest, input));
      case MessageType.latestStampReply:
        return to.flushes.polls.receive(from, layouts.decode(LatestStampReply, input));
      case MessageType.flushed:
        return to.flushes.onFlushed(from, layouts.decode(Flushed, input));
      default:
        throw new MalformedMessageError(`Cannot read a message: type ${type} is unknown`);
    }
  }

  /** Decodes the frequent messages in place, and those with a key in groups, so that the store can prefetch the keys. */
  #onBatchedWrites(from: Peer, batch: Buffer): void {
    const { context, coordinator, forwarder } = this.#receivers;
    const { replica, forward } = this.#codecs;
    const input = readerOf(batch, 1);
    const relayed: Buffer[] = [];
    const group: (Replicate | Forward)[] = [];
    let end = 1;
    for (const length of decodeBatchedWrites(input)) {
      const start = end + PART_LENGTH_BYTES;
      end = start + length;
      input.open(batch, start, end);
      const type = input.u8();
      if (type === MessageType.replicate) {
        const write = replica.decodeReplicate(input);
        if (write.epoch <= context.epoch) group.push(write);
        else this.receive(from, batch.subarray(start, end));
      } else if (type === MessageType.forward) group.push(forward.decodeForward(input));
      else if (type === MessageType.replicated) coordinator.writes.onReplicated(from, replica.decodeReplicated(input));
      else if (type === MessageType.relay) relayed.push(batch.subarray(start, end));
      else {
        // A client must not get its reply before the writes that precede it are stored here.
        this.#receiveGroup(from, group);
        if (type === MessageType.forwardReply) forwarder.onForwardReply(from, forward.decodeReply(input));
        else this.receive(from, batch.subarray(start, end));
      }
      if (group.length === MAX_EXPECTED) this.#receiveGroup(from, group);
    }
    this.#receiveGroup(from, group);
    // They may be the records of a transaction.
    if (relayed.length > 0)
      context.sendTogether(() => {
        for (const part of relayed) this.receive(from, part);
      });
  }

  /** Empties the group. Its keys are usually all of one keyspace. */
  #receiveGroup(from: Peer, group: (Replicate | Forward)[]): void {
    if (group.length === 0) return;
    const { context, forwarder, replica } = this.#receivers;
    const prefetcher = context.keyspaces.get(targetOf(group[0]!).db)?.store.prefetcher;
    prefetcher?.lookAheadOfWrites(group.map(each => targetOf(each).key));
    for (const each of group) {
      if ('operation' in each) forwarder.onForward(from, each);
      else replica.onReplicate(from, each, prefetcher?.slotOf(each.key) ?? slotOf(each.key));
    }
    group.length = 0;
  }
}

function targetOf(message: Replicate | Forward): { readonly db: number; readonly key: Uint8Array } {
  return 'operation' in message ? message.operation : message;
}
