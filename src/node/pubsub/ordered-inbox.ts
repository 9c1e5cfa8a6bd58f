import { Fifo } from '../../lib/fifo.ts';
import type { Publication } from '../messages/pubsub-messages.ts';
import { sizeOf } from './backlog.ts';

/** The limit on bytes held back behind a long publication, which can take minutes to arrive. */
const MAX_HELD_BYTES = 64 << 20;

/**
 * Restores the order of one member's publications. On the bus a short message may overtake a long one, so each
 * publication carries the number of long ones before it in the stream, and is held until those have arrived.
 */
export class OrderedInbox {
  readonly #deliver: (publication: Publication) => void;
  readonly #held = new Fifo<Publication>();
  #heldBytes = 0;
  #stream = 0;
  /** The number of long publications received in this stream. */
  #long = 0;

  constructor(deliver: (publication: Publication) => void) {
    this.#deliver = deliver;
  }

  /** @returns false if the publication is dropped because the buffer is full. */
  receive(publication: Publication, isLong: boolean): boolean {
    const { stream, longBefore } = publication;
    if (stream > this.#stream) this.#begin(stream);
    if (stream === this.#stream && longBefore > this.#long) return this.#hold(publication);
    this.#deliver(publication);
    if (isLong && stream === this.#stream) this.#long++;
    this.#release(this.#long);
    return true;
  }

  /** Publications in flight in the previous stream are lost, so stop waiting for them. */
  #begin(stream: number): void {
    this.#release(Number.POSITIVE_INFINITY);
    this.#stream = stream;
    this.#long = 0;
  }

  #hold(publication: Publication): boolean {
    const bytes = sizeOf(publication);
    if (this.#heldBytes + bytes > MAX_HELD_BYTES) return false;
    this.#held.put(publication);
    this.#heldBytes += bytes;
    return true;
  }

  /** Delivers the held publications that follow at most `long` long ones. */
  #release(long: number): void {
    for (let next = this.#held.peek(); next !== undefined && next.longBefore <= long; next = this.#held.peek()) {
      this.#held.drop();
      this.#heldBytes -= sizeOf(next);
      this.#deliver(next);
    }
  }
}
