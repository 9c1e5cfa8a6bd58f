import { bisect } from '../../../lib/bisect.ts';
import { NumberList } from '../../../lib/chunked-array.ts';
import { stable } from '../../../lib/own-bytes.ts';
import type { Steps } from '../../../lib/steps.ts';
import type { SortedMap } from '../../../types/collections/interfaces.ts';
import type { StoredElement, StoredElements } from '../../../types/collections/stored-elements.ts';
import { ENTRIES } from '../../../types/streams/stream-keys.ts';

type Element = Pick<StoredElement, 'name' | 'value'>;

/**
 * The sorted map of a stream in a snapshot, without the entries. Pending entries can fill a node, so there may be no
 * memory for a copy. A snapshot has only the leaves of a tree, so this lists them, for a binary search.
 */
export class StreamMetadata implements SortedMap {
  size = 0;
  contentBytes = 0;
  readonly set = refuseChange;
  readonly delete = refuseChange;
  readonly remove = refuseChange;
  readonly #stream: StoredElements;
  /** For each leaf, its page and the position of its first element. */
  readonly #pages = new NumberList();
  readonly #starts = new NumberList();
  /** The leaf that was read last. Most reads are sequential. */
  #open: { readonly start: number; readonly elements: readonly Element[] } = { start: 0, elements: [] };

  private constructor(stream: StoredElements) {
    this.#stream = stream;
  }

  /** @param spend is called for each element, and returns whether to yield. */
  static *of(stream: StoredElements, spend: (bytes: number) => boolean): Steps<StreamMetadata> {
    const map = new StreamMetadata(stream);
    for (const page of stream.leafPages()) {
      const elements = beforeEntries(stream.readLeaf(page));
      if (elements.length === 0) break;
      map.#pages.push(page);
      map.#starts.push(map.size);
      map.size += elements.length;
      for (const { name, value } of elements) {
        map.contentBytes += name.length + value.length;
        if (spend(name.length + value.length)) yield;
      }
    }
    return map;
  }

  get(key: Uint8Array): Buffer | undefined {
    const element = this.#at(this.countBefore(key));
    return element?.name.equals(key) ? element.value : undefined;
  }

  countBefore(key: Uint8Array): number {
    const isBefore = (element: Element | undefined): boolean => element !== undefined && element.name.compare(key) < 0;
    if (!isBefore(this.#open.elements[0]) || isBefore(this.#open.elements.at(-1)))
      this.#openLast(leaf => isBefore(this.#stream.readLeaf(this.#pages.at(leaf)).next().value!));
    const { start, elements } = this.#open;
    return start + bisect(elements.length, i => !isBefore(elements[i]));
  }

  visit(from: number, count: number, each: (key: Buffer, value: Buffer) => void): void {
    for (let position = from; position < Math.min(from + count, this.size); position++) {
      const { name, value } = this.#at(position)!;
      each(name, value);
    }
  }

  #at(position: number): Element | undefined {
    const { start, elements } = this.#open;
    if (position < start || position >= start + elements.length)
      this.#openLast(leaf => this.#starts.at(leaf) <= position);
    return this.#open.elements[position - this.#open.start];
  }

  /** Opens the last leaf for which the condition holds, or else the first. */
  #openLast(holds: (leaf: number) => boolean): void {
    if (this.size === 0) return;
    const leaf = bisect(this.#pages.length - 1, i => !holds(i + 1));
    const start = this.#starts.at(leaf);
    if (start !== this.#open.start || this.#open.elements.length === 0)
      this.#open = { start, elements: beforeEntries(this.#stream.readLeaf(this.#pages.at(leaf))) };
  }
}

function beforeEntries(elements: Iterable<Element>): readonly Element[] {
  const found: Element[] = [];
  for (const { name, value } of elements) {
    if (name[0] === ENTRIES[0]) break;
    found.push({ name: stable(name), value: stable(value) });
  }
  return found;
}

function refuseChange(): never {
  throw new Error('Cannot change a stream: it belongs to a snapshot');
}
