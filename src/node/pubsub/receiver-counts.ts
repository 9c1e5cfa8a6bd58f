import type { Peer } from '../../cluster/peers/peer.ts';
import { type PollPorts, Polls } from '../../cluster/peers/polls.ts';

/** A publication's timeout grows by the time that the bytes in flight take at this rate. */
const MIN_BYTES_PER_MS = 10_000;

/**
 * Sums the numbers of receivers that other members report for this node's publications. A member that does not respond
 * counts as 0. After one timeout it is not awaited again until it responds, so a hung node delays publishers only once.
 */
export class ReceiverCounts {
  readonly #polls: Polls<number>;
  readonly #timeoutMs: number;
  readonly #unresponsive = new WeakSet<Peer>();
  /** The payloads of the publications whose receivers are being counted. */
  #bytesInFlight = 0;

  constructor(ports: PollPorts, timeoutMs: number) {
    this.#polls = new Polls(ports);
    this.#timeoutMs = timeoutMs;
  }

  /** @param send sends the publication with this id, and returns false if it was certainly not sent. */
  collect(
    members: readonly Peer[],
    bytes: number,
    send: (to: Peer, id: number) => boolean,
    done: (receivers: number) => void,
  ): void {
    let sum = 0;
    let silent: readonly Peer[] = [];
    this.#bytesInFlight += bytes;
    this.#polls.begin({
      members,
      send,
      timeoutMs: this.#timeoutMs + Math.floor(this.#bytesInFlight / MIN_BYTES_PER_MS),
      onResponse: receivers => {
        sum += receivers;
      },
      isDone: awaited => {
        silent = awaited;
        return !awaited.some(peer => peer.linked && peer.alive && !this.#unresponsive.has(peer));
      },
      done: timeout => {
        this.#bytesInFlight -= bytes;
        if (timeout !== undefined) for (const peer of silent) this.#unresponsive.add(peer);
        done(sum);
      },
    });
  }

  receive(from: Peer, id: number, receivers: number): void {
    this.#unresponsive.delete(from);
    this.#polls.receive(from, id, receivers);
  }

  /** The member may have restarted. */
  linkUp(peer: Peer): void {
    this.#unresponsive.delete(peer);
  }

  tick(): void {
    this.#polls.tick();
  }
}
