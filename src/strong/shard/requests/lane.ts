import { ABANDONED, extraMs, isRun, lengthOf, type StrongRequest } from '../../../engine-host/strong-request.ts';
import { LinkedList } from '../../../lib/linked-list.ts';
import { errorReply } from '../../../protocol/resp/encoded-reply.ts';
import type { BatchDone, BatchOutcome } from '../../machine/requests/batch.ts';
import { countReplied, indexedReplies } from '../../machine/requests/run-reply.ts';
import { RESERVE_BATCH_BYTES } from '../../member/request-size.ts';
import type { Channel, LaneQueue, Queued } from './channel.ts';
import type { DiskAdmission } from './disk-admission.ts';
import type { VoterRouter } from './voter-router.ts';

/** The method of `VoterRouter` that runs a lane's batches. */
type LaneKind = 'write' | 'read' | 'readStale' | 'search';

/** What a lane needs of its `Batcher`. */
export interface LaneOwner {
  readonly router: VoterRouter;
  /** Takes the reply to a request, in the order of its channel. */
  reply(queued: Queued, reply: Buffer): void;
  /** A batch has ended, so its channels may now wait for other lanes. */
  batchEnded(): void;
  /** Runs the action at the end of this event-loop iteration. */
  soon(action: () => void): void;
}

/** The limits of one batch, in commands (`lengthOf`) and bytes. A single request may be larger. */
const MAX_BATCH_LENGTH = 4_096;
const MAX_BATCH_BYTES = 1 << 20;
/** After a batch was cut short, the next has twice as many commands as have run, but at least this many. */
const MIN_BATCH_LENGTH = 16;
/** A batch of this many commands amortizes its costs well enough, and waits for no more. */
const TARGET_BATCH_LENGTH = 128;
/** A batch stops waiting after this many iterations without a request. One only sends the previous batch's replies. */
const QUIET_ITERATIONS = 2;

const LOST = errorReply(
  'INDETERMINATE the voter that had the command cannot tell its outcome: it may or may not have run',
);

/**
 * Group commit for the reads, or the writes, of this node's clients. One batch is in flight at a time, and all requests
 * that arrive meanwhile form the next one. Thus many clients share a log entry, and retries cannot reorder requests.
 * Pipelining several batches was not faster.
 *
 * Every batch costs messages and an fsync on each voter, however small it is. Most clients send their next request as
 * soon as they have a reply. A batch that started immediately would miss those, and the clients would stay split into
 * two alternating halves. So it waits for them, as long as requests keep arriving.
 */
export class Lane implements LaneQueue {
  readonly turns = new LinkedList<Channel>();
  length = 0;
  readonly #kind: LaneKind;
  readonly #owner: LaneOwner;
  /** Set for writes, which may have waited while the disks filled. */
  readonly #disk: DiskAdmission | undefined;
  #inFlight: { readonly batch: readonly Queued[]; readonly done: BatchDone } | undefined;
  #maxLength = MAX_BATCH_LENGTH;
  /** How many commands the next batch waits for. */
  #expected = 0;
  #isStarting = false;
  /** Whether a start is scheduled for the end of this event-loop iteration. */
  #willStart = false;
  /** Set if the last batch has not run completely. Nothing is tried before then. */
  #stalledUntil: 'tick' | 'next iteration' | undefined;
  /** Whether a batch has been applied since the last `expire`. */
  #hasProgressed = false;
  /** The last time that this lane or the voters were seen to make progress. */
  #progressMs = Number.NEGATIVE_INFINITY;

  constructor(kind: LaneKind, owner: LaneOwner) {
    this.#kind = kind;
    this.#owner = owner;
    this.#disk = kind === 'write' ? owner.router.disk : undefined;
  }

  get isGathering(): boolean {
    return this.#willStart && this.length > 0;
  }

  /** @param seen the lane's length at the end of the previous iteration. */
  startSoon(seen = 0, quietIterations = 0): void {
    if (this.#willStart) return;
    this.#willStart = true;
    this.#owner.soon(() => {
      this.#willStart = false;
      const quiet = this.length > seen ? 0 : quietIterations + 1;
      if (this.#expectsMore() && quiet < QUIET_ITERATIONS) this.startSoon(this.length, quiet);
      else this.#start();
    });
  }

