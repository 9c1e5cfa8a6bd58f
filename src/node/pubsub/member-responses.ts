import type { Peer } from '../../cluster/peers/peer.ts';
import { type PollPorts, Polls } from '../../cluster/peers/polls.ts';

/** A request's timeout grows by the time that the bytes in flight take at this rate. */
const MIN_BYTES_PER_MS = 10_000;

/**
 * Collects what other members report about their subscribers. A member that does not respond is left out. After one
 * timeout it is not awaited again until it responds, so a hung node delays publishers only once.
 */
export class MemberResponses<Response> {
  readonly #polls: Polls<Response>;
  readonly #timeoutMs: number;
  readonly #unresponsive = new WeakSet<Peer>();
  /** The payloads of the requests that await responses. */
  #bytesInFlight = 0;

  constructor(ports: PollPorts, timeoutMs: number) {
    this.#polls = new Polls(ports);
    this.#timeoutMs = timeoutMs;
  }

  /** That of the latest request. */
  get timeoutMs(): number {
    return this.#timeoutMs + Math.floor(this.#bytesInFlight / MIN_BYTES_PER_MS);
  }

  /**
   * @param holdMs for how long a member may hold the request.
   * @param send sends the request with this id, and returns false if it was certainly not sent.
   */
  collect(
    members: readonly Peer[],
    bytes: number,
    holdMs: number,
    send: (to: Peer, id: number) => boolean,
    done: (responses: readonly Response[]) => void,
  ): void {
    const responses: Response[] = [];
    let silent: readonly Peer[] = [];
    this.#bytesInFlight += bytes;
    this.#polls.begin({
      members,
      send,
      timeoutMs: this.timeoutMs + holdMs,
      onResponse: response => void responses.push(response),
      isDone: awaited => {
        silent = awaited;
        return !awaited.some(peer => peer.linked && peer.alive && !this.#unresponsive.has(peer));
      },
      done: timeout => {
        this.#bytesInFlight -= bytes;
        if (timeout !== undefined) for (const peer of silent) this.#unresponsive.add(peer);
        done(responses);
      },
    });
  }

  receive(from: Peer, id: number, response: Response): void {
    this.#unresponsive.delete(from);
    this.#polls.receive(from, id, response);
  }

  /** The member may have restarted. */
  linkUp(peer: Peer): void {
    this.#unresponsive.delete(peer);
  }

  tick(): void {
    this.#polls.tick();
  }
}
