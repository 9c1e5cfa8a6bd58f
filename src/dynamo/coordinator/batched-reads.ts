import { MIN_HEDGE_DELAY_MS } from '../../cluster/peers/latency.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import type { TentativeReader, TentativeReads } from '../../engine/database.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import { DeadlineQueue } from '../../lib/deadline-queue.ts';
import type { ReplicaCount } from '../../lib/replica-count.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { Digest } from '../../storage/merkle/contribution.ts';
import { StoredValue } from '../../storage/operations/stored-value.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../../storage/record-store.ts';
import { isSameVersion, type KnownVersion, storedVersionOf } from '../../storage/records/versions.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { type BatchedReadReply, BatchedReadWriter } from '../wire/batch-messages.ts';
import type { KeyRead } from './pending-read.ts';
import { isPreferredReplica, isReady } from './replica-selection.ts';

/** The limits on reads and, approximately, bytes per message. They keep it short enough to overtake large values. */
const MAX_READS = 512;
const MAX_BYTES = 16_384;

/** What the peer is to confirm: the version of a live string, or the digest of a key that has only fields. */
type Held =
  | { readonly version: KnownVersion; readonly fields?: undefined }
  | { readonly version?: undefined; readonly fields: Digest };

interface Batch {
  readonly peer: Peer;
  readonly keyspace: Keyspace;
  readonly startedMs: number;
  /** One for each key. Consecutive reads may share an object. */
  readonly reads: TentativeReads[];
}

/** The message that collects this event-loop iteration's reads for one peer. */
interface NextMessage {
  readonly peer: Peer;
  readonly writer: BatchedReadWriter;
  id: number;
  batch: Batch | undefined;
}

/**
 * The fast path for reads with R = 2 of keys that this node owns and holds: it can reply as soon as one other owner
 * confirms the same version, or the same digest of a collection. All such requests to one peer in one event-loop
 * iteration are batched into one message, and so are the responses.
 *
 * If the peer holds another version, is rebuilding, or is late, the key falls back to `ReadCoordinator`.
 */
export class BatchedReads {
  readonly #context: ReplicationContext;
  readonly #pending: DeadlineQueue<Batch>;
  readonly #found = new StoredValue();
  readonly #next = new Map<Peer, NextMessage>();
  #willSend = false;
  #size = 0;

  constructor(context: ReplicationContext) {
    this.#context = context;
    this.#pending = new DeadlineQueue(context.firstId);
  }

  /** The number of reads in flight. */
  get size(): number {
    return this.#size;
  }

