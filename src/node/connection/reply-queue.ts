import type { Clock } from '../../lib/ports/clock.ts';
import { totalLength } from '../../lib/sum.ts';
import type { BlockPool } from '../../protocol/resp/block-pool.ts';
import { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { ARGUMENT_BYTES } from '../../protocol/resp/request-cost.ts';
import type { ClientCounters } from './client-counters.ts';
import type { CommandLatency } from './command-latencies.ts';
import type { RequestMemory } from './request-memory.ts';

/** Replies that wait for an earlier one. A writer has a block of its own, so short ones are copied out of it. */
type Held = ReplyWriter | Buffer;
const MAX_COPIED_BYTES = 1_024;

/** A client's command, with the statistics that it counts towards. */
export interface Call {
  readonly args: readonly Buffer[];
  readonly latency: CommandLatency;
  /** When it completed, if its reply then waited for the rest of its run. Monotonic. */
  completedMs?: number | undefined;
}

/** Measures the latency of deferred replies. */
export interface ReplyTimer {
  /** The current command. */
  readonly args: readonly Buffer[];
  readonly latency: CommandLatency | undefined;
  readonly environment: { readonly clock: Clock; readonly counters: ClientCounters };
  answered(args: readonly Buffer[], latency: CommandLatency, ms: number, replyBytes: number): void;
  /** Called when the command throws. @returns the error for the client. */
  failed(args: readonly Buffer[], error: unknown): string;
}

/** A reserved position in a connection's reply order, for one command or a run. */
export class PendingReply {
  next: PendingReply | undefined;
  /** The reply, if it was written before all earlier ones were ready. */
  body: Held | undefined;
  /** Synchronous replies to later commands. Those of the last pending reply are in a writer. */
  tail: Held | undefined;
  /** Callbacks to run once this reply and its tail can be sent. */
  callbacks: (() => void)[] | undefined;
  readonly protocol: 2 | 3;
  readonly isSuppressed: boolean;
  readonly calls: Call[];
  /** What its commands count towards `RequestMemory`. */
  inFlightBytes = 0;
  /** Their objects count only towards the node's limit. */
  argumentCount = 0;
  /** Undefined if the command is not timed. */
  sinceMs: number | undefined;
  isFilled = false;
  readonly #queue: ReplyQueue;

  constructor(queue: ReplyQueue, protocol: 2 | 3, isSuppressed: boolean, calls: Call[]) {
    this.#queue = queue;
    this.protocol = protocol;
    this.isSuppressed = isSuppressed;
    this.calls = calls;
  }

  /** Writes the reply. A second call has no effect: the command may have failed meanwhile. */
  fill(write: (reply: ReplyWriter) => void): void {
    this.#queue.fill(this, write, undefined);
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
  /** An empty writer for the next body or tail. */
  #spare: ReplyWriter | undefined;
  readonly #sidePool: BlockPool;
  readonly #timer: ReplyTimer;
  #first: PendingReply | undefined;
  #last: PendingReply | undefined;
  /** The one whose tail was written last, until that is sealed. */
  #lastWithTail: PendingReply | undefined;
  #length = 0;
  /** The offset of the current command's reply in `current`. */
  #currentStart = 0;
  /** Set if the command since `markCurrent` has deferred its reply. */
  deferral: 'timed' | 'untimed' | undefined;
  /** Bytes of all bodies, and of all tails except the last, which may still grow. */
  #heldBytes = 0;
  readonly #inFlight: RequestMemory;
  /** This connection's part of `#inFlight`. */
  #inFlightBytes = 0;

  /** @param sidePool memory for replies that cannot be sent yet. There may be many, and most are short. */
  constructor(pool: BlockPool, sidePool: BlockPool, timer: ReplyTimer, inFlight: RequestMemory) {
    this.#inFlight = inFlight;
    this.#timer = timer;
    this.#sidePool = sidePool;
    this.ready = new ReplyWriter(pool, timer.environment.counters);
  }

  /** The number of pending replies, including filled ones queued after them. */
  get length(): number {
    return this.#length;
  }

  /** Bytes of replies that wait for an earlier one. */
  get heldBytes(): number {
    return this.#heldBytes + (this.#last?.tail?.byteLength ?? 0);
  }

  /** Whether the commands without a reply are so large that the next one must wait. */
  get isSaturated(): boolean {
    return !this.#inFlight.mayStart(this.#inFlightBytes);
  }

  /** The writer for a synchronous reply to the current command. */
  get current(): ReplyWriter {
    if (this.suppressed > 0) return this.#discard();
    const last = this.#last;
    if (last === undefined) {
      this.ready.protocol = this.protocol;
      return this.ready;
    }
    last.tail ??= this.sideWriter();
    const tail = last.tail as ReplyWriter;
    tail.protocol = this.protocol;
    this.#lastWithTail = last;
    return tail;
  }

  /** A writer for replies that cannot be sent yet. */
  sideWriter(): ReplyWriter {
    const writer = this.#spare ?? new ReplyWriter(this.#sidePool, this.#timer.environment.counters);
    this.#spare = undefined;
    return writer;
  }

  /** Call this when nothing more is written to it. */
  #sealed(held: Held | undefined): Held | undefined {
    if (!(held instanceof ReplyWriter) || held.byteLength > MAX_COPIED_BYTES) return held;
    this.#spare = held;
    return held.takeCopy();
  }

  /**
   * Reserves the next position for a deferred reply.
   *
   * @param isTimed false for a blocking command, whose wait is not latency.
   * @param bytes the size of the request; by default the length of the current command's arguments.
   */
  defer(isTimed = true, bytes = totalLength(this.#timer.args), argumentCount = this.#timer.args.length): PendingReply {
    const timer = this.#timer;
    const calls =
      timer.latency === undefined ? [] : [{ args: timer.args, latency: timer.latency, completedMs: undefined }];
    const pending = new PendingReply(this, this.protocol, this.suppressed > 0, calls);
    if (isTimed) pending.sinceMs = timer.environment.clock.monotonicMs();
    this.deferral = isTimed ? 'timed' : 'untimed';
    this.#addBytes(pending, bytes, argumentCount);
    this.#length++;
    this.#heldBytes = this.heldBytes;
    if (this.#last === undefined) this.#first = pending;
    else this.#last.next = pending;
    this.#last = pending;
    return pending;
  }

  /** Like `defer`, but the current command shares this pending reply. @returns false if it cannot. */
  deferWith(pending: PendingReply): boolean {
    const { args, latency } = this.#timer;
    if (pending.protocol !== this.protocol) return false;
    if (!this.extend(pending, { args, latency: latency!, completedMs: undefined }, Number.POSITIVE_INFINITY))
      return false;
    this.deferral = 'timed';
    return true;
  }

  /**
   * Lets a pending reply cover the next command too.
   *
   * @returns false if anything lies between the two, or their arguments would exceed `maxBytes`.
   */
  extend(pending: PendingReply, call: Call, maxBytes: number): boolean {
    const bytes = totalLength(call.args);
    if (pending !== this.#last || pending.tail !== undefined || pending.callbacks !== undefined) return false;
    if (pending.isSuppressed !== this.suppressed > 0 || pending.inFlightBytes + bytes > maxBytes) return false;
    pending.calls.push(call);
    this.#addBytes(pending, bytes, call.args.length);
    this.#length++;
    return true;
  }

  /** Gives each command of a run its own pending reply. The first keeps this one. */
  split(pending: PendingReply): readonly PendingReply[] {
    if (pending.isFilled) return pending.calls.map(() => pending);
    const { protocol, isSuppressed, sinceMs, next, tail, callbacks } = pending;
    const all = [pending];
    let last = pending;
    for (const call of pending.calls.splice(1)) {
      last.next = new PendingReply(this, protocol, isSuppressed, [call]);
      last = last.next;
      last.sinceMs = sinceMs;
      last.inFlightBytes = totalLength(call.args);
      pending.inFlightBytes -= last.inFlightBytes;
      all.push(last);
    }
    pending.tail = pending.callbacks = undefined;
    Object.assign(last, { next, tail, callbacks });
    if (this.#last === pending) this.#last = last;
    return all;
  }

  #addBytes(pending: PendingReply, bytes: number, argumentCount: number): void {
    pending.argumentCount += argumentCount;
    pending.inFlightBytes += bytes;
    this.#inFlightBytes += bytes;
    this.#inFlight.inFlightBytes += bytes + ARGUMENT_BYTES * argumentCount;
  }

  /** Like `PendingReply.fill`, for callers that would otherwise need a closure. */
  fill<T>(pending: PendingReply, write: (reply: ReplyWriter, value: T) => void, value: T): void {
    if (pending.isFilled) return;
    pending.isFilled = true;
    const { calls, sinceMs } = pending;
    const timer = this.#timer;
    const body = pending.isSuppressed || pending === this.#first ? undefined : this.sideWriter();
    const reply = body ?? (pending.isSuppressed ? this.#discard() : this.ready);
    reply.protocol = pending.protocol;
    const start = reply.byteLength;
    const counters = timer.environment.counters;
    const errorsBefore = counters.totalErrorReplies;
    try {
      write(reply, value);
    } catch (error) {
      reply.truncate(start);
      reply.error(timer.failed(calls[0]!.args, error));
    }
    if (counters.totalErrorReplies !== errorsBefore) for (const { latency } of calls) latency.failedCalls++;
    const bytes = reply.byteLength - start;
    pending.body = this.#sealed(body);
    this.#addBytes(pending, -pending.inFlightBytes, -pending.argumentCount);
    this.#heldBytes += pending.body?.byteLength ?? 0;
    if (sinceMs !== undefined) {
      const nowMs = timer.environment.clock.monotonicMs();
      const replyBytes = Math.floor(bytes / calls.length);
      for (const { args, latency, completedMs = nowMs } of calls)
        timer.answered(args, latency, completedMs - sinceMs, replyBytes);
    }
    this.#advance();
  }

  /** Call this before a command runs, so that `failCurrent` can discard its partial reply. */
  markCurrent(): void {
    this.deferral = undefined;
    this.#currentStart = this.#currentEnd();
  }

  #currentEnd(): number {
    return this.#last === undefined ? this.ready.byteLength : (this.#last.tail?.byteLength ?? 0);
  }

  /** The size of the synchronous reply since `markCurrent`. */
  get currentBytes(): number {
    return Math.max(0, this.#currentEnd() - this.#currentStart);
  }

  /** Replaces the current command's reply with an error, after the command has thrown. */
  failCurrent(error: string): void {
    if (this.deferral !== undefined) return this.failPending(error);
    const reply = this.current;
    reply.truncate(this.#currentStart);
    reply.error(error);
  }

  /** Gives the error to all commands that have no reply yet. */
  failPending(error: string): void {
    for (let pending = this.#first; pending !== undefined && !pending.isFilled; pending = this.#first) {
      const count = commandsOf(pending);
      pending.fill(reply => {
        for (let i = 0; i < count; i++) reply.error(error);
      });
    }
  }

  /** Runs the action once all currently pending replies can be sent. */
  whenReady(action: () => void): void {
    runAfter(this.#last, action);
  }

  /** Runs the action once the first pending reply can be sent. */
  whenFirstReady(action: () => void): void {
    runAfter(this.#first, action);
  }

  /** Advances to the next command. */
  next(): void {
    const passed = this.#lastWithTail;
    if (passed !== undefined && passed !== this.#last) {
      passed.tail = this.#sealed(passed.tail);
      this.#lastWithTail = undefined;
    }
    if (this.suppressed === 0) return;
    this.#discard();
    this.suppressed--;
  }

  /** A writer whose output is discarded. */
  #discard(): ReplyWriter {
    this.#suppressedReply ??= this.sideWriter();
    this.#suppressedReply.discard();
    return this.#suppressedReply;
  }

  /** Moves all replies up to the first pending one to `ready`. */
  #advance(): void {
    for (let pending = this.#first; pending?.isFilled; pending = this.#first) {
      const { body, tail, callbacks, next } = pending;
      this.#first = next;
      if (pending === this.#lastWithTail) this.#lastWithTail = undefined;
      if (next === undefined) this.#last = undefined;
      // Garbage in V8's old generation would keep all later commands alive until the next full collection.
      pending.next = undefined;
      this.#length -= commandsOf(pending);
      this.#heldBytes -= (body?.byteLength ?? 0) + (next === undefined ? 0 : (tail?.byteLength ?? 0));
      if (body !== undefined) this.#release(body);
      if (tail !== undefined) this.#release(tail);
      if (callbacks !== undefined) for (const action of callbacks) action();
    }
  }

  #release(held: Held): void {
    if (held instanceof ReplyWriter) this.ready.append(held);
    else this.ready.copy(held);
  }
}

function runAfter(pending: PendingReply | undefined, action: () => void): void {
  if (pending === undefined) return action();
  pending.callbacks ??= [];
  pending.callbacks.push(action);
}

function commandsOf({ calls }: PendingReply): number {
  return Math.max(1, calls.length);
}
