import { bytesOf, lengthOf, type StrongRequest } from '../../../engine-host/strong-request.ts';
import { assert } from '../../../lib/assert.ts';
import type { Linked, LinkedList } from '../../../lib/linked-list.ts';

/** The submitter of a channel's requests. */
export interface ChannelOwner {
  /** Whether a request with this `order` must wait, because replies would pile up. */
  isCongested(channel: Channel, order: number): boolean;
  ended(queued: Queued, reply: Buffer): void;
}

/** The part of a `Lane` that channels keep up to date. */
export interface LaneQueue {
  /** The channels whose oldest request is in this lane, in the order of their turns. */
  readonly turns: LinkedList<Channel>;
  /** The total `lengthOf` the lane's requests, including those in flight. */
  length: number;
}

/** A request from its submission until its reply. */
export class Queued {
  request: StrongRequest;
  /** The position of its first command among those of its connection. */
  readonly order: number;
  /** Its `lengthOf` and `bytesOf`. */
  length: number;
  bytes: number;
  state: 'waiting' | 'in flight' | 'ended' = 'waiting';
  // `Channel.put` sets the rest.
  channel!: Channel;
  lane!: LaneQueue;
  next: Queued | undefined;
  /** When it was submitted, on the monotonic clock. */
  sinceMs = 0;

  constructor(request: StrongRequest, order = 0) {
    this.request = request;
    this.order = order;
    this.length = lengthOf(request);
    this.bytes = bytesOf(request);
  }
}

const NO_OWNER: ChannelOwner = { isCongested: () => false, ended: ({ request }, reply) => request.complete(reply) };

/**
 * The queue of one connection's requests to one shard. A request stays here until it has its reply. Only the lane of the
 * oldest request serves the channel, so a write cannot overtake a read, nor a retry reorder anything.
 */
export class Channel implements Linked<Channel> {
  first: Queued | undefined;
  last: Queued | undefined;
  /** Its neighbors in `LaneQueue.turns`. */
  previous: Channel | undefined;
  next: Channel | undefined;
  /** Until this time its requests have waited for their client or for another lane, which no timeout counts. */
  heldUntilMs = Number.NEGATIVE_INFINITY;
  /** When one of its requests last timed out. */
  timedOutMs = Number.NEGATIVE_INFINITY;
  readonly #owner: ChannelOwner;

  constructor(owner = NO_OWNER) {
    this.#owner = owner;
  }

  /** Whether the request must wait, because replies would pile up. */
  isCongested({ order }: Queued = this.first!): boolean {
    return this.#owner.isCongested(this, order);
  }

  put(queued: Queued, lane: LaneQueue, sinceMs: number): void {
    queued.channel = this;
    queued.lane = lane;
    queued.sinceMs = sinceMs;
    lane.length += queued.length;
    if (this.last === undefined) this.#setFirst(queued);
    else this.last.next = queued;
    this.last = queued;
  }

  /** Replaces a run by its commands. `queued` becomes the first, and the others are waiting. */
  split(queued: Queued): void {
    const [first, ...others] = queued.request.split!();
    const { lane, sinceMs, next } = queued;
    queued.request = first!;
    queued.length = 1;
    queued.bytes = bytesOf(first!);
    let previous = queued;
    for (const request of others) {
      previous.next = Object.assign(new Queued(request, previous.order + 1), { channel: this, lane, sinceMs, next });
      previous = previous.next;
    }
    if (this.last === queued) this.last = previous;
  }

  moveToLane(queued: Queued, lane: LaneQueue): void {
    if (queued === this.first) {
      queued.lane.turns.remove(this);
      lane.turns.append(this);
    }
    queued.lane.length -= queued.length;
    lane.length += queued.length;
    queued.lane = lane;
  }

  /** The oldest requests, for as long as they match. */
  oldestWhile(matches: (queued: Queued) => boolean): Queued[] {
    const oldest: Queued[] = [];
    for (let queued = this.first; queued !== undefined && matches(queued); queued = queued.next) oldest.push(queued);
    return oldest;
  }

  /** Replies to the oldest request, unless it has ended already. The channel's next turn is after all others. */
  end(queued: Queued, reply: Buffer): void {
    if (queued.state === 'ended') return;
    assert(queued === this.first, 'Cannot reply to a request: an earlier one of its channel has no reply');
    this.#setFirst(queued.next);
    this.#remove(queued);
    this.#owner.ended(queued, reply);
  }

  /** Gives this reply to all requests that are not in flight. */
  recall(reply: Buffer): void {
    if (this.last?.state !== 'waiting') return;
    const all = this.oldestWhile(() => true);
    const recalled = all.splice(all.findLastIndex(({ state }) => state === 'in flight') + 1);
    this.last = all.at(-1);
    if (this.last === undefined) this.#setFirst(undefined);
    else this.last.next = undefined;
    for (const queued of recalled) this.#remove(queued);
    for (const queued of recalled) this.#owner.ended(queued, reply);
  }

  #setFirst(first: Queued | undefined): void {
    this.first?.lane.turns.remove(this);
    this.first = first;
    if (first === undefined) this.last = undefined;
    else first.lane.turns.append(this);
  }

  #remove(queued: Queued): void {
    queued.state = 'ended';
    queued.lane.length -= queued.length;
    // Garbage in V8's old generation would keep all later requests alive until the next full collection.
    queued.next = undefined;
  }
}
