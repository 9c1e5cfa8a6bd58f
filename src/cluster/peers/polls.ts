import { milliseconds } from '../../lib/milliseconds.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { maxRoundTripMs, type Peer } from './peer.ts';

export interface PollPolicy {
  readonly timeoutMs: number;
  /** Whether each response restarts the timeout. */
  readonly isTimeoutRenewed?: boolean;
  /** The retransmission interval for members that have not responded. Without it the request is sent once. */
  readonly resendMs?: number;
  /** Whether the poll fails at once if the request cannot be sent to some member. */
  readonly needsAllLinks?: boolean;
  /**
   * Whether the poll succeeds without the remaining responses.
   *
   * @param awaited the members that were sent the request and have not responded.
   * @param waitedMs the age of the poll at the last tick, less the round trip to other regions.
   */
  isDone?(awaited: readonly Peer[], waitedMs: number): boolean;
}

/** A request to several members. */
export interface Poll<Reply> extends PollPolicy {
  /** Requests are sent in this order. */
  readonly members: readonly Peer[];
  /** Sends the request. @returns false if it was certainly not sent. */
  send(peer: Peer, id: number): boolean;
  onResponse?(reply: Reply, from: Peer): void;
  /** Whether this is the member's final response. By default its first one is. */
  isComplete?(reply: Reply): boolean;
  /** Called once, possibly before `begin` returns. `failure` is an error text for clients. */
  done(failure: string | undefined): void;
}

export interface PollPorts {
  readonly clock: Clock;
  /** The id of the first poll (`firstOperationId`). */
  readonly firstId: number;
}

interface Running<Reply> {
  readonly id: number;
  readonly poll: Poll<Reply>;
  readonly silent: Set<Peer>;
  /** The members to which the request could not be sent yet. */
  readonly unsent: Set<Peer>;
  /** The longest round-trip time to another region, by which all times of the policy are extended. */
  readonly roundTripMs: number;
  readonly startedMs: number;
  sentMs: number;
  untilMs: number;
  waitedMs: number;
}

/**
 * Scatter-gather: sends a request to members and collects their responses, which are matched by id and deduplicated.
 */
export class Polls<Reply> {
  readonly #clock: Clock;
  readonly #running = new Map<number, Running<Reply>>();
  #nextId: number;

  constructor({ clock, firstId }: PollPorts) {
    this.#clock = clock;
    this.#nextId = firstId;
  }

  get size(): number {
    return this.#running.size;
  }

  /** @returns the poll's id. */
  begin(poll: Poll<Reply>): number {
    const id = this.#nextId++;
    const nowMs = this.#clock.monotonicMs();
    const roundTripMs = maxRoundTripMs(poll.members);
    const untilMs = nowMs + poll.timeoutMs + roundTripMs;
    const times = { roundTripMs, startedMs: nowMs, sentMs: nowMs, untilMs, waitedMs: 0 };
    const running: Running<Reply> = { id, poll, silent: new Set(poll.members), unsent: new Set(), ...times };
    this.#running.set(id, running);
    for (const peer of poll.members) {
      if (!this.#running.has(id) || poll.send(peer, id)) continue;
      running.unsent.add(peer);
      if (poll.needsAllLinks) this.#end(running, `${peer.name} cannot be reached`);
    }
    this.#endIfDone(running);
    return id;
  }

  receive(from: Peer, id: number, reply: Reply): void {
    const running = this.#running.get(id);
    if (running === undefined || !running.silent.has(from)) return;
    const { poll } = running;
    if (poll.isTimeoutRenewed) running.untilMs = this.#clock.monotonicMs() + poll.timeoutMs + running.roundTripMs;
    poll.onResponse?.(reply, from);
    if (poll.isComplete?.(reply) === false) return;
    running.silent.delete(from);
    this.#endIfDone(running);
  }

  /** Fails all polls, or those for which the predicate holds. */
  abort(failure: string, isConcerned?: (members: readonly Peer[], silent: ReadonlySet<Peer>) => boolean): void {
    const failed = [...this.#running.values()].filter(
      ({ poll, silent }) => isConcerned?.(poll.members, silent) ?? true,
    );
    for (const running of failed) this.#end(running, failure);
  }

  /** Rechecks `isDone` for all polls, after members have become unreachable. */
  recheck(): void {
    for (const running of this.#running.values()) this.#endIfDone(running);
  }

  tick(): void {
    if (this.#running.size === 0) return;
    const nowMs = this.#clock.monotonicMs();
    for (const running of this.#running.values()) {
      const { resendMs = Number.POSITIVE_INFINITY, timeoutMs } = running.poll;
      running.waitedMs = Math.max(0, nowMs - running.startedMs - running.roundTripMs);
      this.#endIfDone(running);
      if (!this.#running.has(running.id)) continue;
      if (nowMs >= running.untilMs) this.#end(running, timeoutErrorOf([...running.silent], timeoutMs));
      else if (nowMs - running.sentMs >= resendMs + running.roundTripMs) {
        running.sentMs = nowMs;
        for (const peer of running.silent) if (running.poll.send(peer, running.id)) running.unsent.delete(peer);
      }
    }
  }

  #endIfDone(running: Running<Reply>): void {
    const { poll, silent, unsent, waitedMs } = running;
    const awaited = () => [...silent].filter(peer => !unsent.has(peer));
    if (silent.size === 0 || poll.isDone?.(awaited(), waitedMs)) this.#end(running, undefined);
  }

  #end({ id, poll }: Running<Reply>, failure: string | undefined): void {
    if (this.#running.delete(id)) poll.done(failure);
  }
}

/**
 * Waits for the reachable members, until none has responded for `timeoutMs`. The request is sent only once, because it
 * may not be idempotent.
 */
export function awaitReachable(timeoutMs: number): PollPolicy {
  // A busy node is often suspected, but its response is still awaited.
  const isDone = (awaited: readonly Peer[]): boolean => !awaited.some(({ linked, alive }) => linked && alive);
  return { timeoutMs, isTimeoutRenewed: true, isDone };
}

/** The client's error text for members that timed out. */
export function timeoutErrorOf(members: readonly Peer[], timeoutMs: number): string {
  return `${members.map(({ name }) => name).join(', ')} did not answer in ${milliseconds(timeoutMs)}`;
}
