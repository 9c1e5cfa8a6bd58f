import type { MajorityClock } from '../../cluster/clocks/majority-clock.ts';
import type { LogTime } from '../../types/dataset/execution-context.ts';
import { TOLERANCE_MS } from '../../types/dataset/execution-context.ts';

/** An idle leader logs a step of the wall clock above this size. With the tolerance, jitter causes no entry. */
const MIN_LOGGED_STEP_MS = 2 * TOLERANCE_MS;

/** How far one poll from the leader may set a clock back. At two polls a second, that corrects a drift of 0.2 %. */
const SLEW_MS = 1;

/** A leader's clock that is slightly behind its wall clock gains one millisecond in this time. */
const CATCH_UP_INTERVAL_MS = 1_000;

/** The most by which delayed messages are assumed to put a new leader's clock behind. */
const MAX_LAG_MS = 1_000;

/** How long a leader holds its first entry back until the majority's time is known. Requests time out after 2.5 s. */
const MAX_HOLD_MS = 2_000;

/**
 * The clock of a keyspace's log. The leader gives each entry the previous entry's time plus the monotonic time that has
 * elapsed since. So a TTL keeps its length to within 0.1 % whatever the wall clocks show, and a lock keeps a single
 * holder across a leader change. Stepping a wall clock changes only the offset, which affects absolute deadlines, such as
 * those of `EXPIREAT`.
 *
 * For a period in which no member was running, the wall clock of a majority measures the elapsed time.
 */
export class LogClock {
  readonly #clock: MajorityClock;
  readonly #mayHaveDeadlines: () => boolean;
  /** The latest known log time, and the monotonic time at which it was set. */
  #latest: LogTime = { ms: 0, offsetMs: 0 };
  #sinceMs: number | undefined;
  /** The wall clock minus the monotonic clock, when the present offset was adopted. */
  #baseMs = 0;
  /** The log time in the leader's last poll. */
  #polledMs = Number.NEGATIVE_INFINITY;
  #hold: { readonly term: number; readonly untilMs: number } | undefined;

  /** @param mayHaveDeadlines whether any key or field may have an expiry. */
  constructor(clock: MajorityClock, mayHaveDeadlines: () => boolean) {
    this.#clock = clock;
    this.#mayHaveDeadlines = mayHaveDeadlines;
  }

  now(): LogTime {
    return this.#timeAt(this.#monotonicMs);
  }

  /** Whether it advances with the monotonic clock. Until then it follows the wall clock, and no member may adopt it. */
  get isRunning(): boolean {
    return this.#sinceMs !== undefined;
  }