  #expectsMore(): boolean {
    return this.length > 0 && this.length < this.#expected;
  }

  /** Starts the next batch now, unless more requests are expected. */
  proceed(): void {
    if (this.length === 0) return;
    if (this.#expectsMore()) this.startSoon();
    else this.#start();
  }

  tick(): void {
    if (this.#stalledUntil === 'tick') this.#stalledUntil = undefined;
    this.#start();
  }

  /** Starts batches for as long as they complete synchronously. */
  #start(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    while (this.turns.first !== undefined && this.#inFlight === undefined && this.#stalledUntil === undefined) {
      const roomBytes = this.#disk?.room.bytes ?? Number.POSITIVE_INFINITY;
      const batch = this.#take(roomBytes);
      if (batch.length === 0) break;
      if (batch[0]!.bytes >= roomBytes && this.#rejectsFirst(batch)) continue;
      const requests = batch.map(({ request }) => request);
      const done: BatchDone = outcome => this.#inFlight?.done === done && this.#ended(batch, requests, outcome);
      this.#expected = 0;
      this.#inFlight = { batch, done };
      if (this.#kind === 'search') this.#search(requests[0]!, done);
      else this.#owner.router[this.#kind](requests, done);
    }
    this.#isStarting = false;
  }

  /** Its timeout starts again whenever its voter reports progress. */
  #search(request: StrongRequest, done: BatchDone): void {
    if (request.search!.isAbandoned()) return done({ status: 'applied', replies: [errorReply(ABANDONED)] });
    this.#owner.router.search(request, done, () => {
      this.#hasProgressed = true;
      return this.length > 0 && !request.search!.isAbandoned();
    });
  }

  /** Rejects the first request, or splits it if it is a run, if there is no disk space for it. The others wait again. */
  #rejectsFirst(batch: readonly Queued[]): boolean {
    const first = batch[0]!;
    const error = this.#disk?.errorOf(first.request, first.bytes);
    if (error === undefined) return false;
    for (const queued of batch) putBack(queued);
    if (isRun(first.request)) first.channel.split(first);
    else this.#owner.reply(first, errorReply(error));
    return true;
  }

  /**
   * Channels take turns, one request each, so a deep pipeline delays another client by a single batch. While commands
   * are so expensive that batches are cut short, a turn is one command.
   */
  #take(roomBytes: number): readonly Queued[] {
    const takesRuns = this.#maxLength === MAX_BATCH_LENGTH;
    const batch: Queued[] = [];
    let length = 0;
    let bytes = 0;
    const add = (queued: Queued): boolean => {
      if (!takesRuns && isRun(queued.request)) queued.channel.split(queued);
      length += queued.length;
      bytes += queued.bytes;
      if (batch.length > 0 && (length > this.#maxLength || bytes > MAX_BATCH_BYTES)) return false;
      if (batch.length > 0 && bytes >= roomBytes && (queued.request.mayGrow || bytes > RESERVE_BATCH_BYTES))
        return false;
      queued.state = 'in flight';
      batch.push(queued);
      return true;
    };
    for (let channel = this.turns.first; channel !== undefined; channel = channel.next)
      if (!channel.isCongested() && !add(channel.first!)) return batch;
    // This also visits the requests that it adds.
    for (const { next } of batch) if (next?.lane === this && !next.channel.isCongested(next) && !add(next)) break;
    return batch;
  }

  #ended(batch: readonly Queued[], requests: readonly StrongRequest[], outcome: BatchOutcome): void {
    if (outcome.status === 'not-applied') {
      for (const queued of batch) putBack(queued);
      this.#inFlight = undefined;
      this.#stalledUntil = 'tick';
      return;
    }
    this.#hasProgressed ||= outcome.status === 'applied';
    // A batch that completed synchronously cost neither messages nor an fsync, so waiting would gain nothing.
    if (!this.#isStarting) this.#expected = Math.min(this.length, TARGET_BATCH_LENGTH);
    const replies = outcome.status === 'applied' ? outcome.replies : requests.map(() => LOST);
    const ran = countReplied(requests, replies);
    const isPartial = ran < requests.reduce((length, request) => length + lengthOf(request), 0);
    this.#maxLength = Math.min(Math.max(MIN_BATCH_LENGTH, 2 * (isPartial ? ran : this.#maxLength)), MAX_BATCH_LENGTH);
    this.#respond(batch, replies);
    this.#inFlight = undefined;
    if (isPartial && (ran > 0 || requests.some(isRun))) this.#continueInNextIteration();
    else if (isPartial) this.#stalledUntil = 'tick';
    this.#owner.batchEnded();
  }

  /** Requeues what has not run before it replies: a reply may make `RequestQueue` reroute its waiting requests. */
  #respond(batch: readonly Queued[], replies: readonly Buffer[]): void {
    const answered: { readonly queued: Queued; readonly reply: Buffer }[] = [];
    for (let i = 0; i < batch.length; i++) {
      let queued = batch[i]!;
      const reply = replies[i]!;
      const hasRun = reply.length > 0;
      if (!hasRun) putBack(queued);
      if (queued.state !== 'in flight') continue;
      const parts = indexedReplies(queued.request, reply);
      // A run that has failed or stopped midway becomes one request per command, linked by `next`.
      if (parts !== undefined) queued.channel.split(queued);
      for (const part of parts ?? [reply]) {
        queued.state = 'in flight';
        answered.push({ queued, reply: part });
        queued = queued.next!;
      }
    }
    for (const { queued, reply } of answered) this.#owner.reply(queued, reply);
  }

  /** Lets this node do other work first. */
  #continueInNextIteration(): void {
    this.#stalledUntil = 'next iteration';
    this.#owner.soon(() => {
      this.#stalledUntil = undefined;
      this.#start();
    });
  }

  /** Fails the requests that have seen no progress for the timeout. @param areVotersBusy as `VoterRouter.isBusy`. */
  expire(nowMs: number, timeoutMs: number, areVotersBusy: boolean): void {
    if (this.#hasProgressed || areVotersBusy) this.#progressMs = nowMs;
    this.#hasProgressed = false;
    if (this.turns.first === undefined || nowMs - this.#progressMs < timeoutMs) return;
    for (const channel of this.turns.toArray()) if (channel.isCongested()) channel.heldUntilMs = nowMs;
    // Queued requests also wait for the transfer of the batch in flight.
    const batchMs = extraMs(this.#inFlight?.batch.map(({ request }) => request) ?? []);
    this.fail(nowMs, ({ request, lane, sinceMs, channel }) => {
      const lateMs = nowMs - Math.max(sinceMs, this.#progressMs, channel.heldUntilMs) - timeoutMs;
      return lane === this && lateMs >= batchMs && lateMs >= extraMs([request]);
    });
  }

  /** Lets the oldest requests of each channel time out, for as long as they are due. */
  fail(nowMs: number, isDue: (queued: Queued) => boolean): void {
    for (const queued of this.turns.toArray().flatMap(channel => channel.oldestWhile(isDue))) {
      queued.channel.timedOutMs = nowMs;
      const reason = this.#owner.router.unavailableReason();
      const isUnknown = this.#kind === 'write' && queued.state === 'in flight';
      const error = isUnknown
        ? `INDETERMINATE ${reason}: the command may or may not have run`
        : `UNAVAILABLE ${reason}`;
      this.#owner.reply(queued, errorReply(error));
    }
    const inFlight = this.#inFlight;
    if (!inFlight?.batch.every(({ state }) => state === 'ended')) return;
    // The batch may yet be applied, but the next one need not wait for that.
    this.#inFlight = undefined;
    if (this.#kind === 'write') this.#owner.router.withdraw(inFlight.done);
  }
}

function putBack(queued: Queued): void {
  if (queued.state === 'in flight') queued.state = 'waiting';
}
