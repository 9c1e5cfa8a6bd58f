import type { ByteRange } from '../../lib/byte-range.ts';
import type { Encodings } from './encodings.ts';
import type { Hash, Origin } from './interfaces.ts';
import { type CollectionHost, OpenCollection } from './open-collection.ts';
import { packedBytes } from './packed/packed-elements.ts';

/** Redis's defaults of `hash-max-listpack-entries` and `hash-max-listpack-value`. */
const MAX_COMPACT_FIELDS = 512;
const MAX_COMPACT_BYTES = 64;

export class OpenHash implements Hash {
  readonly type = 'hash';
  readonly collection: OpenCollection<Hash>;

  constructor(key: Buffer, value: ByteRange | undefined, encodings: Encodings<Hash>, host: CollectionHost) {
    this.collection = new OpenCollection(this, key, value, encodings, host);
  }

  get size(): number {
    return this.collection.encoded.size;
  }

  get(field: Uint8Array): Buffer | undefined {
    return this.collection.encoded.get(field);
  }

  set(field: Uint8Array, value: Uint8Array, origin?: Origin): boolean {
    this.collection.report?.(field, value, origin);
    this.collection.convertIfNeeded(packedBytes(field.length) + packedBytes(value.length));
    const isNew = this.collection.encoded.set(field, value);
    const longest = Math.max(field.length, value.length);
    this.collection.markChanged(value, longest <= MAX_COMPACT_BYTES && this.size <= MAX_COMPACT_FIELDS);
    return isNew;
  }

  delete(field: Uint8Array): boolean {
    this.collection.report?.(field, undefined);
    const hadIt = this.collection.encoded.delete(field);
    if (hadIt) this.collection.markChanged(field);
    return hadIt;
  }

  visit(from: number, count: number, each: (field: Buffer, value: Buffer) => void): void {
    this.collection.willVisit(from, count);
    this.collection.encoded.visit(from, count, each);
  }

  scan(cursor: number, count: number, each: (field: Buffer, value: Buffer) => void): number {
    this.collection.willVisit(0, count);
    return this.collection.encoded.scan(cursor, count, each);
  }
}
