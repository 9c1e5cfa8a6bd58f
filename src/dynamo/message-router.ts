import type { Peer } from '../cluster/peers/peer.ts';
import { MessageType } from '../engine-host/wire/message-type.ts';
import { type ByteReader, MalformedMessageError, readerOf } from '../lib/byte-reader.ts';
import { slotOf } from '../protocol/redis/slots.ts';
import { MAX_EXPECTED } from '../storage/record-store.ts';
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
import type { VectorQueries } from './sessions/vector-queries.ts';
import type { CollectingReplica } from './tombstones/collecting-replica.ts';
import type { DeliveryBarrier } from './tombstones/delivery-barrier.ts';
import type { TombstoneCollector } from './tombstones/tombstone-collector.ts';
import type { Flushes } from './whole-keyspace/flushes.ts';
import type { KeyCounter } from './whole-keyspace/key-counter.ts';
import type { KeyLister } from './whole-keyspace/key-lister.ts';
import type { MemberPolls } from './whole-keyspace/member-polls.ts';
import {
  BatchedReadReply,
  decodeBatchedRead,
  decodeBatchedWrites,
  FORWARD_TYPES,
  PART_LENGTH_BYTES,
  readStored,
} from './wire/batch-messages.ts';
import { Claim, Heartbeat } from './wire/claim-messages.ts';
import { CompareFields, CompareRanges, DifferingFields, DifferingRanges } from './wire/field-messages.ts';
import type { Forward, ForwardReply } from './wire/forward-messages.ts';
import { Flushed } from './wire/key-messages.ts';
import type { Layout } from './wire/layout.ts';
import {
  BaseMissing,
  FallbackRequest,
  Hinted,
  HintHandoff,
  LargeValueNotice,
  type Replicate,
  ReplicateDelta,
} from './wire/replica-messages.ts';
import { VectorQuery, VectorReply } from './wire/session-messages.ts';
import {
  ConvergenceReply,
  ConvergenceRequest,
  SyncCompare,
  SyncDiffering,
  SyncOpen,
  SyncPage,
  SyncPageReply,
  SyncRoot,
} from './wire/sync-messages.ts';
import { BarrierReply, BarrierRequest, Collected, CollectReply, CollectRequest } from './wire/tombstone-messages.ts';

/** The components that receive data messages. */
export interface Receivers {
  readonly context: ReplicationContext;
  readonly replica: Replica;
  readonly coordinator: Coordinator;
  readonly vectorQueries: VectorQueries;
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

/** Gets a reader that is after the type byte, and the whole message. */
type Handler = (from: Peer, input: ByteReader, message: Buffer) => void;

/**
 * Decodes data messages and dispatches each to its component. Requests of a future epoch are buffered until it is
 * adopted.
 */
export class MessageRouter {
  readonly #receivers: Receivers;
  readonly #futureEpoch: FutureEpochQueue;
  /** By message type. */
  readonly #handlers: Handler[] = [];

  constructor(receivers: Receivers, futureEpoch: FutureEpochQueue) {
    this.#receivers = receivers;
    this.#futureEpoch = futureEpoch;
    this.#routeOperations(receivers);
    this.#routeMaintenance(receivers);
  }

  /**
   * @throws MalformedMessageError if the message cannot be decoded. That is its sender's fault; the caller reports it.
   */
  receive(from: Peer, message: Buffer): void {
    const handle = this.#handlers[message[0]!];
    if (handle === undefined) throw new MalformedMessageError(`Cannot read a message: type ${message[0]} is unknown`);
    handle(from, readerOf(message, 1), message);
  }

  #on<T>(layout: Layout<T>, handle: (from: Peer, decoded: T, message: Buffer) => void): void {
    const { codec } = this.#receivers.context;
    this.#handlers[layout.type] = (from, input, message) => handle(from, codec.decode(layout, input), message);
  }

