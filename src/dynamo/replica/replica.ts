import { EMPTY_VECTOR } from '../../cluster/clocks/vector-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { isSameDigest } from '../../records/crdt/field-buckets.ts';
import { MAX_EXPECTED, type MergeOutcome, NO_RECORD } from '../../storage/record-store.ts';
import { isSameDot, NEVER, type StoredRecord } from '../../storage/records/record.ts';
import { applyDelta } from '../../storage/records/value-delta.ts';
import {
  isSameVersion,
  isVersion,
  type KnownVersion,
  newestStampOf,
  stampOf,
  storedVersionOf,
} from '../../storage/records/versions.ts';
import { summaryOf } from '../coordinator/field-comparisons.ts';
import { unobservedBy } from '../coordinator/overwrites.ts';
import { LARGE_BYTES } from '../coordinator/send-window.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { announceLargeValue } from '../keyspace/large-values.ts';
import { applyRemoteRecord, passesQuarantine, type ReplicationContext } from '../keyspace/replication-context.ts';
import type { Flushes } from '../whole-keyspace/flushes.ts';
import {
  type BatchedRead,
  BatchedReadReply,
  BatchWriter,
  type ReadVersion,
  writeStored,
} from '../wire/batch-messages.ts';
import {
  BaseMissing,
  Hinted,
  type HintHandoff,
  type ReplicaRead,
  type ReplicaReadReply,
  type Replicate,
  type ReplicateDelta,
  type Replicated,
} from '../wire/replica-messages.ts';
import type { Relay } from './relay.ts';

/** Keeps the acknowledgement of a long transaction short enough to overtake large values. */
const MAX_STORED_BYTES = 16_384;

/** The replica's side of reads and writes: it stores what coordinators send and reports what it holds. */
export class Replica {
  readonly #context: ReplicationContext;
  readonly #relay: Relay;
  readonly #flushes: Flushes;
  readonly #stored = new BatchWriter(MessageType.stored);
  /** The peer whose batch is being handled, if it can read `stored`. */
  #batchSender: Peer | undefined;

  constructor(context: ReplicationContext, relay: Relay, flushes: Flushes) {
    this.#context = context;
    this.#relay = relay;
    this.#flushes = flushes;
  }

