import type { LiveValue } from '../../storage/operations/outcome.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../../storage/record-store.ts';
import type { ValueSink, ValueType } from '../../storage/records/value-type.ts';
import type { Collections } from '../collections/collections.ts';
import { encodingOf } from '../collections/open-collection.ts';
import { unixMsOf } from './deadline-times.ts';
import type { ExecutionContext } from './execution-context.ts';

/** The part of `Dataset` that a lookup result reads. */
interface ValueSource {
  readonly store: RecordStore;
  readonly collections: Collections;
  readonly context: ExecutionContext;
  share(): void;
}

/** The result of a lookup: a view of a live value, with its expiry as a Unix time. */
export class DatasetValue implements LiveValue {
  readonly #source: ValueSource;
  #ref = NO_RECORD;
  type: ValueType = 'string';

  constructor(source: ValueSource) {
    this.#source = source;
  }

  at(ref: RecordRef, type: ValueType): this {
    this.#ref = ref;
    this.type = type;
    return this;
  }

  /** For a large collection, the size of its elements. */
  get length(): number {
    return this.type === 'string'
      ? this.#source.store.records.valueLength(this.#ref)
      : this.#source.collections.bytesOf(this.#source.store.records.valueView(this.#ref));
  }

  get encoding(): string | undefined {
    return this.type === 'string' ? undefined : encodingOf(this.type, this.#source.store.records.valueView(this.#ref));
  }

  get expiryAtMs(): number {
    return unixMsOf(this.#source.store.records.expiryAtMs(this.#ref), this.#source.context.time);
  }

  get hits(): number {
    return this.#source.store.records.hitsOf(this.#ref);
  }

  writeValue(sink: ValueSink): void {
    const { store } = this.#source;
    store.countHit(this.#ref);
    // The sink may keep the reference until all replies have been sent.
    if (store.records.writeValue(this.#ref, sink)) this.#source.share();
  }

  valueInPlace(): Uint8Array {
    const { store } = this.#source;
    store.countHit(this.#ref);
    return store.records.valueView(this.#ref);
  }
}
