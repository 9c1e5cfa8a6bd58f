import type { BlockPool } from '../../resp/block-pool.ts';
import { type ErrorObserver, ReplyWriter } from '../../resp/reply-writer.ts';
import type { CommandLatency } from './command-latencies.ts';
import { InFlightBytes } from './in-flight-bytes.ts';

/** Measures the latency of deferred replies. */
export interface ReplyTimer {
  /** The current command. */
  readonly args: readonly Buffer[];
  readonly latency: CommandLatency | undefined;
  /** The node's count of error replies. */
  readonly errorReplies: number;
  /** Called when the current command's reply is deferred. @returns the monotonic time. */
  deferred(): number;
  answered(args: readonly Buffer[], latency: CommandLatency, sinceMs: number): void;
  /** Called when the command throws. @returns the error for the client. */
  failed(args: readonly Buffer[], error: unknown): string;
}

/** A reserved position in a connection's reply order. */
export class PendingReply {
  readonly #queue: ReplyQueue;
  /** The reply, if it was written before all earlier ones were ready. */
  body: ReplyWriter | undefined;
  /** Synchronous replies to later commands. */
  tail: ReplyWriter | undefined;
  /** Callbacks to run once this reply and its tail can be sent. */
  callbacks: (() => void)[] | undefined;
  readonly protocol: 2 | 3;
  readonly isSuppressed: boolean;
  /** What its command counts towards `InFlightBytes`. */
  inFlightBytes = 0;
  readonly #timer: ReplyTimer | undefined;
  readonly #args: readonly Buffer[] | undefined;
  readonly #latency: CommandLatency | undefined;
  /** Undefined if the command is not timed. */
  readonly #sinceMs: number | undefined;
  #filled = false;

  constructor(
    queue: ReplyQueue,
    protocol: 2 | 3,
    isSuppressed: boolean,
    timer: ReplyTimer | undefined,
    isTimed: boolean,
  ) {
    this.#queue = queue;
    this.#timer = timer;
    this.#args = timer?.args;
    this.#latency = timer?.latency;
    this.#sinceMs = isTimed ? timer?.deferred() : undefined;
    this.protocol = protocol;
    this.isSuppressed = isSuppressed;
  }

  get filled(): boolean {
    return this.#filled;
  }

  /** Writes the reply. A second call has no effect: the command may have failed meanwhile. */
  fill(write: (reply: ReplyWriter) => void): void {
    this.fillWith(write, undefined);
  }

