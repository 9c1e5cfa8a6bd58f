import type { Clock } from '../../lib/ports/clock.ts';

/** If ticks are further apart, the event loop was blocked. */
export const STALL_MS = 200;
/** Timers restart for at most this many times `request-timeout`. */
const MAX_TIMEOUTS = 20;
/** After a stall, timers stand still for at most this many times `request-timeout`. */
const MAX_STALL_TIMEOUTS = 4;

/** At `atMs` a request completed that had started at `startedMs`. Monotonic. */
interface Restart {
  readonly startedMs: number;
  readonly atMs: number;
}

/**
 * Tells a peer that is busy from one that has failed. Peers serve requests roughly in order, so while earlier requests
 * complete, a later one is queued and not lost. Its timers for retransmission and timeout therefore restart whenever a
 * request completes that is at least as old, as TCP's timer does when new data is acknowledged (RFC 6298, 5.3). Later
 * requests restart nothing, so a lost request times out however much other traffic succeeds.
 *
 * Timers also restart after this node has stalled, since its requests leave only at the end of an event-loop iteration.
 * They then stand still for as long again: the replicas have the same records to store.
 */
export class RequestTimers {
  readonly #clock: Clock;
  readonly #requestTimeoutMs: number;
  /** At most one per tick. Both fields ascend. */
  readonly #restarts: Restart[] = [];
  /** The first write after each tick, to date the acknowledgements of writes that have ended. Both fields ascend. */
  readonly #firstWrites: { readonly id: number; readonly tickedMs: number }[] = [];
  /** Since the last tick: the start of the oldest completed request, and the oldest write with a late acknowledgement. */
  #oldestCompletedMs = Number.POSITIVE_INFINITY;
  #oldestLateId = Number.POSITIVE_INFINITY;
  #stalledUntilMs = Number.NEGATIVE_INFINITY;
  #tickedMs: number;

  constructor(clock: Clock, requestTimeoutMs: number) {
    this.#clock = clock;
    this.#requestTimeoutMs = requestTimeoutMs;
    this.#tickedMs = clock.monotonicMs();
  }

  /** Call this when responses have completed a request, or a round of it. */
  completed(startedMs: number): void {
    if (startedMs < this.#oldestCompletedMs) this.#oldestCompletedMs = startedMs;
  }

  /** Restarts all timers, because requests wait for something that is known to end: a long message, or a pause. */
  standStill(): void {
    this.completed(Number.NEGATIVE_INFINITY);
  }

  /** @param id above that of every earlier write. */
  writeStarted(id: number): void {
    if (this.#firstWrites.at(-1)?.tickedMs !== this.#tickedMs) this.#firstWrites.push({ id, tickedMs: this.#tickedMs });
  }

  /** A write that has reached its quorum or timed out is still ahead of later requests in a slow replica's queue. */
  acknowledgedLate(id: number): void {
    if (id < this.#oldestLateId && id >= (this.#firstWrites[0]?.id ?? Number.POSITIVE_INFINITY))
      this.#oldestLateId = id;
  }

  /** How much of a request's age counts towards its timeout. */
  waitedMs(startedMs: number, nowMs: number): number {
    const stalledUntilMs = nowMs - this.#tickedMs > STALL_MS ? nowMs : Math.min(nowMs, this.#stalledUntilMs);
    const restartMs = Math.max(startedMs, stalledUntilMs, this.#lastRestartMs(startedMs));
    return nowMs - Math.min(restartMs, startedMs + MAX_TIMEOUTS * this.#requestTimeoutMs);
  }

  #lastRestartMs(startedMs: number): number {
    if (this.#oldestCompletedMs <= startedMs) return this.#tickedMs;
    const restarts = this.#restarts;
    let [low, high] = [0, restarts.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (restarts[middle]!.startedMs <= startedMs) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? startedMs : restarts[low - 1]!.atMs;
  }

  /** Call this at every tick, before any timeout is checked. */
  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    const gapMs = nowMs - this.#tickedMs;
    if (gapMs > STALL_MS) {
      const untilMs = nowMs + Math.min(gapMs, MAX_STALL_TIMEOUTS * this.#requestTimeoutMs);
      this.#stalledUntilMs = Math.max(this.#stalledUntilMs, untilMs);
    }
    const [restarts, firstWrites] = [this.#restarts, this.#firstWrites];
    if (this.#oldestLateId < Number.POSITIVE_INFINITY)
      this.completed(firstWrites.findLast(({ id }) => id <= this.#oldestLateId)!.tickedMs);
    const startedMs = this.#oldestCompletedMs;
    while (restarts.length > 0 && restarts.at(-1)!.startedMs >= startedMs) restarts.pop();
    if (startedMs <= nowMs) restarts.push({ startedMs, atMs: this.#tickedMs });
    const forgottenMs = nowMs - 2 * MAX_TIMEOUTS * this.#requestTimeoutMs;
    while (restarts.length > 0 && restarts[0]!.atMs < forgottenMs) restarts.shift();
    while (firstWrites.length > 0 && firstWrites[0]!.tickedMs < forgottenMs) firstWrites.shift();
    this.#oldestCompletedMs = Number.POSITIVE_INFINITY;
    this.#oldestLateId = Number.POSITIVE_INFINITY;
    this.#tickedMs = nowMs;
  }
}
