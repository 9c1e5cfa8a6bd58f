import type { Clock } from '../../lib/ports/clock.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { TokenBucket } from '../keyspace/token-bucket.ts';
import type { SyncSchedule } from './sync-schedule.ts';

/** `CONFIG SET` may change them at any time. */
export interface SyncRates {
  /** The record bytes per second that this node's own repair rounds may exchange. */
  readonly bytesPerSecond: number;
  /** The bytes per second for slots that change owners; Infinity for no limit. */
  readonly transferBytesPerSecond: number;
}

/**
 * The fraction of this node's time that slot transfers may take, unless their rate is unlimited. Small records cost CPU
 * rather than bandwidth.
 */
const TRANSFER_TIME_SHARE = 1 / 16;
/**
 * Caps the time charged for one page. A slower one held a large value, which the byte rate limits, or the process was
 * paused.
 */
const LONGEST_PAGE_MS = 50;
/**
 * The limit for all rounds together while this node's disk is behind. At full rate they would fill its write buffer, and
 * clients' writes would be rejected. They do not stop, because clients alone can keep a disk behind indefinitely.
 */
const BACKLOG_BYTES_PER_SECOND = 1 << 20;
/** The capacity of the buckets. Clients would notice a burst of a whole second's rate. */
const BURST_SECONDS = 0.1;

/** Rate limits for anti-entropy, separately for repair and for slot transfers. */
export class SyncRateLimits {
  readonly #clock: Clock;
  readonly #counters: ReplicationContext['counters'];
  readonly #rates: SyncRates;
  readonly #repair: TokenBucket;
  readonly #transfer: TokenBucket;
  readonly #backlog: TokenBucket;
  /** In milliseconds of this node's time. */
  readonly #transferMs: TokenBucket;

  constructor({ clock, counters }: ReplicationContext, rates: SyncRates) {
    this.#clock = clock;
    this.#counters = counters;
    this.#rates = rates;
    const nowMs = clock.monotonicMs();
    this.#repair = new TokenBucket(0, 0, 0, nowMs);
    this.#transfer = new TokenBucket(0, 0, 0, nowMs);
    this.#backlog = new TokenBucket(0, 0, 0, nowMs);
    this.#transferMs = new TokenBucket(0, 0, 0, nowMs);
  }

  refill(nowMs: number): void {
    const refill = (bucket: TokenBucket, perSecond: number): void => {
      bucket.setRate(perSecond, perSecond * BURST_SECONDS);
      bucket.refill(nowMs);
    };
    const { bytesPerSecond, transferBytesPerSecond } = this.#rates;
    const isLimited = transferBytesPerSecond < Number.POSITIVE_INFINITY;
    refill(this.#repair, bytesPerSecond);
    refill(this.#transfer, transferBytesPerSecond);
    refill(this.#backlog, BACKLOG_BYTES_PER_SECOND);
    refill(this.#transferMs, isLimited ? 1000 * TRANSFER_TIME_SHARE : Number.POSITIVE_INFINITY);
  }

  /** Whether the round may request another page. */
  allows(schedule: SyncSchedule): boolean {
    if (schedule.keyspace.durability.hasBacklog && this.#backlog.available <= 0) return false;
    if (!isTransfer(schedule)) return this.#repair.available > 0;
    // A node that has lost its data serves no reads until it has rebuilt it, so throttling its CPU would not help
    // clients.
    const hasTime = this.#transferMs.available > 0 || schedule.keyspace.rebuild.slotsLeft > 0;
    return hasTime && this.#transfer.available > 0;
  }

  spend(schedule: SyncSchedule, bytes: number): void {
    if (schedule.keyspace.durability.hasBacklog) this.#backlog.spend(bytes);
    if (isTransfer(schedule)) {
      this.#transfer.spend(bytes);
      this.#counters.transferBytes += bytes;
    } else {
      this.#repair.spend(bytes);
      this.#counters.syncBytes += bytes;
    }
  }

  /** Runs `exchange` and charges its duration if it belongs to a transfer. */
  measure(schedule: SyncSchedule, exchange: () => void): void {
    if (!isTransfer(schedule)) return exchange();
    const sinceMs = this.#clock.monotonicMs();
    exchange();
    this.#transferMs.spend(Math.min(this.#clock.monotonicMs() - sinceMs, LONGEST_PAGE_MS));
  }
}

/** Whether the round moves slots that change owners. */
function isTransfer({ keyspace, onOfferEnded }: SyncSchedule): boolean {
  return onOfferEnded !== undefined || keyspace.pendingSlots.slotsLeft > 0;
}
