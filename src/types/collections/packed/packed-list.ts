import type { ByteRange } from '../../../lib/byte-range.ts';
import type { List } from '../interfaces.ts';
import { PackedElements } from './packed-elements.ts';

/** A small list. */
export class PackedList implements List {
  readonly elements: PackedElements;

  constructor(value: ByteRange | undefined) {
    this.elements = new PackedElements(value);
  }

  get size(): number {
    return this.elements.count;
  }

  at(position: number): Buffer | undefined {
    const isThere = position >= 0 && position < this.size;
    return isThere ? this.elements.at(this.elements.offsetOf(position)) : undefined;
  }

  set(position: number, value: Uint8Array): void {
    const at = this.elements.offsetOf(position);
    this.elements.replace(at, this.elements.next(at), 0, value);
  }

  insert(position: number, value: Uint8Array): void {
    const at = position === this.size ? this.elements.length : this.elements.offsetOf(position);
    this.elements.replace(at, at, 1, value);
  }

  remove(position: number, count: number): void {
    this.elements.remove(position, count);
  }

  visit(from: number, count: number, each: (value: Buffer) => void): void {
    const { elements } = this;
    let at = elements.offsetOf(Math.min(from, this.size));
    for (let left = count; left > 0 && elements.has(at); left--) {
      each(elements.at(at));
      at = elements.next(at);
    }
  }

  positionsOf(value: Uint8Array, from: number, count: number): number[] {
    const { elements } = this;
    const positions: number[] = [];
    let at = elements.offsetOf(Math.min(from, this.size));
    for (let position = from; position < from + count && elements.has(at); position++) {
      if (elements.equals(at, value)) positions.push(position);
      at = elements.next(at);
    }
    return positions;
  }
}
