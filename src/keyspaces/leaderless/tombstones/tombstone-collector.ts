import type { Peer } from '../../../placement/peer.ts';
import { Collection, type CollectionReply } from '../../../wire/collection-messages.ts';
import { firstOperationId, type ReplicationContext } from '../keyspace/replication-context.ts';
import type { CollectingReplica } from './collecting-replica.ts';
import { CollectionBatch } from './collection-batch.ts';
import { TombstoneWalk } from './tombstone-walk.ts';

export interface CollectionOptions {
  /** Time between two rounds over all tombstones. */
  readonly intervalMs: number;
}

const BATCH_ENTRIES = 1000;
const BATCHES_UNDER_WAY = 8;
/** Records examined in one tick. */
const RECORDS_A_TICK = 2000;
/** A batch is given up after 10 s: longer than its barrier and the one before it may take together. */
const PATIENCE_MS = 10_000;
const ASK_AGAIN_MS = 1_000;

/**
 * Collects the tombstones of the slots whose first replica is this node. A deleted key must return only by a later
 * write (invariant 5). So a batch of tombstones goes through three steps, each with all replicas of its slots:
 *
 * 1. `propose`. Each replica says which of the tombstones it holds in exactly this version, on disk too if it has one.
 *    The batch keeps those that all of them hold.
 * 2. `settle`. Each replica runs a delivery barrier (`delivery-barrier.ts`), which begins after step 1 is complete, and
 *    reports its low watermark.
 * 3. `remove`. Each replica removes the tombstones that are below the least of these watermarks and that it still holds
 *    in the same version. It remembers them for a while (`CollectedTombstones`).
 *
 * **Why nothing older comes back.** Let T be a tombstone that is removed in step 3. Suppose that a version v older than
 * T reaches a replica that has removed T, and let X be the first replica to which that happens. The sender of v has
 * answered X's barrier. Whatever it sent before that answer also arrived before it, while X held T, and lost against T.
 * So it sent v after its answer. Where was v when it answered?
 *
 * - *In the sender's store?* No. When step 1 was complete, every replica's store held T or something newer, and by the
 *   choice of X nothing older has entered one since. The stores of other members hold nothing of the slot: a member
 *   that still has records of slots which it does not own reports the watermark 0, and T stays.
 * - *In an undecided write, a record kept for another replica, or a request kept for a later epoch?* No. Then the
 *   sender's watermark was not above v's stamp, and T was not removed. There is one exception: a coordinator that owns
 *   the slot does not report an undecided write whose value its store still holds. But such a replica did not say in
 *   step 1 that it holds T.
 * - *On its way to the sender?* No. From its answer on, the sender refuses requests that would make it keep a record as
 *   old as T (`Undelivered.confirm`), and it stamps its own writes above T.
 * - *In a process that has ended?* No. That process sends nothing more, and a link delivers nothing once a later
 *   process of the same node has a link. The later process has only what was on disk, which is the first case.
 *
 * **Failures between the steps.** When a replica loses its memory, its link to this node breaks, and the batch is given
 * up. Other replicas may have removed T by then, which was safe. The new process may get T again from a replica that
 * has not removed it; `CollectedTombstones` makes both remove it. A member that is away answers no barrier, so T is
 * still there when it returns. If that takes too long, it is removed from the ring first (`TombstoneHorizon`).
 *
 * **Later writes.** A newer write of the key is another version with a greater stamp than T. Step 3 leaves it alone.
 */
export class TombstoneCollector {
  readonly #context: ReplicationContext;
  readonly #localReplica: CollectingReplica;
  readonly #options: CollectionOptions;
  readonly #walk: TombstoneWalk;
  readonly #batches = new Map<number, CollectionBatch>();
  #nextId: number;
  #dueMs: number;

  /** @param localReplica this node as one of the replicas. */
  constructor(context: ReplicationContext, localReplica: CollectingReplica, options: CollectionOptions) {
    this.#context = context;
    this.#localReplica = localReplica;
    this.#options = options;
    this.#walk = new TombstoneWalk(context.keyspaces.values());
    this.#nextId = firstOperationId(context);
    this.#dueMs = context.clock.monotonicMs() + options.intervalMs;
  }

  tick(): void {
    const nowMs = this.#context.clock.monotonicMs();
    for (const batch of this.#batches.values()) {
      if (nowMs - batch.startedMs >= PATIENCE_MS) this.#batches.delete(batch.id);
      else if (nowMs - batch.askedMs >= ASK_AGAIN_MS) this.#ask(batch, nowMs);
    }
    if (this.#walk.isOver && nowMs >= this.#dueMs) this.#beginRound(nowMs);
    if (!this.#walk.isOver && this.#batches.size < BATCHES_UNDER_WAY) this.#gather(nowMs);
  }

  onReply(from: Peer, reply: CollectionReply): void {
    const batch = this.#batches.get(reply.id);
    if (batch?.answered(from, reply)) this.#proceed(batch);
  }

  /** The slots may have other replicas now, so all batches are given up. */
  ringChanged(): void {
    this.#batches.clear();
    this.#walk.stop();
  }

  /** The next answers may come from another process of the peer, so batches that involve it are given up. */
  onLinkDown(peer: Peer): void {
    for (const batch of this.#batches.values()) if (batch.replicas.includes(peer)) this.#batches.delete(batch.id);
  }

  /** No round begins while a member is away or the ring changes: tombstones wait. */
  #beginRound(nowMs: number): void {
    this.#dueMs = nowMs + this.#options.intervalMs;
    const { peers, isSettled } = this.#context;
    if (!isSettled || !peers.every(peer => peer.isSelf || (peer.linked && peer.alive))) return;
    this.#walk.begin();
    this.#localReplica.findUnownedRecords();
  }

  #gather(nowMs: number): void {
    const group = this.#walk.next(RECORDS_A_TICK, BATCH_ENTRIES);
    if (group === undefined) return;
    const batch = new CollectionBatch(this.#nextId++, group.keyspace, group.replicas, group.entries, nowMs);
    this.#context.counters.tombstonesProposed += group.entries.length;
    this.#batches.set(batch.id, batch);
    this.#ask(batch, nowMs);
  }

  #proceed(batch: CollectionBatch): void {
    if (batch.isOver) this.#batches.delete(batch.id);
    else this.#ask(batch, this.#context.clock.monotonicMs());
  }

  /** Sends the present step's request to all replicas that have not answered it, to this node last. */
  #ask(batch: CollectionBatch, nowMs: number): void {
    batch.askedMs = nowMs;
    const request = batch.request(this.#context.epoch);
    const message = this.#context.codec.encode(Collection, request);
    const self = batch.replicas.find(peer => peer.isSelf)!;
    const waitsForSelf = batch.waitsFor.has(self);
    for (const peer of batch.waitsFor) if (!peer.isSelf) this.#context.send(peer, message);
    if (waitsForSelf) this.#localReplica.performStep(batch.keyspace, request, reply => this.onReply(self, reply));
  }
}