  /** The messages that clients' reads and writes cause. */
  #routeOperations({
    context,
    replica,
    coordinator,
    vectorQueries,
    forwarder,
    firstOwners,
    antiEntropy,
    fallback,
  }: Receivers): void {
    const { messages, codec } = context;
    const { reads, writes } = coordinator;
    const [handlers, futureEpoch] = [this.#handlers, this.#futureEpoch];
    handlers[MessageType.replicate] = (from, input, message) => {
      const write = messages.decodeReplicate(input);
      if (!replica.onReplicate(from, write, slotOf(write.key))) futureEpoch.keep(from, message, write.record.dot.stamp);
    };
    handlers[MessageType.relay] = (from, input, message) => {
      const write = messages.decodeReplicate(input);
      if (!replica.onRelay(from, write, slotOf(write.key))) futureEpoch.keep(from, message, write.record.dot.stamp);
    };
    this.#on(ReplicateDelta, (from, write, message) => {
      if (!replica.onDelta(from, write, slotOf(write.key))) futureEpoch.keep(from, message, write.record.dot.stamp);
    });
    handlers[MessageType.read] = (from, input, message) => {
      const read = messages.decodeRead(input);
      if (!replica.onRead(from, read, slotOf(read.key))) futureEpoch.keep(from, message);
    };
    handlers[MessageType.replicated] = (from, input) => writes.onReplicated(from, messages.decodeReplicated(input));
    handlers[MessageType.stored] = (from, input) => {
      while (input.remaining > 0) writes.onReplicated(from, readStored(input));
    };
    handlers[MessageType.readReply] = (from, input) => reads.onReadReply(from, messages.decodeReadReply(input));
    handlers[MessageType.batchedWrites] = (from, input, batch) =>
      replica.acknowledgeTogether(from, () => this.#onBatchedWrites(from, input, batch));
    handlers[MessageType.batchedRead] = (from, input) =>
      replica.onBatchedRead(from, decodeBatchedRead(input, codec.records));
    for (const type of FORWARD_TYPES)
      handlers[type] = (from, input) => this.#receiveGroup(from, new Group().add(this.#decodeGrouped(type, input)!));
    this.#on(BatchedReadReply, (from, reply) => reads.batched.onReply(from, reply));
    this.#on(BaseMissing, (from, reply) => writes.onBaseMissing(from, reply));
    this.#on(CompareFields, (from, request) => reads.comparisons.onCompare(from, request));
    this.#on(DifferingFields, (from, reply) => reads.comparisons.onDiffering(from, reply));
    this.#on(CompareRanges, (from, request) => reads.comparisons.ranges.onCompare(from, request));
    this.#on(DifferingRanges, (from, reply) => reads.comparisons.ranges.polls.receive(from, reply.id, reply));
    this.#on(FallbackRequest, (from, request) => fallback.onRequest(from, request, slotOf(request.key)));
    this.#on(VectorQuery, (from, query) => vectorQueries.onQuery(from, query));
    this.#on(VectorReply, (from, reply) => vectorQueries.onReply(from, reply));
    this.#on(Claim, (from, claim) => firstOwners.onClaim(from, claim));
    this.#on(Heartbeat, (from, heartbeat) => firstOwners.onHeartbeat(from, heartbeat));
    this.#on(LargeValueNotice, (from, { answers, id, bytes }) => {
      if (answers === 'read') reads.onLargeValueNotice(from, id, bytes);
      else if (answers === 'forward') forwarder.onLargeValueNotice(id, bytes);
      else antiEntropy.onLargeValueNotice(from, id, bytes);
    });
  }

  /** The messages of repairs, of the collection of tombstones, and of commands on a whole keyspace. */
  #routeMaintenance(to: Receivers): void {
    this.#on(SyncOpen, (from, request) => to.antiEntropy.responder.onOpen(from, request));
    this.#on(SyncRoot, (from, reply) => to.antiEntropy.onRoot(from, reply));
    this.#on(SyncCompare, (from, request) => to.antiEntropy.responder.onCompare(from, request));
    this.#on(SyncDiffering, (from, reply) => to.antiEntropy.onDiffering(from, reply));
    this.#on(SyncPage, (from, request) => to.antiEntropy.responder.onPage(from, request));
    this.#on(SyncPageReply, (from, reply) => to.antiEntropy.onPageReply(from, reply));
    this.#on(HintHandoff, (from, hint) => to.replica.onHint(from, hint, slotOf(hint.key)));
    this.#on(Hinted, (from, id) => to.hintReplay.onHinted(from, id));
    this.#on(BarrierRequest, (from, request) => to.barrier.onBarrier(from, request));
    this.#on(BarrierReply, (from, reply) => to.barrier.onBarrierReply(from, reply));
    this.#on(CollectRequest, (from, request) => to.collectingReplica.onRequest(from, request));
    this.#on(CollectReply, (from, reply) => to.collector.onReply(from, reply));
    this.#on(Collected, (from, notice) => to.collectingReplica.onCollected(from, notice));
    this.#on(ConvergenceRequest, (from, request) => to.convergence.onRequest(from, request));
    this.#on(ConvergenceReply, (from, reply) => to.convergence.onReply(from, reply));
    this.#routePolls(to.lister.polls);
    this.#routePolls(to.keyCounter.polls);
    this.#routePolls(to.flushes.polls);
    this.#on(Flushed, (from, notice) => to.flushes.onFlushed(from, notice));
  }

  #routePolls<Query, Reply>(polls: MemberPolls<Query, Reply>): void {
    this.#on(polls.kind.request, (from, request) => polls.onRequest(from, request));
    this.#on(polls.kind.response, (from, reply) => polls.onResponse(from, reply));
  }

  /** Decodes the frequent messages in place, and handles them in groups, so that the store can prefetch their keys. */
  #onBatchedWrites(from: Peer, input: ByteReader, batch: Buffer): void {
    const relayed: Buffer[] = [];
    let group = new Group();
    let end = 1;
    for (const length of decodeBatchedWrites(input)) {
      const start = end + PART_LENGTH_BYTES;
      end = start + length;
      input.open(batch, start, end);
      const type = input.u8();
      if (type === MessageType.replicated || type === MessageType.stored) this.#handlers[type]!(from, input, batch);
      else if (type === MessageType.relay) relayed.push(batch.subarray(start, end));
      else {
        const message = this.#decodeGrouped(type, input);
        if (message === undefined || !group.hasRoomFor(message)) {
          this.#receiveGroup(from, group);
          group = new Group();
        }
        if (message === undefined) this.receive(from, batch.subarray(start, end));
        else group.add(message);
      }
    }
    this.#receiveGroup(from, group);
    // They may be the records of a transaction.
    if (relayed.length > 0)
      this.#receivers.context.sendTogether(() => {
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
   */
  #receiveGroup(from: Peer, { messages, keys, db }: Group): void {
    const { context, forwarder, forwardServer, replica } = this.#receivers;
    const prefetcher = keys.length > 1 ? context.keyspaces.get(db)?.store.prefetcher : undefined;
    prefetcher?.lookAheadOfWrites(keys);
    for (const each of messages) {
      if ('record' in each) replica.onReplicate(from, each, prefetcher?.slotOf(each.key) ?? slotOf(each.key));
      else if ('operations' in each) forwardServer.onForward(from, each);
      else forwarder.onForwardReply(from, each);
    }
  }
}

type Grouped = Replicate | Forward | ForwardReply;

/** Consecutive messages whose keys are prefetched together. */
class Group {
  readonly messages: Grouped[] = [];
  readonly keys: Uint8Array[] = [];
  /** That of the last key. Usually all are of one keyspace. */
  db = 0;

  hasRoomFor(message: Grouped): boolean {
    const keyCount = 'record' in message ? 1 : 'operations' in message ? message.operations.length : 0;
    return this.keys.length + keyCount <= MAX_EXPECTED;
  }

  add(message: Grouped): this {
    this.messages.push(message);
    if ('record' in message) this.#addKey(message);
    else if ('operations' in message) for (const operation of message.operations) this.#addKey(operation);
    return this;
  }

  #addKey({ db, key }: { readonly db: number; readonly key: Uint8Array }): void {
    this.db = db;
    this.keys.push(key);
  }
}
