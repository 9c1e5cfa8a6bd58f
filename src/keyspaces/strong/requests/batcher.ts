import type { Clock } from '../../../lib/ports/clock.ts';
import { errorReply } from '../../../protocol/resp/encoded-reply.ts';
import { ABANDONED, type StrongRequest } from '../../strong-request.ts';
import type { BatchDone } from './batch.ts';
import { Channel, type LaneQueue, Queued } from './channel.ts';
import { Lane, type LaneDisk, type LanePorts } from './lane.ts';

/** Runs batches of requests on a member of the group, local or remote. */
export interface BatchRunner {
  /**
   * Runs requests through the log.
   *
   * @param done called once, unless this returns false.
   * @returns false if that is not possible now. Then nothing has been proposed.
   */
  write(requests: readonly StrongRequest[], done: BatchDone): boolean;
  /** Like `write`, for read-only requests. */
  read(requests: readonly StrongRequest[], done: BatchDone): boolean;
  /** Like `read`, on the local voter. A reply may be `NEEDS_LEADER`. */
  readStale(requests: readonly StrongRequest[], done: BatchDone): true;
  /** Like `read`, for a search. @param keepAlive as in `QueuedSearch`. */
  search(request: StrongRequest, done: BatchDone, keepAlive: () => boolean): boolean;
  /** The write has timed out. Cancels it if that is still possible. */
  withdraw(done: BatchDone): void;
  /** Absent if disk space is not limited. */
  readonly disk?: LaneDisk & { explain(request: StrongRequest, reply: Buffer): Buffer };
  /** Whether the group's log version allows `search`. */
  readonly queuesSearches: boolean;
  /** Whether the voters are making progress with a long entry. */
  readonly isBusy: boolean;
  /** Whether the group is known to be down, so that requests should fail without waiting. */
  readonly isDown: boolean;
  /** Why requests cannot run now, for error replies. */
  unavailableReason(): string;
}

const ERROR = '-'.charCodeAt(0);

/** Takes the place of a reply if a `READONLY` read has to be linearizable after all. Compare it by identity. */
export const NEEDS_LEADER = Buffer.from('needs a leader');

/**
 * Batches the requests of this node's clients to one shard, and enforces their timeouts. Requests wait in the `Channel`
 * of their connection, from which three lanes take their batches. A search has a lane to itself, so nothing waits for it.
 *
 * The queue has no limit of its own: sessions stop reading from their clients (`RequestMemory`). A timeout counts from
 * the last progress, so a long queue slows its clients down, and only a stalled one fails their requests.
 */
export class Batcher {
  readonly #runner: BatchRunner;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #writes: Lane;
  readonly #reads: Lane;
  /** `READONLY` reads, which must not wait for those that need a leader. */
  readonly #staleReads: Lane;
  readonly #lanes: readonly Lane[];
  readonly #searches = new Map<LaneQueue, Lane>();
  readonly #lanePorts: Omit<LanePorts, 'run'>;
  /** Requests that arrive together share one reading of the clock. */
  #arrivalMs = 0;