  /** The records that the action receives from the peer, and that are stored at once, get one acknowledgement. */
  acknowledgeTogether(from: Peer, action: () => void): void {
    if (this.#context.clusterVersion() >= SINCE.batchedAcks) this.#batchSender = from;
    try {
      action();
    } finally {
      this.#batchSender = undefined;
      if (this.#stored.byteLength > 0) this.#context.sendBatched(from, this.#stored.take());
    }
  }

  /** @returns false for a request of a later epoch that this node can perhaps serve when it adopts that epoch. */
  onReplicate(from: Peer, message: Replicate, slot: number): boolean {
    const keyspace = this.#keyspaceOf(from, message);
    if (keyspace?.placement.acceptsWrites(slot, message.epoch) === true) this.#store(from, keyspace, message, slot);
    else if (this.#tryDismiss(message)) this.#supersedeOffered(from, message, slot);
    else return false;
    return true;
  }

  /**
   * Like `onReplicate`. Without a counter, a dot identifies a value (invariant 1), so the result is the coordinator's. A
   * retransmission needs no base: this node holds its version already, or a later one of the same writer.
   */
  onDelta(from: Peer, message: ReplicateDelta, slot: number): boolean {
    const { id, db, delta, record } = message;
    const keyspace = this.#keyspaceOf(from, message);
    if (keyspace?.placement.acceptsWrites(slot, message.epoch) !== true) return this.#tryDismiss(message);
    const write = { ...message, key: Buffer.from(message.key) };
    const { key } = write;
    const { store } = keyspace;
    const ref = store.find(slot, store.hashOf(key), key);
    const held = ref === NO_RECORD || store.records.counterOf(ref) !== undefined ? undefined : store.records.dotOf(ref);
    const isHeld = isSameDot(held, record.dot);
    if (held !== undefined && held.stamp > record.dot.stamp && isFollowedByItsWriter(keyspace, slot, key, record)) {
      if (id !== 0) this.#acknowledge(from, keyspace, slot, write, 'behind');
    } else if ((isHeld || isSameDot(held, delta.base)) && store.records.hasValue(ref)) {
      const value = isHeld ? store.records.valueOf(ref) : applyDelta(store.records.valueView(ref), delta);
      this.#store(from, keyspace, { ...write, record: { ...record, value } }, slot);
    } else this.#context.send(from, this.#context.codec.encode(BaseMissing, { id, db, key }));
    return true;
  }

  /** Stores a write from another region, and passes it on in this one. @returns false as `onReplicate` does. */
  onRelay(from: Peer, message: Replicate, slot: number): boolean {
    const { epoch, key, record } = message;
    const keyspace = this.#keyspaceOf(from, message);
    if (keyspace?.placement.acceptsWrites(slot, epoch) !== true) return this.#tryDismiss(message);
    const outcome = applyRemoteRecord(this.#context, from, keyspace, slot, key, record);
    if (outcome === 'rejected') this.#relay.passOnRejected(keyspace, slot, key, record);
    else this.#relay.passOn(keyspace, slot, key, record);
    return true;
  }

  /** @returns false as `onReplicate` does. */
  onRead(from: Peer, message: ReplicaRead, slot: number): boolean {
    const keyspace = this.#keyspaceOf(from, message);
    if (keyspace?.acceptsReads(slot, message.epoch) !== true) return this.#tryDismiss(message);
    this.#respond(from, keyspace, message, slot);
    return true;
  }

  /**
   * Responds with the indexes of the keys whose versions this node cannot confirm. The coordinator reads those
   * individually, which also handles an epoch mismatch.
   */
  onBatchedRead(from: Peer, message: BatchedRead): void {
    const { id, epoch, keys } = message;
    const keyspace = this.#keyspaceOf(from, message);
    const others: number[] = [];
    const prefetcher = keyspace?.store.prefetcher;
    for (let index = 0; index < keys.length; index++) {
      if (index % MAX_EXPECTED === 0) {
        prefetcher?.lookAhead(keys.slice(index, index + MAX_EXPECTED).map(each => each.key));
        keyspace?.collections.prefetch();
      }
      const read = keys[index]!;
      const slot = prefetcher?.slotOf(read.key) ?? slotOf(read.key);
      if (keyspace !== undefined && this.#holds(keyspace, slot, read, epoch)) keyspace.reads.record(slot);
      else others.push(index);
    }
    const { codec, send } = this.#context;
    const reply = (): void => void send(from, codec.encode(BatchedReadReply, { id, others }));
    if (keyspace === undefined || keyspace.policy.readRepair === 'async' || keyspace.durability.mayAcknowledge) reply();
    else keyspace.durability.whenMayAcknowledge(reply);
  }

  #holds(keyspace: Keyspace, slot: number, { key, version, fields }: ReadVersion, epoch: number): boolean {
    if (!keyspace.acceptsReads(slot, epoch) || keyspace.rebuild.isPending(slot)) return false;
    const { store, collections } = keyspace;
    if (fields !== undefined && !isSameDigest(fields, collections.digestOf(key))) return false;
    return isSameVersion(version, storedVersionOf(store, store.find(slot, store.hashOf(key), key)));
  }

  #store(from: Peer, keyspace: Keyspace, message: Replicate, slot: number): void {
    const outcome = applyRemoteRecord(this.#context, from, keyspace, slot, message.key, message.record);
    if (outcome === 'rejected') return;
    if (message.id === 0) this.#offerNewer(from, keyspace, slot, message, outcome);
    else this.#acknowledge(from, keyspace, slot, message, outcome);
  }

  #respond(from: Peer, keyspace: Keyspace, message: ReplicaRead, slot: number): void {
    const { store, policy, durability } = keyspace;
    keyspace.reads.record(slot);
    const ref = store.find(slot, store.hashOf(message.key), message.key);
    const held = storedVersionOf(store, ref);
    const flushed = held === undefined ? flushUnknownTo(from, keyspace) : undefined;
    const isUseless =
      held === undefined
        ? flushed === undefined
        : store.records.valueLength(ref) >= LARGE_BYTES && replaces(message.known, held);
    const status = isUseless ? 'absent' : isSameVersion(held, message.known) ? 'same' : 'record';
    const rebuilding = keyspace.rebuild.isPending(slot);
    const { id } = message;
    const record = status === 'record' ? (flushed ?? this.#withoutExpired(store.records.read(ref))) : undefined;
    const fields = summaryOf(this.#context, keyspace, slot, message.key);
    const reply = { id, rebuilding, status, record, fields } as const;
    // No record resets flushed increments, so the flush itself must precede the response. Otherwise the coordinator
    // would count them, and add its next increment to a total that the flush discards.
    const followsFlush = durability.refusal === undefined && this.#flushes.remind(from, keyspace);
    // With blocking read repair the response also acknowledges that this node holds the version.
    if ((policy.readRepair === 'async' && !followsFlush) || durability.mayAcknowledge) this.#reply(from, reply);
    else durability.whenMayAcknowledge(() => this.#reply(from, reply));
  }

  /**
   * An expired value is never sent, even if it is still stored. A coordinator that has dropped it, and whose clock was
   * stepped back since, would otherwise consider it prematurely expired and restore it.
   */
  #withoutExpired(record: StoredRecord): StoredRecord {
    const atMs = record.expiry?.atMs ?? NEVER;
    return atMs === NEVER || atMs > this.#context.clock.wallMs() ? record : { ...record, value: undefined };
  }

  #reply(to: Peer, reply: ReplicaReadReply): void {
    announceLargeValue(this.#context, to, 'read', reply.id, reply.record?.value?.length ?? 0);
    this.#context.send(to, this.#context.messages.encodeReadReply(reply));
  }

  /** Receives a hinted handoff. The record is acknowledged even if this node holds a newer one. */
  onHint(from: Peer, message: HintHandoff, slot: number): void {
    const { id, key, record } = message;
    const keyspace = this.#keyspaceOf(from, message);
    if (keyspace?.placement.acceptsWrites(slot, message.epoch) !== true)
      return void this.#context.counters.misdirected++;
    if (applyRemoteRecord(this.#context, from, keyspace, slot, key, record) === 'rejected') return;
    keyspace.durability.whenDurable(() => this.#context.send(from, this.#context.codec.encode(Hinted, id)));
  }

  /**
   * Removes a record that this node has offered (`ownership-handoff.ts`) when an owner responds with a newer version.
   * The newer one is not kept: it would have to be offered next, and the handoff of a hot key would never finish.
   */
  #supersedeOffered(from: Peer, { id, epoch, db, key, record }: Replicate, slot: number): void {
    const keyspace = this.#context.keyspaces.get(db);
    // At an earlier epoch it may be a write that was sent to this node as an owner and that no other node has yet.
    if (id !== 0 || epoch !== this.#context.epoch || keyspace?.placement.isWrittenHere(slot) !== false) return;
    const { store } = keyspace;
    const hash = store.hashOf(key);
    if (
      store.find(slot, hash, key) === NO_RECORD ||
      !passesQuarantine(this.#context, from, keyspace, slot, key, record)
    )
      return;
    store.merge(slot, hash, key, record);
    if (!isVersion(record, storedVersionOf(store, store.find(slot, hash, key)))) return;
    store.remove(slot, hash, key);
    this.#context.counters.recordsHandedOver++;
  }

  /** `behind` also waits for the disk: for an expiry the coordinator counts it as an acknowledgement. */
  #acknowledge(from: Peer, keyspace: Keyspace, slot: number, message: Replicate, outcome: MergeOutcome): void {
    const { id, key, record } = message;
    // This node's own version comes back in a blocking read repair, whose read counts this node among its R replicas.
    if (record.dot.actor === this.#context.self) keyspace.reads.record(slot);
    const status =
      outcome === 'behind' && !isFollowedByItsWriter(keyspace, slot, key, record)
        ? this.#mayHaveHeld(keyspace, slot, record)
          ? 'overtaken'
          : 'behind'
        : keyspace.rebuild.isPending(slot)
          ? 'rebuilding'
          : 'stored';
    const stamp = status === 'behind' ? keyspace.maxStamp(slot, key) : stampOf(record);
    const unobserved = outcome === 'behind' ? undefined : unobservedBy(keyspace, slot, key, record);
    const isPlain = status === 'stored' && unobserved === undefined;
    if (isPlain && from === this.#batchSender && keyspace.durability.mayAcknowledge) {
      writeStored(this.#stored.next(), id, stamp);
      if (this.#stored.byteLength >= MAX_STORED_BYTES) this.#context.sendBatched(from, this.#stored.take());
    } else this.#sendReplicated(from, keyspace, { id, status, stamp, unobserved });
  }

  /** Whether the record that has just lost the merge may have been the newest here before. */
  #mayHaveHeld(keyspace: Keyspace, slot: number, { dot }: StoredRecord): boolean {
    return !keyspace.storeOf(slot).wasConflict && this.#context.heldVersions.mayHaveHeld(dot);
  }

  #sendReplicated(to: Peer, { durability }: Keyspace, replicated: Replicated): void {
    const { sendBatched, messages } = this.#context;
    durability.whenMayAcknowledge(() => sendBatched(to, messages.encodeReplicated(replicated)));
  }

  /**
   * Read repair for a write without acknowledgement: a sender that has an older version or expiry gets the newer one.
   */
  #offerNewer(from: Peer, keyspace: Keyspace, slot: number, { key, record }: Replicate, outcome: MergeOutcome): void {
    if (outcome === 'stored') return;
    const { store } = keyspace;
    const ref = store.find(slot, store.hashOf(key), key);
    if (ref === NO_RECORD || isVersion(record, storedVersionOf(store, ref))) return;
    const { messages, epoch, counters } = this.#context;
    counters.readRepairs++;
    const newer = store.records.read(ref);
    const send = (): void => void this.#context.send(from, messages.encodeReplicate(0, epoch, keyspace.db, key, newer));
    // A sender that no longer owns the slot will remove its record, so the newer one has to be durable here first.
    if (keyspace.placement.writersOf(slot).includes(from)) send();
    else keyspace.durability.whenDurable(send);
  }

  /** Counts a request that this node cannot serve as misdirected. @returns false instead if it is of a later epoch. */
  #tryDismiss({ epoch }: { epoch: number }): boolean {
    if (epoch > this.#context.epoch) return false;
    this.#context.counters.misdirected++;
    return true;
  }

  #keyspaceOf(from: Peer, { epoch, db }: { epoch: number; db: number }): Keyspace | undefined {
    if (epoch !== this.#context.epoch) this.#context.sawEpoch(from, epoch);
    return this.#context.keyspaces.get(db);
  }
}

/**
 * Whether the stored version is a later write of the same process, which has overtaken this one on the link. That write
 * may depend on this one, which must therefore keep its timestamp.
 */
function isFollowedByItsWriter(keyspace: Keyspace, slot: number, key: Uint8Array, { dot }: StoredRecord): boolean {
  const store = keyspace.storeOf(slot);
  const ref = store.find(slot, store.hashOf(key), key);
  return keyspace.policy.coordinator === 'first' && ref !== NO_RECORD && store.records.dotOf(ref).actor === dot.actor;
}

/** Whether `known` is a later write of the process that wrote `held`, so that a merge would take nothing from `held`. */
function replaces(known: KnownVersion | undefined, held: KnownVersion): boolean {
  if (known?.dot.actor !== held.dot.actor || held.mark !== undefined) return false;
  return known.dot.stamp >= held.dot.stamp && newestStampOf(known) > newestStampOf(held);
}

/**
 * The last flush as a tombstone for an absent key, if the peer may not know the flush yet: other replicas may send it a
 * version from before the flush.
 */
function flushUnknownTo(peer: Peer, { lastFlush }: Keyspace): StoredRecord | undefined {
  if (lastFlush.isKnownTo(peer)) return undefined;
  return { dot: lastFlush.dot!, value: undefined, vector: EMPTY_VECTOR, expiry: undefined };
}
