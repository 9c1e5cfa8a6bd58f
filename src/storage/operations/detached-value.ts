import { copyOfRange } from '../../lib/byte-range.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { ValueSink, ValueType } from '../records/value-type.ts';
import { isCollection, type LiveValue } from './outcome.ts';

/** A live value outside any store: another node's reply, or the value that a write replaced. */
export class DetachedValue implements LiveValue {
  readonly length: number;
  readonly expiryAtMs: number;
  readonly type: ValueType | undefined;
  readonly encoding: string | undefined;
  readonly hits: number | undefined;
  readonly #value: Uint8Array;

  /** @param collection the type and encoding of a collection, which has no value here. */
  constructor(
    length: number,
    expiryAtMs: number,
    value: Uint8Array = NO_BYTES,
    collection?: Pick<LiveValue, 'type' | 'encoding' | 'hits'>,
  ) {
    this.type = collection?.type;
    this.hits = collection?.hits;
    this.encoding = collection?.encoding;
    this.length = length;
    this.expiryAtMs = expiryAtMs;
    this.#value = value;
  }

  /** Returns a copy that outlives the store's next change; `withValue` false copies only length and expiry. */
  static copyOf(found: LiveValue, withValue: boolean): DetachedValue {
    if (isCollection(found)) return new DetachedValue(found.length, found.expiryAtMs, NO_BYTES, found);
    return new DetachedValue(found.length, found.expiryAtMs, withValue ? bytesOf(found) : NO_BYTES);
  }

  /** False for a string of which only length and expiry are known. */
  get hasValue(): boolean {
    return this.#value.length === this.length || isCollection(this);
  }

  writeValue(sink: ValueSink): void {
    sink.bulk(this.#value);
  }

  valueInPlace(): Uint8Array {
    return this.#value;
  }
}

/** Returns the value's bytes, copied unless they are immutable. */
export function bytesOf(found: LiveValue): Uint8Array {
  let value: Uint8Array = NO_BYTES;
  found.writeValue({
    bulk: bytes => {
      value = bytes;
    },
    bulkRange: (source, start, end) => {
      value = copyOfRange(source, start, end);
    },
  });
  return value;
}
