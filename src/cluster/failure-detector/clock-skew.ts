import type { NodeName } from '../../lib/ports/outbox.ts';
import type { MajorityStatus } from '../clocks/majority-clock.ts';

/** How this node's wall clock compares with the members' clocks. */
export interface ClockVerdict {
  /**
   * - `ok`: the clock agrees with the median.
   * - `unknown`: there are too few samples for a median, and none contradicts this clock.
   * - `doubtful`: the cluster has at least three members, but no sample so far agrees with this clock.
   * - `off`: the clock is too far from the median.
   *
   * While `doubtful` or `off`, this node must not issue timestamps.
   */
  readonly state: 'unknown' | 'doubtful' | 'ok' | 'off';
  /**
   * This node's wall clock minus the median. While `doubtful`, minus the earliest clock seen, if that is behind this
   * one. Otherwise 0.
   */
  readonly offsetMs: number;
}

/** The verdict before any other clock was seen. */
export const CLOCK_UNKNOWN: ClockVerdict = { state: 'unknown', offsetMs: 0 };

/** Two clocks cannot show which one is wrong. */
const MIN_CLOCKS = 3;
/** Caps the majority in a large cluster, where the first verdict would otherwise need probes of half of the members. */
const ENOUGH_CLOCKS = 7;
/** A clock that has moved by less than this, relative to this node's monotonic clock, does not change the verdict. */
const NEGLIGIBLE_MS = 20;

interface ClockSample {
  /** The member's wall time minus this node's monotonic time at the same instant. */
  baseMs: number;
  /** This node's monotonic time at that instant. */
  seenMs: number;
}

export interface ClockSkewOptions {
  /** The maximum skew between this node's wall clock and the median. */
  readonly maxDriftMs: number;
  /** How long a sample stays valid, by cluster size. The sampled clock may have been stepped since. */
  freshMs(members: number): number;
}

/**
 * Detects clock skew by comparing this node's wall clock with the median of the members' clocks. While fewer than half
 * of the clocks are wrong, the median lies among the correct ones (K. Marzullo, S. Owicki, "Maintaining the Time in a
 * Distributed System", 1983).
 *
 * A sample is the offset of a member's clock from this node's *monotonic* clock. So when the local wall clock is
 * stepped, all samples stay valid, and the node notices without a probe. A median stays valid while other members are
 * unreachable or disagree. It is replaced only when a majority of the members, or seven, agree on a new one.
 */
export class ClockSkewDetector {
  readonly #options: ClockSkewOptions;
  readonly #samples = new Map<NodeName, ClockSample>();
  /** The latest time that each member reported, from its HLC or the median clock; Unix ms. */
  readonly #latestMs = new Map<NodeName, number>();
  /** The values of `#latestMs`, ascending; undefined when they must be sorted again. */
  #sortedLatestMs: number[] | undefined;
  #members = 1;
  #verdict = CLOCK_UNKNOWN;
  /** This node's clock at the last verdict. */
  #ownBaseMs = Number.NaN;
  /** When the local clock was last stepped by more than `maxDriftMs`. Earlier samples are not comparable with it. */
  #setMs = Number.NEGATIVE_INFINITY;
  #hasNewSamples = true;
  /** When the oldest sample in use becomes invalid. */
  #staleFromMs = Number.POSITIVE_INFINITY;
  /** The median of the clocks; undefined until enough clocks have agreed on one. */
  #medianMs: number | undefined;
  /** The clock on which a majority last agreed, and when. Unlike the median, it does not need three clocks. */
  #agreed: { readonly baseMs: number; readonly atMs: number } | undefined;
  /** Until then: the least that each member's clock can show, by its last message however late. As `baseMs`. */
  readonly #leastMs = new Map<NodeName, number>();
  /** As of the last verdict. */
  majority: MajorityStatus = { aheadMs: 0, isKnown: false };

  constructor(options: ClockSkewOptions) {
    this.#options = options;
  }

