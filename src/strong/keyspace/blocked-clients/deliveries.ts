import type { StrongRequest } from '../../../engine-host/strong-request.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { errorIn, isErrorReply } from '../../../protocol/resp/encoded-reply.ts';
import { INTERNAL_INDEX } from '../../../types/dataset/databases.ts';
import { MAY_HAVE_LOST } from '../../machine/blocked-clients/undo-parts.ts';
import { RECORD_TTL_MS, recordId, UNDO_POP } from '../../machine/blocked-clients/undoable-pops.ts';
import { internalRequest } from '../../machine/requests/internal-request.ts';
import { type QueueContext, submitAlone } from '../request-queue.ts';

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

const RECORD_EXPIRED = 'no leader was reachable before the undo record expired';

const DEL = Buffer.from('del');

/** Resolves the pops of this node's clients: confirms or undoes each until that is committed (`undoable-pops.ts`). */
export class Deliveries {
  /** `redelivery-window`; 0 for at-most-once delivery. */
  readonly windowMs: number;
  readonly #context: QueueContext;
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

  constructor(context: QueueContext) {
    this.#context = context;
    this.windowMs = context.policy.redeliveryWindowMs ?? 0;
  }

  /** Whether this process can exit without an element being lost or delivered again. */
  get areResolved(): boolean {
    const toConfirm = this.#unconfirmed.size + this.#confirmed.length + this.#submitted.size;
    return this.#toUndo.length + this.#undosInFlight === 0 && (toConfirm === 0 || this.windowMs === 0);
  }

  /** Whether a client holds an element that it has not confirmed. */
  get awaitsClients(): boolean {
    return this.#unconfirmed.size > 0;
  }

  begin(dbIndex: number, key: Buffer): Pop {
    const { actor, clock } = this.#context.host;
    const id = recordId(actor, ++this.#lastId, this.windowMs, slotOf(key));
    return { id, dbIndex, key, sinceMs: clock.monotonicMs() };
  }

  /** The client gets its reply, of this many bytes. @returns as `BlockingRequest.complete` takes it. */
  delivered({ id }: Pop, bytes: number): (() => void) | undefined {
    const nowMs = this.#context.host.clock.monotonicMs();
    if (this.windowMs > 0) {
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
    const { host, policy } = this.#context;
    const { id, dbIndex, key, sinceMs } = pop;
    this.#undosInFlight++;
    const complete = (reply: Buffer): void => {
      this.#undosInFlight--;
      // The state machine logs any other error: the key now has another type.
      if (/^(UNAVAILABLE|INDETERMINATE) /.test(errorIn(reply) ?? '')) this.#toUndo.push(pop);
      else if (host.clock.monotonicMs() - sinceMs >= RECORD_TTL_MS)
        host.log.warn(MAY_HAVE_LOST, { db: policy.db + dbIndex, key: key.toString(), reason: RECORD_EXPIRED });
    };
    this.#submit(dbIndex, [Buffer.from(UNDO_POP), id], complete);
  }

  tick(): void {
    const nowMs = this.#context.host.clock.monotonicMs();
    for (const [id, sinceMs] of this.#unconfirmed) {
      if (nowMs - sinceMs < this.windowMs) break;
      this.#confirm(id);
    }
    if (this.#confirmed.length > 0 && (nowMs >= this.#deleteAtMs || this.#confirmedBytes >= DELETE_BYTES))
      this.#deleteConfirmed();
    for (const pop of this.#toUndo.splice(0)) this.undo(pop);
  }

  #deleteConfirmed(): void {
    const byShard = Map.groupBy(this.#confirmed, id => this.#context.shards.ownerOf(slotOf(id)));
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
    submitAlone(this.#context, { ...request, isAdmitted: true });
  }

  /**
   * Call this repeatedly before the process exits. Queued requests may wait for a long script, but once in the log they
   * take effect without this process. They are idempotent, so they also stay in the queue.
   */
  expedite(): void {
    const due = [...this.#submitted].flatMap(([request, isProposed]) => (isProposed ? [] : request));
    const byShard = Map.groupBy(due, ({ commands }) => this.#context.shards.ownerOf(slotOf(commands[0]![1]!)));
    for (const [{ router }, requests] of byShard) {
      const mark = (isProposed: boolean): void => {
        for (const request of requests) if (this.#submitted.has(request)) this.#submitted.set(request, isProposed);
      };
      mark(true);
      router.write(requests, ({ status }) => mark(status === 'applied'));
    }
  }
}
