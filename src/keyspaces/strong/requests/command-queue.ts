import { getOrCreate } from '../../../lib/get-or-create.ts';
import type { Clock } from '../../../ports/clock.ts';
import { argumentsIn, bytesOf, extraMsFor, type RequestSource, type StrongRequest } from '../../strong-request.ts';
import type { BatchDone, BatchOutcome } from './batch.ts';
import { FairQueue, type Queued } from './fair-queue.ts';
import { errorReply } from './internal-request.ts';
import { type Diversion, readStale, type StaleReader, StaleSource } from './stale-reads.ts';

/** Runs batches of requests on a member of the group, local or remote. */
export interface BatchRunner {
  readonly localVoter: StaleReader;
  /**
   * Runs requests through the log.
   *
   * @param done called once, unless this returns false.
   * @returns false if that is not possible now. Then nothing has been proposed.
   */
  write(requests: readonly StrongRequest[], done: BatchDone): boolean;
  /** Like `write`, for read-only requests. */
  read(requests: readonly StrongRequest[], done: BatchDone): boolean;
  /** The write has timed out. Cancels it if that is still possible. */
  withdraw(done: BatchDone): void;
  /** Whether the voters are making progress with a long entry. */
  readonly isBusy: boolean;
  /** Whether the group is known to be down, so that requests should fail without waiting. */
  readonly isDown: boolean;
  /** Why requests cannot run now, for error replies. */
  unavailableReason(): string;
}

interface Waiting extends Queued {
  /**
   * Cleared after the reply. V8 keeps much of an old batch until the next full garbage collection, and retaining the
   * requests with it cost a third of the time of a read.
   */
  request: StrongRequest | undefined;
  /** When it was submitted, on the monotonic clock. */
  readonly sinceMs: number;
  /** What its size adds to the timeout. */
  readonly extraMs: number;
}

/** The limits of one batch. A single request may be larger. */
const MAX_BATCH_REQUESTS = 4_096;
const MAX_BATCH_BYTES = 1 << 20;
/** After a batch was cut short, the next has twice as many requests as have run, but at least this many. */
const MIN_BATCH_REQUESTS = 16;

/** A batch of this many requests amortizes its costs well enough, and waits for no more. */
const TARGET_BATCH_REQUESTS = 128;
/**
 * A batch stops waiting after this many event-loop iterations without a new request. The first one sends the last
 * replies.
 */
const QUIET_ITERATIONS = 2;

/** Each of the keyspace's own requests has its own turn, since most act for one client, such as a blocked one. */
function sourceOf(request: StrongRequest): RequestSource {
  return request.source ?? { isCongested: false };
}

/**
 * Group commit for the reads, or the writes, of this node's clients. One batch is in flight at a time, and all requests
 * that arrive meanwhile form the next one. Thus many clients share a log entry, and retries cannot reorder requests.
 * Pipelining several batches was not faster.
 *
 * Every batch costs messages and an fsync on each voter, however small it is. Most clients send their next request as
 * soon as they have a reply. A batch that started immediately would miss those, and the clients would stay split into
 * two alternating halves. So it waits for them, as long as requests keep arriving.
 *
 * The queue has no limit of its own: sessions stop reading from their clients (`InFlightBytes`). A timeout counts from
 * the last progress, so a long queue slows its clients down, and only a stalled one fails their requests.
 */
class Lane {
  readonly #run: BatchRunner['write'];
  readonly #withdraw: BatchRunner['withdraw'];
  readonly #soon: (action: () => void) => void;
  readonly #waiting = new FairQueue<Waiting>();
  /** The batch in flight. */
  #batch: readonly Waiting[] = [];
  /** The callback for the batch in flight. */
  #done: BatchDone = () => {};
  #maxRequests = MAX_BATCH_REQUESTS;
  #isStarting = false;
  /** Whether a start is scheduled for the end of this event-loop iteration. */
  #willStart = false;
  /** How many requests the next batch waits for. */
  #expected = 0;
  /** Whether the last batch could not run. Nothing is tried until the next `retry`. */
  #isStalled = false;
  #willRetry = false;
  /** Whether a batch has been applied since the last `expire`. */
  #hasProgressed = false;
  /** The last time that this lane or the voters were seen to make progress. */
  #progressMs = Number.NEGATIVE_INFINITY;
  /** When a source was last seen congested. Its requests were waiting for their client then, not for the voters. */
  readonly #congestedMs = new WeakMap<RequestSource, number>();

  constructor(run: BatchRunner['write'], withdraw: BatchRunner['withdraw'], soon: (action: () => void) => void) {
    this.#run = run;
    this.#withdraw = withdraw;
    this.#soon = soon;
  }

