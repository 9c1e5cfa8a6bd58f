import type { ByteRange } from '../../lib/byte-range.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { Encodings } from './encodings.ts';
import type { MemberSet } from './interfaces.ts';
import { type CollectionHost, OpenCollection } from './open-collection.ts';
import { packedBytes } from './packed/packed-elements.ts';

/** Redis's default of `set-max-intset-entries`. */
const MAX_COMPACT_MEMBERS = 512;

export class OpenMemberSet implements MemberSet {
  readonly type = 'set';
  readonly collection: OpenCollection<MemberSet>;

  constructor(key: Buffer, value: ByteRange | undefined, encodings: Encodings<MemberSet>, host: CollectionHost) {
    this.collection = new OpenCollection(this, key, value, encodings, host);
  }

  get size(): number {
    return this.collection.encoded.size;
  }

  has(member: Uint8Array): boolean {
    return this.collection.encoded.has(member);
  }

  add(member: Buffer): boolean {
    this.collection.report?.(member, NO_BYTES);
    this.collection.convertIfNeeded(packedBytes(member.length));
    const isNew = this.collection.encoded.add(member);
    if (isNew)
      this.collection.markChanged(member, this.size <= MAX_COMPACT_MEMBERS && parseInteger(member) !== undefined);
    return isNew;
  }

  delete(member: Uint8Array): boolean {
    this.collection.report?.(member, undefined);
    const hadIt = this.collection.encoded.delete(member);
    if (hadIt) this.collection.markChanged(member);
    return hadIt;
  }

  visit(from: number, count: number, each: (member: Buffer) => void): void {
    this.collection.willVisit(from, count);
    this.collection.encoded.visit(from, count, each);
  }

  scan(cursor: number, count: number, each: (member: Buffer) => void): number {
    this.collection.willVisit(0, count);
    return this.collection.encoded.scan(cursor, count, each);
  }
}
