import type { ByteRange } from '../../lib/byte-range.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Encodings } from './encodings.ts';
import type { SortedMap } from './interfaces.ts';
import { type CollectionHost, OpenCollection } from './open-collection.ts';
import { packedBytes } from './packed/packed-elements.ts';

/** The sorted map that holds a stream. `types/streams/stream.ts` describes its content. */
export class OpenStream implements SortedMap {
  readonly type = 'stream';
  readonly collection: OpenCollection<SortedMap>;

  constructor(key: Buffer, value: ByteRange | undefined, encodings: Encodings<SortedMap>, host: CollectionHost) {
    this.collection = new OpenCollection(this, key, value, encodings, host);
  }

  get size(): number {
    return this.collection.encoded.size;
  }

  get contentBytes(): number {
    return this.collection.encoded.contentBytes;
  }

  get(key: Uint8Array): Buffer | undefined {
    return this.collection.encoded.get(key);
  }

  set(key: Uint8Array, value: Uint8Array, isLikelyLast = false): boolean {
    this.collection.convertIfNeeded(packedBytes(key.length) + packedBytes(value.length));
    const isNew = this.collection.encoded.set(key, value, isLikelyLast);
    this.collection.markChanged(value);
    return isNew;
  }

  delete(key: Uint8Array): boolean {
    const hadIt = this.collection.encoded.delete(key);
    if (hadIt) this.collection.markChanged(key);
    return hadIt;
  }

  remove(position: number, count: number): void {
    if (count === 0) return;
    this.collection.encoded.remove(position, count);
    this.collection.markChanged(NO_BYTES);
  }

  countBefore(key: Uint8Array): number {
    return this.collection.encoded.countBefore(key);
  }

  visit(from: number, count: number, each: (key: Buffer, value: Buffer) => void): void {
    this.collection.willVisit(from, count);
    this.collection.encoded.visit(from, count, each);
  }
}
