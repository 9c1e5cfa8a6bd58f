/**
 * Arrays with a few numbers for each slot. A shard has only some ranges of slots, and each of its databases has such
 * arrays, so they take memory only where slots are in use.
 */
import { ChunkedDoubles, ChunkedWords } from '../../lib/chunked-array.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';

const CHUNK_LENGTH = 512;

export function slotWords(perSlot = 1): ChunkedWords {
  return new ChunkedWords(CHUNK_LENGTH, perSlot * SLOT_COUNT);
}

export function slotDoubles(perSlot = 1): ChunkedDoubles {
  return new ChunkedDoubles(CHUNK_LENGTH, perSlot * SLOT_COUNT);
}

/** A sum over all slots, from which a slot's share can be dropped in constant time. */
export class SlotTotal {
  readonly #shares = slotDoubles();
  #total = 0;

  get total(): number {
    return this.#total;
  }

  of(slot: number): number {
    return this.#shares.get(slot);
  }

  add(slot: number, amount: number): void {
    if (amount === 0) return;
    this.#shares.add(slot, amount);
    this.#total += amount;
  }

  drop(slot: number): void {
    this.add(slot, -this.of(slot));
  }
}
