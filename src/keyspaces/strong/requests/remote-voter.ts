import type { Peer } from '../../../peers/peer.ts';
import type { Clock } from '../../../ports/clock.ts';
import { extraMs, type Request } from '../../strong-request.ts';
import type { StrongMessage } from '../messages.ts';
import type { BatchDone, BatchOutcome } from './batch.ts';

interface InFlight {
  readonly peer: Peer;
  readonly isRead: boolean;
  readonly deadlineMs: number;
  readonly done: BatchDone;
}

/**
 * Forwards clients' requests to another node, if this node has no voter or its voter cannot serve.
 *
 * When a voter does not respond, the outcome of a write is unknown. So requests go only to a voter that served the
 * previous ones. The others are first probed with an empty read.
 */
export class RemoteVoter {
  readonly #actor: string;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #send: (to: Peer, message: StrongMessage) => boolean;
  readonly #inFlight = new Map<number, InFlight>();
  /** The voters that served their last request or probe. */
  readonly #serving = new Set<Peer>();
  #lastId = 0;
  #busyUntilMs = Number.NEGATIVE_INFINITY;

  constructor(actor: string, clock: Clock, timeoutMs: number, send: (to: Peer, message: StrongMessage) => boolean) {
    this.#actor = actor;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#send = send;
  }

  /** Forwards the requests to the first voter that is known to serve. @returns false if there is none yet. */
  run(voters: readonly Peer[], isRead: boolean, requests: readonly Request[], done: BatchDone): boolean {
    if (voters.some(voter => this.#serving.has(voter) && this.#forward(voter, isRead, requests, done))) return true;
    const pending = new Set([...this.#inFlight.values()].map(({ peer }) => peer));
    for (const voter of voters) if (!pending.has(voter)) this.#forward(voter, true, [], () => {});
    return false;
  }

  #forward(peer: Peer, isRead: boolean, requests: readonly Request[], done: BatchDone): boolean {
    const id = ++this.#lastId;
    if (!this.#send(peer, { type: 'run', actor: this.#actor, id, isRead, requests })) return false;
    const deadlineMs = this.#clock.monotonicMs() + this.#timeoutMs + extraMs(requests);
    this.#inFlight.set(id, { peer, isRead, done, deadlineMs });
    return true;
  }

  ran(from: Peer, id: number, outcome: BatchOutcome): void {
    const pending = this.#inFlight.get(id);
    if (pending?.peer !== from) return;
    this.#inFlight.delete(id);
    if (outcome.status === 'applied') this.#serving.add(from);
    else this.#serving.delete(from);
    pending.done(outcome);
  }

  linkDown(peer: Peer): void {
    this.#serving.delete(peer);
    this.#fail(pending => pending.peer === peer);
  }

  /** @param areVotersBusy whether they are applying a long entry. That restarts the timeouts, as in `CommandQueue`. */
  tick(areVotersBusy: boolean): void {
    if (this.#inFlight.size === 0) return;
    const nowMs = this.#clock.monotonicMs();
    if (areVotersBusy) this.#busyUntilMs = nowMs + this.#timeoutMs;
    if (nowMs >= this.#busyUntilMs) this.#fail(({ deadlineMs }) => deadlineMs <= nowMs);
  }

  /** The outcome of a write is then unknown. A read can be retried. */
  #fail(isLost: (pending: InFlight) => boolean): void {
    for (const [id, pending] of this.#inFlight) {
      if (!isLost(pending)) continue;
      this.#inFlight.delete(id);
      this.#serving.delete(pending.peer);
      pending.done({ status: pending.isRead ? 'not-applied' : 'unknown' });
    }
  }
}
