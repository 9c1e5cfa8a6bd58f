import { EVERY_SLOT } from '../../storage/records/slot-vector.ts';

/** At this length a journal folds its older half into a table. */
const MAX_LENGTH = 2_048;

/** The slots that a publishing session has used lately, so that each receiver of its messages gets only what is new. */
export class SlotJournal {
  readonly #slots: number[] = [];
  /** The number of entries folded. */
  #start = 0;
  /** By slot, the position after its last folded entry, modulo 2^32. A wrap can only add slots to a result. */
  #folded: Uint32Array | undefined;
  readonly #positions = new WeakMap<object, number>();

  add(slot: number): void {
    if (this.#slots.push(slot) < MAX_LENGTH) return;
    this.#folded ??= new Uint32Array(EVERY_SLOT + 1);
    for (const each of this.#slots.splice(0, MAX_LENGTH / 2)) this.#folded[each] = ++this.#start;
  }

  /** The slots added since the last call for this receiver, possibly repeated; undefined if there was no such call. */
  take(receiver: object): readonly number[] | undefined {
    const position = this.#positions.get(receiver);
    this.#positions.set(receiver, this.#start + this.#slots.length);
    if (position === undefined) return undefined;
    const lag = this.#start - position;
    const slots = this.#slots.slice(Math.max(0, -lag));
    for (let slot = 0; lag > 0 && slot <= EVERY_SLOT; slot++)
      if ((this.#start - this.#folded![slot]!) >>> 0 < lag) slots.push(slot);
    return slots;
  }
}