  setMembers(names: ReadonlySet<NodeName>): void {
    this.#members = names.size;
    for (const known of [this.#samples, this.#latestMs, this.#leastMs])
      for (const name of known.keys()) if (!names.has(name)) known.delete(name);
    this.#sortedLatestMs = undefined;
    this.#hasNewSamples = true;
  }

  /** Whether the first verdict needs more samples. */
  get needsMore(): boolean {
    return this.#medianMs === undefined && this.#members >= MIN_CLOCKS;
  }

  /**
   * Adds a sample taken between `sentMs` and `heardMs` on the local monotonic clock. The midpoint is off by at most
   * half the round trip (D. Mills, NTP). The caller discards slow round trips.
   *
   * @param latestMs the latest time that the member knows of, from its HLC or the median clock.
   */
  addSample(name: NodeName, wallMs: number, latestMs: number, sentMs: number, heardMs: number): void {
    this.#latestMs.set(name, latestMs);
    this.#sortedLatestMs = undefined;
    const seenMs = (sentMs + heardMs) / 2;
    const baseMs = wallMs - seenMs;
    const known = this.#samples.get(name);
    const isAsBefore = known !== undefined && Math.abs(baseMs - known.baseMs) < NEGLIGIBLE_MS;
    if (isAsBefore && this.#isFresh(known, seenMs) && this.#isComparable(known)) {
      known.seenMs = seenMs;
      return;
    }
    this.#samples.set(name, { baseMs, seenMs });
    this.#hasNewSamples = true;
  }

  /** Adds a reading of a member's clock that may have been delayed for any time. */
  addLowerBound(name: NodeName, wallMs: number, heardMs: number): void {
    if (this.#agreed !== undefined) return;
    this.#leastMs.set(name, wallMs - heardMs);
    this.#hasNewSamples = true;
  }

  /** @param wallMs this node's wall clock, read at `monotonicMs`. */
  judge(wallMs: number, monotonicMs: number): ClockVerdict {
    const baseMs = wallMs - monotonicMs;
    const movedMs = Math.abs(baseMs - this.#ownBaseMs);
    if (movedMs < NEGLIGIBLE_MS && !this.#hasNewSamples && monotonicMs < this.#staleFromMs) return this.#verdict;
    if (movedMs > this.#options.maxDriftMs) this.#setMs = monotonicMs;
    this.#ownBaseMs = baseMs;
    this.#hasNewSamples = false;
    const fresh = this.#freshSamples(monotonicMs);
    const others = fresh.filter(sample => this.#isComparable(sample)).map(sample => sample.baseMs);
    // Two clocks cannot show which one is wrong. But a clock that is `off` stays so until it is corrected.
    if (this.#members < MIN_CLOCKS && this.#verdict.state !== 'off') this.#medianMs = undefined;
    this.#findMedian([...others, baseMs]);
    this.#findAgreed([...others, baseMs], monotonicMs);
    this.majority = this.#majorityStatus(fresh);
    if (this.#medianMs !== undefined) this.#verdict = this.#verdictAgainst(this.#medianMs);
    else if (!this.needsMore || others.some(other => this.#isNear(other, baseMs))) this.#verdict = CLOCK_UNKNOWN;
    else this.#verdict = { state: 'doubtful', offsetMs: aheadOfEarliest(baseMs, fresh) };
    return this.#verdict;
  }

  /**
   * The time that the HLCs of most members may have reached. It is ahead of the median clock after most clocks were
   * stepped back. Timestamps up to this time are accepted, and new ones continue from it.
   *
   * @param ownMs the latest time that this node knows of.
   */
  latestMs(ownMs: number): number {
    this.#sortedLatestMs ??= [...this.#latestMs.values()].sort((a, b) => a - b);
    const others = this.#sortedLatestMs;
    // The lower median including this node: `ownMs`, clamped to the two middle values of the others.
    const middle = others.length >> 1;
    const [below, above] = [others[middle - 1] ?? ownMs, others[middle] ?? ownMs];
    return Math.min(Math.max(ownMs, below), above);
  }

  /** How far a member's clock was ahead of the median when it was last seen; undefined if unknown. */
  offsetOf(name: NodeName): number | undefined {
    const sample = this.#samples.get(name);
    if (sample === undefined || this.#medianMs === undefined) return undefined;
    return Math.round(sample.baseMs - this.#medianMs);
  }

  #isFresh({ seenMs }: ClockSample, nowMs: number): boolean {
    return nowMs < seenMs + this.#options.freshMs(this.#members);
  }

  #freshSamples(nowMs: number): ClockSample[] {
    const fresh = [...this.#samples.values()].filter(sample => this.#isFresh(sample, nowMs));
    const oldestMs = fresh.reduce((least, { seenMs }) => Math.min(least, seenMs), Number.POSITIVE_INFINITY);
    this.#staleFromMs = oldestMs + this.#options.freshMs(this.#members);
    return fresh;
  }

  /** Whether the sample was taken after the local clock was last stepped. */
  #isComparable({ seenMs }: ClockSample): boolean {
    return seenMs >= this.#setMs;
  }

  #findMedian(clocks: number[]): void {
    const isFirst = this.#medianMs === undefined;
    if (clocks.length < MIN_CLOCKS && (isFirst || !clocks.every(clock => this.#isNear(clock, clocks[0]!)))) return;
    const found = median(clocks);
    if (this.#hasMajority(found, clocks)) this.#medianMs = found;
  }

  /** Of two middle clocks it takes the earlier, so that a majority has reached the time. */
  #findAgreed(clocks: number[], nowMs: number): void {
    const baseMs = clocks.sort((a, b) => a - b)[(clocks.length - 1) >> 1]!;
    if (this.#hasMajority(baseMs, clocks)) this.#agreed = { baseMs, atMs: nowMs };
  }

  #hasMajority(baseMs: number, clocks: readonly number[]): boolean {
    const agreeing = clocks.filter(clock => this.#isNear(clock, baseMs)).length;
    return agreeing >= Math.min(Math.floor(this.#members / 2) + 1, ENOUGH_CLOCKS);
  }

  #majorityStatus(fresh: readonly ClockSample[]): MajorityStatus {
    if (this.#agreed === undefined) {
      const earliestMs = Math.min(this.#ownBaseMs, ...this.#leastMs.values());
      return { aheadMs: Math.round(this.#ownBaseMs - earliestMs), isKnown: false };
    }
    const { baseMs, atMs } = this.#agreed;
    const isKnown = atMs >= this.#setMs || this.#isNear(this.#ownBaseMs, baseMs);
    if (!isKnown && fresh.length > 0) return { aheadMs: aheadOfEarliest(this.#ownBaseMs, fresh), isKnown };
    return { aheadMs: Math.round(this.#ownBaseMs - baseMs), isKnown };
  }

  /** Hysteresis: a clock that was off is trusted again at half the limit, so that the verdict does not flap. */
  #verdictAgainst(medianMs: number): ClockVerdict {
    const { maxDriftMs } = this.#options;
    const offsetMs = Math.round(this.#ownBaseMs - medianMs);
    const limitMs = this.#verdict.state === 'off' ? maxDriftMs / 2 : maxDriftMs;
    return { state: Math.abs(offsetMs) > limitMs ? 'off' : 'ok', offsetMs };
  }

  #isNear(clock: number, other: number): boolean {
    return Math.abs(clock - other) <= this.#options.maxDriftMs;
  }
}

function aheadOfEarliest(ownMs: number, others: readonly ClockSample[]): number {
  return Math.round(ownMs - others.reduce((least, { baseMs }) => Math.min(least, baseMs), ownMs));
}

function median(values: number[]): number {
  values.sort((a, b) => a - b);
  const middle = values.length >> 1;
  return values.length % 2 === 1 ? values[middle]! : (values[middle - 1]! + values[middle]!) / 2;
}
