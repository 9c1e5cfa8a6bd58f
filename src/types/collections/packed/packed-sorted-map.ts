import type { SortedMap } from '../interfaces.ts';
import { PackedHash } from './packed-hash.ts';

/** A small sorted map: keys in order, each followed by its value. */
export class PackedSortedMap extends PackedHash implements SortedMap {
  protected override insertionOffset(key: Uint8Array): number {
    const { elements } = this;
    let at = elements.offsetOf(0);
    while (elements.has(at) && elements.compare(at, key) < 0) at = elements.next(elements.next(at));
    return at;
  }

  get contentBytes(): number {
    return this.elements.length;
  }

  remove(position: number, count: number): void {
    this.elements.remove(2 * position, 2 * count);
  }

  countBefore(key: Uint8Array): number {
    const { elements } = this;
    let count = 0;
    for (let at = elements.offsetOf(0); elements.has(at); at = elements.next(elements.next(at))) {
      if (elements.compare(at, key) >= 0) break;
      count++;
    }
    return count;
  }
}
