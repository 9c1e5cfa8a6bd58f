import type { Clock } from '../../../ports/clock.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { TokenBucket } from '../keyspace/token-bucket.ts';
import type { SyncSchedule } from './sync-schedule.ts';

/** `CONFIG SET` may change them at any time. */
export interface SyncRates {
  /** Bytes of records that this node's own rounds may exchange in a second. */
  readonly bytesPerSecond: number;
  /** The same for slots that change their owners; Infinity for no limit. */
  readonly transferBytesPerSecond: number;
}

/**
 * The share of this node's time that merging transferred slots may take, unless their rate is unlimited. Small records
 * take time rather than bandwidth.
 */
const TRANSFER_TIME_SHARE = 1 / 16;
/**
 * The most time that one page counts for. A longer one held a large value, whose bytes are limited anyway, or the
 * process was suspended.
 */
const LONGEST_PAGE_MS = 50;
/** The capacity of the buckets. Clients would notice a burst of a whole second's rate. */
const BURST_SECONDS = 0.1;

/** Limits what anti-entropy exchanges, separately for repairs and for slots that change their owners. */
export class SyncLimits {
  readonly #clock: Clock;
  readonly #counters: ReplicationContext['counters'];
  readonly #rates: SyncRates;
  readonly #repair: TokenBucket;
  readonly #transfer: TokenBucket;
  /** In milliseconds of this node's time. */
  readonly #transferMs: TokenBucket;

  constructor({ clock, counters }: ReplicationContext, rates: SyncRates) {
    this.#clock = clock;
    this.#counters = counters;
    this.#rates = rates;
    const nowMs = clock.monotonicMs();
    this.#repair = new TokenBucket(0, 0, 0, nowMs);
    this.#transfer = new TokenBucket(0, 0, 0, nowMs);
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
    refill(this.#transferMs, isLimited ? 1000 * TRANSFER_TIME_SHARE : Number.POSITIVE_INFINITY);
  }

  /** Whether the round may request another page. */
  allows(schedule: SyncSchedule): boolean {
    if (!isTransfer(schedule)) return this.#repair.available > 0;
    // A node that has lost its data answers no reads until it has rebuilt it, so clients gain nothing if it takes its
    // time.
    const hasTime = this.#transferMs.available > 0 || schedule.keyspace.rebuild.slotsLeft > 0;
    return hasTime && this.#transfer.available > 0;
  }

  spend(schedule: SyncSchedule, bytes: number): void {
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

/** Whether the round moves records of slots that change their owners. */
function isTransfer({ keyspace, onOfferEnded }: SyncSchedule): boolean {
  return onOfferEnded !== undefined || keyspace.pendingSlots.slotsLeft > 0;
}
