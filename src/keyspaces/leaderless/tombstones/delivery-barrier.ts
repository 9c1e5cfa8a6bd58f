import type { Stamp } from '../../../clock/hybrid-clock.ts';
import { assert } from '../../../lib/assert.ts';
import type { Peer } from '../../../placement/peer.ts';
import { BarrierReply, BarrierRequest } from '../../../wire/collection-messages.ts';
import { firstOperationId, isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';

/** The records that this node may still send and that are not in its store, as far as a barrier is concerned. */
export interface Undelivered {
  /**
   * The least stamp among undecided writes, records kept for other replicas and requests kept for a later epoch;
   * +Infinity for none.
   */
  leastStamp(): Stamp;
  /**
   * From now on, requests that would add a record with a stamp up to `upTo` are refused, even if they are already on
   * their way.
   */
  confirm(upTo: Stamp): void;
  /**
   * Calls back once everything removed before this call is gone from disk, too: at once without a disk, never while the
   * disk fails.
   */
  whenFlushed(done: () => void): void;
}

/** Gets the least low watermark of all members, or undefined if the barrier was given up. */
export type BarrierDone = (lowWatermark: Stamp | undefined) => void;

interface RunningBarrier {
  readonly id: number;
  readonly upTo: Stamp;
  readonly startedMs: number;
  readonly waitsFor: Set<Peer>;
  readonly done: readonly BarrierDone[];
  lowWatermark: Stamp;
  sentMs: number;
  /** Whether everything that this node had removed when the barrier began is gone from its disk. */
  isFlushed: boolean;
}

/** Unanswered requests are sent again after 500 ms; the barrier is given up after 4 s. */
const ASK_AGAIN_MS = 500;
const PATIENCE_MS = 4_000;

/**
 * Makes sure that nothing old is still on its way to this node.
 *
 * This node asks every member. Each answers *in order*, behind everything that it has sent to this node, with its low
 * watermark: the least stamp of any record that it may still send and that is not in its store.
 *
 *     member   ── record ── record ── answer(low watermark) ── record from its store ─►  this node
 *
 * When all have answered, a record below the least of these watermarks can only come from some member's *store*, and
 * was sent after that member's answer. A broken link ends the barrier, so each answer holds for the process that sends
 * now.
 *
 * A record that a member has handed over and removed may still be on its disk, and a process that is killed before the
 * next flush holds it again. So a member answers only when all that it had removed before the question is gone from its
 * disk. Records that it removes later were still there when it determined its watermark.
 *
 * One barrier runs at a time. Requests that arrive meanwhile are served by the next one, which begins after them. So
 * the cost is one message each way for each member, however many tombstones wait.
 */
export class DeliveryBarrier {
  readonly #context: ReplicationContext;
  readonly #undelivered: Undelivered;
  #nextId: number;
  #running: RunningBarrier | undefined;
  #asked: BarrierDone[] = [];

  constructor(context: ReplicationContext, undelivered: Undelivered) {
    this.#context = context;
    this.#undelivered = undelivered;
    this.#nextId = firstOperationId(context);
  }

  /**
   * Calls `done` when a barrier that begins after this call is complete or given up; never before this call returns.
   */
  raise(done: BarrierDone): void {
    this.#asked.push(done);
  }

  /** Answers a member's barrier, behind everything that this node has sent to that member. */
  onBarrier(from: Peer, { id, epoch, upTo }: BarrierRequest): void {
    if (!isOfThisEpoch(this.#context, from, epoch) || this.#context.guard.isTooFarAhead(upTo)) return;
    this.#undelivered.confirm(upTo);
    // Determined before the flush: a record that is removed during the flush may still be on disk afterwards.
    const lowWatermark = this.#undelivered.leastStamp();
    this.#undelivered.whenFlushed(() => {
      if (isOfThisEpoch(this.#context, from, epoch))
        this.#context.sendOrdered(from, this.#context.codec.encode(BarrierReply, { id, lowWatermark }));
    });
  }

  onBarrierReply(from: Peer, { id, lowWatermark }: BarrierReply): void {
    const barrier = this.#running;
    if (barrier?.id !== id || !barrier.waitsFor.delete(from)) return;
    barrier.lowWatermark = Math.min(barrier.lowWatermark, lowWatermark);
    this.#settle(barrier);
  }

  /** Called when the ring changes or a link breaks: the answers so far no longer cover all members. */
  giveUp(): void {
    if (this.#running !== undefined) this.#end(this.#running, undefined);
  }

  tick(): void {
    const nowMs = this.#context.clock.monotonicMs();
    const barrier = this.#running;
    if (barrier === undefined) {
      if (this.#asked.length > 0) this.#begin(nowMs);
    } else if (nowMs - barrier.startedMs >= PATIENCE_MS) {
      this.#end(barrier, undefined);
    } else if (nowMs - barrier.sentMs >= ASK_AGAIN_MS) {
      this.#ask(barrier, nowMs);
    }
  }

  #begin(nowMs: number): void {
    const { stamps, counters } = this.#context;
    counters.fences++;
    const upTo = stamps.last;
    this.#undelivered.confirm(upTo);
    const barrier: RunningBarrier = {
      id: this.#nextId++,
      upTo,
      startedMs: nowMs,
      waitsFor: new Set(this.#context.peers.filter(peer => !peer.isSelf)),
      done: this.#asked,
      lowWatermark: Math.min(upTo + 1, this.#undelivered.leastStamp()),
      sentMs: nowMs,
      isFlushed: false,
    };
    this.#asked = [];
    this.#running = barrier;
    this.#ask(barrier, nowMs);
    this.#undelivered.whenFlushed(() => {
      barrier.isFlushed = true;
      if (this.#running === barrier) this.#settle(barrier);
    });
  }

  #ask(barrier: RunningBarrier, nowMs: number): void {
    barrier.sentMs = nowMs;
    const { id, upTo } = barrier;
    const message = this.#context.codec.encode(BarrierRequest, { id, upTo, epoch: this.#context.epoch });
    for (const peer of barrier.waitsFor) this.#context.send(peer, message);
  }

  #settle(barrier: RunningBarrier): void {
    if (barrier.waitsFor.size === 0 && barrier.isFlushed) this.#end(barrier, barrier.lowWatermark);
  }

  #end(barrier: RunningBarrier, lowWatermark: Stamp | undefined): void {
    assert(this.#running === barrier, 'Cannot end a delivery barrier: it has ended before');
    this.#running = undefined;
    for (const done of barrier.done) done(lowWatermark);
  }
}
