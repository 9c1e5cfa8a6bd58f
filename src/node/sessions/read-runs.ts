import { ANY_LENGTH, type ReadOperation } from '../../commands/core/key-operation.ts';
import type { KeyedDatabase, TentativeReader, TentativeReads } from '../../keyspaces/database.ts';
import type { ReplicaCount } from '../../lib/replica-count.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import type { ClientCounters } from './client-counters.ts';
import { OPERATION_COST, type OperationWindow } from './operation-window.ts';
import type { PendingReply, ReplyQueue } from './reply-queue.ts';
import type { SelectedKeyspace } from './selected-keyspace.ts';
import type { SlotCounts } from './slot-counts.ts';

/** The parts of a connection that its runs use. */
export interface ReadRunHost {
  readonly selected: SelectedKeyspace;
  readonly replies: ReplyQueue;
  readonly window: OperationWindow;
  readonly inFlight: SlotCounts;
  readonly counters: ClientCounters;
  /** Runs a `GET` as an ordinary operation, which fills the reply. */
  readAgain(database: KeyedDatabase, operation: ReadOperation, pending: PendingReply): void;
  onProgress(): void;
}

/**
 * The fast path of `GET` at R = 2. The reply is encoded at once from this node's record, and held until a second owner
 * has confirmed the version. Consecutive `GET`s that travel in one message form a run, which has one position in the
 * reply queue, so a confirmed pipeline completes without another look at its keys.
 */
export class ReadRuns implements TentativeReader {
  /** The flow control charges every read for at least this much. */
  readonly maxValueBytes = OPERATION_COST;
  readonly #host: ReadRunHost;

  constructor(host: ReadRunHost) {
    this.#host = host;
  }

  accept(slot: number, key: Buffer, found: LiveValue, previous: TentativeReads | undefined): TentativeReads {
    const host = this.#host;
    const joins = previous instanceof ReadRun && host.replies.deferWith(previous.pending);
    const run = joins ? previous : new ReadRun(host);
    run.add(slot, key, found);
    return run;
  }
}

class ReadRun implements TentativeReads {
  readonly pending: PendingReply;
  readonly #host: ReadRunHost;
  /** The connection may select another keyspace or level before the run ends. */
  readonly #database: KeyedDatabase;
  readonly #need: ReplicaCount;
  readonly #encoded: ReplyWriter;
  /** For each read: its slot, its key, and where its reply ends in `#encoded`. */
  readonly #slots: number[] = [];
  readonly #keys: Buffer[] = [];
  readonly #ends: number[] = [];
  #settled = 0;
  /** The indexes of the reads that were not confirmed. */
  #unconfirmed: Set<number> | undefined;

  constructor(host: ReadRunHost) {
    this.#host = host;
    this.#database = host.selected.keyed!;
    this.#need = host.selected.readLevel;
    this.#encoded = host.replies.sideWriter();
    this.pending = host.replies.defer();
  }

  add(slot: number, key: Buffer, found: LiveValue): void {
    this.#host.window.reserve(OPERATION_COST);
    this.#host.inFlight.add(slot);
    found.writeValue(this.#encoded);
    this.#slots.push(slot);
    this.#keys.push(key);
    this.#ends.push(this.#encoded.byteLength);
  }

  settle(isConfirmed: boolean, startedMs: number): void {
    if (!isConfirmed) this.#unconfirmed = (this.#unconfirmed ?? new Set<number>()).add(this.#settled);
    const count = this.#slots.length;
    if (++this.#settled < count) return;
    const { window, inFlight, counters, replies } = this.#host;
    for (const slot of this.#slots) inFlight.remove(slot);
    counters.countReads(count - (this.#unconfirmed?.size ?? 0), 0);
    window.release(count * OPERATION_COST);
    if (this.#unconfirmed === undefined) replies.fill(this.pending, append, this.#encoded);
    else this.#split(this.#unconfirmed, startedMs);
    window.startQueued();
    this.#host.onProgress();
  }

  /** Keeps the confirmed replies, and reads the other keys again. */
  #split(unconfirmed: ReadonlySet<number>, startedMs: number): void {
    const encoded = this.#encoded.takeCopy();
    const read = { kind: 'read', db: this.#database.policy.db, need: this.#need, maxValueBytes: ANY_LENGTH } as const;
    for (const [i, pending] of this.#host.replies.split(this.pending).entries()) {
      const operation = { ...read, slot: this.#slots[i]!, key: this.#keys[i]!, unconfirmedSinceMs: startedMs };
      if (unconfirmed.has(i)) this.#host.readAgain(this.#database, operation, pending);
      else pending.fill(reply => reply.copy(encoded.subarray(this.#ends[i - 1] ?? 0, this.#ends[i])));
    }
  }
}

function append(reply: ReplyWriter, encoded: ReplyWriter): void {
  reply.append(encoded);
}
