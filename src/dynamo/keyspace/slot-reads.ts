import { SLOT_COUNT } from '../../protocol/redis/slots.ts';

/** Records when this node last served a read of each slot, as the value of a counter that every read increments. */
export class SlotReads {
  #count = 0;
  #last: Float64Array | undefined;

  /** The current value of the counter. */
  get now(): number {
    return this.#count;
  }

  record(slot: number): void {
    this.#last ??= new Float64Array(SLOT_COUNT);
    this.#last[slot] = ++this.#count;
  }

  /** Whether the slot was read after the counter had this value. */
  hasReadSince(slot: number, read: number): boolean {
    return this.#last !== undefined && this.#last[slot]! > read;
  }
}
