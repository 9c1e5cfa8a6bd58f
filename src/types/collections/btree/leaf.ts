import { assert } from '../../../lib/assert.ts';
import { copyBytes } from '../../../lib/byte-range.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { BlockRef, SlabPage } from '../../../storage/allocator/slab-page.ts';
import { digestWith } from '../../dataset/running-digest.ts';
import { NO_PAGE, type PageMemory, type PageNumber } from '../pages/page-memory.ts';
import { HAS_LARGE_KEY, HAS_LARGE_VALUE, LENGTH_MASK, LONG_KEY, OFFSET_SHIFT, SIZE_MASK } from './entry.ts';
import { LAYOUTS, type Layout } from './layout.ts';
import { scoreOf } from './score-words.ts';

const HEADER_WORDS = 3;
export const HEADER_BYTES = 4 * HEADER_WORDS;

const NO_WORDS = new Uint32Array(0);
const NO_PAGES: readonly PageNumber[] = [];

/**
 * A reusable view of a leaf's block, which is a slotted page.
 *
 *     word 0   number of elements u16 · id of the layout u16
 *     word 1   where the entries begin u16 · bytes of all entries, without removed ones u16
 *     word 2   number of the next leaf; 0 in the last one
 *     slots    for each element, in order: the words of its layout, then its entry's offset and length
 *              free space
 *     entries  from the end of the block downwards, in insertion order
 *
 * Offsets are relative to the block, so a block can be relocated with a plain copy.
 */
export class Leaf {
  readonly layout: Layout;
  readonly #memory: PageMemory;
  /** Words per slot. */
  readonly #stride: number;
  #page: SlabPage | undefined;
  #words: Uint32Array = NO_WORDS;
  #bytes: Buffer = NO_BYTES;
  /** Index of the leaf in `#words`. */
  #head = 0;
  /** The result of `#read`: the bounds of the key, and the end of the entry. */
  #keyFrom = 0;
  #keyTo = 0;
  #end = 0;
  #flags = 0;

  constructor(memory: PageMemory, layout: Layout) {
    this.#memory = memory;
    this.layout = layout;
    this.#stride = layout.words + 1;
  }

