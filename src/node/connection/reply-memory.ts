import { Reservation, type WorkingMemory } from '../../lib/working-memory.ts';

/** The share of the working memory that unread replies and messages may fill. */
const SHARE = 1 / 2;
/** One connection counts with at most this part of that, so that it cannot pause the others by itself. */
const CONNECTION_SHARE = 3 / 4;
/** While memory is scarce, a client with this many unread bytes gets no more. */
const SCARCE_BACKLOG_BYTES = 64 << 10;
/** How long all clients may have to wait for slow ones. */
const MAX_PAUSE_MS = 1_000;

export interface Reader {
  /** Its replies and messages. */
  readonly backlogBytes: number;
  /** It should count its replies again, and run its commands if it may. */
  wake(): void;
  disconnect(reason: string): void;
}

/**
 * Bounds what all clients together have yet to read.
 *
 * 1. Above half of the limit, only the commands of clients that have read their replies run.
 * 2. Above the limit none run, because the size of a reply is not known in advance.
 * 3. If that lasts, the clients with the largest backlogs are disconnected, as by Redis's `maxmemory-clients`.
 */
export class ReplyMemory {
  readonly readers = new Set<Reader>();
  /** Whether commands must wait. All readers are woken when that ends. */
  isFull = false;
  readonly #memory: WorkingMemory;
  readonly #reservation: Reservation;
  #replyBytes = 0;
  #messageBytes = 0;
  #fullSinceMs: number | undefined;

  constructor(memory: WorkingMemory) {
    this.#memory = memory;
    this.#reservation = new Reservation(memory, 'external');
  }

  /** The backlog at which a client's commands wait. @param usualBytes that backlog while there is enough memory. */
  backlogLimit(usualBytes: number): number {
    return this.#bytes() > this.#limit() / 2 ? SCARCE_BACKLOG_BYTES : usualBytes;
  }

  /** Updates the size of a connection's replies. @returns `countedBytes` for its next call. */
  countReplies(bytes: number, countedBytes: number): number {
    const counted = Math.min(bytes, Math.floor(CONNECTION_SHARE * this.#limit()));
    this.#replyBytes += counted - countedBytes;
    this.isFull ||= this.#bytes() > this.#limit();
    return counted;
  }

  /** A message counts once, however many clients it is queued for. @param bytes negative when it is freed. */
  countMessage(bytes: number): void {
    this.#messageBytes += bytes;
  }

  tick(nowMs: number): void {
    this.#reservation.resize(this.#bytes());
    // Short messages are mostly heap objects. No pause would stop those from other nodes.
    const maxMessageBytes = Math.min(this.#limit(), this.#memory.limits.heapBytes);
    if (this.#messageBytes > maxMessageBytes) this.#evict(this.#messageBytes - maxMessageBytes / 2);
    else if (this.#bytes() > this.#limit()) {
      // A socket does not report the end of a short write, so some counts may be too high.
      this.#wakeAll();
      this.#fullSinceMs ??= nowMs;
      if (nowMs - this.#fullSinceMs >= MAX_PAUSE_MS) this.#evict(this.#bytes() - this.#limit() / 2);
    } else this.#resume();
  }

  #resume(): void {
    this.#fullSinceMs = undefined;
    if (!this.isFull) return;
    this.isFull = false;
    this.#wakeAll();
  }

  #wakeAll(): void {
    for (const reader of this.readers) reader.wake();
  }

  #evict(excessBytes: number): void {
    let left = excessBytes;
    for (const reader of [...this.readers].sort((a, b) => b.backlogBytes - a.backlogBytes)) {
      if (left <= 0 || reader.backlogBytes === 0) return;
      left -= reader.backlogBytes;
      reader.disconnect('closed a connection whose unread replies hold memory that others need');
    }
  }

  #bytes(): number {
    return this.#replyBytes + this.#messageBytes;
  }

  #limit(): number {
    return SHARE * this.#memory.limits.totalBytes;
  }
}
