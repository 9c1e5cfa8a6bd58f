import type { ByteRange } from '../../../lib/byte-range.ts';
import type { Hash } from '../interfaces.ts';
import { PackedElements } from './packed-elements.ts';

/** A small hash: fields in insertion order, each followed by its value. */
export class PackedHash implements Hash {
  readonly elements: PackedElements;

  constructor(value: ByteRange | undefined) {
    this.elements = new PackedElements(value);
  }

  get size(): number {
    return this.elements.count >>> 1;
  }

  get(field: Uint8Array): Buffer | undefined {
    const at = this.elements.find(field, 2);
    return at < 0 ? undefined : this.elements.at(this.elements.next(at));
  }

  set(field: Uint8Array, value: Uint8Array): boolean {
    const { elements } = this;
    const at = elements.find(field, 2);
    if (at < 0) {
      const to = this.insertionOffset(field);
      elements.replace(to, to, 2, field, value);
    } else {
      const valueAt = elements.next(at);
      elements.replace(valueAt, elements.next(valueAt), 0, value);
    }
    return at < 0;
  }

  protected insertionOffset(_field: Uint8Array): number {
    return this.elements.length;
  }

  delete(field: Uint8Array): boolean {
    const { elements } = this;
    const at = elements.find(field, 2);
    if (at < 0) return false;
    elements.replace(at, elements.next(elements.next(at)), -2);
    return true;
  }

  visit(from: number, count: number, each: (field: Buffer, value: Buffer) => void): void {
    const { elements } = this;
    let at = elements.offsetOf(Math.min(from, this.size) * 2);
    for (let left = count; left > 0 && elements.has(at); left--) {
      const valueAt = elements.next(at);
      each(elements.at(at), elements.at(valueAt));
      at = elements.next(valueAt);
    }
  }

  /** Returns everything in one call, as Redis does for a listpack. */
  scan(_cursor: number, _count: number, each: (field: Buffer, value: Buffer) => void): number {
    this.visit(0, this.size, each);
    return 0;
  }
}
