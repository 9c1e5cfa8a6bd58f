import { maxRoundTripMs, type Peer } from '../../cluster/peers/peer.ts';
import { Polls } from '../../cluster/peers/polls.ts';
import { CONFIRMATION_TIMEOUT_MS } from '../../engine-host/durability.ts';
import { takesDeletion } from '../../engine-host/space-waits.ts';
import { PER_TASK } from '../../lib/time-slices.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { type CollectReply, CollectRequest } from '../wire/tombstone-messages.ts';
import type { CollectingReplica } from './collecting-replica.ts';
import { TombstoneBatch } from './tombstone-batch.ts';
import { TombstoneScan } from './tombstone-scan.ts';

export interface CollectorOptions {
  /** Time between two rounds over all tombstones. */
  readonly intervalMs: number;
}

const BATCH_ENTRIES = 1000;
const MAX_BATCHES_IN_FLIGHT = 8;
/** A batch takes about five round trips. To start one in most ticks, the limit grows with the distance to other regions. */
const ROUND_TRIP_MS_PER_BATCH = 5;
const MAX_REMOTE_BATCHES_IN_FLIGHT = 64;
/** While a cache needs the memory, rounds follow each other at once, and a tick examines this many times as much. */
const URGENT_STEPS = 8;
/** The timeout of a batch: its proposal, its barrier and the barrier before that each wait for the disks. */
const TIMEOUT_MS = 3 * CONFIRMATION_TIMEOUT_MS;
const RESEND_MS = 1_000;

/**
 * Tombstone garbage collection, for the slots whose first replica is this node. A deleted key must reappear only
 * through a later write (invariant 5). So a batch of tombstones goes through three steps, each with all replicas of its
 * slots:
 *
 * 1. `propose`. Each replica reports which of the tombstones it holds in exactly this version, durably if it has a
 *    disk. The batch keeps those that all of them hold.
 * 2. `barrier`. Each replica runs a delivery barrier (`delivery-barrier.ts`), which begins after step 1 is complete, and
 *    reports its low watermark.
 * 3. `remove`. Each replica removes the tombstones that are below the minimum watermark and that it still holds in the
 *    same version. It remembers them for a while (`CollectedTombstones`).
 *
 * **Why nothing is resurrected.** Let T be a tombstone that is removed in step 3. Suppose that a version v older than T
 * reaches a replica that has removed T, and let X be the first such replica. The sender of v has responded to X's
 * barrier. Whatever it sent before that response also arrived before it, while X held T, and lost against T. So it sent
 * v after its response. Where was v when it responded?
 *
 * - *In the sender's store?* No. When step 1 was complete, every replica's store held T or something newer, and by the
 *   choice of X nothing older has entered one since. The stores of other members hold nothing of the slot: a member
 *   that still has records to hand off reports the watermark 0, and T stays.
 * - *In a pending write, a fallback record, or a request buffered for a later epoch?* No. Then the sender's watermark
 *   was not above v's timestamp, and T was not removed. There is one exception: a coordinator that owns the slot does
 *   not report a pending write whose value its store still holds. But such a replica did not report T in step 1.
 * - *In flight to the sender?* No. From its response on, the sender rejects requests that would make it hold a record
 *   as old as T (`Undelivered.confirm`), and it timestamps its own writes above T.
 * - *In a process that has exited?* No. That process sends nothing more, and a link delivers nothing once a later
 *   process of the same node has a link. The later process has only what was on disk, which is the first case.
 *
 * **Failures between the steps.** When a replica restarts, its link to this node breaks, and the batch is aborted.
 * Other replicas may have removed T by then, which was safe. The new process may get T again from a replica that has
 * not removed it; `CollectedTombstones` makes both remove it. A member that is down responds to no barrier, so T is
 * still there when it returns. If that takes too long, it is removed from the ring first (`TombstoneHorizon`).
 *
 * **Later writes.** A newer write of the key is another version with a higher timestamp than T. Step 3 leaves it alone.
 */