  /** Points this view at a leaf. It is valid until the leaf is changed through another view. */
  open(page: PageNumber): this {
    return this.openBlock(this.#memory.blockOf(page));
  }

  openBlock(block: BlockRef): this {
    const page = this.#memory.slab.pageOf(block);
    // Storing a reference costs a write barrier, and the view is often on this page already.
    if (this.#words !== page.words) {
      this.#page = page;
      this.#words = page.words;
      this.#bytes = page.bytes;
    }
    this.#head = page.wordOffset(block);
    return this;
  }

  /** Initializes a new block as an empty leaf, and opens it. */
  create(block: BlockRef, next: PageNumber): this {
    this.openBlock(block);
    this.#words[this.#head] = this.layout.id << 16;
    this.#words[this.#head + 1] = this.#memory.slab.lengthOf(block) << 16;
    this.#words[this.#head + 2] = next;
    return this;
  }

  /** Number of elements. */
  get size(): number {
    return this.#words[this.#head]! & 0xffff;
  }

  get next(): PageNumber {
    return this.#words[this.#head + 2]!;
  }

  set next(page: PageNumber) {
    this.#words[this.#head + 2] = page;
  }

  /** Bytes of all entries. */
  get entryBytes(): number {
    return this.#words[this.#head + 1]! & 0xffff;
  }

  /** The block size that the leaf needs. */
  get usedBytes(): number {
    return HEADER_BYTES + 4 * this.#stride * this.size + this.entryBytes;
  }

  // Reading

  /** A sort word or score word of the slot. */
  wordAt(slot: number, index: number): number {
    return this.#words[this.#slotAt(slot) + index]!;
  }

  setWord(slot: number, index: number, word: number): void {
    this.#words[this.#slotAt(slot) + index] = word;
  }

  /** In both layouts of a sorted set, the score is in the last two words. */
  scoreAt(slot: number): number {
    const at = this.#slotAt(slot) + this.layout.words;
    return scoreOf(this.#words[at - 2]!, this.#words[at - 1]!);
  }

  keyAt(slot: number): Buffer {
    this.#read(slot);
    if ((this.#flags & HAS_LARGE_KEY) !== 0) return this.#memory.largeAt(this.#bytes.readUInt32BE(this.#keyFrom));
    return this.#page!.view(this.#keyFrom, this.#keyTo - this.#keyFrom);
  }

  /** Compares in place, which takes a third of the time of `keyAt`. */
  hasKey(slot: number, key: Uint8Array): boolean {
    this.#read(slot);
    if ((this.#flags & HAS_LARGE_KEY) !== 0) return this.keyAt(slot).equals(key);
    const from = this.#keyFrom;
    if (this.#keyTo - from !== key.length) return false;
    for (let i = key.length - 1; i >= 0; i--) if (this.#bytes[from + i] !== key[i]) return false;
    return true;
  }

  valueAt(slot: number): Buffer {
    this.#read(slot);
    if ((this.#flags & HAS_LARGE_VALUE) !== 0) return this.#memory.largeAt(this.#bytes.readUInt32BE(this.#keyTo));
    return this.#page!.view(this.#keyTo, this.#end - this.#keyTo);
  }

  /** The key's overflow page, or `NO_PAGE`. */
  keyPageAt(slot: number): PageNumber {
    this.#read(slot);
    return (this.#flags & HAS_LARGE_KEY) === 0 ? NO_PAGE : this.#bytes.readUInt32BE(this.#keyFrom);
  }

  valuePageAt(slot: number): PageNumber {
    this.#read(slot);
    return (this.#flags & HAS_LARGE_VALUE) === 0 ? NO_PAGE : this.#bytes.readUInt32BE(this.#keyTo);
  }

  /** Whether the key or the value is in an overflow page. */
  hasLargeAt(slot: number): boolean {
    return (this.entryWordAt(slot) & (HAS_LARGE_KEY | HAS_LARGE_VALUE)) !== 0;
  }

  /** The element's overflow pages. */
  largePagesAt(slot: number): readonly PageNumber[] {
    if (!this.hasLargeAt(slot)) return NO_PAGES;
    return [this.keyPageAt(slot), this.valuePageAt(slot)].filter(page => page !== NO_PAGE);
  }

  /** Replaces the overflow pages that the element has. */
  setLargePages(slot: number, keyPage: PageNumber, valuePage: PageNumber): void {
    this.#read(slot);
    if ((this.#flags & HAS_LARGE_KEY) !== 0) this.#bytes.writeUInt32BE(keyPage, this.#keyFrom);
    if ((this.#flags & HAS_LARGE_VALUE) !== 0) this.#bytes.writeUInt32BE(valuePage, this.#keyTo);
  }

  /** Length of the key and the value together. */
  contentBytesAt(slot: number): number {
    this.#read(slot);
    if (this.#flags === 0) return this.#end - this.#keyFrom;
    return this.keyAt(slot).length + this.valueAt(slot).length;
  }

  /** `digestWith` of the value, or of the key if the layout has no values. */
  digestAt(slot: number, digest: number, hash: number): number {
    this.#read(slot);
    const { hasValue } = this.layout;
    if (this.#flags !== 0) return digestWith(digest, hash, hasValue ? this.valueAt(slot) : this.keyAt(slot));
    return digestWith(digest, hash, this.#bytes, hasValue ? this.#keyTo : this.#keyFrom, this.#end);
  }

  /** Overwrites the value in place, or the key if the layout has no values. @returns false if the lengths differ. */
  overwrite(slot: number, part: Uint8Array): boolean {
    this.#read(slot);
    const { hasValue } = this.layout;
    const from = hasValue ? this.#keyTo : this.#keyFrom;
    const isLarge = (this.#flags & (hasValue ? HAS_LARGE_VALUE : HAS_LARGE_KEY)) !== 0;
    if (isLarge || this.#end - from !== part.length) return false;
    copyBytes(part, 0, this.#bytes, from, part.length);
    return true;
  }

  // Order

  /** Binary search. @returns the element's slot, or the bitwise complement of its insertion point. */
  search(first: number, second: number, key: Uint8Array): number {
    const words = this.#words;
    const stride = this.#stride;
    const wanted = first >>> 0;
    const start = this.#slotAt(0);
    let low = 0;
    let high = this.size;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const word = words[start + middle * stride]!;
      const order = word < wanted ? -1 : word > wanted ? 1 : this.compare(middle, first, second, key);
      if (order === 0) return middle;
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return ~low;
  }

  /** Negative if the element sorts before (first, second, key), 0 if it is the same. Not for lists. */
  compare(slot: number, first: number, second: number, key: Uint8Array): number {
    const at = this.#slotAt(slot);
    const words = this.#words;
    if (words[at] !== first) return words[at]! < first ? -1 : 1;
    if (this.layout.sortWords === 2 && words[at + 1] !== second) return words[at + 1]! < second ? -1 : 1;
    this.#read(slot);
    if ((this.#flags & HAS_LARGE_KEY) !== 0) return Buffer.compare(this.keyAt(slot), key);
    const bytes = this.#bytes;
    const from = this.#keyFrom;
    const length = this.#keyTo - from;
    const shorter = Math.min(length, key.length);
    for (let i = 0; i < shorter; i++) {
      const difference = bytes[from + i]! - key[i]!;
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  // Changing

  /** The block size that the leaf needs with one more entry of this length. */
  bytesWith(length: number): number {
    return this.usedBytes + 4 * this.#stride + length;
  }

  /** Whether an entry of this length fits between the slots and the entries. */
  fits(length: number): boolean {
    const free = (this.#words[this.#head + 1]! >>> 16) - HEADER_BYTES - 4 * this.#stride * this.size;
    return free >= 4 * this.#stride + length;
  }

  /**
   * Inserts a slot with these sort words, for an entry with this length and flags, which must fit.
   *
   * @returns the entry's offset in `bytes`.
   */
  insert(slot: number, size: number, first = 0, second = 0): number {
    const words = this.#words;
    const at = this.#slotAt(slot);
    const end = this.#slotAt(this.size);
    if (at < end) words.copyWithin(at + this.#stride, at, end);
    words[this.#head]!++;
    const offset = this.#takeBytes(size & LENGTH_MASK);
    if (this.layout.sortWords > 0) words[at] = first;
    if (this.layout.sortWords > 1) words[at + 1] = second;
    words[at + this.#stride - 1] = (offset << OFFSET_SHIFT) | size;
    return 4 * this.#head + offset;
  }

  /** Removes `count` elements, starting at `slot`. Their space is reclaimed when the leaf moves to another block. */
  remove(slot: number, count: number): void {
    assert(slot + count <= this.size, 'Cannot remove elements of a leaf: it has fewer');
    const words = this.#words;
    const head = this.#head;
    const at = this.#slotAt(slot);
    const after = at + count * this.#stride;
    let bytes = 0;
    for (let word = at + this.#stride - 1; word < after; word += this.#stride) bytes += words[word]! & LENGTH_MASK;
    if (slot + count < this.size) words.copyWithin(at, after, this.#slotAt(this.size));
    words[head] = words[head]! - count;
    words[head + 1] = words[head + 1]! - bytes;
  }

  /** Appends a range of elements of another leaf. They must fit. */
  append(from: Leaf, start: number, end: number): void {
    const stride = this.#stride;
    const source = from.#words;
    const words = this.#words;
    const first = from.#slotAt(start);
    const last = from.#slotAt(end);
    const shift = this.#slotAt(this.size) - first;
    let bytes = 0;
    let low = SIZE_MASK;
    let high = 0;
    for (let at = first + stride - 1; at < last; at += stride) {
      const length = source[at]! & LENGTH_MASK;
      bytes += length;
      low = Math.min(low, source[at]! >>> OFFSET_SHIFT);
      high = Math.max(high, (source[at]! >>> OFFSET_SHIFT) + length);
    }
    words[this.#head]! += end - start;
    let free = this.#takeBytes(bytes);
    // Entries without gaps between them move in one copy.
    const isContiguous = high - low === bytes;
    if (isContiguous) copyBytes(from.#bytes, 4 * from.#head + low, this.#bytes, 4 * this.#head + free, bytes);
    for (let at = first + stride - 1; at < last; at += stride) {
      const offset = source[at]! >>> OFFSET_SHIFT;
      const size = source[at]! & SIZE_MASK;
      for (let word = at - stride + 1; word < at; word++) words[word + shift] = source[word]!;
      words[at + shift] = ((isContiguous ? free + offset - low : free) << OFFSET_SHIFT) | size;
      if (isContiguous) continue;
      copyBytes(from.#bytes, 4 * from.#head + offset, this.#bytes, 4 * this.#head + free, size & LENGTH_MASK);
      free += size & LENGTH_MASK;
    }
  }

  /** The slot that splits the leaf's bytes about in half; never 0 or `size`. */
  middle(): number {
    const { size } = this;
    const half = (this.usedBytes - HEADER_BYTES) >> 1;
    let slot = 0;
    for (let bytes = 0; bytes < half && slot < size - 1; slot++) bytes += this.bytesAt(slot);
    return Math.max(1, slot);
  }

  /** Bytes of the element's slot and entry. */
  bytesAt(slot: number): number {
    return 4 * this.#stride + (this.entryWordAt(slot) & LENGTH_MASK);
  }

  // Raw entries, for the codec

  entryWordAt(slot: number): number {
    return this.#words[this.#slotAt(slot) + this.#stride - 1]!;
  }

  /** The slab page that contains the leaf. */
  get bytes(): Buffer {
    return this.#bytes;
  }

  /** The offset of the element's entry in `bytes`. */
  entryOffsetAt(slot: number): number {
    return 4 * this.#head + (this.entryWordAt(slot) >>> OFFSET_SHIFT);
  }

  #slotAt(slot: number): number {
    return this.#head + HEADER_WORDS + slot * this.#stride;
  }

  #read(slot: number): void {
    const word = this.#words[this.#slotAt(slot) + this.#stride - 1]!;
    let from = 4 * this.#head + (word >>> OFFSET_SHIFT);
    this.#flags = word & (HAS_LARGE_KEY | HAS_LARGE_VALUE);
    this.#end = from + (word & LENGTH_MASK);
    if (this.layout.hasValue) {
      let length = this.#bytes[from++]!;
      if (length >= LONG_KEY) length = (length & 0x7f) | (this.#bytes[from++]! << 7);
      this.#keyTo = from + length;
    } else this.#keyTo = this.#end;
    this.#keyFrom = from;
  }

  /** Allocates space for an entry. @returns its offset. */
  #takeBytes(length: number): number {
    const state = this.#words[this.#head + 1]!;
    const offset = (state >>> 16) - length;
    assert(offset >= HEADER_BYTES + 4 * this.#stride * this.size, 'Cannot add an element to a leaf: its block is full');
    this.#words[this.#head + 1] = (offset << 16) | ((state & 0xffff) + length);
    return offset;
  }
}

export function layoutOf(memory: PageMemory, page: PageNumber): Layout {
  const block = memory.blockOf(page);
  const slabPage = memory.slab.pageOf(block);
  return LAYOUTS[(slabPage.words[slabPage.wordOffset(block)]! >>> 16) - 1]!;
}
