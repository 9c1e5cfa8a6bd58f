import { Fifo } from '../../../lib/fifo.ts';
import type { Clock } from '../../../ports/clock.ts';
import { argumentsIn, bytesOf, extraMsFor, type OrderedRequest } from '../../ordered-request.ts';
import type { BatchDone, BatchOutcome } from './batch.ts';
import { errorReply } from './internal-request.ts';

/** Runs batches of requests on a member of the group, local or remote. */
export interface BatchRunner {
  /**
   * Runs requests through the log.
   *
   * @param done called once, unless this returns false.
   * @returns false if that is not possible now. Then nothing has been proposed.
   */
  write(requests: readonly OrderedRequest[], done: BatchDone): boolean;
  /** Like `write`, for read-only requests. */
  read(requests: readonly OrderedRequest[], done: BatchDone): boolean;
  /** The write has timed out. Cancels it if that is still possible. */
  withdraw(done: BatchDone): void;
  /** Whether the voters are applying a long entry. */
  readonly isBusy: boolean;
  /** Why requests cannot run now, for error replies. */
  unavailableReason(): string;
}

interface Waiting {
  /**
   * Cleared after the reply. V8 keeps much of an old batch until the next full garbage collection, and retaining the
   * requests with it cost a third of the time of a read.
   */
  request: OrderedRequest | undefined;
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly bytes: number;
}

/** The limits of one batch. A single request may be larger. */
const MAX_BATCH_REQUESTS = 4_096;
const MAX_BATCH_BYTES = 1 << 20;

/** A batch of this many requests amortizes its costs well enough, and waits for no more. */
const TARGET_BATCH_REQUESTS = 128;
/**
 * A batch stops waiting after this many event-loop iterations without a new request. The first one sends the last
 * replies.
 */
const QUIET_ITERATIONS = 2;

/** The limit on queued requests. */
const MAX_WAITING_BYTES = 128 << 20;

/**
 * Group commit for the reads, or the writes, of this node's clients. One batch is in flight at a time, and all requests
 * that arrive meanwhile form the next one. Thus many clients share a log entry, and retries cannot reorder requests.
 * Pipelining several batches was not faster.
 *
 * Every batch costs messages and an fsync on each voter, however small it is. Most clients send their next request as
 * soon as they have a reply. A batch that started immediately would miss those, and the clients would stay split into
 * two alternating halves. So it waits for them, as long as requests keep arriving.
 */
class Lane {
  readonly #run: BatchRunner['write'];
  readonly #withdraw: BatchRunner['withdraw'];
  readonly #soon: (action: () => void) => void;
  readonly #waiting = new Fifo<Waiting>();
  /** The batch in flight. */
  #batch: readonly Waiting[] = [];
  /** The callback for the batch in flight. */
  #done: BatchDone = () => {};
  /**
   * A batch that was not applied. It is retried before the queue, without the requests that have timed out: their
   * clients were told that they did not run.
   */
  #toRetry: readonly Waiting[] = [];
  #isStarting = false;
  /** Whether a start is scheduled for the end of this event-loop iteration. */
  #willStart = false;
  /** How many requests the next batch waits for. */
  #expected = 0;
  /** Whether the last batch could not run. Nothing is tried until the next `retry`. */
  #isStalled = false;
  /** Whether the last batch was cut short, because its scripts took too long. */
  #isBusy = false;
  #waitingBytes = 0;

  constructor(run: BatchRunner['write'], withdraw: BatchRunner['withdraw'], soon: (action: () => void) => void) {
    this.#run = run;
    this.#withdraw = withdraw;
    this.#soon = soon;
  }

  /** @returns false if the queue is full. */
  put(request: OrderedRequest, bytes: number, deadlineMs: number): boolean {
    if (this.#waitingBytes >= MAX_WAITING_BYTES) return false;
    this.#waitingBytes += bytes;
    this.#waiting.put({ request, deadlineMs, bytes });
    this.#startSoon();
    return true;
  }

  /** @param seen the queue's length at the end of the previous iteration. */
  #startSoon(seen = 0, quietIterations = 0): void {
    if (this.#willStart) return;
    this.#willStart = true;
    this.#soon(() => {
      this.#willStart = false;
      const { length } = this.#waiting;
      const quiet = length > seen ? 0 : quietIterations + 1;
      if (this.#expectsMore && quiet < QUIET_ITERATIONS) this.#startSoon(length, quiet);
      else this.#start();
    });
  }

