import { copyBytes } from '../../lib/byte-range.ts';
import { adopt, isModified, isReused, ownCopy } from '../../lib/own-bytes.ts';
import { MAX_BLOCK_BYTES } from './size-classes.ts';
import type { Slab } from './slab.ts';
import { type BlockRef, FIRST_BLOCK } from './slab-page.ts';

/** The block at which a blob begins. */
export type BlobRef = BlockRef;

const HEADER_BYTES = 8;
/** `store` copies up to this many bytes. */
export const MAX_INLINE_BYTES = MAX_BLOCK_BYTES - HEADER_BYTES;

/** Where the content is. Any other number is the ref of the blob to which it has moved. */
const [INLINE, IN_BUFFER] = [0, 1];

/** How many blobs that would fit into a block stay in the Buffers that `keep` has received. */
export const MAX_RECENT_BLOBS = 128;

/**
 * Byte strings of any length in a slab.
 *
 *     block    length u32 · location u32 · the content, if it is inline
 *
 * Content that is too long for a block is an immutable Buffer, which replies and messages may reference even after the
 * blob is freed. So the heap has one Buffer per 256 KiB at most, plus `MAX_RECENT_BLOBS`.
 */
export class Blobs {
  readonly slab: Slab;
  readonly #buffers = new Map<BlobRef, Buffer>();
  /** The blobs in `#buffers` that would fit into a block, oldest first. */
  readonly #recent = new Set<BlobRef>();
  #bufferBytes = 0;

  constructor(slab: Slab) {
    this.slab = slab;
  }

  /** Bytes outside the slab. */
  get bufferBytes(): number {
    return this.#bufferBytes;
  }

  /** Stores a copy of the bytes. */
  copy(bytes: Uint8Array): BlobRef {
    const { length } = bytes;
    if (length > MAX_INLINE_BYTES) return this.keep(ownCopy(bytes));
    const ref = this.#allocate(length, INLINE);
    const page = this.slab.pageOf(ref);
    copyBytes(bytes, 0, page.bytes, page.byteOffset(ref) + HEADER_BYTES, length);
    return ref;
  }

  /**
   * Takes ownership of the bytes, but copies them at once if they fit into a block and will not be modified. Their Buffer
   * then dies young, which costs the garbage collector far less.
   */
  store(bytes: Uint8Array): BlobRef {
    return bytes.length > MAX_INLINE_BYTES || isModified(bytes) ? this.keep(bytes) : this.copy(bytes);
  }

  /**
   * Takes ownership of the bytes, as `adopt` does. They are copied into the slab only after many later calls, so a
   * value that is modified again and again is not copied each time.
   */
  keep(bytes: Uint8Array): BlobRef {
    const ref = this.#allocate(bytes.length, IN_BUFFER);
    this.#putBuffer(ref, adopt(bytes));
    if (this.#recent.size > MAX_RECENT_BLOBS) {
      const oldest = this.#recent.values().next().value!;
      this.#setLocation(oldest, this.copy(this.#takeBuffer(oldest)));
    }
    return ref;
  }

  /** Stores the `view` of another blob, and shares its Buffer if it has one. */
  clone(view: Buffer): BlobRef {
    return isReused(view) ? this.copy(view) : this.keep(view);
  }

  lengthOf(ref: BlobRef): number {
    const page = this.slab.pageOf(ref);
    return page.words[page.wordOffset(ref)]!;
  }

  /** The content. If it `isReused`, it is valid only until the blob is freed or relocated. */
  view(ref: BlobRef): Buffer {
    const location = this.#locationOf(ref);
    if (location !== INLINE) return location === IN_BUFFER ? this.#buffers.get(ref)! : this.view(location);
    const page = this.slab.pageOf(ref);
    return page.view(page.byteOffset(ref) + HEADER_BYTES, this.lengthOf(ref));
  }

  free(ref: BlobRef): void {
    const location = this.#locationOf(ref);
    if (location === IN_BUFFER) this.#takeBuffer(ref);
    else if (location !== INLINE) this.slab.free(location);
    this.slab.free(ref);
  }

  /** As `Slab.relocate`. */
  relocate(ref: BlobRef): BlobRef {
    const moved = this.slab.relocate(ref);
    const location = this.#locationOf(moved);
    if (location >= FIRST_BLOCK) this.#setLocation(moved, this.slab.relocate(location));
    else if (location === IN_BUFFER && moved !== ref) this.#putBuffer(moved, this.#takeBuffer(ref));
    return moved;
  }

  /** Also clears the slab. */
  clear(): void {
    this.slab.clear();
    this.#buffers.clear();
    this.#recent.clear();
    this.#bufferBytes = 0;
  }

  #allocate(length: number, location: number): BlobRef {
    const ref = this.slab.allocate(HEADER_BYTES + (location === INLINE ? length : 0));
    const page = this.slab.pageOf(ref);
    page.words[page.wordOffset(ref)] = length;
    this.#setLocation(ref, location);
    return ref;
  }

  #locationOf(ref: BlobRef): number {
    const page = this.slab.pageOf(ref);
    return page.words[page.wordOffset(ref) + 1]!;
  }

  #setLocation(ref: BlobRef, location: number): void {
    const page = this.slab.pageOf(ref);
    page.words[page.wordOffset(ref) + 1] = location;
  }

  #putBuffer(ref: BlobRef, buffer: Buffer): void {
    this.#buffers.set(ref, buffer);
    this.#bufferBytes += buffer.buffer.byteLength;
    if (buffer.length <= MAX_INLINE_BYTES) this.#recent.add(ref);
  }

  #takeBuffer(ref: BlobRef): Buffer {
    const buffer = this.#buffers.get(ref)!;
    this.#buffers.delete(ref);
    this.#bufferBytes -= buffer.buffer.byteLength;
    this.#recent.delete(ref);
    return buffer;
  }
}