  /**
   * @param done is called once. Unless the read is confirmed, it must be run again.
   * @returns false if the read cannot be batched.
   */
  add(keyspace: Keyspace, { slot, key, need, witnesses }: KeyRead, done: TentativeReads['settle']): boolean {
    const { store } = keyspace;
    const next = witnesses === undefined ? this.#messageFor(keyspace, slot, need) : undefined;
    const held = next && this.#heldOf(keyspace, key, store.seek(key).ref);
    if (next === undefined || held === undefined) return false;
    const settle = (isConfirmed: boolean, startedMs: number): void => {
      const { ref } = store.seek(key);
      const isUnchanged = held.fields ? ref === NO_RECORD : isSameVersion(held.version, this.#versionAt(store, ref));
      if (isConfirmed && isUnchanged) keyspace.reads.record(slot);
      done(isConfirmed && isUnchanged, startedMs);
    };
    this.#append(next, keyspace, key, held, { settle });
    return true;
  }

  /**
   * Like `add`, but the reader reads the key at once. That is as good as later: this node has held that state during
   * the read, and the peer's confirmation makes it a quorum.
   */
  addTentative(keyspace: Keyspace, slot: number, key: Buffer, need: ReplicaCount, reader: TentativeReader): boolean {
    const next = this.#messageFor(keyspace, slot, need);
    if (next === undefined) return false;
    const { store } = keyspace;
    const ref = store.find(slot, store.hashOf(key), key);
    const held = this.#heldOf(keyspace, key, ref);
    const reads = held && reader(slot, key, held.version && this.#found.at(store, ref), next.batch?.reads.at(-1));
    if (held === undefined || reads === undefined) return false;
    keyspace.reads.record(slot);
    this.#append(next, keyspace, key, held, reads);
    return true;
  }

  /** The message that can take a read of the slot; undefined if such a read cannot be batched. */
  #messageFor(keyspace: Keyspace, slot: number, need: ReplicaCount): NextMessage | undefined {
    const { placement, policy, durability } = keyspace;
    if (this.#size >= this.#context.limits.maxPendingOperations || placement.needOf(need) !== 2) return undefined;
    if (!keyspace.canReadLocally(slot) || placement.isMoving(slot)) return undefined;
    // With blocking read repair, this node counts as a holder of what it returns.
    if (policy.readRepair === 'blocking' && !durability.mayAcknowledge) return undefined;
    const peer = this.#peerFor(placement.localReplicasOf(slot));
    if (peer === undefined) return undefined;
    let next = this.#next.get(peer);
    if (next === undefined) {
      next = { peer, writer: new BatchedReadWriter(this.#context.codec.records), id: 0, batch: undefined };
      this.#next.set(peer, next);
    }
    const isFull = next.batch?.reads.length === MAX_READS || next.writer.byteLength >= MAX_BYTES;
    if (isFull || next.batch?.keyspace !== keyspace) this.#send(next);
    return next;
  }

  /** @param ref the key's own record. @returns undefined if there is nothing that a peer can confirm. */
  #heldOf({ store, collections }: Keyspace, key: Uint8Array, ref: RecordRef): Held | undefined {
    if (ref !== NO_RECORD) {
      const version = this.#versionAt(store, ref);
      return version && { version };
    }
    const fields = this.#context.clusterVersion() >= SINCE.batchedCollections ? collections.digestOf(key) : undefined;
    return fields && { fields };
  }

  /** Undefined unless the record is live and no counter. */
  #versionAt(store: RecordStore, ref: RecordRef): KnownVersion | undefined {
    const { records } = store;
    const isLive = ref !== NO_RECORD && records.isLive(ref, records.hasExpiry(ref) ? this.#context.clock.wallMs() : 0);
    const version = isLive ? storedVersionOf(store, ref) : undefined;
    return version?.mark === undefined ? version : undefined;
  }

  #append(next: NextMessage, keyspace: Keyspace, key: Uint8Array, held: Held, read: TentativeReads): void {
    const { peer, writer } = next;
    if (next.batch === undefined) {
      next.batch = { peer, keyspace, startedMs: this.#context.clock.monotonicMs(), reads: [] };
      next.id = this.#pending.add(next.batch);
      writer.begin(next.id, this.#context.epoch, keyspace.db);
    }
    writer.add(key, held.version, held.fields);
    next.batch.reads.push(read);
    this.#size++;
    this.#context.counters.quorumReads++;
    if (this.#willSend) return;
    this.#willSend = true;
    this.#context.soon(this.#sendAll);
  }

  onReply(from: Peer, { id, others }: BatchedReadReply): void {
    from.latency.responseReceived(MessageType.batchedRead, id, this.#context.clock.monotonicMs());
    const batch = this.#pending.get(id);
    if (batch === undefined || batch.peer !== from) return;
    this.#remove(id, batch);
    this.#context.timers.completed(batch.startedMs);
    let next = 0;
    for (let index = 0; index < batch.reads.length; index++) {
      const isConfirmed = next === others.length || index !== others[next];
      if (!isConfirmed) next++;
      batch.reads[index]!.settle(isConfirmed, batch.startedMs);
    }
  }

  ringChanged(): void {
    this.#next.clear();
    this.#pending.forEachPending((batch, id) => this.#unbatch(id, batch));
  }

  tick(): void {
    const { clock, limits, counters } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#pending.forEachOlderThan(nowMs, MIN_HEDGE_DELAY_MS, (batch, id) => {
      if (nowMs - batch.startedMs < Math.min(batch.peer.latency.hedgeDelayMs, limits.resendAfterMs)) return;
      counters.resends += batch.reads.length;
      this.#unbatch(id, batch);
    });
  }

  #unbatch(id: number, batch: Batch): void {
    this.#remove(id, batch);
    // In a long iteration a batch can time out before it is sent. No further read may be added to it then.
    const next = this.#next.get(batch.peer);
    if (next?.batch === batch) next.batch = undefined;
    for (const read of batch.reads) read.settle(false, batch.startedMs);
  }

  #remove(id: number, batch: Batch): void {
    this.#pending.remove(id);
    this.#size -= batch.reads.length;
  }

  /** Prefers an owner that already has an open batch, so that a pipeline rarely waits for more than one message. */
  #peerFor(owners: readonly Peer[]): Peer | undefined {
    for (const peer of owners) if (this.#next.get(peer)?.batch !== undefined && isReady(peer)) return peer;
    const nowMs = this.#context.clock.monotonicMs();
    let best: Peer | undefined;
    for (const peer of owners)
      if (!peer.isSelf && (best === undefined || isPreferredReplica(peer, best, nowMs))) best = peer;
    return best !== undefined && isReady(best) ? best : undefined;
  }

  readonly #sendAll = (): void => {
    this.#willSend = false;
    for (const next of this.#next.values()) this.#send(next);
  };

  #send(next: NextMessage): void {
    const { peer, writer, id, batch } = next;
    next.batch = undefined;
    if (batch === undefined) return;
    if (!this.#context.send(peer, writer.end())) return this.#unbatch(id, batch);
    peer.latency.requestSent(MessageType.batchedRead, id, batch.startedMs);
  }
}
