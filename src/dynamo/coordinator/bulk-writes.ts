import { Fifo } from '../../lib/fifo.ts';
import { PER_TASK } from '../../lib/time-slices.ts';
import { fieldsMs, forwardedFieldsMs } from '../../records/crdt/limits.ts';
import type { OutcomeSink } from '../../storage/operations/outcome.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { WriteCoordinator } from './write-coordinator.ts';

/** A write of at most this many records is never queued. */
const SMALL_RECORDS = 10;
/** The budget of records per tick. A write is never split, so the last one may exceed it. */
const RECORDS_PER_TICK = 4 * PER_TASK.records;
/** Backpressure: queued writes wait while this many records are unacknowledged. */
const MAX_PENDING_RECORDS = 10_000;
/** For a forwarded write of this many records, the forwarding node is told to extend its timeout. */
export const LARGE_WRITE_RECORDS = 500;
/** The time allowed for the next tick to come. */
const NEXT_TICK_MS = 100;

interface QueuedWrite {
  readonly records: number;
  /** After this time the write no longer waits for other writes to be acknowledged. Monotonic. */
  readonly overdueMs: number;
  readonly start: () => void;
}

/**
 * Throttles operations that write many records for one key, such as `DEL` of a large collection. Their requests are
 * short, so any number can arrive in one event-loop iteration, and would starve all other clients.
 */
export class BulkWrites {
  readonly #context: ReplicationContext;
  readonly #writes: WriteCoordinator;
  readonly #queue = new Fifo<QueuedWrite>();
  #queuedRecords = 0;
  #recordsThisTick = 0;

  constructor(context: ReplicationContext, writes: WriteCoordinator) {
    this.#context = context;
    this.#writes = writes;
  }

  /** Whether a large write would have to wait. */
  get isBusy(): boolean {
    return !this.#queue.isEmpty || this.#recordsThisTick >= RECORDS_PER_TICK;
  }

  /** Charges a write whose size was unknown when it started. */
  charge(records: number): void {
    if (records >= LARGE_WRITE_RECORDS) this.#recordsThisTick += records;
  }

  /**
   * Calls `start` now or in a later tick, or fails the operation if the queue is full. A write that extends the
   * forwarder's timeout always waits for a tick, so that the notice is sent before the write blocks the event loop.
   *
   * @param size in records. An unknown one counts as a single record until it is charged. Most such writes are small, and
   * must not keep the queue from draining.
   */
  run(size: number | 'unknown', sink: OutcomeSink, start: () => void): void {
    if (size !== 'unknown' && size <= SMALL_RECORDS) return start();
    const records = size === 'unknown' ? 1 : size;
    const extendsDeadline = sink.extendDeadline !== undefined && records >= LARGE_WRITE_RECORDS;
    if (!extendsDeadline && !this.isBusy) {
      this.#recordsThisTick += records;
      return start();
    }
    const { clock, limits, counters } = this.#context;
    if (this.#queue.length >= limits.maxPendingOperations) {
      counters.unavailable++;
      return sink.complete({ status: 'unavailable', reason: `${this.#queue.length} large writes are queued` });
    }
    const waitMs = NEXT_TICK_MS + fieldsMs(this.#queuedRecords + this.#writes.pendingCount);
    this.#queue.put({ records, overdueMs: clock.monotonicMs() + waitMs, start });
    this.#queuedRecords += records;
    sink.extendDeadline?.(waitMs + forwardedFieldsMs(records));
  }

  tick(): void {
    this.#recordsThisTick = 0;
    const nowMs = this.#context.clock.monotonicMs();
    while (this.#recordsThisTick < RECORDS_PER_TICK) {
      const next = this.#queue.peek();
      if (next === undefined || (this.#writes.pendingCount >= MAX_PENDING_RECORDS && nowMs < next.overdueMs)) return;
      this.#queue.drop();
      this.#queuedRecords -= next.records;
      this.#recordsThisTick += next.records;
      next.start();
    }
  }
}
