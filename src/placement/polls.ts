import { milliseconds } from '../lib/milliseconds.ts';
import type { Clock } from '../ports/clock.ts';
import type { Peer } from './peer.ts';

/** When a poll ends, other than by the answers of all its members. */
export interface Patience {
  /** After this time the poll fails. */
  readonly timeoutMs: number;
  /** Whether that time begins anew with each answer. */
  readonly isTimeoutRenewed?: boolean;
  /** Silent members are asked again after this time. Without it the question is sent once. */
  readonly askAgainMs?: number;
  /** Whether the poll fails at once if the question cannot be sent to a member. */
  readonly needsAllLinks?: boolean;
  /**
   * Whether the poll ends well although members are silent.
   *
   * @param awaited the silent members to which the question was sent.
   * @param waitedMs the age of the poll at the last tick.
   */
  isOver?(awaited: readonly Peer[], waitedMs: number): boolean;
}

/** A question to members. */
export interface Poll<Answer> extends Patience {
  /** They are asked in this order. */
  readonly members: readonly Peer[];
  /** Sends the question. @returns false if it was certainly not sent. */
  ask(peer: Peer, id: number): boolean;
  take?(answer: Answer, from: Peer): void;
  /** Whether the member has answered with this. Otherwise the poll waits for more. Without it, one answer is all. */
  isComplete?(answer: Answer): boolean;
  /** Called once, perhaps before `begin` returns. `failure` is for clients. */
  done(failure: string | undefined): void;
}

export interface PollPorts {
  readonly clock: Clock;
  /** The number of the first poll (`firstOperationId`). */
  readonly firstId: number;
}

interface Running<Answer> {
  readonly id: number;
  readonly poll: Poll<Answer>;
  readonly silent: Set<Peer>;
  /** The silent members to which no question could be sent yet. */
  readonly unasked: Set<Peer>;
  readonly startedMs: number;
  askedMs: number;
  untilMs: number;
  waitedMs: number;
}

/** Asks members and waits for their answers. An answer names its poll by number, and counts once. */
export class Polls<Answer> {
  readonly #clock: Clock;
  readonly #running = new Map<number, Running<Answer>>();
  #nextId: number;

  constructor({ clock, firstId }: PollPorts) {
    this.#clock = clock;
    this.#nextId = firstId;
  }

  get size(): number {
    return this.#running.size;
  }

  /** @returns the number of the poll. */
  begin(poll: Poll<Answer>): number {
    const id = this.#nextId++;
    const nowMs = this.#clock.monotonicMs();
    const times = { startedMs: nowMs, askedMs: nowMs, untilMs: nowMs + poll.timeoutMs, waitedMs: 0 };
    const running: Running<Answer> = { id, poll, silent: new Set(poll.members), unasked: new Set(), ...times };
    this.#running.set(id, running);
    for (const peer of poll.members) {
      if (!this.#running.has(id) || poll.ask(peer, id)) continue;
      running.unasked.add(peer);
      if (poll.needsAllLinks) this.#end(running, `${peer.name} cannot be reached`);
    }
    this.#settle(running);
    return id;
  }

  answered(from: Peer, id: number, answer: Answer): void {
    const running = this.#running.get(id);
    if (running === undefined || !running.silent.has(from)) return;
    const { poll } = running;
    if (poll.isTimeoutRenewed) running.untilMs = this.#clock.monotonicMs() + poll.timeoutMs;
    poll.take?.(answer, from);
    if (poll.isComplete?.(answer) === false) return;
    running.silent.delete(from);
    this.#settle(running);
  }

  /** Lets all polls fail, or those that are concerned. */
  giveUp(failure: string, isConcerned?: (members: readonly Peer[], silent: ReadonlySet<Peer>) => boolean): void {
    const failed = [...this.#running.values()].filter(
      ({ poll, silent }) => isConcerned?.(poll.members, silent) ?? true,
    );
    for (const running of failed) this.#end(running, failure);
  }

  /** Ends the polls that are over, because members can no longer be reached. */
  settle(): void {
    for (const running of this.#running.values()) this.#settle(running);
  }

  tick(): void {
    if (this.#running.size === 0) return;
    const nowMs = this.#clock.monotonicMs();
    for (const running of this.#running.values()) {
      const { askAgainMs = Number.POSITIVE_INFINITY, timeoutMs } = running.poll;
      running.waitedMs = nowMs - running.startedMs;
      this.#settle(running);
      if (!this.#running.has(running.id)) continue;
      if (nowMs >= running.untilMs) this.#end(running, silenceOf([...running.silent], timeoutMs));
      else if (nowMs - running.askedMs >= askAgainMs) {
        running.askedMs = nowMs;
        for (const peer of running.silent) if (running.poll.ask(peer, running.id)) running.unasked.delete(peer);
      }
    }
  }

  #settle(running: Running<Answer>): void {
    const { poll, silent, unasked, waitedMs } = running;
    const awaited = () => [...silent].filter(peer => !unasked.has(peer));
    if (silent.size === 0 || poll.isOver?.(awaited(), waitedMs)) this.#end(running, undefined);
  }

  #end({ id, poll }: Running<Answer>, failure: string | undefined): void {
    if (this.#running.delete(id)) poll.done(failure);
  }
}

/**
 * Waits for the members that can be reached, until none has said anything for `timeoutMs`. The question is sent once,
 * because to answer it may change something.
 */
export function withinReach(timeoutMs: number): Patience {
  // A node that is busy is often suspected to be dead, and its answer counts all the same.
  const isOver = (awaited: readonly Peer[]): boolean => !awaited.some(({ linked, alive }) => linked && alive);
  return { timeoutMs, isTimeoutRenewed: true, isOver };
}

/** For clients: these members did not answer in time. */
export function silenceOf(members: readonly Peer[], timeoutMs: number): string {
  return `${members.map(({ name }) => name).join(', ')} did not answer in ${milliseconds(timeoutMs)}`;
}
