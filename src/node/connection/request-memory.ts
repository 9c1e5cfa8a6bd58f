import { Reservation, type WorkingMemory } from '../../lib/working-memory.ts';
import { SMALL_REQUEST_BYTES } from '../../protocol/resp/request-cost.ts';

/** The default limit of one connection: two batches of a strong keyspace. */
export const DEFAULT_IN_FLIGHT_BYTES = 2 << 20;

/** More in flight than this multiple of a connection's limit would only add latency. */
const CONNECTIONS_AT_LIMIT = 16;

/** The requests' share of the working memory, and of its heap part. Their copies take several times as much. */
const [TOTAL_SHARE, HEAP_SHARE] = [1 / 8, 1 / 2];

/** While others wait, the client whose turn it is must transfer `SMALL_REQUEST_BYTES` in this time. */
const STALL_MS = 5_000;

export interface Sender {
  /** The bytes that it has sent or read since it connected. */
  readonly transferredBytes: number;
  /** Whether the node makes it wait: for its earlier commands other than a blocking one, a pause, or backpressure. */
  readonly waitsForNode: boolean;
  /** It should call `mayRead` again. */
  wake(): void;
  disconnect(reason: string): void;
}

/**
 * Backpressure on the requests of all clients, from their first byte until their reply.
 *
 * A connection with too much in flight starts no command. One with nothing in flight always may, so that none starves.
 *
 * Once requests fill their share, connections with much buffered input are no longer read. If all of them had half a
 * command, none could ever finish. So they take turns: the first in line is read until its command starts.
 */
export class RequestMemory {
  /** The input of all connections whose commands have not started. */
  bufferedBytes = 0;
  /** The commands that have started and have no reply yet. */
  inFlightBytes = 0;
  readonly #memory: WorkingMemory;
  readonly #reservation: Reservation;
  readonly #connectionLimit: number;
  readonly #line = new Set<Sender>();
  /** The last progress of the first in line. */
  #progress: { readonly transferredBytes: number; readonly ms: number } | undefined;
  #limit = 0;
  #inFlightLimit = 0;

  constructor(memory: WorkingMemory, connectionLimit = DEFAULT_IN_FLIGHT_BYTES) {
    this.#memory = memory;
    this.#reservation = new Reservation(memory, 'external');
    this.#connectionLimit = connectionLimit;
    this.#updateLimits();
  }

  /** Whether a connection with this many bytes in flight may start another command. */
  mayStart(bytes: number): boolean {
    return bytes === 0 || (bytes < this.#connectionLimit && this.inFlightBytes < this.#inFlightLimit);
  }

  /** Whether a connection with this many buffered bytes may be read. If not, it is woken later. */
  mayRead(sender: Sender, bytes: number): boolean {
    if (bytes < SMALL_REQUEST_BYTES || !this.#isFull) {
      if (this.#line.size > 0) this.leave(sender);
      return true;
    }
    this.#line.add(sender);
    return sender === this.#first && this.inFlightBytes < this.#limit;
  }

  leave(sender: Sender): void {
    const wasFirst = sender === this.#first;
    this.#line.delete(sender);
    if (!wasFirst) return;
    this.#progress = undefined;
    this.#first?.wake();
  }

  tick(nowMs: number): void {
    this.#updateLimits();
    this.#reservation.resize(this.bufferedBytes + this.inFlightBytes);
    const first = this.#first;
    if (first === undefined) return;
    if (!this.#isFull) this.leave(first);
    else if (this.#hasStalled(first, nowMs))
      first.disconnect('closed a connection whose unfinished command holds memory that others need');
    first.wake();
  }

  #hasStalled({ transferredBytes, waitsForNode }: Sender, nowMs: number): boolean {
    const isExcused = waitsForNode || this.#line.size === 1 || this.inFlightBytes >= this.#limit;
    if (
      isExcused ||
      this.#progress === undefined ||
      transferredBytes >= this.#progress.transferredBytes + SMALL_REQUEST_BYTES
    )
      this.#progress = { transferredBytes, ms: nowMs };
    return nowMs - this.#progress.ms >= STALL_MS;
  }

  #updateLimits(): void {
    const { totalBytes, heapBytes } = this.#memory.limits;
    this.#limit = Math.min(TOTAL_SHARE * totalBytes, HEAP_SHARE * heapBytes);
    this.#inFlightLimit = Math.min(CONNECTIONS_AT_LIMIT * this.#connectionLimit, this.#limit / 2);
  }

  get #isFull(): boolean {
    return this.bufferedBytes + this.inFlightBytes >= this.#limit;
  }

  get #first(): Sender | undefined {
    return this.#line.values().next().value;
  }
}
