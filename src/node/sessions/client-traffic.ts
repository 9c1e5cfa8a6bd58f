import type { RequestSource } from '../../keyspaces/strong-request.ts';
import type { ClientConnection, ClientSocket } from './client-connection.ts';
import { PartialReplies } from './partial-replies.ts';
import type { ReplyQueue } from './reply-queue.ts';
import type { SessionEnvironment } from './session-environment.ts';

/** Requests that are queued for a strong keyspace wait while their client has this many unread bytes. */
const CONGESTED_BYTES = 32 << 20;

/** Counts a connection's bytes, for the statistics and for backpressure. */
export class ClientTraffic implements RequestSource {
  readonly partialReplies: PartialReplies;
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
    this.partialReplies = new PartialReplies(environment.workingMemory);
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
}