  /** Like `fill`, for callers that would otherwise need a closure. */
  fillWith<T>(write: (reply: ReplyWriter, value: T) => void, value: T): void {
    if (this.#filled) return;
    this.#filled = true;
    this.#queue.release(this);
    const reply = this.#queue.writerFor(this);
    const start = reply.byteLength;
    const errorsBefore = this.#timer?.errorReplies;
    try {
      write(reply, value);
    } catch (error) {
      if (this.#timer === undefined) throw error;
      reply.truncate(start);
      reply.error(this.#timer.failed(this.#args!, error));
    }
    if (this.body !== undefined) this.#queue.hold(this.body);
    if (this.#latency !== undefined && this.#timer!.errorReplies !== errorsBefore) this.#latency.failedCalls++;
    if (this.#sinceMs !== undefined) this.#timer!.answered(this.#args!, this.#latency!, this.#sinceMs);
    this.#queue.settle();
  }
}

/**
 * Keeps replies in command order. While all commands reply synchronously, replies are written directly to `ready`,
 * whose bytes go to the socket. After a pending reply, later ones are buffered in separate writers.
 */
export class ReplyQueue {
  /** The replies that can be sent. */
  readonly ready: ReplyWriter;
  /** Applies to the current command and later ones. */
  protocol: 2 | 3 = 2;
  /** The number of commands, starting with the current one, whose replies are suppressed (`CLIENT REPLY`). */
  suppressed = 0;
  /** A sink for suppressed replies. */
  #suppressedReply: ReplyWriter | undefined;
  readonly #sidePool: BlockPool;
  readonly #errors: ErrorObserver | undefined;
  readonly #timer: ReplyTimer | undefined;
  #waiting: PendingReply[] = [];
  #head = 0;
  /** The offset of the current command's reply in `current`; undefined if it is deferred. */
  #currentStart: number | undefined;
  /** Bytes of all bodies, and of all tails except the last, which may still grow. */
  #heldBytes = 0;
  readonly #inFlight: InFlightBytes;
  /** This connection's part of `#inFlight`. */
  #inFlightBytes = 0;

  /** @param sidePool memory for replies that cannot be sent yet. There may be many, and most are short. */
  constructor(
    pool: BlockPool,
    sidePool = pool,
    errors?: ErrorObserver,
    timer?: ReplyTimer,
    inFlight = new InFlightBytes(),
  ) {
    this.#inFlight = inFlight;
    this.#timer = timer;
    this.#sidePool = sidePool;
    this.#errors = errors;
    this.ready = new ReplyWriter(pool, errors);
  }

  /** The number of pending replies, including filled ones queued after them. */
  get length(): number {
    return this.#waiting.length - this.#head;
  }

  /** Bytes of replies that wait for an earlier one. */
  get heldBytes(): number {
    return this.#heldBytes + (this.#waiting.at(-1)?.tail?.byteLength ?? 0);
  }

  /** Whether the commands without a reply are so large that the next one must wait. */
  get isSaturated(): boolean {
    return !this.#inFlight.admits(this.#inFlightBytes);
  }

  /** The writer for a synchronous reply to the current command. */
  get current(): ReplyWriter {
    if (this.suppressed > 0) return this.#discard();
    const last = this.#waiting.at(-1);
    if (last === undefined) {
      this.ready.protocol = this.protocol;
      return this.ready;
    }
    last.tail ??= new ReplyWriter(this.#sidePool, this.#errors);
    last.tail.protocol = this.protocol;
    return last.tail;
  }

  /**
   * Reserves the next position for a deferred reply.
   *
   * @param isTimed false for a blocking command, whose wait is not latency.
   * @param bytes the size of the request; by default the length of the current command's arguments.
   */
  defer(isTimed = true, bytes = lengthOf(this.#timer?.args)): PendingReply {
    const pending = new PendingReply(this, this.protocol, this.suppressed > 0, this.#timer, isTimed);
    pending.inFlightBytes = bytes;
    this.#inFlightBytes += bytes;
    this.#inFlight.total += bytes;
    this.#currentStart = undefined;
    this.#heldBytes = this.heldBytes;
    this.#waiting.push(pending);
    return pending;
  }

  /** The pending reply's command is no longer in flight. */
  release({ inFlightBytes }: PendingReply): void {
    this.#inFlightBytes -= inFlightBytes;
    this.#inFlight.total -= inFlightBytes;
  }

  /** The writer for filling a pending reply: `ready` if all earlier replies are complete. */
  writerFor(pending: PendingReply): ReplyWriter {
    if (pending.isSuppressed) return this.#discard();
    const isNext = this.#waiting[this.#head] === pending;
    const writer = isNext ? this.ready : new ReplyWriter(this.#sidePool, this.#errors);
    if (!isNext) pending.body = writer;
    writer.protocol = pending.protocol;
    return writer;
  }

  /** Call this before a command runs, so that `failCurrent` can discard its partial reply. */
  markCurrent(): void {
    const last = this.#waiting.at(-1);
    this.#currentStart = last === undefined ? this.ready.byteLength : (last.tail?.byteLength ?? 0);
  }

  /** Whether the command since `markCurrent` has replied without deferring. */
  get isCurrentWritten(): boolean {
    return this.#currentStart !== undefined;
  }

  /** Replaces the current command's reply with an error, after the command has thrown. */
  failCurrent(error: string): void {
    if (this.#currentStart === undefined) return this.failPending(error);
    const reply = this.current;
    reply.truncate(this.#currentStart);
    reply.error(error);
  }

  /** Fills all pending replies with the error. */
  failPending(error: string): void {
    for (const pending of this.#waiting.slice(this.#head)) pending.fill(reply => reply.error(error));
  }

  /** Runs the action once all currently pending replies can be sent. */
  whenReady(action: () => void): void {
    const last = this.#waiting.at(-1);
    if (last === undefined) return action();
    last.callbacks ??= [];
    last.callbacks.push(action);
  }

  /** Advances to the next command. */
  next(): void {
    if (this.suppressed === 0) return;
    this.#discard();
    this.suppressed--;
  }

  /** A writer whose output is discarded. */
  #discard(): ReplyWriter {
    this.#suppressedReply ??= new ReplyWriter(this.#sidePool, this.#errors);
    this.#suppressedReply.takeSegments();
    this.#suppressedReply.recycle();
    return this.#suppressedReply;
  }

  /** Accounts for a reply that was written out of order. */
  hold(body: ReplyWriter): void {
    this.#heldBytes += body.byteLength;
  }

  /** Moves all replies up to the first pending one to `ready`. */
  settle(): void {
    while (this.#head < this.#waiting.length && this.#waiting[this.#head]!.filled) {
      const isLast = this.#head === this.#waiting.length - 1;
      const { body, tail, callbacks } = this.#waiting[this.#head++]!;
      this.#heldBytes -= (body?.byteLength ?? 0) + (isLast ? 0 : (tail?.byteLength ?? 0));
      if (body !== undefined) this.ready.append(body);
      if (tail !== undefined) this.ready.append(tail);
      if (callbacks !== undefined) for (const action of callbacks) action();
    }
    if (this.#head === this.#waiting.length) {
      // `length = 0` would free the array's memory, which the next reply needs again.
      if (this.#waiting.length === 1) this.#waiting.pop();
      else this.#waiting.length = 0;
      this.#head = 0;
    } else if (this.#head >= COMPACT_AFTER) {
      this.#waiting = this.#waiting.slice(this.#head);
      this.#head = 0;
    }
  }
}

const COMPACT_AFTER = 256;

function lengthOf(args: readonly Buffer[] = []): number {
  let bytes = 0;
  for (const { length } of args) bytes += length;
  return bytes;
}
