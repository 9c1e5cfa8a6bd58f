/*
 * Each script starts from an image of Lua's memory. Copying all of it took a quarter of the time of a small script, which
 * changes only a twentieth. So memory is divided into cards, and a write barrier in the module
 * (`scripts/lua/write-barrier.ts`) marks the card of every store in a table. Only marked cards are copied back.
 *
 *     ┌─────────────┬─────────────────────────────────────┬──────
 *     │ static data │ card table …            ◀── C stack │ heap ──▶
 *     └─────────────┴─────────────────────────────────────┴──────
 *
 * The table takes the far end of the 4 MiB that are reserved for the stack. The meter's depth limit keeps the stack from
 * reaching it.
 */

import { free, ownCopy } from '../../lib/own-bytes.ts';

export const CARD_BITS = 8;
export const CARD_TABLE_AT = 1 << 16;

export const PAGE_BYTES = 65_536;

/** A store marks the card of its first byte, and may reach this far into the next one. */
const OVERHANG_BYTES = 8;

export interface WasmMemory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): void;
}

/** A copy of whole cards. */
interface Region {
  readonly firstCard: number;
  readonly bytes: Buffer<ArrayBuffer>;
  /** By card: 1 if it may differ from the base image. */
  readonly marks: Uint8Array;
}

/**
 * A snapshot of the static data and the heap. Whatever a later script leaves on the stack or beyond this heap is
 * harmless: neither Lua nor its allocator reads uninitialized memory.
 */
export interface Image {
  readonly data: Region;
  readonly heap: Region;
}

/** Frees an image that will not be restored again. It may be the current one, of which only the marks are needed. */
export function freeImage({ data, heap }: Image): void {
  free(data.bytes);
  free(heap.bytes);
}

/** The memory of one Lua instance. */
export class LuaMemory {
  readonly #memory: WasmMemory;
  #bytes: Buffer = Buffer.alloc(0);
  #words: Int32Array = new Int32Array(0);
  /** The image that memory equals, except in the marked cards. */
  #current: Image | undefined;

  constructor(memory: WasmMemory) {
    this.#memory = memory;
  }

  /** Valid until the memory grows. Call `mark` for whatever is written to it. */
  get bytes(): Buffer {
    // Growing the memory detaches the old views.
    if (this.#bytes.length === 0) this.#renewViews();
    return this.#bytes;
  }

  /** Valid until the memory grows. */
  get words(): Int32Array {
    if (this.#bytes.length === 0) this.#renewViews();
    return this.#words;
  }

  #renewViews(): void {
    const { buffer } = this.#memory;
    this.#bytes = Buffer.from(buffer);
    this.#words = new Int32Array(buffer);
  }

  growTo(size: number): void {
    const missingBytes = size - this.bytes.length;
    if (missingBytes > 0) this.#memory.grow(Math.ceil(missingBytes / PAGE_BYTES));
  }

  /** Records a write by the host, which the write barrier does not see. */
  mark(at: number, length: number): void {
    const { bytes } = this;
    for (let card = at >>> CARD_BITS; card << CARD_BITS < at + length; card++) bytes[CARD_TABLE_AT + card] = 1;
  }

  /** Takes the base image, which is the same in every instance, and from which all others derive. */
  captureBase(dataEnd: number, heapAt: number): Image {
    this.bytes.fill(0, CARD_TABLE_AT, CARD_TABLE_AT + (this.bytes.length >>> CARD_BITS));
    this.#current = this.#capture((dataEnd >>> CARD_BITS) + 1, heapAt >>> CARD_BITS);
    return this.#current;
  }

  /** Takes an image of the changes since the base image was restored. */
  capture(): Image {
    const { data, heap } = this.#current!;
    return this.#capture(data.marks.length, heap.firstCard);
  }

  #capture(dataCards: number, firstHeapCard: number): Image {
    const { bytes } = this;
    const region = (from: number, to: number): Region => ({
      firstCard: from,
      bytes: ownCopy(bytes.subarray(from << CARD_BITS, to << CARD_BITS)),
      marks: Uint8Array.from(bytes.subarray(CARD_TABLE_AT + from, CARD_TABLE_AT + to)),
    });
    return { data: region(0, dataCards), heap: region(firstHeapCard, bytes.length >>> CARD_BITS) };
  }

  restore(image: Image): void {
    const current = this.#current!;
    if (image !== current) {
      this.growTo((image.heap.firstCard + image.heap.marks.length) << CARD_BITS);
      // Two images differ only where one of them differs from the base.
      for (const region of [current.data, current.heap, image.data, image.heap]) this.#addMarks(region);
      this.#current = image;
    }
    this.#copyMarked(image.data);
    this.#copyMarked(image.heap);
  }

  #addMarks({ firstCard, marks }: Region): void {
    const { bytes } = this;
    for (let i = 0; i < marks.length; i++) bytes[CARD_TABLE_AT + firstCard + i]! |= marks[i]!;
  }

  /** Copies each run of marked cards, and clears its marks. */
  #copyMarked(region: Region): void {
    const { bytes, words } = this;
    const table = CARD_TABLE_AT + region.firstCard;
    const cards = region.marks.length;
    for (let card = 0; card < cards; card++) {
      // Most cards are clean, so four are tested at once.
      if (words[(table + card) >>> 2] === 0) card += 3 - ((table + card) & 3);
      if (bytes[table + card] === 0 || card >= cards) continue;
      const first = card;
      for (; card < cards && bytes[table + card] !== 0; card++) bytes[table + card] = 0;
      const from = first << CARD_BITS;
      // This ends at the end of the region, and needs no view, unlike `TypedArray.set`.
      region.bytes.copy(bytes, (region.firstCard << CARD_BITS) + from, from, (card << CARD_BITS) + OVERHANG_BYTES);
    }
  }
}
