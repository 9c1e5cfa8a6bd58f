import type { RequestSource } from '../../engine-host/strong-request.ts';
import { REPLY_COPIES } from '../../lib/copy-factors.ts';
import { Reservation } from '../../lib/working-memory.ts';
import { SMALL_REQUEST_BYTES } from '../../protocol/resp/request-cost.ts';
import type { ClientConnection, ClientSocket } from '../connection/client-connection.ts';
import type { ReplyQueue } from '../connection/reply-queue.ts';
import { HeldArguments } from './held-arguments.ts';
import type { SessionEnvironment } from './session-environment.ts';

/** Requests that are queued for a strong keyspace wait while their client has this many unread bytes. */
const CONGESTED_BYTES = 32 << 20;

/**
 * The bytes that one connection holds, and what they count towards.
 *
 *     input that has not started     count               `RequestMemory`: the socket is not read
 *     replies that are unread        count               `ReplyMemory`: commands wait
 *     a reply being collected        resizeReply         the working memory: the command fails
 *     a transaction being queued     holdForTransaction  the working memory: the transaction aborts
 *
 * A command in flight counts towards `RequestMemory` through its `PendingReply`.
 */
export class ClientAccount implements RequestSource {
  /** This connection's part of `RequestMemory.bufferedBytes`. */
  inputBytes = 0;
  /** Set while a large transaction is being queued. */
  transaction: HeldArguments | undefined;
  /** Its part of the `ReplyMemory`. */
  #outputBytes = 0;
  /** Undefined once the connection is closed: its commands may never finish. */
  #partialReplies: Reservation | undefined;
  readonly #environment: SessionEnvironment;
  readonly #socket: ClientSocket;
  readonly #connection: ClientConnection;
  readonly #replies: ReplyQueue;

  constructor(
    environment: SessionEnvironment,
    socket: ClientSocket,
    connection: ClientConnection,
    replies: ReplyQueue,
  ) {
    this.#partialReplies = new Reservation(environment.workingMemory, 'external');
    this.#environment = environment;
    this.#socket = socket;
    this.#connection = connection;
    this.#replies = replies;
  }

  get isLoader(): boolean {
    return this.#connection.isLoader;
  }

  /** Bytes of the replies that can be sent, and of those that wait for an earlier one. */
  get replyBytes(): number {
    return this.#replies.ready.byteLength + this.#replies.heldBytes;
  }

  /** Bytes of published messages that are not among the replies yet. */
  get unsentBytes(): number {
    return this.#connection.subscriptions?.unsentBytes ?? 0;
  }

  get unreadBytes(): number {
    return this.#connection.isClosed ? 0 : this.#replies.ready.byteLength + this.#socket.unreadBytes;
  }

  get hasReplyBacklog(): boolean {
    return this.#replies.heldBytes >= this.#environment.replyMemory.backlogLimit(CONGESTED_BYTES);
  }

  get isCongested(): boolean {
    const { replyMemory } = this.#environment;
    const bytes = this.unreadBytes;
    if (bytes > 0 && bytes >= replyMemory.backlogLimit(CONGESTED_BYTES)) return true;
    // Replies that wait for an earlier one can be read, and freed, only if that request runs.
    return replyMemory.isFull && !this.hasReplyBacklog;
  }

  /** Uses the last tick's time instead of reading the clock, because idle time is only shown in seconds. */
  received(bytes: number): void {
    this.#environment.counters.totalNetInputBytes += bytes;
    this.#connection.lastHeardMs = Math.max(this.#connection.openedMs, this.#environment.tickedMs);
  }

  sent(bytes: number): void {
    this.#environment.counters.totalNetOutputBytes += bytes;
  }

  /** Updates the sizes of the connection's buffers. */
  count(inputBytes: number, outputBytes: number): void {
    const { requestMemory, replyMemory } = this.#environment;
    requestMemory.bufferedBytes += inputBytes - this.inputBytes;
    this.inputBytes = inputBytes;
    if (outputBytes !== this.#outputBytes) this.#outputBytes = replyMemory.countReplies(outputBytes, this.#outputBytes);
  }

  /** As `KeyspaceAccess.resizeReply`, for replies that are collected over many steps, as those of `MGET` and `KEYS` are. */
  resizeReply(fromBytes: number, toBytes: number): boolean {
    const growth = costOfReply(toBytes) - costOfReply(fromBytes);
    return this.#partialReplies?.tryGrow(growth) ?? growth <= 0;
  }

  /** As in `CommandContext`. */
  holdForTransaction(heapBytes: number, externalBytes: number): boolean {
    this.transaction ??= new HeldArguments(this.#environment.workingMemory);
    return this.transaction.tryGrow(heapBytes, externalBytes);
  }

  /** Releases the transaction's memory once it has replied. */
  endTransaction(): void {
    const held = this.transaction!;
    this.#replies.whenReady(() => held.release());
    this.transaction = undefined;
  }

  close(): void {
    this.#partialReplies?.release();
    this.#partialReplies = undefined;
    this.transaction?.release();
  }
}

function costOfReply(bytes: number): number {
  return bytes < SMALL_REQUEST_BYTES ? 0 : REPLY_COPIES * bytes;
}
