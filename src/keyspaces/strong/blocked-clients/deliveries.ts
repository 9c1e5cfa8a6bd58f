import type { Clock } from '../../../lib/ports/clock.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { errorIn, isErrorReply } from '../../../protocol/resp/encoded-reply.ts';
import { INTERNAL_INDEX } from '../../../types/dataset/databases.ts';
import type { StrongRequest } from '../../strong-request.ts';
import type { BatchRunner } from '../requests/batcher.ts';
import { internalRequest } from '../requests/internal-request.ts';
import { RECORD_TTL_MS, recordId, UNDO_POP } from './undoable-pops.ts';

export interface DeliveryPorts {
  readonly clock: Clock;
  /** The actor of this process. */
  readonly actor: string;
  /** `redelivery-window`; 0 for at-most-once delivery. */
  readonly windowMs: number;
  submit(request: StrongRequest): void;
  /** Proposes requests to the slot's shard, without waiting for the batch in flight. */
  writerOf(slot: number): Pick<BatchRunner, 'write'>;
  /** Reports that elements of this key may have been lost. */
  mayHaveLost(dbIndex: number, key: Buffer, reason: string): void;
}

/** One attempt to pop for a client. */
export interface Pop {
  /** The name of its record. */
  readonly id: Buffer;
  readonly dbIndex: number;
  /** One of its keys, for the log. */
  readonly key: Buffer;
  /** On the monotonic clock. */
  readonly sinceMs: number;
}

/** Without redelivery, records are deleted in batches: after this time, or when their elements have this many bytes. */
const DELETE_INTERVAL_MS = 1_000;
const DELETE_BYTES = 1 << 20;

const DEL = Buffer.from('del');

/** Resolves the pops of this node's clients: confirms or undoes each until that is committed (`undoable-pops.ts`). */
export class Deliveries {
  readonly #ports: DeliveryPorts;
  /** The time of each delivery that its client has yet to confirm, oldest first. */
  readonly #unconfirmed = new Map<Buffer, number>();
  /** The records to delete, and the bytes of their elements. */
  #confirmed: Buffer[] = [];
  #confirmedBytes = 0;
  #deleteAtMs = 0;
  /** Undos to retry. */
  readonly #toUndo: Pop[] = [];
  /** The submitted requests that have no reply yet, and whether `expedite` has proposed them. */
  readonly #submitted = new Map<StrongRequest, boolean>();
  #undosInFlight = 0;
  #lastId = 0;

  constructor(ports: DeliveryPorts) {
    this.#ports = ports;
  }

  /** Whether this process can exit without an element being lost or delivered again. */
  get areResolved(): boolean {
    const toConfirm = this.#unconfirmed.size + this.#confirmed.length + this.#submitted.size;
    return this.#toUndo.length + this.#undosInFlight === 0 && (toConfirm === 0 || this.#ports.windowMs === 0);
  }

  /** Whether a client holds an element that it has not confirmed. */
  get awaitsClients(): boolean {
    return this.#unconfirmed.size > 0;
  }

  begin(dbIndex: number, key: Buffer): Pop {
    const { actor, windowMs, clock } = this.#ports;
    return { id: recordId(actor, ++this.#lastId, windowMs, slotOf(key)), dbIndex, key, sinceMs: clock.monotonicMs() };
  }

  /** The client gets its reply, of this many bytes. @returns as `BlockingRequest.complete` takes it. */
  delivered({ id }: Pop, bytes: number): (() => void) | undefined {
    const nowMs = this.#ports.clock.monotonicMs();
    if (this.#ports.windowMs > 0) {
      this.#unconfirmed.set(id, nowMs);
      return () => this.#confirm(id);
    }
    if (this.#confirmed.push(id) === 1) this.#deleteAtMs = nowMs + DELETE_INTERVAL_MS;
    this.#confirmedBytes += bytes;
    return undefined;
  }

  #confirm(id: Buffer): void {
    if (this.#unconfirmed.delete(id)) this.#confirmed.push(id);
  }

  /** The client will not get the elements, or it is unknown whether any were popped. */
  undo(pop: Pop): void {
    const { clock, mayHaveLost } = this.#ports;
    const { id, dbIndex, key, sinceMs } = pop;
    this.#undosInFlight++;
    const complete = (reply: Buffer): void => {
      this.#undosInFlight--;
      // The state machine logs any other error: the key now has another type.
      if (/^(UNAVAILABLE|INDETERMINATE) /.test(errorIn(reply) ?? '')) this.#toUndo.push(pop);
      else if (clock.monotonicMs() - sinceMs >= RECORD_TTL_MS)
        mayHaveLost(dbIndex, key, 'no leader was reachable before the undo record expired');
    };
    this.#submit(dbIndex, [Buffer.from(UNDO_POP), id], complete);
  }

  tick(): void {
    const nowMs = this.#ports.clock.monotonicMs();
    for (const [id, sinceMs] of this.#unconfirmed) {
      if (nowMs - sinceMs < this.#ports.windowMs) break;
      this.#confirm(id);
    }
    if (this.#confirmed.length > 0 && (nowMs >= this.#deleteAtMs || this.#confirmedBytes >= DELETE_BYTES))
      this.#deleteConfirmed();
    for (const pop of this.#toUndo.splice(0)) this.undo(pop);
  }

  #deleteConfirmed(): void {
    const byShard = Map.groupBy(this.#confirmed, id => this.#ports.writerOf(slotOf(id)));
    this.#confirmed = [];
    this.#confirmedBytes = 0;
    for (const ids of byShard.values())
      this.#submit(INTERNAL_INDEX, [DEL, ...ids], reply => {
        if (isErrorReply(reply)) this.#confirmed = this.#confirmed.concat(ids);
      });
  }

  #submit(dbIndex: number, args: readonly Buffer[], complete: (reply: Buffer) => void): void {
    const request = internalRequest('write', dbIndex, args, reply => {
      this.#submitted.delete(request);
      complete(reply);
    });
    this.#submitted.set(request, false);
    this.#ports.submit({ ...request, isAdmitted: true });
  }

  /**
   * Call this repeatedly before the process exits. Queued requests may wait for a long script, but once in the log they
   * take effect without this process. They are idempotent, so they also stay in the queue.
   */
  expedite(): void {
    const due = [...this.#submitted].flatMap(([request, isProposed]) => (isProposed ? [] : request));
    for (const [writer, requests] of Map.groupBy(due, ({ commands }) =>
      this.#ports.writerOf(slotOf(commands[0]![1]!)),
    )) {
      const mark = (isProposed: boolean): void => {
        for (const request of requests) if (this.#submitted.has(request)) this.#submitted.set(request, isProposed);
      };
      mark(true);
      if (!writer.write(requests, ({ status }) => mark(status === 'applied'))) mark(false);
    }
  }
}