export class TombstoneCollector {
  readonly #context: ReplicationContext;
  readonly #localReplica: CollectingReplica;
  readonly #options: CollectorOptions;
  readonly #scan: TombstoneScan;
  /** One poll per batch, for its current step. */
  readonly #polls: Polls<CollectReply>;
  #dueMs: number;

  /** @param localReplica this node as one of the replicas. */
  constructor(context: ReplicationContext, localReplica: CollectingReplica, options: CollectorOptions) {
    this.#context = context;
    this.#localReplica = localReplica;
    this.#options = options;
    this.#scan = new TombstoneScan(context.keyspaces.values());
    this.#polls = new Polls(context);
    this.#dueMs = context.clock.monotonicMs() + options.intervalMs;
  }

  tick(): void {
    const nowMs = this.#context.clock.monotonicMs();
    this.#polls.tick();
    const keyspaces = [...this.#context.keyspaces.values()];
    // Each removal needs a disk write.
    if (!keyspaces.every(({ durability }) => takesDeletion(durability.space))) return;
    const isUrgent = keyspaces.some(({ evictor }) => evictor.needsCollection);
    if (this.#scan.isDone && (nowMs >= this.#dueMs || (isUrgent && this.#polls.size === 0))) this.#beginRound(nowMs);
    for (let steps = isUrgent ? URGENT_STEPS : 1; steps > 0; steps--)
      if (!this.#scan.isDone && this.#polls.size < this.#maxBatches) this.#gather(nowMs);
  }

  get #maxBatches(): number {
    if (this.#scan.isInLargeSlot) return MAX_BATCHES_IN_FLIGHT;
    const extra = maxRoundTripMs(this.#context.peers) / ROUND_TRIP_MS_PER_BATCH;
    return Math.min(MAX_BATCHES_IN_FLIGHT + extra, MAX_REMOTE_BATCHES_IN_FLIGHT);
  }

  /** Whether no round can begin, because a member is down or the ring is changing. */
  get isBlocked(): boolean {
    const { peers, isSettled } = this.#context;
    return !isSettled || !peers.every(peer => peer.isSelf || (peer.linked && peer.alive));
  }

  onReply(from: Peer, reply: CollectReply): void {
    this.#polls.receive(from, reply.id, reply);
  }

  /** Aborts all batches, whose slots may have other replicas now. */
  ringChanged(): void {
    this.#polls.abort('the ring has changed');
    this.#scan.stop();
  }

  /** Aborts the batches that involve the peer, whose next responses may come from a new process. */
  onLinkDown(peer: Peer): void {
    this.#polls.abort('a link has broken', replicas => replicas.includes(peer));
  }

  #beginRound(nowMs: number): void {
    this.#dueMs = nowMs + this.#options.intervalMs;
    if (this.isBlocked) return;
    this.#scan.begin();
    this.#localReplica.findUnownedRecords();
  }

  #gather(nowMs: number): void {
    const group = this.#scan.next(PER_TASK.lookups, BATCH_ENTRIES);
    if (group === undefined) return;
    this.#context.counters.tombstonesProposed += group.entries.length;
    this.#runStep(group.keyspace, group.replicas, new TombstoneBatch(group.entries), nowMs + TIMEOUT_MS);
  }

  /** Runs the batch's current step on all replicas, this node last, and then the remaining steps. */
  #runStep(keyspace: Keyspace, replicas: readonly Peer[], batch: TombstoneBatch, untilMs: number): void {
    const { clock, codec, send } = this.#context;
    this.#polls.begin({
      members: replicas.toSorted((a, b) => Number(a.isSelf) - Number(b.isSelf)),
      timeoutMs: untilMs - clock.monotonicMs(),
      resendMs: RESEND_MS,
      send: (peer, id) => {
        const request = { id, epoch: this.#context.epoch, db: keyspace.db, ...batch.request };
        if (!peer.isSelf) return send(peer, codec.encode(CollectRequest, request));
        this.#localReplica.performStep(keyspace, request, reply => this.onReply(peer, reply));
        return true;
      },
      onResponse: reply => batch.count(reply),
      isComplete: reply => batch.fits(reply),
      done: failure => {
        if (failure === undefined && batch.advance()) this.#runStep(keyspace, replicas, batch, untilMs);
      },
    });
  }
}
