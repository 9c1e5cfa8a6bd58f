import type { ByteRange } from '../../../lib/byte-range.ts';
import type { MemberSet } from '../interfaces.ts';
import { PackedElements } from './packed-elements.ts';

/** A small set: members in insertion order. */
export class PackedMemberSet implements MemberSet {
  readonly elements: PackedElements;

  constructor(value: ByteRange | undefined) {
    this.elements = new PackedElements(value);
  }

  get size(): number {
    return this.elements.count;
  }

  has(member: Uint8Array): boolean {
    return this.elements.find(member) >= 0;
  }

  add(member: Uint8Array): boolean {
    const { elements } = this;
    if (elements.find(member) >= 0) return false;
    elements.replace(elements.length, elements.length, 1, member);
    return true;
  }

  delete(member: Uint8Array): boolean {
    const { elements } = this;
    const at = elements.find(member);
    if (at < 0) return false;
    elements.replace(at, elements.next(at), -1);
    return true;
  }

  visit(from: number, count: number, each: (member: Buffer) => void): void {
    const { elements } = this;
    let at = elements.offsetOf(Math.min(from, this.size));
    for (let left = count; left > 0 && elements.has(at); left--) {
      each(elements.at(at));
      at = elements.next(at);
    }
  }

  /** Returns everything in one call, as Redis does for a small set. */
  scan(_cursor: number, _count: number, each: (member: Buffer) => void): number {
    this.visit(0, this.size, each);
    return 0;
  }
}