  /** On the leader: counts the downtime and starts the clock, once the majority's time is known. */
  start(): void {
    if (this.isRunning || !this.#clock.isKnown()) return;
    const monotonicMs = this.#monotonicMs;
    this.#set(this.#timeAt(monotonicMs), monotonicMs);
  }

  /** Whether the leader of this term may append an entry. If the clocks do not agree in time, it goes on without them. */
  mayStamp(term: number): boolean {
    if (this.isRunning || this.#clock.isKnown()) return true;
    const nowMs = this.#monotonicMs;
    if (this.#hold?.term !== term) this.#hold = { term, untilMs: nowMs + MAX_HOLD_MS };
    return nowMs >= this.#hold.untilMs;
  }

  /**
   * Whether the leader should log a new offset. Absolute deadlines depend on it, and a restart would otherwise take the
   * step of the clocks for downtime.
   */
  get needsEntry(): boolean {
    const stepMs = this.isRunning ? this.#clock.wallMs() - this.unixMs() : 0;
    return Math.abs(stepMs) > MIN_LOGGED_STEP_MS && this.#mayFollow(stepMs);
  }

  /** If a step back is wrong, a restart would take its correction for downtime. */
  #mayFollow(stepMs: number): boolean {
    return stepMs > 0 ? !this.#isLag(stepMs) : this.#clock.isKnown();
  }

  /**
   * Whether late messages explain that the wall clock is ahead by this much: it has not stepped. A new offset would then
   * move the Unix time of every deadline that is stored as a log time. Without deadlines it costs nothing, so a new shard
   * has the right time before keys move to it.
   */
  #isLag(aheadMs: number): boolean {
    if (aheadMs <= TOLERANCE_MS) return true;
    if (aheadMs > MAX_LAG_MS || !this.#mayHaveDeadlines()) return false;
    return Math.abs(this.#clock.wallMs() - this.#monotonicMs - this.#baseMs) <= TOLERANCE_MS;
  }

  /** `now` as a Unix time. */
  unixMs(): number {
    const { ms, offsetMs } = this.now();
    return ms + offsetMs;
  }

  #timeAt(monotonicMs: number): LogTime {
    const { ms, offsetMs } = this.#latest;
    if (this.#sinceMs !== undefined) return { ms: ms + monotonicMs - this.#sinceMs, offsetMs };
    return { ms: Math.max(ms, this.#clock.wallMs() - offsetMs), offsetMs };
  }

  /**
   * The log time for reads such as `PTTL`. While the two clocks agree it is derived from the wall clock, which is exact
   * to the millisecond even on a follower that receives entries late.
   */
  readMs(): number {
    const { ms, offsetMs } = this.now();
    const byWallMs = this.#clock.wallMs() - offsetMs;
    return Math.abs(byWallMs - ms) <= TOLERANCE_MS ? byWallMs : ms;
  }

  /** The time for the leader's next entry. @param least the time of the last applied entry. */
  next(least: number): LogTime {
    const monotonicMs = this.#monotonicMs;
    const now = this.#timeAt(monotonicMs);
    const ms = Math.max(least, now.ms + this.#gainMs(monotonicMs));
    const offsetMs = this.#clock.wallMs() - ms;
    // Keeps the offset within the tolerance, so that absolute expiry times do not jitter. A pause of this process between
    // the readings of the two clocks is no step of the wall clock.
    const excessMs = Math.abs(offsetMs - now.offsetMs) - TOLERANCE_MS;
    const hasStepped = excessMs > 0 && excessMs > this.#monotonicMs - monotonicMs;
    const follows = hasStepped && this.#mayFollow(offsetMs - now.offsetMs);
    this.#set({ ms, offsetMs: follows ? offsetMs : now.offsetMs }, monotonicMs);
    return this.#latest;
  }

  /**
   * A new leader's clock is behind by the delay of its predecessor's messages. Unless it catches up, those delays add up
   * over many elections and postpone every expiry. It does so gradually, because a jump could end a lock early.
   */
  #gainMs(monotonicMs: number): number {
    const sinceMs = this.#sinceMs ?? monotonicMs;
    const intervals = Math.floor(monotonicMs / CATCH_UP_INTERVAL_MS) - Math.floor(sinceMs / CATCH_UP_INTERVAL_MS);
    if (intervals === 0) return 0;
    const aheadMs = this.#clock.wallMs() - this.unixMs();
    return aheadMs > 0 && this.#isLag(aheadMs) ? Math.min(intervals, aheadMs) : 0;
  }

  /**
   * An entry with this time has been applied. The entry may be old, so it never sets a running clock back: if this
   * member became the leader, every TTL would be extended by the difference.
   */
  observe(time: LogTime): void {
    // An entry from before the last poll may have an earlier offset, which would look like a new one.
    if (time.ms >= this.#polledMs) this.#follow(time, 0);
  }

  /**
   * Adopts the time in a poll from the leader. The message may have been delayed, so a clock that is ahead slews back.
   */
  synchronize(time: LogTime): void {
    this.#polledMs = time.ms;
    this.#follow(time, SLEW_MS);
  }

  /** A different offset means that a leader has rebased the clock, so this member's own reading is not comparable. */
  #follow(time: LogTime, maxStepBackMs: number): void {
    const isRunning = this.#sinceMs !== undefined && time.offsetMs === this.#latest.offsetMs;
    const monotonicMs = this.#monotonicMs;
    const ms = isRunning ? Math.max(time.ms, this.#timeAt(monotonicMs).ms - maxStepBackMs) : time.ms;
    this.#set({ ms, offsetMs: time.offsetMs }, monotonicMs);
  }

  /**
   * A snapshot with this time has been installed. A running clock keeps running: otherwise the next poll would set it,
   * however long that was delayed by the installation.
   */
  observeSnapshot(time: LogTime): void {
    if (this.#sinceMs === undefined) this.restore(time);
    else this.observe(time);
  }

  /** Sets the time from stored state, which may be arbitrarily old. */
  restore(time: LogTime): void {
    this.#latest = time;
    this.#sinceMs = undefined;
  }

  /**
   * @param monotonicMs the reading from which the time was computed. With a second reading, the time between the two would
   * be lost at every entry, and the clock would run slow under load.
   */
  #set(time: LogTime, monotonicMs: number): void {
    if (this.#sinceMs === undefined || time.offsetMs !== this.#latest.offsetMs)
      this.#baseMs = this.#clock.wallMs() - this.#monotonicMs;
    this.#latest = time;
    this.#sinceMs = monotonicMs;
  }

  /** Whole milliseconds, like all expiry times. */
  get #monotonicMs(): number {
    return Math.floor(this.#clock.monotonicMs());
  }
}
