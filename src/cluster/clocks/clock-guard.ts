import { milliseconds } from '../../lib/milliseconds.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { MAX_STAMP, type Stamp, stampAt, wallMsOf } from './hybrid-clock.ts';
import type { MajorityClock, MajorityStatus } from './majority-clock.ts';

/** How this node's wall clock compares with the members' clocks (`ClockSkewDetector`). */
export interface ClockStatus {
  /** `unknown`: too few clocks were sampled to decide. `doubtful`: too few, and none of them agrees with this one. */
  readonly state: 'unknown' | 'doubtful' | 'ok' | 'off';
  /** How far this clock is ahead of the median; while `doubtful`, of the earliest clock seen. */
  readonly offsetMs: number;
  /** The time that the timestamps of a majority may have reached, in Unix milliseconds. */
  readonly latestMs: number;
  readonly majority?: MajorityStatus;
}

/** Two clocks may each be off by `max-clock-drift`, and the estimate of that has an error too. */
export const DRIFTS_OF_MARGIN = 3;

/** If the wall clock has moved by more than this since the last check, it may have been set and is checked again. */
const REJUDGE_MS = 100;

/**
 * Keeps a wrong wall clock from deciding which writes win. The reference is the median of the members' clocks, so all
 * nodes reach the same decision.
 *
 * - A node whose clock is off by more than `max-clock-drift` timestamps no writes. In a cluster of three or more it
 *   also waits until another clock has agreed with its own.
 * - A timestamp more than `max-clock-drift` in the future is quarantined, unless the median is unknown.
 * - If most clocks are set back together, timestamps continue from where they were: the present is never earlier than
 *   the time that the timestamps of a majority may have reached.
 * - Keys expire by this clock, which reports the median while the local clock is off. After a clock step, the clock is
 *   checked before its time is used.
 */
export class ClockGuard implements Clock {
  readonly #clock: Clock;
  readonly maxDriftMs: number;
  readonly #judge: () => void;
  /** Whether `CLIENT PAUSE` is in effect, during which expired keys are hidden but not removed. */
  readonly isExpiryPaused: () => boolean;
  /** The clock of strong keyspaces. */
  readonly majority: MajorityClock;
  #status: ClockStatus = { state: 'unknown', offsetMs: 0, latestMs: 0 };
  #correctionMs = 0;
  #furthestMs = 0;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #cannotTimestampReason: string | undefined;
  /** Timestamps up to this one need no check: they were acceptable at the last verdict, and time has only advanced. */
  #acceptedUpTo: Stamp = MAX_STAMP;

  /**
   * @param clock the machine's clock.
   * @param judge must compare the clocks again and pass the result, if any, to `judged`.
   */
  constructor(clock: Clock, maxDriftMs: number, judge: () => void, isExpiryPaused = (): boolean => false) {
    this.#clock = clock;
    this.maxDriftMs = maxDriftMs;
    this.#judge = judge;
    this.isExpiryPaused = isExpiryPaused;
    this.majority = {
      wallMs: () => this.#checkedWallMs() - this.#majorityCorrectionMs,
      monotonicMs: () => clock.monotonicMs(),
      isKnown: () => {
        this.#checkedWallMs();
        return this.#status.majority?.isKnown === true;
      },
    };
  }

  wallMs(): number {
    return this.#checkedWallMs() - this.#correctionMs;
  }

  get #majorityCorrectionMs(): number {
    const aheadMs = this.#status.majority?.aheadMs ?? 0;
    return this.#status.state === 'off' || Math.abs(aheadMs) > this.maxDriftMs ? aheadMs : 0;
  }

  /** The machine's wall clock, for which the status is up to date. */
  #checkedWallMs(): number {
    const wallMs = this.#clock.wallMs();
    const movedMs = wallMs - this.#checkedAtMs;
    if (movedMs > REJUDGE_MS || movedMs < 0) {
      this.#checkedAtMs = wallMs;
      this.#judge();
    }
    return wallMs;
  }

  /**
   * The physical time for the next timestamp. 0 while the clock is doubtful, so that only the logical part advances:
   * callers check `cannotTimestampReason` before a write, but a clock step may first be detected here.
   */
  stampMs(): number {
    const wallMs = this.wallMs();
    return this.#status.state === 'doubtful' ? 0 : wallMs;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  /**
   * Whether expired values may be dropped. While the clock is doubtful they are only hidden, and are served again if
   * the clock proves wrong. A dropped value can be restored only from another replica (`PrematurelyExpired`).
   */
  get mayDropExpired(): boolean {
    return this.#status.state !== 'doubtful' && !this.isExpiryPaused();
  }

  /** Why this node must not timestamp writes, completing "the clock of n1 …"; undefined if it may. */
  get cannotTimestampReason(): string | undefined {
    return this.#cannotTimestampReason;
  }

  /**
   * The highest reading of the median clock since this node started, in Unix milliseconds; 0 before the first verdict.
   */
  get furthestMs(): number {
    return this.#furthestMs;
  }

  /** @param lastStamp the highest timestamp that this node has issued or observed. */
  judged(status: ClockStatus, lastStamp: Stamp): void {
    this.#status = status;
    if (this.#isJudged) this.#furthestMs = Math.max(this.#furthestMs, this.#medianMs);
    this.#acceptedUpTo = this.#isJudged ? stampAt(this.#presentMs + this.maxDriftMs) : MAX_STAMP;
    this.#correctionMs = correctionFor(status);
    this.#cannotTimestampReason = this.#findReason(lastStamp);
  }

  #findReason(lastStamp: Stamp): string | undefined {
    const { state, offsetMs } = this.#status;
    if (state === 'off') return `is off by ${milliseconds(offsetMs)}`;
    if (state === 'doubtful' && offsetMs === 0) return 'has not been compared with that of another node yet';
    if (state === 'doubtful')
      return `differs by ${milliseconds(offsetMs)} from that of another node, and too few nodes are reachable to tell which is right`;
    if (this.isTooFarAhead(lastStamp))
      return `was skewed, and its timestamps are ${milliseconds(this.aheadMs(lastStamp))} ahead`;
    return undefined;
  }

  /** How far a timestamp is in the future; negative for the past. */
  aheadMs(stamp: Stamp): number {
    return Math.round(wallMsOf(stamp) - this.#presentMs);
  }

  isTooFarAhead(stamp: Stamp): boolean {
    if (stamp <= this.#acceptedUpTo) return false;
    return this.#isJudged && this.aheadMs(stamp) > this.maxDriftMs;
  }

  /** Whether the median clock is known. */
  get #isJudged(): boolean {
    return this.#status.state === 'ok' || this.#status.state === 'off';
  }

  /** The later of the median clock and the time that the timestamps of a majority may have reached. */
  get #presentMs(): number {
    return Math.max(this.#medianMs, this.#status.latestMs);
  }

  get #medianMs(): number {
    return this.#clock.wallMs() - this.#status.offsetMs;
  }
}

/**
 * The offset to subtract from the local clock. While it is doubtful, the earlier of two clocks is used: expiring a key
 * late is harmless, expiring it early loses it.
 */
function correctionFor({ state, offsetMs }: ClockStatus): number {
  if (state === 'off') return offsetMs;
  return state === 'doubtful' ? Math.max(0, offsetMs) : 0;
}