  get #expectsMore(): boolean {
    return !this.#waiting.isEmpty && this.#waiting.length < this.#expected;
  }

  retry(): void {
    this.#isStalled = false;
    this.#start();
  }

  /** Starts batches for as long as they complete synchronously. */
  #start(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    while (this.#batch.length === 0 && !this.#isStalled && this.#startOne());
    this.#isStarting = false;
  }

  #startOne(): boolean {
    const again = this.#toRetry.filter(({ request }) => request !== undefined);
    const next = again.length > 0 ? again : this.#takeNext();
    this.#toRetry = [];
    if (next.length === 0) return false;
    this.#expected = 0;
    this.#batch = next;
    const requests = next.map(({ request }) => request!);
    this.#done = outcome => this.#ended(next, outcome);
    if (this.#run(requests, this.#done)) return true;
    this.#notApplied(next);
    return false;
  }

  #notApplied(batch: readonly Waiting[]): void {
    this.#batch = [];
    this.#toRetry = batch;
    this.#isStalled = true;
  }

  #takeNext(): readonly Waiting[] {
    const next: Waiting[] = [];
    let bytes = 0;
    while (!this.#waiting.isEmpty && next.length < MAX_BATCH_REQUESTS) {
      const waiting = this.#waiting.peek()!;
      bytes += waiting.bytes;
      if (bytes > MAX_BATCH_BYTES && next.length > 0) break;
      this.#waiting.drop();
      this.#waitingBytes -= waiting.bytes;
      next.push(waiting);
    }
    return next;
  }

  #ended(batch: readonly Waiting[], outcome: BatchOutcome): void {
    if (batch !== this.#batch) return;
    if (outcome.status === 'not-applied') this.#notApplied(batch);
    else {
      this.#batch = [];
      // A batch that completed synchronously cost neither messages nor an fsync, so waiting would gain nothing.
      if (!this.#isStarting) this.#expected = Math.min(this.#waiting.length + batch.length, TARGET_BATCH_REQUESTS);
      const replies = outcome.status === 'applied' ? outcome.replies : batch.map(() => errorReply(LOST));
      // An empty reply means that the request did not run, because earlier ones took too long or had large replies. It
      // waits for the next event-loop iteration, so that this node can do other work.
      const rest: Waiting[] = [];
      for (let i = 0; i < batch.length; i++) {
        if (replies[i]!.length === 0) rest.push(batch[i]!);
        else respond(batch[i]!, replies[i]!);
      }
      this.#isBusy = rest.length > 0;
      if (this.#isBusy) this.#notApplied(rest);
      if (this.#isBusy && rest.length < batch.length) this.#soon(() => this.retry());
    }
    if (this.#expectsMore) this.#startSoon();
    else this.#start();
  }

  /**
   * Fails requests that have timed out.
   *
   * @param graceMs extra time, because the voters are applying a long entry.
   * @param errorOf the error, depending on whether the request may have run.
   */
  expire(nowMs: number, graceMs: number, errorOf: (mayHaveRun: boolean) => string): void {
    const expireOne = (waiting: Waiting, mayHaveRun: boolean): void => {
      if (waiting.deadlineMs + graceMs > nowMs || waiting.request === undefined) return;
      const isBusy = this.#isBusy || graceMs > 0;
      respond(waiting, errorReply(isBusy && !mayHaveRun ? BUSY : errorOf(mayHaveRun)));
    };
    for (const waiting of this.#batch) expireOne(waiting, true);
    if (this.#batch.length > 0 && this.#batch.every(({ request }) => request === undefined)) {
      // The batch may yet be applied, but the next one need not wait for that.
      this.#batch = [];
      this.#withdraw(this.#done);
    }
    for (const waiting of this.#toRetry) expireOne(waiting, false);
    for (let first = this.#waiting.peek(); first !== undefined; first = this.#waiting.peek()) {
      if (first.deadlineMs + graceMs > nowMs) return;
      this.#waitingBytes -= first.bytes;
      expireOne(first, false);
      this.#waiting.drop();
    }
  }
}

/** The extra time while the voters apply a long entry, as a multiple of the timeout. */
export const BUSY_TIMEOUT_FACTOR = 3;
const BUSY = 'UNAVAILABLE the commands before this one take too long';
const OVERLOADED = 'UNAVAILABLE too many commands wait for the keyspace';
const LOST = 'INDETERMINATE the voter that had the command cannot tell its outcome: it may or may not have run';

/** Batches the requests of this node's clients, and enforces their timeouts. */
export class CommandQueue {
  readonly #runner: BatchRunner;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #writes: Lane;
  readonly #reads: Lane;
  /**
   * Until this time the voters count as busy: another voter may still be applying an entry that this one has finished.
   */
  #busyUntilMs = Number.NEGATIVE_INFINITY;

  constructor(runner: BatchRunner, clock: Clock, timeoutMs: number, soon: (action: () => void) => void) {
    this.#runner = runner;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#writes = new Lane(
      (requests, done) => runner.write(requests, done),
      done => runner.withdraw(done),
      soon,
    );
    this.#reads = new Lane(
      (requests, done) => runner.read(requests, done),
      () => {},
      soon,
    );
  }

  submit(request: OrderedRequest): void {
    const bytes = bytesOf(request);
    const deadlineMs = this.#clock.monotonicMs() + this.#timeoutMs + extraMsFor(bytes, argumentsIn(request));
    const lane = request.isRead && !request.isAfterWrite ? this.#reads : this.#writes;
    if (!lane.put(request, bytes, deadlineMs)) request.complete(errorReply(OVERLOADED));
  }

  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#runner.isBusy) this.#busyUntilMs = nowMs + this.#timeoutMs;
    const graceMs = nowMs < this.#busyUntilMs ? BUSY_TIMEOUT_FACTOR * this.#timeoutMs : 0;
    this.#expire(nowMs, graceMs);
    this.#writes.retry();
    this.#reads.retry();
  }

  /** Fails all requests now, as if they had timed out. */
  abort(): void {
    this.#expire(Number.POSITIVE_INFINITY, 0);
  }

  #expire(nowMs: number, graceMs: number): void {
    const unavailable = (): string => `UNAVAILABLE ${this.#runner.unavailableReason()}`;
    this.#reads.expire(nowMs, graceMs, unavailable);
    this.#writes.expire(nowMs, graceMs, mayHaveRun =>
      mayHaveRun
        ? `INDETERMINATE ${this.#runner.unavailableReason()}: the command may or may not have run`
        : unavailable(),
    );
  }
}

function respond(waiting: Waiting, reply: Buffer): void {
  const { request } = waiting;
  waiting.request = undefined;
  request?.complete(reply);
}