  constructor(runner: BatchRunner, clock: Clock, timeoutMs: number, soon: (action: () => void) => void) {
    this.#runner = runner;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    const ports = {
      soon,
      reply: this.#reply.bind(this),
      errorOf: () => this.#unavailable,
      ended: () => {
        for (const lane of this.#lanes) lane.proceed();
      },
    };
    this.#lanePorts = ports;
    this.#writes = new Lane({
      ...ports,
      run: (requests, done) => runner.write(requests, done),
      disk: runner.disk,
      withdraw: done => runner.withdraw(done),
      errorOf: isInFlight =>
        isInFlight
          ? `INDETERMINATE ${runner.unavailableReason()}: the command may or may not have run`
          : this.#unavailable,
    });
    this.#reads = new Lane({ ...ports, run: (requests, done) => runner.read(requests, done) });
    this.#staleReads = new Lane({ ...ports, run: (requests, done) => runner.readStale(requests, done) });
    this.#lanes = [this.#writes, this.#reads, this.#staleReads];
  }

  get isEmpty(): boolean {
    return this.#searches.size === 0 && this.#lanes.every(({ length }) => length === 0);
  }

  get #unavailable(): string {
    return `UNAVAILABLE ${this.#runner.unavailableReason()}`;
  }

  /** Gives a request of the keyspace itself a turn of its own. Most of these act for one client. */
  submit(request: StrongRequest): void {
    this.add(new Queued(request), new Channel());
  }

  add(queued: Queued, channel: Channel): void {
    const { request } = queued;
    // A read that follows a write shares its entry, instead of waiting for it.
    const usesLog = !request.isRead || request.usesLog || channel.last?.lane === this.#writes;
    const shared = usesLog ? this.#writes : request.mayBeStale ? this.#staleReads : this.#reads;
    const lane = request.search !== undefined && this.#runner.queuesSearches ? this.#newSearchLane(request) : shared;
    const failsAtOnce = lane !== this.#staleReads && lane.length === 0 && !channel.first && this.#runner.isDown;
    if (!lane.isGathering) this.#arrivalMs = this.#clock.monotonicMs();
    channel.put(queued, lane, this.#arrivalMs);
    if (failsAtOnce) channel.end(channel.first!, errorReply(this.#unavailable));
    else lane.startSoon();
  }

  #newSearchLane(request: StrongRequest): Lane {
    const keepAlive = (): boolean => {
      lane.noteProgress();
      return lane.length > 0 && !request.search!.isAbandoned();
    };
    const run = (_: unknown, done: BatchDone): boolean => {
      if (!request.search!.isAbandoned()) return this.#runner.search(request, done, keepAlive);
      done({ status: 'applied', replies: [errorReply(ABANDONED)] });
      return true;
    };
    const lane: Lane = new Lane({ ...this.#lanePorts, run });
    this.#searches.set(lane, lane);
    return lane;
  }

  get #allLanes(): readonly Lane[] {
    return [...this.#lanes, ...this.#searches.values()];
  }

  #reply(queued: Queued, reply: Buffer): void {
    const { channel, next } = queued;
    if (queued.state === 'ended') return;
    if (reply === NEEDS_LEADER) return this.#divert(queued);
    if (next !== undefined && next.lane !== queued.lane) {
      channel.heldUntilMs = this.#clock.monotonicMs();
      this.#searches.get(next.lane)?.startSoon();
    }
    channel.end(queued, reply[0] === ERROR ? (this.#runner.disk?.explain(queued.request, reply) ?? reply) : reply);
  }

  #divert(queued: Queued): void {
    const { channel, sinceMs } = queued;
    // It has already waited through a timeout, like all other reads of its pipeline.
    if (sinceMs < channel.timedOutMs) return this.#reply(queued, errorReply(this.#unavailable));
    queued.state = 'waiting';
    channel.heldUntilMs = this.#clock.monotonicMs();
    channel.moveToLane(queued, this.#reads);
  }

  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#arrivalMs = nowMs;
    const { isBusy, isDown } = this.#runner;
    for (const lane of this.#searches.keys()) if (lane.length === 0) this.#searches.delete(lane);
    for (const lane of [this.#reads, this.#writes, ...this.#searches.values()]) {
      if (isDown) lane.fail(nowMs, queued => queued.lane !== this.#staleReads);
      lane.expire(nowMs, this.#timeoutMs, isBusy);
    }
    for (const lane of this.#allLanes) lane.tick();
  }

  /** Gives this reply to all requests that are in no batch. */
  recall(reply: Buffer): void {
    for (const channel of this.#allLanes.flatMap(({ turns }) => [...turns])) channel.recall(reply);
  }

  /** Fails all requests now, as if they had timed out. */
  abort(): void {
    for (const lane of this.#allLanes) lane.fail(this.#clock.monotonicMs(), () => true);
  }
}