  get isEmpty(): boolean {
    return this.#waiting.length + this.#batch.length === 0;
  }

  get isGathering(): boolean {
    return this.#willStart && this.#waiting.length > 0;
  }

  put(waiting: Waiting): void {
    this.#waiting.put(waiting);
    this.startSoon();
  }

  /** @param seen the queue's length at the end of the previous iteration. */
  startSoon(seen = 0, quietIterations = 0): void {
    if (this.#willStart) return;
    this.#willStart = true;
    this.#soon(() => {
      this.#willStart = false;
      const { length } = this.#waiting;
      const quiet = length > seen ? 0 : quietIterations + 1;
      if (this.#expectsMore && quiet < QUIET_ITERATIONS) this.startSoon(length, quiet);
      else this.#start();
    });
  }

  get #expectsMore(): boolean {
    return this.#waiting.length > 0 && this.#waiting.length < this.#expected;
  }

  #retrySoon(): void {
    this.#willRetry = true;
    this.#soon(() => {
      this.#willRetry = false;
      this.retry();
    });
  }

  retry(): void {
    // Otherwise each tick would start another chain of retries, and an iteration would run ever more batches.
    if (this.#willRetry) return;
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
    if (this.#waiting.length === 0) return false;
    const next = this.#waiting.take(this.#maxRequests, MAX_BATCH_BYTES);
    if (next.length === 0) return false;
    this.#expected = 0;
    this.#batch = next;
    const requests = next.map(({ request }) => request!);
    this.#done = outcome => this.#ended(next, outcome);
    if (this.#run(requests, this.#done)) return true;
    this.#notApplied(next);
    return false;
  }

  /** Requeues requests, except those that have timed out. Nothing is tried until the next `retry`. */
  #notApplied(batch: readonly Waiting[]): void {
    this.#batch = [];
    this.#waiting.putBack(batch.filter(({ request }) => request !== undefined));
    this.#isStalled = true;
  }

  #ended(batch: readonly Waiting[], outcome: BatchOutcome): void {
    if (batch !== this.#batch) return;
    if (outcome.status === 'not-applied') return this.#notApplied(batch);
    this.#hasProgressed ||= outcome.status === 'applied';
    // A batch that completed synchronously cost neither messages nor an fsync, so waiting would gain nothing.
    if (!this.#isStarting) this.#expected = Math.min(this.#waiting.length + batch.length, TARGET_BATCH_REQUESTS);
    const replies = outcome.status === 'applied' ? outcome.replies : batch.map(() => errorReply(LOST));
    // An empty reply means that the request did not run, because earlier ones took too long or had large replies.
    const rest = batch.filter((_, i) => replies[i]!.length === 0);
    const ran = batch.length - rest.length;
    const limit = rest.length > 0 ? ran : this.#maxRequests;
    this.#maxRequests = Math.min(Math.max(MIN_BATCH_REQUESTS, 2 * limit), MAX_BATCH_REQUESTS);
    this.#batch = [];
    if (rest.length > 0) this.#notApplied(rest);
    for (let i = 0; i < batch.length; i++) if (replies[i]!.length > 0) respond(batch[i]!, replies[i]!);
    // The rest waits for the next event-loop iteration, so that this node can do other work.
    if (rest.length > 0 && ran > 0) this.#retrySoon();
    if (this.#expectsMore) this.startSoon();
    else this.#start();
  }

  /**
   * Fails the requests that have seen no progress for the timeout.
   *
   * @param areVotersBusy as `BatchRunner.isBusy`.
   */
  expire(nowMs: number, timeoutMs: number, areVotersBusy: boolean, errorOf: ErrorOf): void {
    if (this.#hasProgressed || areVotersBusy) this.#progressMs = nowMs;
    this.#hasProgressed = false;
    if (nowMs - this.#progressMs < timeoutMs) return;
    // Queued requests also wait for the transfer of the batch in flight.
    const batchMs = this.#batch.reduce((ms, { extraMs }) => ms + extraMs, 0);
    this.#fail(errorOf, waiting => {
      if (waiting.source.isCongested) this.#congestedMs.set(waiting.source, nowMs);
      const sinceMs = Math.max(waiting.sinceMs, this.#progressMs, this.#congestedMs.get(waiting.source) ?? 0);
      return nowMs - sinceMs >= timeoutMs + Math.max(batchMs, waiting.extraMs);
    });
  }

  recall(source: RequestSource | undefined, reply: Buffer): void {
    if (source !== undefined && !this.#waiting.has(source)) return;
    for (const waiting of this.#waiting.takeWhile(each => source === undefined || each.source === source))
      respond(waiting, reply);
  }

  abort(errorOf: ErrorOf): void {
    this.#fail(errorOf, () => true);
  }

  #fail(errorOf: ErrorOf, isDue: (waiting: Waiting) => boolean): void {
    for (const waiting of this.#batch)
      if (waiting.request !== undefined && isDue(waiting)) respond(waiting, errorReply(errorOf(true)), true);
    if (this.#batch.length > 0 && this.#batch.every(({ request }) => request === undefined)) {
      // The batch may yet be applied, but the next one need not wait for that.
      this.#batch = [];
      this.#withdraw(this.#done);
    }
    for (const waiting of this.#waiting.takeWhile(isDue)) respond(waiting, errorReply(errorOf(false)), true);
  }
}

/** The error for a request that has timed out, depending on whether it may have run. */
type ErrorOf = (mayHaveRun: boolean) => string;

const LOST = 'INDETERMINATE the voter that had the command cannot tell its outcome: it may or may not have run';

/** Batches the requests of this node's clients, and enforces their timeouts. */
export class CommandQueue {
  readonly #runner: BatchRunner;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #writes: Lane;
  readonly #reads: Lane;
  /** `READONLY` reads, which must not wait for those that need a leader. */
  readonly #staleReads: Lane;
  readonly #staleSources = new WeakMap<RequestSource, StaleSource>();
  readonly #diversion: Diversion = {
    read: request => this.#put(this.#reads, request),
    resume: () => this.#staleReads.startSoon(),
  };
  /** Requests that arrive together share one reading of the clock, which costs 3 % of a `SET`. */
  #arrivalMs = 0;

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
    this.#staleReads = new Lane(
      (requests, done) => readStale(runner.localVoter, requests, done),
      () => {},
      soon,
    );
  }

  get isEmpty(): boolean {
    return this.#writes.isEmpty && this.#reads.isEmpty && this.#staleReads.isEmpty;
  }

  submit(request: StrongRequest): void {
    if (!request.isRead || request.isAfterWrite) this.#put(this.#writes, request);
    else if (request.mayBeStale) this.#putStale(request);
    else this.#put(this.#reads, request);
  }

  #putStale(request: StrongRequest): void {
    const client = sourceOf(request);
    const source = getOrCreate(this.#staleSources, client, () => new StaleSource(client, this.#diversion));
    this.#put(this.#staleReads, source.wrap(request));
  }

  #put(lane: Lane, request: StrongRequest): void {
    if (lane !== this.#staleReads && this.#runner.isDown && lane.isEmpty)
      return request.complete(errorReply(this.#readError()), true);
    const bytes = bytesOf(request);
    const extraMs = extraMsFor(bytes, argumentsIn(request));
    if (!lane.isGathering) this.#arrivalMs = this.#clock.monotonicMs();
    lane.put({ request, source: sourceOf(request), bytes, sinceMs: this.#arrivalMs, extraMs });
  }

  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#arrivalMs = nowMs;
    const { isBusy, isDown } = this.#runner;
    if (isDown) this.#abortOrdered();
    this.#reads.expire(nowMs, this.#timeoutMs, isBusy, this.#readError);
    this.#writes.expire(nowMs, this.#timeoutMs, isBusy, this.#writeError);
    this.#writes.retry();
    this.#reads.retry();
    this.#staleReads.retry();
  }

  /** Gives this reply to the requests that are in no batch yet: those of one source, or all. */
  recall(source: RequestSource | undefined, reply: Buffer): void {
    this.#staleReads.recall(source && (this.#staleSources.get(source) ?? source), reply);
    this.#reads.recall(source, reply);
    this.#writes.recall(source, reply);
  }

  /** Fails all requests now, as if they had timed out. */
  abort(): void {
    this.#staleReads.abort(this.#readError);
    this.#abortOrdered();
  }

  /** Fails the requests that need a leader. */
  #abortOrdered(): void {
    this.#reads.abort(this.#readError);
    this.#writes.abort(this.#writeError);
  }

  readonly #readError = (): string => `UNAVAILABLE ${this.#runner.unavailableReason()}`;

  readonly #writeError: ErrorOf = mayHaveRun =>
    mayHaveRun
      ? `INDETERMINATE ${this.#runner.unavailableReason()}: the command may or may not have run`
      : this.#readError();
}

function respond(waiting: Waiting, reply: Buffer, hasTimedOut = false): void {
  const { request } = waiting;
  waiting.request = undefined;
  request?.complete(reply, hasTimedOut);
}
