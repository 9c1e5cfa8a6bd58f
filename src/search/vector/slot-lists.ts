import { IntTable } from './int-table.ts';

/** No slot, or no node. */
export const NONE = -1;

const LIST = 0;
const NEXT = 1;
const PREVIOUS = 2;

/** Partitions the slots of a `VectorStore` into numbered, doubly linked lists. */
export class SlotLists {
  /** Each list's first slot plus one, so that a new row is an empty list. */
  readonly #heads = new IntTable(1);
  readonly #slots = new IntTable(3);

  get bytes(): number {
    return this.#heads.bytes + this.#slots.bytes;
  }

  /** Frees the lists from this number on, which must be empty. */
  trim(lists: number): void {
    this.#heads.trim(lists);
  }

  /** Makes room, so that changes allocate nothing. @throws RangeError, and keeps all lists. */
  fit(lists: number, slots: number): void {
    this.#heads.reserve(lists);
    this.#slots.reserve(slots);
    this.#slots.trim(slots);
  }

  first(list: number): number {
    return list < this.#heads.capacity ? this.#heads.get(list, 0) - 1 : NONE;
  }

  next(slot: number): number {
    return this.#slots.get(slot, NEXT);
  }

  isFirst(slot: number): boolean {
    return this.#slots.get(slot, PREVIOUS) === NONE;
  }

  listOf(slot: number): number {
    return this.#slots.get(slot, LIST);
  }

  /** Prepends a slot that is in no list. */
  add(list: number, slot: number): void {
    this.#insert(list, NONE, slot, this.first(list));
  }

  move(slot: number, list: number): void {
    this.#remove(slot);
    this.add(list, slot);
  }

  /** Follows `VectorStore.swapRemove`: removes `slot`, and gives its number to the slot `last`. */
  swapRemove(slot: number, last: number): void {
    this.#remove(slot);
    if (slot !== last) this.#insert(this.listOf(last), this.#slots.get(last, PREVIOUS), slot, this.next(last));
  }

  #remove(slot: number): void {
    this.#join(this.listOf(slot), this.#slots.get(slot, PREVIOUS), this.next(slot));
  }

  #insert(list: number, previous: number, slot: number, next: number): void {
    this.#slots.set(slot, LIST, list);
    this.#join(list, previous, slot);
    this.#join(list, slot, next);
  }

  #join(list: number, previous: number, next: number): void {
    if (previous === NONE) this.#heads.set(list, 0, next + 1);
    else this.#slots.set(previous, NEXT, next);
    if (next !== NONE) this.#slots.set(next, PREVIOUS, previous);
  }
}
