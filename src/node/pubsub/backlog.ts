import { BODY_THRESHOLD_BYTES } from '../../engine-host/wire/message-type.ts';
import { Fifo } from '../../lib/fifo.ts';
import type { Publication } from '../messages/pubsub-messages.ts';

/** A publication before it has its position in a member's stream. */
export type Unsent = Omit<Publication, 'stream' | 'longBefore'>;

/** Clients wait while there is a backlog, so only the scripts and events that were already in flight add to it. */
const MAX_BYTES = 1 << 30;
/** The memory overhead of a publication, excluding its bytes. */
const OVERHEAD_BYTES = 256;

/** The publications that wait for room in the send queue to one member, in order. */
export class Backlog {
  readonly #waiting = new Fifo<Unsent>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#waiting.isEmpty;
  }

  /** @returns false if the backlog is full. */
  add(publication: Unsent): boolean {
    if (this.#bytes >= MAX_BYTES) return false;
    const { channel, payload } = publication;
    // As on the bus, only a large payload is kept by reference.
    const kept = payload.length >= BODY_THRESHOLD_BYTES ? payload : Buffer.from(payload);
    this.#waiting.put({ ...publication, channel: Buffer.from(channel), payload: kept });
    this.#bytes += sizeOf(publication);
    return true;
  }

  /** Removes publications for as long as `take` accepts them. */
  drain(take: (publication: Unsent) => boolean): void {
    for (let next = this.#waiting.peek(); next !== undefined && take(next); next = this.#waiting.peek()) {
      this.#waiting.drop();
      this.#bytes -= sizeOf(next);
    }
  }
}

export function sizeOf({ channel, payload, hold }: Unsent): number {
  return OVERHEAD_BYTES + channel.length + payload.length + (hold?.causes.length ?? 0);
}
