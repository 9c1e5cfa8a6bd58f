import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { type PollPolicy, Polls } from '../../cluster/peers/polls.ts';
import { CONFIRMATION_TIMEOUT_MS } from '../../engine-host/durability.ts';
import { isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';
import { BarrierReply, BarrierRequest } from '../wire/tombstone-messages.ts';

/** The records that this node may still send and that are not in its store. */
export interface Undelivered {
  /**
   * The lowest timestamp among pending writes, fallback records and requests buffered for a later epoch; +Infinity for
   * none.
   */
  minStamp(): Stamp;
  /**
   * From now on, rejects requests that would add a record with a timestamp up to `upTo`, even those already in flight.
   */
  confirm(upTo: Stamp): void;
  /**
   * Calls back once everything removed before this call is gone from disk, too: at once without a disk, never while the
   * disk fails.
   */
  whenDurable(done: () => void): void;
}

/** Receives the minimum low watermark of all members, or undefined if the barrier was aborted. */
export type BarrierDone = (lowWatermark: Stamp | undefined) => void;

const POLL_POLICY: PollPolicy = { timeoutMs: CONFIRMATION_TIMEOUT_MS, resendMs: 500 };

/**
 * Proves that no old record is still in flight to this node.
 *
 * This node queries every member. Each responds *in order*, after everything that it has sent to this node, with its
 * low watermark: the lowest timestamp of any record that it may still send and that is not in its store.
 *
 *     member   ── record ── record ── response(low watermark) ── record from its store ─►  this node
 *
 * Once all have responded, a record below the minimum watermark can only come from some member's *store*, and was sent
 * after that member's response. A broken link aborts the barrier, so each response holds for the current process.
 *
 * A record that a member has handed off and removed may still be on its disk, and would reappear after a crash. So a
 * member responds only once all removals before the request are durable. Records that it removes later were still there
 * when it determined its watermark.
 *
 * One barrier runs at a time. Calls that arrive meanwhile share the next one, which begins after them. So the cost is
 * one round trip per member, however many tombstones wait.
 */
export class DeliveryBarrier {
  readonly #context: ReplicationContext;
  readonly #undelivered: Undelivered;
  /** The responses are low watermarks. */
  readonly #polls: Polls<Stamp>;
  readonly #callers: BarrierDone[] = [];

  constructor(context: ReplicationContext, undelivered: Undelivered) {
    this.#context = context;
    this.#undelivered = undelivered;
    this.#polls = new Polls(context);
  }

  /** Calls `done` when a barrier that begins after this call completes or is aborted; never synchronously. */
  raise(done: BarrierDone): void {
    this.#callers.push(done);
  }

  /** Responds to a member's barrier, after everything that this node has sent to that member. */
  onBarrier(from: Peer, { id, epoch, upTo }: BarrierRequest): void {
    if (!isOfThisEpoch(this.#context, from, epoch) || this.#context.clock.isTooFarAhead(upTo)) return;
    this.#undelivered.confirm(upTo);
    // Determined before the flush: a record that is removed during the flush may still be on disk afterwards.
    const lowWatermark = this.#undelivered.minStamp();
    this.#undelivered.whenDurable(() => {
      if (isOfThisEpoch(this.#context, from, epoch))
        this.#context.sendOrdered(from, this.#context.codec.encode(BarrierReply, { id, lowWatermark }));
    });
  }

  onBarrierReply(from: Peer, { id, lowWatermark }: BarrierReply): void {
    this.#polls.receive(from, id, lowWatermark);
  }

  /** Aborts the barrier after a ring change or a broken link: the responses so far no longer cover all members. */
  abort(): void {
    this.#polls.abort('the members or their links have changed');
  }

  tick(): void {
    if (this.#polls.size > 0) this.#polls.tick();
    else if (this.#callers.length > 0) this.#begin();
  }

  #begin(): void {
    const { stamps, counters, peers, here, codec, send } = this.#context;
    counters.fences++;
    const upTo = stamps.last;
    this.#undelivered.confirm(upTo);
    const own = this.#undelivered.minStamp();
    const callers = this.#callers.splice(0);
    let least = upTo + 1;
    const id = this.#polls.begin({
      ...POLL_POLICY,
      members: [...peers.filter(peer => peer !== here), here],
      send: (peer, id) =>
        peer === here || send(peer, codec.encode(BarrierRequest, { id, upTo, epoch: this.#context.epoch })),
      onResponse: lowWatermark => {
        least = Math.min(least, lowWatermark);
      },
      done: failure => {
        for (const done of callers) done(failure === undefined ? least : undefined);
      },
    });
    // Like the others, this node responds once its removals are durable.
    this.#undelivered.whenDurable(() => this.#polls.receive(here, id, own));
  }
}
