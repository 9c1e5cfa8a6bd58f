import type { StrongRequest } from '../../../engine-host/strong-request.ts';
import type { Clock } from '../../../lib/ports/clock.ts';
import { errorReply } from '../../../protocol/resp/encoded-reply.ts';
import { NEEDS_LEADER } from '../../machine/requests/batch.ts';
import { Channel, type LaneQueue, Queued } from './channel.ts';
import { Lane, type LaneOwner } from './lane.ts';
import type { VoterRouter } from './voter-router.ts';

/**
 * Batches the requests of this node's clients to one shard, and enforces their timeouts. Requests wait in the `Channel`
 * of their connection, from which three lanes take their batches. A search has a lane to itself, so nothing waits for it.
 *
 * The queue has no limit of its own: sessions stop reading from their clients (`RequestMemory`). A timeout counts from
 * the last progress, so a long queue slows its clients down, and only a stalled one fails their requests.
 */
export class Batcher implements LaneOwner {
  readonly router: VoterRouter;
  readonly soon: LaneOwner['soon'];
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #writes: Lane;
  readonly #reads: Lane;
  /** `READONLY` reads, which must not wait for those that need a leader. */
  readonly #staleReads: Lane;
  readonly #lanes: readonly Lane[];
  readonly #searches = new Map<LaneQueue, Lane>();
  /** Requests that arrive together share one reading of the clock. */
  #arrivalMs = 0;

  constructor(router: VoterRouter, clock: Clock, timeoutMs: number, soon: LaneOwner['soon']) {
    this.router = router;
    this.soon = soon;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#writes = new Lane('write', this);
    this.#reads = new Lane('read', this);
    this.#staleReads = new Lane('readStale', this);
    this.#lanes = [this.#writes, this.#reads, this.#staleReads];
  }

  get isEmpty(): boolean {
    return this.#searches.size === 0 && this.#lanes.every(({ length }) => length === 0);
  }

  get #unavailable(): string {
    return `UNAVAILABLE ${this.router.unavailableReason()}`;
  }

  /** Gives a request of the keyspace itself a turn of its own. Most of these act for one client. */
  submit(request: StrongRequest): void {
    this.add(new Queued(request), new Channel());
  }

  add(queued: Queued, channel: Channel): void {
    const { request } = queued;
    // A read that follows a write shares its entry, instead of waiting for it.
    const usesLog = !request.isRead || request.usesLog || channel.last?.lane === this.#writes;
    const shared = usesLog ? this.#writes : request.mayBeStale ? this.#staleReads : this.#reads;
    const lane = request.search !== undefined ? this.#newSearchLane() : shared;
    const failsAtOnce = lane !== this.#staleReads && lane.length === 0 && !channel.first && this.router.isDown;
    if (!lane.isGathering) this.#arrivalMs = this.#clock.monotonicMs();
    channel.put(queued, lane, this.#arrivalMs);
    if (failsAtOnce) channel.end(channel.first!, errorReply(this.#unavailable));
    else lane.startSoon();
  }

  #newSearchLane(): Lane {
    const lane = new Lane('search', this);
    this.#searches.set(lane, lane);
    return lane;
  }

  get #allLanes(): readonly Lane[] {
    return [...this.#lanes, ...this.#searches.values()];
  }

  batchEnded(): void {
    for (const lane of this.#lanes) lane.proceed();
  }

  reply(queued: Queued, reply: Buffer): void {
    const { channel, next } = queued;
    if (queued.state === 'ended') return;
    if (reply === NEEDS_LEADER) return this.#divert(queued);
    if (next !== undefined && next.lane !== queued.lane) {
      channel.heldUntilMs = this.#clock.monotonicMs();
      this.#searches.get(next.lane)?.startSoon();
    }
    channel.end(queued, reply);
  }

  #divert(queued: Queued): void {
    const { channel, sinceMs } = queued;
    // It has already waited through a timeout, like all other reads of its pipeline.
    if (sinceMs < channel.timedOutMs) return this.reply(queued, errorReply(this.#unavailable));
    queued.state = 'waiting';
    channel.heldUntilMs = this.#clock.monotonicMs();
    channel.moveToLane(queued, this.#reads);
  }

  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#arrivalMs = nowMs;
    const { isBusy, isDown } = this.router;
    for (const lane of this.#searches.keys()) if (lane.length === 0) this.#searches.delete(lane);
    for (const lane of [this.#reads, this.#writes, ...this.#searches.values()]) {
      if (isDown) lane.fail(nowMs, queued => queued.lane !== this.#staleReads);
      lane.expire(nowMs, this.#timeoutMs, isBusy);
    }
    for (const lane of this.#allLanes) lane.tick();
  }

  /** Gives this reply to all requests that are in no batch. */
  recall(reply: Buffer): void {
    for (const channel of this.#allLanes.flatMap(({ turns }) => turns.toArray())) channel.recall(reply);
  }

  /** Fails all requests now, as if they had timed out. */
  abort(): void {
    for (const lane of this.#allLanes) lane.fail(this.#clock.monotonicMs(), () => true);
  }
}
