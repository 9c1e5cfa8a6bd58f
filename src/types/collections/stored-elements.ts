import { rangeOf } from '../../lib/byte-range.ts';
import { type ByteReader, MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import { NO_BYTES, stable } from '../../lib/own-bytes.ts';
import { isModuleType } from '../../storage/records/value-type.ts';
import { HAS_LARGE_KEY, HAS_LARGE_VALUE, LENGTH_MASK, LONG_KEY } from './btree/entry.ts';
import { type Layout, RANKING, SCORES } from './btree/layout.ts';
import { scoreOf } from './btree/score-words.ts';
import { type EachElement, visitElements } from './elements.ts';
import { ENCODINGS } from './encodings.ts';
import { PackedExpiringHash } from './field-expiry/packed-expiring-hash.ts';
import { type CollectionType, hasDeadlines, isTree, rootsIn } from './open-collection.ts';
import { firstWord, type LeafHeader, readLeafHeader, readSize } from './pages/leaf-codec.ts';
import { NO_PAGE, type PageNumber } from './pages/page-memory.ts';

/** The arguments of `EachElement`. An expiry is on the log's clock. */
export interface StoredElement {
  readonly name: Buffer;
  readonly value: Buffer;
  readonly number: number;
}

/** The pages of a snapshot or a backup. */
export interface StoredPages {
  /** An encoded leaf, which must stay valid. @param isHeaderEnough whether only the header is read, and at once. */
  leaf(page: PageNumber, isHeaderEnough: boolean): Buffer;
  /** The bytes of an overflow page. Elements are valid for as long as these are. */
  large(page: PageNumber): Buffer;
}

/**
 * Reads a collection from its record and its chain of leaves, in constant memory and without a dataset. The generators
 * throw a `MalformedMessageError` if the pages do not form this collection.
 */
export class StoredElements {
  readonly #encodings: (typeof ENCODINGS)[keyof typeof ENCODINGS];
  readonly #record: Buffer;
  readonly #pages: StoredPages;

  /** @param record the value of the key's record. */
  constructor(type: CollectionType, record: Buffer, pages: StoredPages) {
    this.#encodings = ENCODINGS[isModuleType(type) ? 'list' : type];
    this.#record = record;
    this.#pages = pages;
  }

  /** The elements in order. That of a sorted set is by score, which is the order of its last tree. */
  read(): Iterable<StoredElement> {
    if (!isTree(this.#record)) return this.#packed();
    const { layouts } = this.#encodings;
    const elements = this.#elementsOf(layouts.length - 1, layouts.at(-1)!);
    return hasDeadlines(this.#record) ? this.#withDeadlines(elements) : elements;
  }

  /** The number of elements in each leaf of a large collection. */
  *leafSizes(): Generator<number> {
    for (const [{ size }] of this.#leavesOf(0, this.#encodings.layouts[0]!, true)) yield size;
  }

  /** The leaves of a collection with one tree, for `readLeaf`. A packed collection has the single leaf `NO_PAGE`. */
  *leafPages(): Generator<PageNumber> {
    if (!isTree(this.#record)) return yield NO_PAGE;
    for (const [, , page] of this.#leavesOf(0, this.#encodings.layouts[0]!, true)) yield page;
  }

  *readLeaf(page: PageNumber): Generator<StoredElement, void> {
    if (page === NO_PAGE) return yield* this.#packed();
    const input = readerOf(this.#pages.leaf(page, false));
    const { size, layout } = readLeafHeader(input);
    for (let left = size; left > 0; left--) yield this.#readElement(input, layout);
  }

  #packed(): readonly StoredElement[] {
    const [range, all] = [rangeOf(this.#record), Number.POSITIVE_INFINITY];
    const elements: StoredElement[] = [];
    const add: EachElement = (name, value, number) => elements.push({ name, value, number });
    if (hasDeadlines(this.#record)) new PackedExpiringHash(range).visit(0, all, add);
    else visitElements(this.#encodings.type, this.#encodings.pack(range), 0, all, add);
    return elements;
  }

  /** The tree of deadlines has the order of the tree of fields, so the two are merged. */
  *#withDeadlines(fields: Iterable<StoredElement>): Generator<StoredElement> {
    const deadlines = this.#elementsOf(1, SCORES).map(({ name, number }) => ({ name: stable(name), number }));
    let next = deadlines.next().value;
    for (const field of fields) {
      if (!next?.name.equals(field.name)) yield field;
      else {
        yield { ...field, number: next.number };
        next = deadlines.next().value;
      }
    }
    if (next !== undefined) throw new MalformedMessageError('it has an expiry for a field that is missing');
  }

  *#elementsOf(root: number, layout: Layout): Generator<StoredElement> {
    for (const [{ size }, input] of this.#leavesOf(root, layout, false)) {
      for (let left = size; left > 0; left--) yield this.#readElement(input, layout);
      if (input.remaining > 0) throw new MalformedMessageError('a leaf has bytes left over');
    }
  }

  *#leavesOf(
    root: number,
    layout: Layout,
    isHeaderEnough: boolean,
  ): Generator<readonly [LeafHeader, ByteReader, PageNumber]> {
    let page = rootsIn(this.#record)[root] ?? NO_PAGE;
    // Brent's algorithm: a cycle returns to the page that was marked at the last power of two.
    for (let count = 1, marked = NO_PAGE; count === 1 || page !== NO_PAGE; count++) {
      const input = readerOf(this.#pages.leaf(page, isHeaderEnough));
      const header = readLeafHeader(input);
      if (header.layout !== layout || header.size === 0 || page === marked)
        throw new MalformedMessageError(`page ${page} belongs to another collection`);
      if ((count & (count - 1)) === 0) marked = page;
      yield [header, input, page];
      page = header.next;
    }
  }

  /** `leaf-codec.ts` and `entry.ts` have the format. A score is the last two words. */
  #readElement(input: ByteReader, layout: Layout): StoredElement {
    const size = readSize(input);
    const scoreWords = layout === SCORES || layout === RANKING ? 2 : 0;
    for (let word = firstWord(layout, size); word < layout.words - scoreWords; word++) input.u32();
    const number = scoreWords === 0 ? 0 : scoreOf(input.u32(), input.u32());
    if (!layout.hasValue)
      return { name: this.#readPart(input, size & LENGTH_MASK, size & HAS_LARGE_KEY), value: NO_BYTES, number };
    const bytesAfter = input.remaining - (size & LENGTH_MASK);
    let nameLength = input.u8();
    if (nameLength >= LONG_KEY) nameLength = (nameLength & 0x7f) | (input.u8() << 7);
    const name = this.#readPart(input, nameLength, size & HAS_LARGE_KEY);
    if (input.remaining < bytesAfter) throw new MalformedMessageError('a field is longer than its entry');
    return { name, value: this.#readPart(input, input.remaining - bytesAfter, size & HAS_LARGE_VALUE), number };
  }

  #readPart(input: ByteReader, length: number, largeFlag: number): Buffer {
    const bytes = input.raw(length);
    return largeFlag === 0 ? bytes : this.#pages.large(readerOf(bytes).u32());
  }
}
