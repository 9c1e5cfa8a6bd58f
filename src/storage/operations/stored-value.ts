import type { RecordRef, RecordStore } from '../record-store.ts';
import type { ValueSink } from '../records/value-type.ts';
import type { LiveValue } from './outcome.ts';

/** A live record of the store as a `LiveValue`. One object serves all reads, so that a hit allocates nothing. */
export class StoredValue implements LiveValue {
  #store: RecordStore | undefined;
  #ref: RecordRef = 0;

  /** Points this object at another record. Valid until the store changes. */
  at(store: RecordStore, ref: RecordRef): this {
    this.#store = store;
    this.#ref = ref;
    return this;
  }

  get length(): number {
    return this.#store!.records.valueLength(this.#ref);
  }

  get expiryAtMs(): number {
    return this.#store!.records.expiryAtMs(this.#ref);
  }

  get hits(): number {
    return this.#store!.records.hitsOf(this.#ref);
  }

  writeValue(sink: ValueSink): void {
    this.#store!.countHit(this.#ref);
    this.#store!.records.writeValue(this.#ref, sink);
  }

  valueInPlace(): Uint8Array {
    this.#store!.countHit(this.#ref);
    return this.#store!.records.valueView(this.#ref);
  }
}
