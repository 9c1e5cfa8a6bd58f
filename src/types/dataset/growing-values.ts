import { markModified } from '../../lib/own-bytes.ts';

/** The spare capacity of a grown value, as a fraction of its length. The store would copy a value with more. */
const SPARE = 0.2;

/**
 * Spare capacity for large strings that `APPEND`, `SETRANGE` and `SETBIT` modify, so that a change costs the bytes
 * written instead of a copy of the whole value.
 *
 * Replies and the disk keep values by reference. They still see the old content, because existing bytes are modified in
 * place only while the buffer is not shared. After `COPY` two keys may have one buffer: the first to append gets the
 * spare capacity.
 */
export class GrowingValues {
  /** The buffers that this class has allocated, and how many of their bytes are in use. */
  readonly #usedBytes = new WeakMap<ArrayBufferLike, number>();
  /** Those of them that nothing else references. */
  #own = new WeakSet<ArrayBufferLike>();

  /**
   * Prepares a value for a write.
   *
   * @param from the offset of the write.
   * @param length the new length, at least the current one.
   * @returns the same memory if possible. The caller may write only from `from` on.
   */
  extend(value: Uint8Array, from: number, length: number): Buffer {
    const { buffer } = value;
    const fits = this.#usedBytes.get(buffer) === value.length && buffer.byteLength >= length;
    const target = fits && (from >= value.length || this.#own.has(buffer)) ? buffer : this.#copy(value, length);
    this.#usedBytes.set(target, length);
    return Buffer.from(target, 0, length);
  }

  #copy(value: Uint8Array, length: number): ArrayBuffer {
    const spare = length > value.length ? Math.floor(SPARE * length) : 0;
    // Zero-filled, because the write may start beyond the end.
    const copy = new Uint8Array(length + spare);
    copy.set(value);
    markModified(copy.buffer);
    this.#own.add(copy.buffer);
    return copy.buffer;
  }

  /** Marks all values as shared. */
  share(): void {
    this.#own = new WeakSet();
  }
}
