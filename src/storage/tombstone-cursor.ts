import type { RecordRef, RecordStore } from './record-store.ts';

/** Scans the slots of a store that have tombstones, in passes of many steps. The store may change between the steps. */
export class TombstoneCursor {
  readonly #store: RecordStore;
  #slot = 0;
  #hash = 0;

  constructor(store: RecordStore) {
    this.#store = store;
  }

  /**
   * Examines about `limit` records of one slot.
   *
   * @param select is called for each tombstone among them, and must not change the store.
   * @returns the keys of the selected tombstones; undefined at the end of a pass. The next step begins another.
   */
  step(
    limit: number,
    select: (ref: RecordRef) => boolean,
  ): { readonly slot: number; readonly keys: readonly Buffer[]; readonly examined: number } | undefined {
    const { accounts, records } = this.#store;
    const slot = accounts.tombstoneSlots.firstFrom(this.#slot);
    if (slot !== this.#slot) this.#hash = 0;
    this.#slot = Math.max(0, slot);
    if (slot < 0) return undefined;
    const keys: Buffer[] = [];
    let examined = 0;
    const next = this.#store.scan(slot, this.#hash, limit, ref => {
      examined++;
      if (records.isTombstone(ref) && select(ref)) keys.push(records.keyOf(ref));
    });
    this.#hash = Math.max(0, next);
    if (next < 0) this.#slot++;
    return { slot, keys, examined };
  }
}
