/** At this length a journal drops its older half. */
const MAX_LENGTH = 2_048;

/** The slots that a publishing session has used lately, so that each receiver of its messages gets only what is new. */
export class SlotJournal {
  #slots: number[] = [];
  /** The number of slots dropped. */
  #start = 0;
  readonly #positions = new WeakMap<object, number>();

  add(slot: number): void {
    if (this.#slots.push(slot) < MAX_LENGTH) return;
    this.#slots = this.#slots.slice(MAX_LENGTH / 2);
    this.#start += MAX_LENGTH / 2;
  }

  /** The slots added since the last call for this receiver; undefined if there was none, or they are not all known. */
  take(receiver: object): readonly number[] | undefined {
    const position = this.#positions.get(receiver) ?? -1;
    this.#positions.set(receiver, this.#start + this.#slots.length);
    return position < this.#start ? undefined : this.#slots.slice(position - this.#start);
  }
}
