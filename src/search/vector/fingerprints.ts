import { IntTable } from './int-table.ts';

/** A 64-bit hash of each vector of a `VectorStore`, by slot. Graph files contain these, so the function is fixed. */
export class Fingerprints {
  length = 0;
  readonly #table = new IntTable(2);

  get bytes(): number {
    return this.#table.bytes;
  }

  lowOf(slot: number): number {
    return this.#table.get(slot, 0);
  }

  highOf(slot: number): number {
    return this.#table.get(slot, 1);
  }

  /** Makes room, so that changes allocate nothing. @throws RangeError */
  fit(slots: number): void {
    this.#table.reserve(slots);
    this.#table.trim(slots);
  }

  push(low: number, high: number): void {
    this.#set(this.length++, low, high);
  }

  /** @param stored a view of the store, in which vectors are aligned and padded with zeros. */
  pushHashOf(stored: Uint8Array): void {
    const words = new Int32Array(stored.buffer, stored.byteOffset, Math.ceil(stored.length / 4));
    let low = 1;
    let high = 1;
    for (let i = 0; i < words.length; i++) {
      low = Math.imul(low ^ (low >>> 15) ^ words[i]!, 0x9e3779b1);
      high = Math.imul(((high ^ (high >>> 13)) + words[i]!) | 0, 0x85ebca6b);
    }
    this.push(low, high);
  }

  /** Follows `VectorStore.swapRemove`. */
  swapRemove(slot: number): void {
    const last = --this.length;
    this.#set(slot, this.lowOf(last), this.highOf(last));
  }

  #set(slot: number, low: number, high: number): void {
    this.#table.set(slot, 0, low);
    this.#table.set(slot, 1, high);
  }
}
