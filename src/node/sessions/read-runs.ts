import { ANY_LENGTH, type KeyOperation, type SlotTransaction } from '../../commands/core/key-operation.ts';
import type { KeyedDatabase, TentativeReader, TentativeReads } from '../../engine/database.ts';
import type { ReplicaCount } from '../../lib/replica-count.ts';
import type { SlotCounts } from '../../protocol/redis/slot-counts.ts';
import { isErrorReply, writeReply } from '../../protocol/resp/encoded-reply.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { ClientCounters } from '../connection/client-counters.ts';
import type { PendingReply, ReplyQueue } from '../connection/reply-queue.ts';
import type { SelectedKeyspace } from '../connection/selected-keyspace.ts';
import type { OperationWindow } from './operation-window.ts';
import { OPERATION_COST, type SharedBudget } from './shared-budget.ts';

/** The parts of a connection that its runs use. */
export interface ReadRunHost {
  readonly selected: SelectedKeyspace;
  readonly replies: ReplyQueue;
  readonly window: OperationWindow;
  readonly budget: SharedBudget;
  readonly inFlight: SlotCounts;
  readonly counters: ClientCounters;
  /** Runs a read as an ordinary operation, which fills the reply. */
  readAgain(database: KeyedDatabase, operation: KeyOperation, pending: PendingReply): void;
  onProgress(): void;
}

/**
 * The fast path at R = 2 of `GET`, and of the commands that read one collection. The reply is encoded at once from this
 * node's records, and held until a second owner has confirmed their version. Consecutive reads that travel in one
 * message form a run, which has one position in the reply queue, so a confirmed pipeline completes without another look
 * at its keys.
 */
export class ReadRuns {
  readonly #host: ReadRunHost;

  constructor(host: ReadRunHost) {
    this.#host = host;
  }

  /** Takes a `GET` of a short value. */
  readonly ofGet: TentativeReader = (slot, key, found, previous) => {
    if (found === undefined || found.length > OPERATION_COST) return undefined;
    const run = this.#runAfter(previous);
    found.writeValue(run.encoded);
    return run.add(slot, key, OPERATION_COST);
  };

  /** Takes a command on a collection, unless it fails: an error counts in the statistics as soon as it is encoded. */
  ofCall(transaction: SlotTransaction): TentativeReader {
    return (slot, _key, found, previous) => {
      const { roomBytes } = this.#host.budget;
      if (found !== undefined || roomBytes === 0) return undefined;
      const outcome = this.#host.selected.keyed!.transactions!.read(transaction, roomBytes);
      if (outcome?.status !== 'replied' || isErrorReply(outcome.reply)) return undefined;
      const run = this.#runAfter(previous);
      writeReply(run.encoded, outcome.reply);
      return run.add(slot, transaction, Math.max(OPERATION_COST, outcome.reply.length));
    };
  }

  #runAfter(previous: TentativeReads | undefined): ReadRun {
    const joins = previous instanceof ReadRun && this.#host.replies.deferWith(previous.pending);
    return joins ? previous : new ReadRun(this.#host);
  }
}

class ReadRun implements TentativeReads {
  readonly pending: PendingReply;
  readonly encoded: ReplyWriter;
  readonly #host: ReadRunHost;
  /** The connection may select another keyspace or level before the run ends. */
  readonly #database: KeyedDatabase;
  readonly #need: ReplicaCount;
  /**
   * For each read: its slot, the key of a `GET` or the transaction of another command, and where its reply ends in
   * `encoded`.
   */
  readonly #slots: number[] = [];
  readonly #reads: (Buffer | SlotTransaction)[] = [];
  readonly #ends: number[] = [];
  #cost = 0;
  #settled = 0;
  /** The indexes of the reads that were not confirmed. */
  #unconfirmed: Set<number> | undefined;

  constructor(host: ReadRunHost) {
    this.#host = host;
    this.#database = host.selected.keyed!;
    this.#need = host.selected.readLevel;
    this.encoded = host.replies.sideWriter();
    this.pending = host.replies.defer();
  }

  /** Call this after encoding the read's reply. @param cost for the flow control. */
  add(slot: number, read: Buffer | SlotTransaction, cost: number): this {
    this.#host.window.reserve(cost);
    this.#host.inFlight.add(slot);
    this.#cost += cost;
    this.#slots.push(slot);
    this.#reads.push(read);
    this.#ends.push(this.encoded.byteLength);
    return this;
  }

  settle(isConfirmed: boolean, startedMs: number): void {
    if (!isConfirmed) this.#unconfirmed = (this.#unconfirmed ?? new Set<number>()).add(this.#settled);
    const count = this.#slots.length;
    if (++this.#settled < count) return;
    const { window, inFlight, counters, replies } = this.#host;
    for (const slot of this.#slots) inFlight.remove(slot);
    counters.countReads(count - (this.#unconfirmed?.size ?? 0), 0);
    window.release(this.#cost);
    if (this.#unconfirmed === undefined) replies.fill(this.pending, append, this.encoded);
    else this.#split(this.#unconfirmed, startedMs);
    window.startQueued();
    this.#host.onProgress();
  }

  /** Keeps the confirmed replies, and reads the other keys again. */
  #split(unconfirmed: ReadonlySet<number>, unconfirmedSinceMs: number): void {
    const encoded = this.encoded.takeCopy();
    const get = { kind: 'read', db: this.#database.policy.db, need: this.#need, maxValueBytes: ANY_LENGTH } as const;
    for (const [i, pending] of this.#host.replies.split(this.pending).entries()) {
      const read = this.#reads[i]!;
      const operation = Buffer.isBuffer(read) ? { ...get, slot: this.#slots[i]!, key: read } : read;
      if (unconfirmed.has(i)) this.#host.readAgain(this.#database, { ...operation, unconfirmedSinceMs }, pending);
      else pending.fill(reply => reply.copy(encoded.subarray(this.#ends[i - 1] ?? 0, this.#ends[i])));
    }
  }
}

function append(reply: ReplyWriter, encoded: ReplyWriter): void {
  reply.append(encoded);
}
