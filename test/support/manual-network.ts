import { assert } from '../../src/lib/assert.ts';
import { randomBelow } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';

export interface Message {
  readonly from: string;
  readonly to: string;
  /** Whether it arrives after everything that was sent before it on the same link. */
  readonly isOrdered?: boolean;
}

export interface Delivery {
  /** How often each message arrives. */
  readonly copies?: number;
  /** Shuffles the messages. */
  readonly seed?: number;
}

/**
 * Messages in flight, which a test delivers, loses, holds back, duplicates and shuffles. Nothing arrives by itself. A
 * subclass has the nodes: it posts what they send, and hands them what arrives.
 */
export abstract class ManualNetwork<M extends Message> {
  /** Called for each message when it is due. */
  lost: (message: M) => boolean = () => false;
  /** Whether the link's queue is full for a message, which its sender notices. */
  isRefused: (message: M) => boolean = () => false;
  /** The messages that are held back. */
  held: M[] = [];
  protected inFlight: M[] = [];
  #isHeld: (message: M) => boolean = () => false;

  protected abstract deliver(message: M): void;

  /** Holds matching messages back until `release`, with the ordered ones that follow them on their links. */
  hold(matches: (message: M) => boolean): void {
    this.#isHeld = matches;
  }

  /** Puts the messages that were held back in flight again, ahead of the others, and holds back none from now on. */
  resend(): void {
    this.#isHeld = () => false;
    this.inFlight.unshift(...this.held.splice(0));
  }

  /** Like `resend`, and delivers all messages. */
  release(): void {
    this.resend();
    this.settle();
  }

  /** Delivers the messages that were held back so far. Later ones are still held back. */
  releaseSome(): void {
    for (const message of this.held.splice(0)) this.deliver(message);
    this.settle();
  }

  /** Delivers a message once more that was sent before. */
  deliverAgain(message: M): void {
    this.deliver(message);
    this.settle();
  }

  /** Delivers messages until none is left. */
  settle({ copies, seed }: Delivery = {}): void {
    const random = seed === undefined ? undefined : new SeededRandom(seed);
    for (let left = 200_000; this.inFlight.length > 0; left--) {
      assert(left > 0, 'The nodes do not come to rest');
      this.arrive(this.#take(random === undefined ? 0 : randomBelow(random, this.inFlight.length)), copies);
    }
  }

  /** @returns whether the link has accepted the message. */
  protected post(message: M): boolean {
    if (this.isRefused(message)) return false;
    this.inFlight.push(message);
    return true;
  }

  /** Loses, holds back or delivers a message that is due. */
  protected arrive(message: M, copies = 1): void {
    if (this.lost(message)) return;
    if (this.#isHeld(message) || (message.isOrdered && this.held.some(onLinkOf(message)))) this.held.push(message);
    else for (let i = 0; i < copies; i++) this.deliver(message);
  }

  /** Loses the messages that are in flight or held back on a link. */
  protected discard(from: string, to: string): void {
    const isOnLink = onLinkOf({ from, to });
    this.inFlight = this.inFlight.filter(message => !isOnLink(message));
    this.held = this.held.filter(message => !isOnLink(message));
  }

  /** Takes the message at this index, or the first one that has to arrive before it. */
  #take(at: number): M {
    const wanted = this.inFlight[at]!;
    return this.inFlight.splice(wanted.isOrdered ? this.inFlight.findIndex(onLinkOf(wanted)) : at, 1)[0]!;
  }
}

function onLinkOf({ from, to }: Message): (message: Message) => boolean {
  return message => message.from === from && message.to === to;
}
