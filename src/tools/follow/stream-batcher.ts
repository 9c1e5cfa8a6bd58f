import { totalLength } from '../../lib/sum.ts';
import { type Request, wordOf } from '../redis-client/resp-client.ts';
import type { StreamPosition } from './checkpoint.ts';
import { isOnKeys, type TargetRequest, translate } from './translate.ts';

/** A source transaction with more requests than this is split, which bounds the memory of both sides. */
const MAX_REQUESTS = 100_000;
/** Allows for a `SELECT` before each request. */
const SELECT_BYTES = 8;
/** Keeps a transaction below 16 MiB, with the checkpoint and the user's permissions. */
export const MAX_BATCH_BYTES = (16 << 20) - (128 << 10);
/** The limits on a batch of several units, so that even small nodes have the working memory for it. */
const MAX_SHARED_BYTES = 4 << 20;
const MAX_SHARED_ARGUMENTS = 50_000;

/** Commands that the source also sends while no client writes: for expiry and eviction, or about no key at all. */
const BACKGROUND: ReadonlySet<string> = new Set(['DEL', 'UNLINK', 'HDEL', 'PUBLISH', 'SPUBLISH']);

type Position = Omit<StreamPosition, 'replicationId'>;

/** The requests of one transaction on the cluster, and the position after them. */
export interface StreamBatch {
  readonly requests: readonly Request[];
  readonly position: Position;
}

/**
 * Groups the commands of a replication stream into batches. A batch ends between two *units*, which are single commands
 * or transactions of the source, unless one unit is too large for a batch.
 */
export class StreamBatcher {
  readonly #databases: ReadonlyMap<number, number>;
  readonly #redisMajor: number;
  /** The position at the start of the current unit. */
  #unit: Pick<Position, 'offset' | 'db'>;
  #offset: number;
  #db: number;
  #isInTransaction = false;
  /** The requests of the current unit so far, and how many of them an earlier run has applied. */
  #unitRequests = 0;
  #toSkip: number;
  #pending: TargetRequest[] = [];
  #pendingBytes = 0;
  #pendingArguments = 0;
  /** How many of the pending requests belong to complete units. */
  #complete = 0;
  #takenOffset: number;
  #full: StreamBatch[] = [];
  /** The number of commands that changed the mapped databases, apart from deletions. */
  writes = 0;
  /** The offset of the last `REPLCONF GETACK`; undefined if anything but `PING` has followed it. */
  ackRequestOffset: number | undefined;
  /** The source databases that have had writes, but are not mapped. */
  readonly omittedDatabases = new Set<number>();

  /** @param redisMajor as in `FileOrigin`. */
  constructor(databases: ReadonlyMap<number, number>, { offset, db, applied }: Position, redisMajor = 0) {
    this.#redisMajor = redisMajor;
    this.#databases = databases;
    this.#unit = { offset, db };
    this.#offset = offset;
    this.#takenOffset = offset;
    this.#db = db;
    this.#toSkip = applied;
  }

  /** @param byteLength the command's size in the stream. @throws Failure */
  add(args: readonly Buffer[], byteLength: number): void {
    const name = wordOf(args[0]);
    if (name !== 'PING') this.ackRequestOffset = name === 'REPLCONF' ? this.#offset : undefined;
    if (name === 'SELECT') this.#db = Number(String(args[1]));
    else if (name === 'MULTI' || name === 'EXEC') this.#isInTransaction = name === 'MULTI';
    else {
      const requests = translate(name, args, this.#db, this.#databases, this.#redisMajor);
      for (const request of requests) this.#addRequest(request);
      if (requests.length > 0 && !BACKGROUND.has(name)) this.writes++;
      if (!this.#databases.has(this.#db) && isOnKeys(name)) this.omittedDatabases.add(this.#db);
    }
    this.#offset += byteLength;
    if (this.#isInTransaction) return;
    this.#unit = { offset: this.#offset, db: this.#db };
    this.#complete = this.#pending.length;
    this.#unitRequests = 0;
    this.#toSkip = 0;
  }

  #addRequest(request: TargetRequest): void {
    if (this.#unitRequests >= this.#toSkip) {
      const bytes = bytesOf(request);
      this.#pendingArguments += request.request.length;
      const mayShare = this.#fits(bytes, MAX_SHARED_BYTES) && this.#pendingArguments <= MAX_SHARED_ARGUMENTS;
      if (this.#complete > 0 && !mayShare) this.#closeBatch(this.#complete, 0);
      if (this.#pending.length > 0 && !this.#fits(bytes, MAX_BATCH_BYTES))
        this.#closeBatch(this.#pending.length, this.#unitRequests);
      this.#pending.push(request);
      this.#pendingBytes += bytes;
    }
    this.#unitRequests++;
  }

  #fits(bytes: number, maxBytes: number): boolean {
    return this.#pending.length < MAX_REQUESTS && this.#pendingBytes + bytes <= maxBytes;
  }

  /** Removes the batches of everything but an incomplete unit. A batch without requests only advances the position. */
  take(): readonly StreamBatch[] {
    if (this.#unit.offset > this.#takenOffset) this.#closeBatch(this.#complete, 0);
    return this.#full.splice(0);
  }

  /** Makes a batch of the first `count` pending requests. @param applied as in `StreamPosition`. */
  #closeBatch(count: number, applied: number): void {
    const requests: Request[] = [];
    let selected: number | undefined;
    for (const each of this.#pending.splice(0, count)) {
      if (each.db !== undefined && each.db !== selected) requests.push(['SELECT', String(each.db)]);
      selected = each.db ?? selected;
      requests.push(each.request);
      this.#pendingBytes -= bytesOf(each);
      this.#pendingArguments -= each.request.length;
    }
    this.#complete = 0;
    this.#takenOffset = this.#unit.offset;
    this.#full.push({ requests, position: { ...this.#unit, applied } });
  }
}

function bytesOf({ request }: TargetRequest): number {
  return SELECT_BYTES + totalLength(request);
}
