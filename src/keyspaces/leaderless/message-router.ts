import { MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import { slotOf } from '../../lib/slots.ts';
import type { Peer } from '../../placement/peer.ts';
import { MAX_EXPECTED } from '../../store/record-store.ts';
import { CollectionMessages } from '../../wire/collection-messages.ts';
import { ConvergenceMessages } from '../../wire/convergence-messages.ts';
import { FlushMessages } from '../../wire/flush-messages.ts';
import { ForwardMessages } from '../../wire/forward-messages.ts';
import { HintMessages } from '../../wire/hint-messages.ts';
import { decodeJoinedWrites, JoinedMessages } from '../../wire/joined-messages.ts';
import { KeyMessages } from '../../wire/key-messages.ts';
import { MessageType } from '../../wire/message-type.ts';
import type { RecordCodec } from '../../wire/record-codec.ts';
import { ReplicaMessages, type Replicate } from '../../wire/replica-messages.ts';
import { SeenCodec } from '../../wire/seen-codec.ts';
import { SyncMessages } from '../../wire/sync-messages.ts';
import type { AntiEntropy } from './anti-entropy/anti-entropy.ts';
import type { ConvergenceCheck } from './anti-entropy/convergence-check.ts';
import type { Coordinator } from './coordinator/coordinator.ts';
import type { Forwarder } from './coordinator/forwarder.ts';
import type { FallbackReplica } from './hinted-handoff/fallback-replica.ts';
import type { HintReplay } from './hinted-handoff/hint-replay.ts';
import type { FutureEpochQueue } from './replica/future-epoch-queue.ts';
import type { Replica } from './replica/replica.ts';
import type { CollectingReplica } from './tombstones/collecting-replica.ts';
import type { DeliveryBarrier } from './tombstones/delivery-barrier.ts';
import type { TombstoneCollector } from './tombstones/tombstone-collector.ts';
import type { Flushes } from './whole-keyspace/flushes.ts';
import type { KeyCounter } from './whole-keyspace/key-counter.ts';
import type { KeyLister } from './whole-keyspace/key-lister.ts';

/** The codec of each kind of message. Each has scratch memory of its own. */
export class Codecs {
  readonly replica: ReplicaMessages;
  readonly forward: ForwardMessages;
  readonly sync: SyncMessages;
  readonly hint: HintMessages;
  readonly joined: JoinedMessages;
  readonly collection: CollectionMessages;
  readonly convergence = new ConvergenceMessages();
  readonly keys = new KeyMessages();
  readonly seen: SeenCodec;
  readonly flush: FlushMessages;

  constructor(records: RecordCodec) {
    this.seen = new SeenCodec(records.actors);
    this.replica = new ReplicaMessages(records);
    this.forward = new ForwardMessages(records);
    this.sync = new SyncMessages(records);
    this.hint = new HintMessages(records);
    this.joined = new JoinedMessages(records);
    this.collection = new CollectionMessages(records);
    this.flush = new FlushMessages(records);
  }
}

/** The components that receive data messages. */
export interface Receivers {
  readonly replica: Replica;
  readonly coordinator: Coordinator;
  readonly forwarder: Forwarder;
  readonly antiEntropy: AntiEntropy;
  readonly fallback: FallbackReplica;
  readonly hintReplay: HintReplay;
  readonly barrier: DeliveryBarrier;
  readonly collectingReplica: CollectingReplica;
  readonly collector: TombstoneCollector;
  readonly convergence: ConvergenceCheck;
  readonly lister: KeyLister;
  readonly counter: KeyCounter;
  readonly flushes: Flushes;
}

/**
 * Decodes the data messages of peers and passes each to its component. Requests of a future epoch are kept until this
 * node adopts it.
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
    const type = message[0];
    const input = readerOf(message, 1);
    switch (type) {
      case MessageType.replicate:
        return this.#onReplicate(from, this.#codecs.replica.decodeReplicate(input), message);
      case MessageType.joinedWrites:
        return this.#onJoinedWrites(from, decodeJoinedWrites(input));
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
      case MessageType.joinedRead:
        return to.replica.onJoinedRead(from, this.#codecs.joined.decodeRead(input));
      case MessageType.joinedReadReply:
        return to.coordinator.reads.joined.onReply(from, this.#codecs.joined.decodeReadReply(input));
      case MessageType.forward:
        return to.forwarder.onForward(from, this.#codecs.forward.decodeForward(input));
      case MessageType.forwardReply:
        return to.forwarder.onForwardReply(from, this.#codecs.forward.decodeReply(input));
      case MessageType.sessionForward:
        return to.forwarder.onForward(from, this.#codecs.forward.decodeSessionForward(input));
      case MessageType.sessionForwardReply:
        return to.forwarder.onForwardReply(from, this.#codecs.forward.decodeSessionReply(input));
      case MessageType.syncOpen:
        return to.antiEntropy.responder.onOpen(from, this.#codecs.sync.decodeOpen(input));
      case MessageType.syncRoot:
        return to.antiEntropy.onRoot(from, this.#codecs.sync.decodeRoot(input));
      case MessageType.syncCompare:
        return to.antiEntropy.responder.onCompare(from, this.#codecs.sync.decodeCompare(input));
      case MessageType.syncDiffering:
        return to.antiEntropy.onDiffering(from, this.#codecs.sync.decodeDiffering(input));
      case MessageType.syncPage:
        return to.antiEntropy.responder.onPage(from, this.#codecs.sync.decodePage(input));
      case MessageType.syncPageReply:
        return to.antiEntropy.onPageReply(from, this.#codecs.sync.decodePageReply(input));
      case MessageType.largeValueNotice: {
        const { answers, id, bytes } = this.#codecs.replica.decodeLargeValueNotice(input);
        if (answers === 'read') return to.coordinator.reads.onLargeValueNotice(id, bytes);
        if (answers === 'forward') return to.forwarder.onLargeValueNotice(id, bytes);
        return to.antiEntropy.onLargeValueNotice(from, id, bytes);
      }
      case MessageType.fallback: {
        const request = this.#codecs.hint.decodeFallback(input);
        return to.fallback.onRequest(from, request, slotOf(request.key));
      }
      case MessageType.hint: {
        const hint = this.#codecs.hint.decodeHint(input);
        return to.replica.onHint(from, hint, slotOf(hint.key));
      }
      case MessageType.hinted:
        return to.hintReplay.onHinted(from, this.#codecs.hint.decodeHinted(input));
      case MessageType.barrier:
        return to.barrier.onBarrier(from, this.#codecs.collection.decodeBarrier(input));
      case MessageType.barrierReply:
        return to.barrier.onBarrierReply(from, this.#codecs.collection.decodeBarrierReply(input));
      case MessageType.collection:
        return to.collectingReplica.onCollection(from, this.#codecs.collection.decodeCollection(input));
      case MessageType.collectionReply:
        return to.collector.onReply(from, this.#codecs.collection.decodeReply(input));
      case MessageType.collected:
        return to.collectingReplica.onCollected(from, this.#codecs.collection.decodeCollected(input));
      case MessageType.convergence:
        return to.convergence.onRequest(from, this.#codecs.convergence.decodeRequest(input));
      case MessageType.convergenceReply:
        return to.convergence.onReply(from, this.#codecs.convergence.decodeReply(input));
      case MessageType.listKeys:
        return to.lister.onList(from, this.#codecs.keys.decodeList(input));
      case MessageType.listedKeys:
        return to.lister.onListed(from, this.#codecs.keys.decodeListed(input));
      case MessageType.countKeys:
        return to.counter.onCount(from, this.#codecs.keys.decodeCount(input));
      case MessageType.countedKeys:
        return to.counter.onCounted(from, this.#codecs.keys.decodeCounted(input));
      case MessageType.latestStamp:
        return to.flushes.onRequest(from, this.#codecs.flush.decodeRequest(input));
      case MessageType.latestStampReply:
        return to.flushes.onReply(from, this.#codecs.flush.decodeReply(input));
      case MessageType.flushed:
        return to.flushes.onFlushed(from, this.#codecs.flush.decodeFlushed(input));
      default:
        throw new MalformedMessageError(`Cannot read a message: type ${type} is unknown`);
    }
  }

  #onReplicate(from: Peer, replicate: Replicate, message: Buffer): void {
    const isTaken = this.#receivers.replica.onReplicate(from, replicate, slotOf(replicate.key));
    if (!isTaken) this.#futureEpoch.keep(from, message, replicate.record.dot.stamp);
  }

  /** Writes are decoded in groups, so that the store can look up their keys at once. */
  #onJoinedWrites(from: Peer, parts: readonly Buffer[]): void {
    const messages: Buffer[] = [];
    for (const part of parts) {
      if (part[0] === MessageType.replicate) messages.push(part);
      else this.receive(from, part);
    }
    for (let at = 0; at < messages.length; at += MAX_EXPECTED) {
      const group = messages.slice(at, at + MAX_EXPECTED);
      const writes = group.map(message => this.#codecs.replica.decodeReplicate(readerOf(message, 1)));
      this.#receivers.replica.lookAhead(writes);
      for (let i = 0; i < writes.length; i++) this.#onReplicate(from, writes[i]!, group[i]!);
    }
  }
}
