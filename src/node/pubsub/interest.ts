import { SlotSet } from '../../protocol/redis/slot-set.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { InterestNotice } from '../messages/pubsub-messages.ts';

/** The slots in which one node has subscribers. An over-approximation, since a slot has many channels. */
export class Interest {
  readonly #slots = new SlotSet();
  #size = 0;
  #everything = false;

  /** Whether the node wants all publications, because it has a pattern or very many channels. */
  get everything(): boolean {
    return this.#everything;
  }

  /** The number of slots. */
  get size(): number {
    return this.#size;
  }

  get isEmpty(): boolean {
    return !this.#everything && this.#size === 0;
  }

  has(slot: number): boolean {
    return this.#everything || this.#slots.has(slot);
  }

  apply({ replaces, everything, slots }: Omit<InterestNotice, 'id'>): void {
    if (replaces) {
      this.#slots.clear();
      this.#size = 0;
      this.#everything = false;
    }
    this.#everything ||= everything;
    for (const slot of slots) {
      if (!this.#slots.has(slot)) this.#size++;
      this.#slots.add(slot);
    }
  }

  /** The notice with which `apply` reproduces this interest. */
  describe(): Omit<InterestNotice, 'id'> {
    const slots: number[] = [];
    if (!this.#everything) {
      for (let slot = this.#slots.firstFrom(0); slot >= 0; slot = nextOf(this.#slots, slot)) slots.push(slot);
    }
    return { replaces: true, everything: this.#everything, slots };
  }
}

function nextOf(slots: SlotSet, slot: number): number {
  return slot + 1 === SLOT_COUNT ? -1 : slots.firstFrom(slot + 1);
}
