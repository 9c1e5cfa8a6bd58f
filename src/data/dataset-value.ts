import { MAX_INLINE_VALUE } from '../store/memory/record-layout.ts';
import { StoredValue } from '../store/operations/stored-value.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../store/record-store.ts';
import { NEVER } from '../store/records/record.ts';
import type { ValueSink, ValueType } from '../store/records/value-type.ts';
import type { Collections } from './collections/collections.ts';
import { encodingOf } from './collections/open-collection.ts';
import type { ExecutionContext } from './execution-context.ts';

/** The part of `Dataset` that a lookup result reads. */
interface ValueSource {
  readonly store: RecordStore;
  readonly collections: Collections;
  readonly context: ExecutionContext;
  typeOf(ref: RecordRef): ValueType;
  share(): void;
}

/** The result of a lookup: a view of a live value, with its expiry as a Unix time. */
export class DatasetValue extends StoredValue {
  readonly #source: ValueSource;
  #ref = NO_RECORD;
  type: ValueType = 'string';

  constructor(source: ValueSource) {
    super();
    this.#source = source;
  }

  override at(store: RecordStore, ref: RecordRef): this {
    this.#ref = ref;
    this.type = this.#source.typeOf(ref);
    return super.at(store, ref);
  }

  /** For a large collection, the size of its elements. */
  override get length(): number {
    return this.type === 'string'
      ? super.length
      : this.#source.collections.bytesOf(this.#source.store.valueInPlace(this.#ref));
  }

  get encoding(): string | undefined {
    return this.type === 'string' ? undefined : encodingOf(this.type, this.#source.store.valueInPlace(this.#ref));
  }

  override get expiryAtMs(): number {
    const atMs = super.expiryAtMs;
    return atMs === NEVER ? NEVER : atMs + this.#source.context.time.offsetMs;
  }

  override writeValue(sink: ValueSink): void {
    // The sink may keep a reference until all replies have been sent.
    if (this.length > MAX_INLINE_VALUE) this.#source.share();
    super.writeValue(sink);
  }
}
